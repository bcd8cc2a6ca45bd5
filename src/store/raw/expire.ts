/**
 * Finds the stored entries of a slice that no read can show any more. Pure;
 * storage/raw/ttl_checker.ts removes them.
 *
 * V2: a superseded version may always be removed. A dead newest version hides the older ones, so it
 * may be removed only together with all of them: if it went first, a read in between would show an
 * older value. No older version can follow it, because versions are written in their order.
 */
import { keyTs, tsPhysical } from "../../format/codec/index.js";
import { type RawFormat, sameUserKey } from "./format.js";

/** Consecutive raw entries of a region, in key order. */
export interface StoredSlice {
  readonly keys: readonly Uint8Array[];
  readonly values: readonly Uint8Array[];
  /** The key right before the slice, if any. */
  readonly before: Uint8Array | undefined;
  /** Whether the region ends with the slice. */
  readonly ended: boolean;
}

/** Returns the indexes of the entries that may be removed, ascending, in one atomic batch. */
export function removable(format: RawFormat, slice: StoredSlice, nowSeconds: number): number[] {
  const { keys, values } = slice;
  if (!format.versioned) {
    const found: number[] = [];
    values.forEach((value, i) => {
      if (format.liveValue(value, nowSeconds) === undefined) found.push(i);
    });
    return found;
  }
  const found: number[] = [];
  for (let start = 0; start < keys.length;) {
    const head = keys[start] as Uint8Array;
    let end = start + 1;
    while (end < keys.length && sameUserKey(head, keys[end] as Uint8Array)) end++;
    const before = start === 0 ? slice.before : undefined;
    const continued = before !== undefined && sameUserKey(before, head);
    const whole = end < keys.length || slice.ended;
    const dead = format.liveValue(values[start] as Uint8Array, nowSeconds) === undefined;
    if (continued || (dead && whole)) found.push(start);
    for (let i = start + 1; i < end; i++) found.push(i);
    start = end;
  }
  return found;
}

/**
 * As `removable` in V2, but keeps what a change feed from `safePoint` on needs: all versions above it,
 * and the value that a key had there. Timestamps can be ahead of the clock by which reads judge an
 * expiry, as after `pd recover`, so a value must have expired by both.
 */
export function removableUpTo(format: RawFormat, slice: StoredSlice, safePoint: bigint, nowSeconds: number): number[] {
  const isOld = (key: Uint8Array): boolean => keyTs(key) <= safePoint;
  const indexes = slice.keys.flatMap((key, i) => (isOld(key) ? [i] : []));
  const old = {
    ...slice,
    keys: indexes.map((i) => slice.keys[i] as Uint8Array),
    values: indexes.map((i) => slice.values[i] as Uint8Array),
    before: slice.before !== undefined && isOld(slice.before) ? slice.before : undefined,
  };
  const seconds = Math.min(nowSeconds, Number(tsPhysical(safePoint) / 1000n));
  return removable(format, old, seconds).map((i) => indexes[i] as number);
}
