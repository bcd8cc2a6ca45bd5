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
} from "../../format/codec/index.js";

/** The keys that one reading of a text stands for. */
export interface PrefixReading {
  readonly prefix: Uint8Array;
  /** Present where not all keys with the prefix belong to it. */
  readonly end?: Uint8Array;
  readonly omits?: ((key: Uint8Array) => boolean) | undefined;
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

/** Returns the bytes that the dashboard shows as `text`. */
function shownBytes(text: string): Uint8Array {
  const bytesOf = (part: string, at: number): Uint8Array => {
    if (at % 2 === 0) return utf8(part);
    return part.includes("{") ? utf8(charOf(part)) : fromHex(part.slice(2));
  };
  return concatBytes(...text.split(SHOWN_ESCAPE).map(bytesOf));
}

/** Returns the whole parts of an array as JSON or Node writes it, and the `stem` of a string that is not closed. */
function begunArray(text: string): { readonly parts: KeyPart[]; readonly stem: string | undefined } | undefined {
  if (!text.trimStart().startsWith("[")) return undefined;
  let stem: string | undefined;
  const json = text.trim().replace(STRING, (_, _quote, body: string, closing: string) => {
    const string = body.replace(STRING_ESCAPE, charOf);
    if (closing !== "") return JSON.stringify(string);
    stem = string;
    return "";
  });
  const inner = withHexBytes(json)
    .slice(1)
    .replace(/[\s,…\]]+$/, "");
  const parts = inner === "" && stem !== undefined ? [] : parseArrayKey(`[${inner}]`);
  return parts && { parts, stem };
}

/** Returns the array that a text spells or begins; undefined if it is none. */
export function typedArray(text: string): KeyPart[] | undefined {
  const { parts, stem } = begunArray(text) ?? {};
  return parts && (stem === undefined ? parts : [...parts, stem]);
}

/** Returns the bytes of the key that a text most likely spells. */
export function typedKey(text: string): Uint8Array {
  const parts = typedArray(text);
  return parts === undefined ? shownBytes(text) : encodeArrayKey(parts);
}

/** A text that is no array stands for the beginning of the first part of one. */
function arrayReading(text: string): PrefixReading {
  const { parts, stem } = begunArray(text) ?? { parts: [], stem: utf8Decode(shownBytes(text.trim())) };
  const { end, start } = stem === undefined ? arrayPrefixRange(parts) : arrayStemRange(parts, stem);
  return { prefix: start, end, omits: omittedBy(parts) };
}

/** Returns undefined for bytes that can only stand for themselves. */
function textOf(typed: Uint8Array): string | undefined {
  const text = utf8Decode(typed);
  return text.trim() !== "" && equalBytes(utf8(text), typed) ? text : undefined;
}

/** Returns typed bytes, and the key that they spell if that is another one. */
export function spellingsOf(typed: Uint8Array): Uint8Array[] {
  const text = textOf(typed);
  const key = text === undefined ? typed : typedKey(text);
  return equalBytes(key, typed) ? [typed] : [typed, key];
}

/** Returns the prefixes that typed bytes may stand for: first the bytes themselves, and last an array. */
export function readingsOf(typed: Uint8Array): PrefixReading[] {
  const text = textOf(typed);
  if (text === undefined) return [{ prefix: typed }];
  const shown = shownBytes(text.trim());
  return [{ prefix: typed }, ...(equalBytes(shown, typed) ? [] : [{ prefix: shown }]), arrayReading(text)];
}
