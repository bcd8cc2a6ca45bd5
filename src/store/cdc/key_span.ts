/**
 * Encoded keys as strings with one character for each byte. They sort as the bytes do, compare
 * faster, and can be the keys of a Map.
 */
import { compareBytes, EMPTY_BYTES, type KeyRange, latin1 } from "../../base/index.js";
import { keyFromRaw } from "../../format/codec/index.js";
import type { Region } from "../../format/region/index.js";

/** The keys `[start, end)` as strings. */
export interface TextSpan {
  readonly start: string;
  readonly end: string;
}

/** Sorts after every key, because no byte has this value. */
const AFTER_ALL_KEYS = "\u0100";

export function textSpanOf({ start, end }: KeyRange): TextSpan {
  return { start: latin1(start), end: end.length === 0 ? AFTER_ALL_KEYS : latin1(end) };
}

export function keyRangeOf({ start, end }: TextSpan): KeyRange {
  return {
    start: Buffer.from(start, "latin1"),
    end: end === AFTER_ALL_KEYS ? EMPTY_BYTES : Buffer.from(end, "latin1"),
  };
}

export function spanHolds({ start, end }: TextSpan, key: string): boolean {
  return start <= key && key < end;
}

/** Returns the encoded keys of a range of user keys that lie in a region. It may hold none. */
export function encodedPartIn({ start, end }: KeyRange, { startKey, endKey }: Region): KeyRange {
  const lower = keyFromRaw(start);
  const upper = end.length === 0 ? end : keyFromRaw(end);
  const endsInside = upper.length > 0 && (endKey.length === 0 || compareBytes(upper, endKey) < 0);
  return {
    start: compareBytes(lower, startKey) > 0 ? lower : startKey,
    end: endsInside ? upper : endKey,
  };
}
