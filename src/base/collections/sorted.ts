/** Search in sorted arrays. */

/**
 * Returns the index of the first item for which `comesFirst` does not hold. It must hold for a
 * first part of `items` and for none after it. O(log n) calls; the hottest searches
 * (engine/memory/tree.ts, node/metrics/histogram.ts) inline the loop, which is faster.
 */
export function lowerBound<T>(items: readonly T[], comesFirst: (item: T) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (comesFirst(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}
