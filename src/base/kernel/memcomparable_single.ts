/**
 * The memcomparable format for single strings outside linear memory. A string is cut into groups of
 * 8 bytes, padded with 0, and each group is followed by the marker 0xff - padding. The last group
 * always has padding. The descending form inverts every byte.
 * Source: tikv codec/src/byte.rs (the format).
 */
import { MEMCOMPARABLE_GROUP, MEMCOMPARABLE_GROUP_ENCODED } from "./abi.js";

const MARKER_FULL = 0xff;
/** Marker of a group without any data. */
const MARKER_EMPTY = MARKER_FULL - MEMCOMPARABLE_GROUP;

/** Returns the length of the encoding of `length` bytes. */
export function memcomparableLength(length: number): number {
  return (Math.floor(length / MEMCOMPARABLE_GROUP) + 1) * MEMCOMPARABLE_GROUP_ENCODED;
}

/**
 * Encodes source[from .. from+length) at target[to]; `flip` is 0 ascending, 0xff descending.
 * Returns the end of the output. source and target may be the same memory, the areas not.
 */
export function memcomparableEncodeInto(
  target: Uint8Array,
  to: number,
  source: Uint8Array,
  from: number,
  length: number,
  flip: number,
): number {
  let at = to;
  const end = from + length;
  let next = from;
  for (; end - next >= MEMCOMPARABLE_GROUP; next += MEMCOMPARABLE_GROUP) {
    for (let i = 0; i < MEMCOMPARABLE_GROUP; i++) {
      target[at++] = (source[next + i] as number) ^ flip;
    }
    target[at++] = MARKER_FULL ^ flip;
  }
  const rest = end - next;
  for (let i = 0; i < rest; i++) target[at++] = (source[next + i] as number) ^ flip;
  for (let i = rest; i < MEMCOMPARABLE_GROUP; i++) target[at++] = flip;
  target[at++] = (MARKER_EMPTY + rest) ^ flip;
  return at;
}

/**
 * Returns the length of the encoding that starts at source[from] and ends before `end`, group by
 * group up to the first group with padding; -1 when it is cut, has a bad marker or bad padding.
 */
export function memcomparableScan(source: Uint8Array, from: number, end: number, flip: number): number {
  for (let at = from; end - at >= MEMCOMPARABLE_GROUP_ENCODED; at += MEMCOMPARABLE_GROUP_ENCODED) {
    const marker = (source[at + MEMCOMPARABLE_GROUP] as number) ^ flip;
    if (marker === MARKER_FULL) continue;
    if (marker < MARKER_EMPTY) return -1;
    for (let i = marker - MARKER_EMPTY; i < MEMCOMPARABLE_GROUP; i++) {
      if (source[at + i] !== flip) return -1;
    }
    return at + MEMCOMPARABLE_GROUP_ENCODED - from;
  }
  return -1;
}

/** Returns the length of what an encoding that `memcomparableScan` accepted decodes to. */
export function memcomparableDecodedLength(source: Uint8Array, from: number, length: number, flip = 0): number {
  const padding = MARKER_FULL - ((source[from + length - 1] as number) ^ flip);
  return (length / MEMCOMPARABLE_GROUP_ENCODED) * MEMCOMPARABLE_GROUP - padding;
}

/**
 * Decodes an encoding that `memcomparableScan` accepted and that is `length` bytes long.
 * Returns the end of the output.
 */
export function memcomparableDecodeInto(
  target: Uint8Array,
  to: number,
  source: Uint8Array,
  from: number,
  length: number,
  flip: number,
): number {
  let at = to;
  let next = from;
  const last = from + length - MEMCOMPARABLE_GROUP_ENCODED;
  for (; next < last; next += MEMCOMPARABLE_GROUP_ENCODED) {
    for (let i = 0; i < MEMCOMPARABLE_GROUP; i++) {
      target[at++] = (source[next + i] as number) ^ flip;
    }
  }
  const data = ((source[last + MEMCOMPARABLE_GROUP] as number) ^ flip) - MARKER_EMPTY;
  for (let i = 0; i < data; i++) target[at++] = (source[last + i] as number) ^ flip;
  return at;
}
