/**
 * The record of a write that a watch cannot report: a range delete, a piece of a bulk load or a flashback. A watch that
 * needs those changes ends, and its owner reads the range again.
 *
 * The write stores an *open* record, which concerns every watch of its keys. When the write is applied, a *closed*
 * record with a new timestamp replaces it, which concerns only the watches from before that timestamp.
 *
 * PERSISTED, in the column family `raft`. The value is empty, so that records never overwrite each other:
 *
 *   FEED_GAP_PREFIX | 0 if closed, 1 if open | ts, u64 big-endian | length of start, u64 big-endian | start | end
 */
import { concatBytes, EMPTY_BYTES, hullOf, type KeyRange, prefixNext } from "../../base/index.js";
import type { Snapshot, WriteBatch } from "../../engine/index.js";
import { decodeU64, encodeU64, FEED_GAP_PREFIX } from "../../format/codec/index.js";

const U64_BYTES = 8;
const TS_AT = FEED_GAP_PREFIX.length + 1;
const START_AT = TS_AT + 2 * U64_BYTES;
/** The most closed records that a Raft snapshot carries. */
const CARRIED_MAX = 64;

export interface FeedGap {
  readonly isOpen: boolean;
  /** Taken before the write if the gap is open, and else after it. */
  readonly ts: bigint;
  /** Encoded keys, which may have a timestamp; an empty end means +inf. */
  readonly keys: KeyRange;
}

/** Returns the least key of the open or closed records from `ts` on. Closed records come first. */
export function gapBound(isOpen: boolean, ts: bigint): Uint8Array {
  return concatBytes(FEED_GAP_PREFIX, Uint8Array.of(isOpen ? 1 : 0), encodeU64(ts));
}

export function gapKey({ isOpen, keys: { end, start }, ts }: FeedGap): Uint8Array {
  return concatBytes(gapBound(isOpen, ts), encodeU64(BigInt(start.length)), start, end);
}

export function putGap(batch: Pick<WriteBatch, "put">, gap: FeedGap): void {
  batch.put("raft", gapKey(gap), EMPTY_BYTES);
}

/** Returns the gap in a key of the column family `raft`; undefined for another key. */
export function gapOf(key: Uint8Array): FeedGap | undefined {
  if (key.length < START_AT || FEED_GAP_PREFIX.some((byte, at) => key[at] !== byte)) return undefined;
  const own = new Uint8Array(key);
  const endAt = START_AT + Number(decodeU64(own, TS_AT + U64_BYTES));
  const keys = { start: own.subarray(START_AT, endAt), end: own.subarray(endAt) };
  return { isOpen: own[TS_AT - 1] === 1, ts: decodeU64(own, TS_AT), keys };
}

/** Yields the gaps whose records lie in `[lower, upper)`. */
export function* storedGaps(
  snapshot: Snapshot,
  lower: Uint8Array,
  upper = prefixNext(FEED_GAP_PREFIX),
): Generator<FeedGap> {
  const iter = snapshot.iterate("raft", { lower, upper });
  try {
    for (iter.seekToFirst(); iter.valid; iter.next()) {
      const gap = gapOf(iter.key());
      if (gap !== undefined) yield gap;
    }
  } finally {
    iter.close();
  }
}

/** Returns whether a watch of `keys` from `checkpointTs` on would miss the write of a gap. */
export function isMissed(gap: FeedGap, checkpointTs: bigint, keys: KeyRange): boolean {
  return (gap.isOpen || gap.ts > checkpointTs) && keysMeet(gap.keys, keys);
}

/** Returns the gaps for a Raft snapshot of `keys`. To bound its message, the oldest closed gaps become one. */
export function carriedGaps(snapshot: Snapshot, keys: KeyRange): FeedGap[] {
  const [closed, open]: [FeedGap[], FeedGap[]] = [[], []];
  for (const gap of storedGaps(snapshot, gapBound(false, 0n))) {
    if (keysMeet(gap.keys, keys)) (gap.isOpen ? open : closed).push(gap);
  }
  if (closed.length <= CARRIED_MAX) return [...closed, ...open];
  return [closed.slice(0, 1 - CARRIED_MAX).reduce(joinGaps), ...closed.slice(1 - CARRIED_MAX), ...open];
}

/** Returns a closed gap that concerns every watch that one of two closed gaps concerns. */
export function joinGaps(a: FeedGap, b: FeedGap): FeedGap {
  return { isOpen: false, ts: a.ts > b.ts ? a.ts : b.ts, keys: hullOf(a.keys, b.keys) };
}

/** Returns whether two ranges, of which an empty end means +inf, have a key in common. */
export function keysMeet(a: KeyRange, b: KeyRange): boolean {
  const isBefore = (start: Uint8Array, end: Uint8Array): boolean => end.length === 0 || Buffer.compare(start, end) < 0;
  return [a, b].every(({ start }) => isBefore(start, a.end) && isBefore(start, b.end));
}
