/**
 * Reads a configuration file: bytes → values with the line of each key. Everything that is wrong
 * with the file itself (unreadable, too large, not UTF-8, not TOML, a key twice) is reported here;
 * validate.ts checks what the values mean. Not a hot path.
 */
import { readFileSync, statSync } from "node:fs";
import { parse, TomlError } from "smol-toml";
import { errorMessage, MIB, rethrowAssertion, withoutClusterSecrets } from "../index.js";
import { findKeyLines } from "./lines.js";
import { isTable, type TomlValue } from "./schema.js";

/** A configuration file larger than this is a mistake (a log, a database), not a configuration. */
const CONFIG_FILE_BYTES_MAX = MIB;

/** A line whose value is text without quotes, as an address or a path often is typed. */
const BARE_TEXT = /^\s*([\w.-]+)\s*=\s*([^\s"'[{#][^\s"'#]*)\s*(?:#.*)?$/;

/** Quotes and spaces as word processors and web pages change them. */
const TYPOGRAPHIC = /[\u00A0\u202F\u2018-\u201F]/;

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
  /** Returns "file:line" of a dotted path; the line of its nearest named parent otherwise. */
  where(path: string): string;
}

export type ReadResult =
  | { readonly ok: true; readonly document: TomlDocument }
  | { readonly ok: false; readonly problems: readonly Problem[] };

/** Returns "where: text". */
export function formatProblem(problem: Problem): string {
  return withoutClusterSecrets(`${problem.where}: ${problem.text}`);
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
  let text: string;
  try {
    text = new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes);
  } catch (error) {
    rethrowAssertion(error);
    const line = 1 + bytes.subarray(0, firstMalformed(bytes)).filter((byte) => byte === 10).length;
    return broken(`${file}:${line}`, "has a character that is not UTF-8; save the file as UTF-8");
  }
  // A lone CR ends lines in files of some editors.
  return parseToml(text.replace(/\r(?!\n)/g, "\n"), file);
}

/** Editors and shells of Windows save UTF-16, with a mark in front or without; TOML has no NUL. */
function encodingOf(bytes: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return "utf-16be";
  return "utf-8";
}

/** Returns where the first sequence begins that is not UTF-8. */
function firstMalformed(bytes: Uint8Array): number {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let at = 0;
  try {
    for (; at < bytes.length; at++) decoder.decode(bytes.subarray(at, at + 1), { stream: true });
  } catch (error) {
    rethrowAssertion(error);
    return at;
  }
  return at;
}

/** Parses the text of a configuration; `file` is its name in problems. */
export function parseToml(text: string, file: string): ReadResult {
  const { lines, duplicates } = findKeyLines(text);
  if (duplicates.length > 0) {
    const problems = duplicates.map(({ path, line }) => ({
      where: `${file}:${line}`,
      text: `${path} is set twice, first on line ${lines.get(path)}`,
    }));
    return { ok: false, problems };
  }
  try {
    const values = parse(text, { integersAsBigInt: true }) as { [key: string]: TomlValue };
    return { ok: true, document: { file, values, where: (path) => placeOf(file, lines, path) } };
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
    if (bare !== null) {
      return broken(`${file}:${error.line}`, `put the string in quotes: ${bare[1]} = "${bare[2]}"`);
    }
    const reason = error.message.split("\n", 1)[0]?.replace(/^Invalid TOML document: /, "");
    return broken(`${file}:${error.line}`, `not valid TOML at column ${error.column}: ${reason}`);
  }
}

function broken(where: string, text: string): ReadResult {
  return { ok: false, problems: [{ where, text }] };
}

function placeOf(file: string, lines: ReadonlyMap<string, number>, path: string): string {
  for (let end = path.length; end > 0; end = path.lastIndexOf(".", end - 1)) {
    const line = lines.get(path.slice(0, end));
    if (line !== undefined) return `${file}:${line}`;
  }
  return file;
}

/** Returns a value as TOML text, cut to 80 characters; for "given …" in problems. */
export function showValue(value: TomlValue): string {
  const full = show(value);
  // Somebody may give the key itself where its path is expected.
  if (full.includes("PRIVATE KEY-----")) return "the text of a private key";
  return full.length <= 80 ? full : `${full.slice(0, 77)}…`;
}

function show(value: TomlValue): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (value instanceof Date) return value.toISOString();
  if (Array.isArray(value)) return `[${value.map(show).join(", ")}]`;
  if (isTable(value)) {
    const pairs = Object.entries(value).map(([key, item]) => `${key} = ${show(item)}`);
    return pairs.length === 0 ? "{}" : `{ ${pairs.join(", ")} }`;
  }
  return String(value);
}
