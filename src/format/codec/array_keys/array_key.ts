/**
 * Keys that are arrays, in FoundationDB's tuple encoding (tuple.ts): their bytes sort as their parts do.
 *
 * A number is always the encoding's double and a bigint its integer, as in Deno KV. If whole numbers
 * were integers, 10 would sort before 1.5, and 10n would come back as 10.
 *
 * Invariant: no array has the bytes of a plain text, which is UTF-8 without control characters other
 * than tabs and line ends. The few tuples that would, such as (true) and the text "'", get a null as
 * their last element. A null sorts before all else and is no part, so the order stays as it is.
 */
import { concatBytes, equalBytes, type KeyRange, latin1, prefixNext, rethrowAssertion } from "../../../base/index.js";
import { endOfPart, type KeyPart, packTuple, partIn, TUPLE_CODE } from "./tuple.js";

export type { KeyPart };

/** The encoding has one byte for the length of an integer. */
export const KEY_BIGINT_BOUND = 1n << (255n * 8n);

/** PERSISTED: the encoding's null. */
const NULL = Uint8Array.of(0x00);
/** Above the first byte of every part. After a text or bytes it would continue them with a zero. */
const ABOVE_PARTS = Uint8Array.of(0xff);
/** The first bytes of the parts that there are, from that of bytes to that of true. */
const FIRST_CODE = TUPLE_CODE.bytes;
const LAST_CODE = TUPLE_CODE.true;
const SPACE = 0x20;
/** The lengths of the parts whose code is a printable character: numbers and booleans. */
const PRINTABLE_PART_BYTES: Readonly<Record<number, number>> = { 33: 9, 38: 1, 39: 1 };

/** Holds all arrays, and few other keys. */
export const ARRAY_KEYS: KeyRange = {
  start: Uint8Array.of(FIRST_CODE),
  end: Uint8Array.of(LAST_CODE + 1),
};

const strictUtf8 = () => new TextDecoder("utf-8", { fatal: true });
const UTF8 = strictUtf8();

/** `isStart`: the bytes may end inside a character. */
export function isPlainText(bytes: Uint8Array, isStart = false): boolean {
  if (bytes.some((byte) => byte < SPACE && byte !== 0x09 && byte !== 0x0a && byte !== 0x0d)) {
    return false;
  }
  try {
    (isStart ? strictUtf8() : UTF8).decode(bytes, { stream: isStart });
    return true;
  } catch (error) {
    rethrowAssertion(error);
    return false;
  }
}

/**
 * Returns the bytes of an array; none for the empty one. Texts must be well-formed, numbers not NaN,
 * and bigints between -KEY_BIGINT_BOUND and KEY_BIGINT_BOUND.
 */
export function encodeArrayKey(parts: readonly KeyPart[]): Uint8Array {
  const tuple = packTuple(parts);
  return tuple.length > 0 && isPlainText(tuple) ? concatBytes(tuple, NULL) : tuple;
}

/** Like encodeArrayKey(), for parts that follow the encoded `prefix`. That must have a text, so it is no plain text. */
export function extendArrayKey(prefix: Uint8Array, parts: readonly KeyPart[]): Uint8Array {
  return packTuple(parts, prefix);
}

/** Returns the range of an array that is not empty, and of all arrays that begin with its parts. See isAmongTexts(). */
export function arrayPrefixRange(parts: readonly KeyPart[]): KeyRange {
  const start = packTuple(parts);
  // No letter or digit is the code of a part, so this end leaves out most texts.
  return { start, end: concatBytes(start, isAmongTexts(parts) ? ARRAY_KEYS.end : ABOVE_PARTS) };
}

/**
 * Returns whether the range of a prefix holds plain texts too, which no choice of its bounds can leave out. Booleans
 * are the characters & and ', and the bytes of a few numbers are characters as well.
 */
export function isAmongTexts(parts: readonly KeyPart[]): boolean {
  // The code of a text is a control character, which saves the usual prefix from being encoded twice.
  return parts.length > 0 && typeof parts[0] !== "string" && isPlainText(packTuple(parts), true);
}

/**
 * Returns whether a key lies in the range of an array prefix or stem, and is not a plain text. All arrays do. A string
 * that does could pose as one of them, so it is refused as a key.
 */
export function isAmongArrays(key: Uint8Array): boolean {
  if (!beginsWithCode(key) || isPlainText(key)) return false;
  const code = key[0] as number;
  const length = PRINTABLE_PART_BYTES[code];
  if (length === undefined)
    return code <= TUPLE_CODE.text || (code >= TUPLE_CODE.longNegative && code <= TUPLE_CODE.longPositive);
  // The two ends that arrayPrefixRange() gives the first part.
  return key.length >= length && (!isPlainText(key.subarray(0, length), true) || (key[length] ?? 0) <= LAST_CODE);
}

/** Returns a test for the keys in the range of a prefix that do not belong to it; undefined if all of them do. */
export function omittedBy(parts: readonly KeyPart[]): ((key: Uint8Array) => boolean) | undefined {
  return isAmongTexts(parts) ? (key) => decodeArrayKey(key) === undefined : undefined;
}

/** The parts whose bytes may all be characters are booleans, numbers, and negative bigints of seven bytes. */
const START_OF_ARRAY = /^(?=.)(?:[&']|!.{8}|\r.{7})*(?:!.{0,7}|\r.{0,6})?$/s;

/** Like omittedBy(), for a prefix that is a text: arrays that begin with its bytes do not belong to it. */
export function omittedByText(text: Uint8Array): ((key: Uint8Array) => boolean) | undefined {
  if (!beginsWithCode(text)) return undefined;
  const mayHoldArrays = !isPlainText(text) || START_OF_ARRAY.test(latin1(text));
  return mayHoldArrays ? (key) => decodeArrayKey(key) !== undefined : undefined;
}

function beginsWithCode(key: Uint8Array): boolean {
  const code = key[0] ?? 0;
  return code >= FIRST_CODE && code <= LAST_CODE;
}

/** Returns the range of the arrays that begin with `parts`, and go on with a text or bytes that begin with `stem`. */
export function arrayStemRange(parts: readonly KeyPart[], stem: string | Uint8Array): KeyRange {
  // Without the zero that ends the part. A zero inside of it is followed by ABOVE_PARTS, as no ended part is.
  const start = packTuple([...parts, stem]).slice(0, -1);
  return { start, end: prefixNext(start) };
}

/** Returns the array whose bytes these are; undefined if there is none. Takes any bytes. */
export function decodeArrayKey(key: Uint8Array): KeyPart[] | undefined {
  if (!beginsWithCode(key)) return undefined;
  const parts: KeyPart[] = [];
  for (let at = 0, end = endOfPart(key, 0); end !== undefined; at = end, end = endOfPart(key, at))
    parts.push(partIn(key, at, end));
  // This refuses what is cut off or padded, a plain text, and a part that has another encoding.
  return !parts.includes(Number.NaN) && equalBytes(encodeArrayKey(parts), key) ? parts : undefined;
}
