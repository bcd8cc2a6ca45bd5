/**
 * What somebody may mean by the text in a search field. People copy keys from the dashboard, which shows hidden
 * characters as escapes, and from Node's output, and they stop typing in the middle. PURE.
 */
import { concatBytes, equalBytes, fromHex, toHex, utf8, utf8Decode } from "../../base/index.js";
import {
  arrayPrefixRange,
  arrayStemRange,
  encodeArrayKey,
  type KeyPart,
  omittedBy,
  parseArrayKey,
  SECTION,
} from "../../format/codec/index.js";

/** The keys that one reading of a text stands for. */
export interface PrefixReading {
  readonly prefix: Uint8Array;
  /** Present where not all keys with the prefix belong to it. */
  readonly end?: Uint8Array;
  readonly omits?: ((key: Uint8Array) => boolean) | undefined;
}

/** The whole parts of an array, and the `stem` of a string that is not closed. */
interface BegunArray {
  readonly parts: KeyPart[];
  readonly stem: string | undefined;
}

/** The escapes of `pieces` in web/text.ts: a byte, or a character. */
const SHOWN_ESCAPE = /(\\x[\da-f]{2}|\\u\{(?:[\da-f]{1,5}|10[\da-f]{4})\})/i;
/** Those, and the other escapes in a string of JavaScript. */
const STRING_ESCAPE = new RegExp(`${SHOWN_ESCAPE.source}|\\\\u[\\da-f]{4}|\\\\.`, "gis");
const LETTER_ESCAPES: Readonly<Record<string, string>> = { b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };
/** A string in any quotes. The last one of a text may lack its closing quote. */
const STRING = /(["'`])((?:\\.|(?!\1)[^\\])*)(\1|$)/gs;
/** Bytes as Node prints them. A string is matched too, so that its content stays as it is. */
const NODE_BYTES = /"(?:\\.|[^"\\])*"|<Buffer ([\da-f ]*)>|Uint8Array\(\d+\) \[([\d,\s]*)\]/g;

/** What may follow the last part of an array. The lookbehind keeps the search linear on a long run of spaces. */
const ARRAY_END = /(?<![\s,…\]])[\s,…\]]+$/;

const HEX = /^0x((?:[\da-f]{2})+)$/i;

/** Phones and word processors curl quotes. A string in double quotes may have a curly apostrophe of its own. */
function quotingsOf(text: string): string[] {
  const doubles = text.replace(/[“”„]/g, '"');
  return [...new Set([text, doubles, doubles.replace(/[‘’‚]/g, "'")])];
}

/** Returns JSON in which bytes are written as an array key has them. */
function withHexBytes(json: string): string {
  return json.replace(NODE_BYTES, (string, hex?: string, numbers?: string) => {
    if (hex !== undefined) return `0x${hex.replaceAll(" ", "")}`;
    return numbers === undefined ? string : `0x${toHex(Uint8Array.from(numbers.match(/\d+/g) ?? [], Number))}`;
  });
}

function charOf(escaped: string): string {
  if (escaped.length === 2) return LETTER_ESCAPES[escaped.charAt(1)] ?? escaped.charAt(1);
  return String.fromCodePoint(Number.parseInt(escaped.slice(2).replace("{", ""), 16));
}

/** Returns the bytes that the dashboard shows as `text`, or that it spells in hex after 0x. */
function shownBytes(text: string): Uint8Array {
  const hex = HEX.exec(text)?.[1];
  if (hex !== undefined) return fromHex(hex);
  const bytesOf = (part: string, at: number): Uint8Array => {
    if (at % 2 === 0) return utf8(part);
    return part.includes("{") ? utf8(charOf(part)) : fromHex(part.slice(2));
  };
  return concatBytes(...text.split(SHOWN_ESCAPE).map(bytesOf));
}

/** Returns the beginning of an array as JSON or Node writes it. */
function begunArray(text: string): BegunArray | undefined {
  if (!text.trimStart().startsWith("[")) return undefined;
  let stem: string | undefined;
  const json = text.trim().replace(STRING, (_, _quote, body: string, closing: string) => {
    const string = body.replace(STRING_ESCAPE, charOf);
    if (closing !== "") return JSON.stringify(string);
    stem = string;
    return "";
  });
  const inner = withHexBytes(json).slice(1).replace(ARRAY_END, "");
  const parts = inner === "" && stem !== undefined ? [] : parseArrayKey(`[${inner}]`);
  return parts && { parts, stem };
}

function partsOf({ parts, stem }: BegunArray): KeyPart[] {
  return stem === undefined ? parts : [...parts, stem];
}

/** Returns the array that a text spells or begins; undefined if it is none. */
export function typedArray(text: string): KeyPart[] | undefined {
  const [begun] = arraysOf(text);
  return begun && partsOf(begun);
}

/** Returns the bytes of the key that a text most likely spells. */
export function typedKey(text: string): Uint8Array {
  const parts = typedArray(text);
  return parts === undefined ? shownBytes(text) : encodeArrayKey(parts);
}

/** Returns the arrays that a text may begin. A program knows the record ["user","#record",7] as 7 in "user". */
function arraysOf(text: string): BegunArray[] {
  const arrays = quotingsOf(text).flatMap((each) => begunArray(each) ?? []);
  const records = arrays.flatMap(({ parts: [name, ...key], stem }) =>
    typeof name === "string" && (key.length > 0 || stem !== undefined)
      ? [{ parts: [name, SECTION.record, ...key], stem }]
      : [],
  );
  return [...arrays, ...records];
}

function arrayReading({ parts, stem }: BegunArray): PrefixReading {
  const { end, start } = stem === undefined ? arrayPrefixRange(parts) : arrayStemRange(parts, stem);
  return { prefix: start, end, omits: omittedBy(parts) };
}

/** Returns undefined for bytes that can only stand for themselves. */
function textOf(typed: Uint8Array): string | undefined {
  const text = utf8Decode(typed);
  return text.trim() !== "" && equalBytes(utf8(text), typed) ? text : undefined;
}

/** Returns the text that was typed, without the space around it; undefined for bytes that are no text. */
export function typedText(typed: Uint8Array): string | undefined {
  return textOf(typed)?.trim();
}

function distinct(keys: readonly Uint8Array[]): Uint8Array[] {
  return [...new Map(keys.map((key) => [toHex(key), key])).values()];
}

/** Returns typed bytes, and the other bytes and keys that they spell. */
export function spellingsOf(typed: Uint8Array): Uint8Array[] {
  const text = textOf(typed);
  if (text === undefined) return [typed];
  return distinct([typed, shownBytes(text), ...arraysOf(text).map((array) => encodeArrayKey(partsOf(array)))]);
}

/** Returns the prefixes that typed bytes may stand for, in the order in which to try them. */
export function readingsOf(typed: Uint8Array): PrefixReading[] {
  const text = typedText(typed);
  if (text === undefined) return [{ prefix: typed }];
  const shown = quotingsOf(text).map(shownBytes);
  // Tools print a text that begins with 0x as hex, so hex comes first.
  const prefixes = distinct(HEX.test(text) ? [...shown, typed] : [typed, ...shown]);
  const arrays = arraysOf(text);
  // A text that is no array stands for the beginning of the first part of one.
  const stems = prefixes.flatMap((prefix) => textOf(prefix) ?? []).map((stem) => ({ parts: [], stem }));
  return [...prefixes.map((prefix) => ({ prefix })), ...(arrays.length > 0 ? arrays : stems).map(arrayReading)];
}

/** Returns the reading of typed bytes as a place in a collection, and the prefix of that section of the collection. */
export function collectionReading(typed: Uint8Array): { section: Uint8Array; reading: PrefixReading } | undefined {
  const sections: readonly unknown[] = Object.values(SECTION);
  const array = arraysOf(typedText(typed) ?? "").find(({ parts }) => sections.includes(parts[1]));
  return array && { section: encodeArrayKey(array.parts.slice(0, 2)), reading: arrayReading(array) };
}

/** Returns the prefix that typed bytes most likely stand for. */
export function likeliestReading(typed: Uint8Array): PrefixReading {
  const text = typedText(typed);
  if (text === undefined) return { prefix: typed };
  const [array] = arraysOf(text);
  return array === undefined ? { prefix: shownBytes(text) } : arrayReading(array);
}
