/**
 * Reads a configuration file. Everything that is wrong with the file itself (unreadable, too large, not UTF-8, not
 * TOML) is reported here, with its line; validate.ts checks what the values mean, and names the key. Not a hot path.
 */
import { isUtf8 } from "node:buffer";
import { readFileSync, statSync } from "node:fs";
import { parse, TomlError } from "smol-toml";
import { errorMessage, MIB, rethrowAssertion, utf8Decode, withoutSecrets } from "../index.js";
import { isTable, type TomlValue } from "./schema.js";

/** A configuration file larger than this is a mistake (a log, a database), not a configuration. */
const CONFIG_FILE_BYTES_MAX = MIB;

/** A line whose value is text without quotes, as an address or a path often is typed. */
const BARE_TEXT = /^\s*([\w.-]+)\s*=\s*[^\s"'[{#][^\s"'#]*\s*(?:#.*)?$/;

/** Quotes and spaces as word processors and web pages change them. */
const TYPOGRAPHIC = /[\u00A0\u202F\u2018-\u201F]/;

/** The name of a table's entry whose value may be a secret, even if the name is misspelt. */
const SENSITIVE_NAME = /sec|pass|pwd|tok|cred|key(?!space)/i;

const SENSITIVE_SECTION = /^(backup|security|etcd)(\.|$)/;

/** An error or a warning. */
export interface Problem {
  /** Where: "rutile.toml:12", "rutile.toml" or "--addr". */
  readonly where: string;
  /** What, in one line. */
  readonly text: string;
}

export interface TomlDocument {
  readonly file: string;
  readonly values: { readonly [key: string]: TomlValue };
}

export type ReadResult =
  | { readonly ok: true; readonly document: TomlDocument }
  | { readonly ok: false; readonly problems: readonly Problem[] };

/** Returns "where: text". */
export function formatProblem(problem: Problem): string {
  return withoutSecrets(`${problem.where}: ${problem.text}`);
}

/** Reads and parses `file`; a byte order mark is skipped, an empty file is an empty document. */
export function readTomlFile(file: string): ReadResult {
  let bytes: Buffer;
  try {
    const found = statSync(file);
    if (found.isDirectory()) return broken(file, "is a directory, expected a TOML file");
    if (found.size > CONFIG_FILE_BYTES_MAX) {
      const limit = CONFIG_FILE_BYTES_MAX;
      return broken(file, `is ${found.size} bytes, but a configuration file is limited to ${limit}`);
    }
    bytes = readFileSync(file);
  } catch (error) {
    rethrowAssertion(error);
    return broken(file, `cannot be read: ${errorMessage(error)}`);
  }
  // A lone CR ends lines in files of some editors.
  const text = utf8Decode(bytes)
    .replace(/^\uFEFF/, "")
    .replace(/\r(?!\n)/g, "\n");
  // TOML has no NUL, but UTF-16 is full of them.
  if (isUtf8(bytes) && !bytes.includes(0)) return parseToml(text, file);
  const line = 1 + text.split("\n").findIndex((it) => it.includes("\0") || it.includes("\uFFFD"));
  return broken(`${file}:${line}`, "is not UTF-8 text; save the file as UTF-8");
}

/** Parses the text of a configuration; `file` is its name in problems. */
export function parseToml(text: string, file: string): ReadResult {
  try {
    const values = parse(text, { integersAsBigInt: true }) as { [key: string]: TomlValue };
    return { ok: true, document: { file, values } };
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    const line = text.split("\n")[error.line - 1] ?? "";
    const typographic = TYPOGRAPHIC.exec(line);
    if (typographic !== null) {
      const column = typographic.index + 1;
      const what = `a typographic quote or space at column ${column}; type a plain one`;
      return broken(`${file}:${error.line}`, what);
    }
    const bare = BARE_TEXT.exec(line);
    // The value may be a password.
    if (bare !== null) return broken(`${file}:${error.line}`, `put the string in quotes: ${bare[1]} = "…"`);
    const reason = error.message.split("\n", 1)[0]?.replace(/^Invalid TOML document: /, "");
    return broken(`${file}:${error.line}`, `not valid TOML at column ${error.column}: ${reason}`);
  }
}

function broken(where: string, text: string): ReadResult {
  return { ok: false, problems: [{ where, text }] };
}

/** Returns a value as TOML text, without secrets and cut to 80 characters; for "given …" in problems. */
export function showValue(value: TomlValue): string {
  const full = show(value);
  // Somebody may give the key itself where its path is expected.
  if (full.includes("PRIVATE KEY-----")) return "the text of a private key";
  return full.length <= 80 ? full : `${full.slice(0, 77)}…`;
}

/** Returns "given …" for a wrong value of `key`. Where people paste secrets, only numbers and booleans are quoted. */
export function givenText(key: string, value: TomlValue): string {
  const maySpill = SENSITIVE_SECTION.test(key) && (typeof value === "string" || typeof value === "object");
  return maySpill ? "invalid value" : `given ${showValue(value)}`;
}

function show(value: TomlValue): string {
  if (typeof value === "string") return JSON.stringify(withoutSecrets(value));
  if (value instanceof Date) return value.toISOString();
  if (Array.isArray(value)) return `[${value.map(show).join(", ")}]`;
  if (isTable(value)) {
    const pairs = Object.entries(value).map(([key, item]) => `${key} = ${SENSITIVE_NAME.test(key) ? "…" : show(item)}`);
    return pairs.length === 0 ? "{}" : `{ ${pairs.join(", ")} }`;
  }
  return String(value);
}
