/** `[[security.access-rules]]`: the tables, and their text form. */
import { err, fromHex, ok, type Result, toHex, utf8 } from "../base/index.js";
import { type Field, field, isTable, quote, type TomlValue } from "./schema.js";

/** Each includes those before it. */
export const ACCESS_RIGHTS = ["read", "write", "admin"] as const;
export type AccessRight = (typeof ACCESS_RIGHTS)[number];

/** One table. It names either a certificate or a token; the other is "". */
export interface AccessRule {
  /** Common name of a client's certificate. */
  readonly name: string;
  /** SHA-256 of a token, in hex. */
  readonly tokenHash: string;
  /** Empty = all keys. */
  readonly prefix: Uint8Array;
  readonly allow: AccessRight;
}

const EXPECTED =
  'tables such as { name = "app", prefix = "app/", allow = "write" }, with allow "read", "write" or ' +
  '"admin", and token-sha256 (64 hex digits) in place of name for a token';
const KEYS = new Set(["name", "token-sha256", "prefix", "allow"]);

/** Returns text as it is, and hex after 0x; undefined if that is none. */
function prefixOf(text: string): Uint8Array | undefined {
  if (!text.startsWith("0x")) return utf8(text);
  const digits = text.slice(2);
  return /^([0-9a-fA-F]{2})*$/.test(digits) ? fromHex(digits) : undefined;
}

function ruleOf(table: TomlValue): AccessRule | undefined {
  if (!isTable(table) || Object.keys(table).some((key) => !KEYS.has(key))) return undefined;
  const { allow, name = "", prefix, "token-sha256": token = "" } = table;
  if (typeof name !== "string" || typeof token !== "string" || typeof prefix !== "string") {
    return undefined;
  }
  const bytes = prefixOf(prefix);
  const right = ACCESS_RIGHTS.find((known) => known === allow);
  const isOne =
    (name === "") !== (token === "") && (token === "" || /^[0-9a-fA-F]{64}$/.test(token));
  if (bytes === undefined || right === undefined || !isOne) return undefined;
  return { name, tokenHash: token.toLowerCase(), prefix: bytes, allow: right };
}

function format({ allow, name, prefix, tokenHash }: AccessRule): string {
  const subject = name === "" ? `token-sha256 = ${quote(tokenHash)}` : `name = ${quote(name)}`;
  const shown = quote(prefix.length === 0 ? "" : `0x${toHex(prefix)}`);
  return `{ ${subject}, prefix = ${shown}, allow = ${quote(allow)} }`;
}

/** A list of access rules. */
export function accessRules(doc: string): Field<readonly AccessRule[]> {
  const parse = (value: TomlValue): Result<readonly AccessRule[], string> => {
    if (!Array.isArray(value)) return err(EXPECTED);
    const rules = value.map(ruleOf);
    return rules.includes(undefined) ? err(EXPECTED) : ok(rules as AccessRule[]);
  };
  // /config shows the rights of each client, but nothing of a token.
  const toJson = (rules: readonly AccessRule[]): unknown =>
    rules.map(({ allow, name, prefix }) => ({
      ...(name === "" ? { token: "…" } : { name }),
      prefix: prefix.length === 0 ? "" : `0x${toHex(prefix)}`,
      allow,
    }));
  const text = (rules: readonly AccessRule[]): string => `[${rules.map(format).join(", ")}]`;
  return field({ parse, format: text, toJson }, [], doc);
}
