/** Text as functions handle it: UTF-8 bytes, counted in characters. */
import { isUtf8 } from "node:buffer";
import { toHex, utf8, utf8Decode } from "../../../../base/index.js";
import { asI64, type Int } from "../../datum/integer.js";
import { ERROR, EvaluationError } from "../../errors.js";

/** A longer text is not made: TiDB's max_allowed_packet. */
export const TEXT_MAX_BYTES = 64 * 1024 * 1024;

export const bytesOf = utf8;
/** Invalid bytes become U+FFFD: for readers of numbers and times, to which they are junk like any other. */
export const textOf = utf8Decode;

/** Bytes of an invalid text that its error shows. */
const SHOWN_BYTES = 16;

/** Returns a text whose characters count. Throws when it is no UTF-8, as TiKV does. */
export function validText(text: Uint8Array): Uint8Array {
  if (isUtf8(text)) return text;
  const shown = toHex(text.subarray(0, SHOWN_BYTES)).toUpperCase();
  throw new EvaluationError(ERROR.invalidCharacter, `Invalid utf8mb4 character string: '${shown}'`);
}

/** Returns the characters of a text. Throws when it is no UTF-8. */
export const charsOf = (text: Uint8Array): string => utf8Decode(validText(text));

/** Returns the result of `change` on a string that has one character for each byte. */
export function bytewise(text: Uint8Array, change: (bytes: string) => string): Uint8Array {
  const changed = Buffer.from(change(Buffer.from(text).toString("latin1")), "latin1");
  return new Uint8Array(changed.buffer, changed.byteOffset, changed.length);
}

/** Prints a double with all its digits, never with an exponent. */
export function realText(value: number): string {
  const text = String(value + 0);
  const match = /^(-?)(\d)(?:\.(\d+))?e([+-]\d+)$/.exec(text);
  if (match === null) return text;
  const [, sign = "", first = "", rest = "", exponentText = "0"] = match;
  const exponent = Number(exponentText);
  if (exponent < 0) return `${sign}0.${"0".repeat(-exponent - 1)}${first}${rest}`;
  return sign + first + rest.padEnd(exponent, "0");
}

/** Whether a byte continues a character. */
const continues = (byte: number): boolean => (byte & 0xc0) === 0x80;

function charCount(text: Uint8Array): number {
  let count = 0;
  for (const byte of text) if (!continues(byte)) count++;
  return count;
}

/** Returns the offset of the character after `count` characters from `at` on; the end if there are fewer. */
export function skipChars(text: Uint8Array, at: number, count: number): number {
  let [next, left] = [at, count];
  while (left > 0 && next < text.length) {
    next++;
    while (next < text.length && continues(text[next] as number)) next++;
    left--;
  }
  return next;
}

/** How a family of functions counts: in characters, or in bytes for binary text. */
export interface Units {
  readonly count: (text: Uint8Array) => number;
  readonly skip: (text: Uint8Array, at: number, count: number) => number;
}

export const CHARS: Units = { count: charCount, skip: skipChars };
/** As CHARS; counting a text that is no UTF-8 throws. */
export const VALID_CHARS: Units = { count: (text) => charCount(validText(text)), skip: skipChars };
export const BYTES: Units = {
  count: (text) => text.length,
  skip: (text, at, count) => Math.min(text.length, at + count),
};

/**
 * Returns an integer as a length: large ones are as good as any that exceeds all text. Lengths are
 * signed, whatever their type says.
 */
export function lengthOf(value: Int): number {
  return Math.max(-TEXT_MAX_BYTES - 1, Math.min(TEXT_MAX_BYTES + 1, Number(asI64(value))));
}

/** Returns the error of a result that is longer than TEXT_MAX_BYTES. */
export function tooLong(length: number): EvaluationError {
  const message = `Result of ${length} bytes was larger than max_allowed_packet (${TEXT_MAX_BYTES})`;
  return new EvaluationError(ERROR.packetTooLarge, message);
}

/** Joins texts. Throws when the result would be too long. */
export function concat(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0] as Uint8Array;
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  if (length > TEXT_MAX_BYTES) throw tooLong(length);
  const joined = Buffer.concat(parts, length);
  return new Uint8Array(joined.buffer, joined.byteOffset, joined.length);
}

/** Returns where `part` begins in `text`, from `at` on; -1 = nowhere. */
export function indexOf(text: Uint8Array, part: Uint8Array, at = 0): number {
  return Buffer.from(text.buffer, text.byteOffset, text.length).indexOf(part, at);
}

/** Returns the pieces of a text between the places where `part` stands. */
export function split(text: Uint8Array, part: Uint8Array): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  let from = 0;
  if (part.length > 0) {
    for (let at = indexOf(text, part); at >= 0; at = indexOf(text, part, from)) {
      pieces.push(text.subarray(from, at));
      from = at + part.length;
    }
  }
  pieces.push(text.subarray(from));
  return pieces;
}

export function repeat(text: Uint8Array, count: number): Uint8Array {
  const out = new Uint8Array(text.length * count);
  out.set(text.subarray(0, out.length));
  // Each step doubles what is there.
  for (let done = text.length; done < out.length; done *= 2) out.copyWithin(done, 0, done);
  return out;
}
