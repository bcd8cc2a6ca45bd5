/** `[[security.access-rules]]`: the tables, and their text form. */
import { err, integerFrom, ok, parseBytes, type Result, rethrowAssertion, toHex } from "../index.js";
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
  /** The prefix as it was written, if it begins with a bracket: it may spell an array. */
  readonly spelling?: string;
  /** With it, the prefix is one of the raw and the transactional keys within that keyspace of API V2. */
  readonly keyspaceId?: number;
  readonly allow: AccessRight;
}

const EXPECTED =
  `tables such as { name = "app", prefix = '["user"]', allow = "write" }, with allow "read", "write" or ` +
  '"admin", token-sha256 (64 hex digits) in place of name for a token, and in API V2 a keyspace-id';
const KEYS = new Set(["name", "token-sha256", "prefix", "keyspace-id", "allow"]);
const KEYSPACE_ID = integerFrom(0, 0xff_ffff);

/** Returns text as it is, and hex after 0x; undefined if that is none. */
function prefixOf(text: string): Uint8Array | undefined {
  try {
    return parseBytes(text);
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

function ruleOf(table: TomlValue): AccessRule | undefined {
  if (!isTable(table) || Object.keys(table).some((key) => !KEYS.has(key))) return undefined;
  const { allow, name = "", prefix, "token-sha256": token = "" } = table;
  if (typeof name !== "string" || typeof token !== "string" || typeof prefix !== "string") {
    return undefined;
  }
  const bytes = prefixOf(prefix);
  const right = ACCESS_RIGHTS.find((known) => known === allow);
  const isOne = (name === "") !== (token === "") && (token === "" || /^[0-9a-fA-F]{64}$/.test(token));
  if (bytes === undefined || right === undefined || !isOne) return undefined;
  const given = table["keyspace-id"];
  const id = typeof given === "bigint" ? Number(given) : given;
  if (id !== undefined && !KEYSPACE_ID.accepts(id)) return undefined;
  return {
    name,
    tokenHash: token.toLowerCase(),
    prefix: bytes,
    ...(prefix.startsWith("[") && { spelling: prefix }),
    ...(typeof id === "number" && { keyspaceId: id }),
    allow: right,
  };
}

function prefixText({ prefix, spelling }: AccessRule): string {
  return spelling ?? (prefix.length === 0 ? "" : `0x${toHex(prefix)}`);
}

function format(rule: AccessRule): string {
  const { allow, keyspaceId, name, tokenHash } = rule;
  const subject = name === "" ? `token-sha256 = ${quote(tokenHash)}` : `name = ${quote(name)}`;
  const keyspace = keyspaceId === undefined ? "" : `, keyspace-id = ${keyspaceId}`;
  return `{ ${subject}, prefix = ${quote(prefixText(rule))}${keyspace}, allow = ${quote(allow)} }`;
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
    rules.map((rule) => ({
      ...(rule.name === "" ? { token: "…" } : { name: rule.name }),
      prefix: prefixText(rule),
      ...(rule.keyspaceId !== undefined && { "keyspace-id": rule.keyspaceId }),
      allow: rule.allow,
    }));
  const text = (rules: readonly AccessRule[]): string => `[${rules.map(format).join(", ")}]`;
  return field({ parse, format: text, toJson }, [], doc);
}
