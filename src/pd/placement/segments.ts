/** Cuts the key space where ranges begin and end, and finds what covers a key. PURE. */

import { compareBytes } from "../../base/index.js";
import type { KeySpan } from "../../format/region/index.js";

/** The keys from `startKey` to the start of the next segment, and the ranges that cover them. */
export interface Segment<T> {
  readonly startKey: Uint8Array;
  readonly items: readonly T[];
}

/** Returns the segments of ranges in key order; the items of each are in the order given. */
export function segmentsOf<T extends KeySpan>(given: readonly T[]): Segment<T>[] {
  const ranks = new Map(given.map((item, rank) => [item, rank]));
  const starts = [...given].sort((a, b) => compareBytes(a.startKey, b.startKey));
  const borders = given
    .flatMap(({ endKey, startKey }) => (endKey.length === 0 ? [startKey] : [startKey, endKey]))
    .sort(compareBytes);
  const segments: Segment<T>[] = [];
  let active: T[] = [];
  let started = 0;
  for (const [at, startKey] of borders.entries()) {
    const next = borders[at + 1];
    if (next !== undefined && compareBytes(startKey, next) === 0) continue;
    active = active.filter(({ endKey }) => endKey.length === 0 || compareBytes(endKey, startKey) > 0);
    for (let item = starts[started]; item !== undefined; item = starts[++started]) {
      if (compareBytes(item.startKey, startKey) > 0) break;
      active.push(item);
    }
    active.sort((a, b) => (ranks.get(a) as number) - (ranks.get(b) as number));
    segments.push({ startKey, items: [...active] });
  }
  return segments;
}

/** Returns how many of `sorted` start at or before `key`. */
function countUpTo(sorted: readonly { readonly startKey: Uint8Array }[], key: Uint8Array): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const { startKey } = sorted[middle] as { readonly startKey: Uint8Array };
    if (compareBytes(startKey, key) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the segment with `key`; undefined if the key is before the first. */
export function segmentAt<T extends { readonly startKey: Uint8Array }>(
  sorted: readonly T[],
  key: Uint8Array,
): T | undefined {
  return sorted[countUpTo(sorted, key) - 1];
}

/** Returns the starts of segments inside of a range, at most `max`. */
export function bordersWithin(
  sorted: readonly { readonly startKey: Uint8Array }[],
  { endKey, startKey }: KeySpan,
  max: number,
): Uint8Array[] {
  const found: Uint8Array[] = [];
  for (let at = countUpTo(sorted, startKey); at < sorted.length && found.length < max; at++) {
    const border = (sorted[at] as { readonly startKey: Uint8Array }).startKey;
    if (endKey.length > 0 && compareBytes(border, endKey) >= 0) break;
    found.push(border);
  }
  return found;
}
