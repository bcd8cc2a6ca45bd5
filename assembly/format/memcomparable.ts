/**
 * Memcomparable bytes in batches: groups of 8 bytes padded with 0, each followed by a marker
 * 0xff - padding; the last group always has padding. Descending inverts every byte. Hot path.
 * Twin: test/diff/twins/memcomparable.ts. Source: tikv codec/src/byte.rs (the format).
 *
 * Vectors are slower here, because 16-byte stores straddle the 9-byte groups: two groups at a time
 * with a shuffle take 6.8 instead of 5.2 ns for a key of 24 bytes, and 60 instead of 47 ns for 256
 * bytes (Node 20, x86-64).
 */
import {
  MEMCOMPARABLE_GROUP,
  MEMCOMPARABLE_GROUP_ENCODED,
  OUT_FULL,
} from "../base/abi";
import { setNeeded, setOutEnd } from "../base/arena";
import { setSlice, sliceLength, slicePtr, sliceRow } from "../base/block";

// @ts-ignore: decorator
@inline
/** Bytes of the encoding of `length` bytes. */
export function encodedLength(length: usize): usize {
  return (length / MEMCOMPARABLE_GROUP + 1) * MEMCOMPARABLE_GROUP_ENCODED;
}

/** Encodes one string; `flip` is 0, or all ones for descending. Returns the end of the output. */
// @ts-ignore: decorator
@inline
export function encodeOne(to: usize, from: usize, length: usize, flip: u64): usize {
  let rest = length;
  while (rest >= 8) {
    store<u64>(to, load<u64>(from) ^ flip);
    store<u8>(to, 0xff ^ (<u8>flip), 8);
    to += 9;
    from += 8;
    rest -= 8;
  }
  // Reads past the item, at worst into the slack after the arena, and masks the extra bytes.
  const mask = ((<u64>1) << (<u64>rest << 3)) - 1;
  store<u64>(to, (load<u64>(from) & mask) ^ flip);
  store<u8>(to, (<u8>(0xf7 + rest)) ^ (<u8>flip), 8);
  return to + 9;
}

/**
 * Encodes `count` strings of the slice table `table` one after the other into `[out, outEnd)` and
 * fills `outTable`. `desc` is 0 or 1. Returns items done, or OUT_FULL.
 */
export function memcomparableEncode(
  table: usize,
  count: i32,
  outTable: usize,
  out: usize,
  outEnd: usize,
  desc: i32,
): i32 {
  const flip: u64 = desc ? -1 : 0;
  let to = out;
  for (let item = 0; item < count; item++) {
    const row = sliceRow(table, item);
    const length = sliceLength(row);
    const needed = encodedLength(length);
    if (needed > outEnd - to) {
      setOutEnd(to);
      setNeeded(item, needed);
      return item == 0 ? OUT_FULL : item;
    }
    setSlice(sliceRow(outTable, item), to, needed);
    to = encodeOne(to, slicePtr(row), length, flip);
  }
  setOutEnd(to);
  return count;
}

/**
 * Decodes one string that must fill its `length` bytes exactly. Returns the decoded length, or -1
 * when it is malformed. Writes whole groups: up to 8 bytes after the decoded end, but never more
 * than 8/9 of `length` in all.
 */
// @ts-ignore: decorator
@inline
export function decodeOne(to: usize, from: usize, length: usize, flip: u64): isize {
  const start = to;
  const end = from + length;
  while (end - from >= 9) {
    const word = load<u64>(from) ^ flip;
    const marker = load<u8>(from, 8) ^ (<u8>flip);
    store<u64>(to, word);
    from += 9;
    if (marker == 0xff) {
      to += 8;
      continue;
    }
    if (marker < 0xf7 || from != end) return -1;
    const data = <u64>(marker - 0xf7);
    if (word >> (data << 3) != 0) return -1;
    return to - start + <usize>data;
  }
  return -1;
}
