/**
 * The record of a write that makes no rows: a range delete or a piece of a bulk load. It is part of that write, so each
 * replica stores it. A watch that needs those changes ends, and its owner reads the range again.
 *
 * PERSISTED, in the column family `raft`:
 *
 *   key     FEED_GAP_PREFIX | ts, u64 big-endian
 *   value   length of start, u64 big-endian | start | end
 */
import { concatBytes, type KeyRange, prefixNext } from "../../base/index.js";
import { decodeU64, encodeU64, FEED_GAP_PREFIX } from "../../format/codec/index.js";

const U64_BYTES = 8;

export interface FeedGap {
  /** No other gap has it. It is taken before the write. */
  readonly ts: bigint;
  /** Encoded keys, which may have a timestamp; an empty end means +inf. */
  readonly keys: KeyRange;
}

/** The first key after all records. */
export const GAP_KEYS_END: Uint8Array = prefixNext(FEED_GAP_PREFIX);

export function gapKey(ts: bigint): Uint8Array {
  return concatBytes(FEED_GAP_PREFIX, encodeU64(ts));
}

export function gapValue({ end, start }: KeyRange): Uint8Array {
  return concatBytes(encodeU64(BigInt(start.length)), start, end);
}

/** Returns the gap in a record of the column family `raft`, as views; undefined for another record. */
export function gapOf(key: Uint8Array, value: Uint8Array): FeedGap | undefined {
  if (FEED_GAP_PREFIX.some((byte, at) => key[at] !== byte)) return undefined;
  const endAt = U64_BYTES + Number(decodeU64(value));
  const keys = { start: value.subarray(U64_BYTES, endAt), end: value.subarray(endAt) };
  return { ts: decodeU64(key, FEED_GAP_PREFIX.length), keys };
}

/** Returns whether two ranges, of which an empty end means +inf, have a key in common. */
export function keysMeet(a: KeyRange, b: KeyRange): boolean {
  const isBefore = (start: Uint8Array, end: Uint8Array): boolean => end.length === 0 || Buffer.compare(start, end) < 0;
  return [a, b].every(({ start }) => isBefore(start, a.end) && isBefore(start, b.end));
}
