/** The sizes of the range cache. Tests choose tiny ones; `rangeCacheLimits` is for production. */
export interface RangeCacheLimits {
  /** Most bytes of all pages; 0 turns the cache off. */
  readonly capacityBytes: number;
  /** The usual bytes of a page. Larger values are not kept. */
  readonly pageBytes: number;
  /** While the cache is full, it loads one page for this many misses. */
  readonly missesPerLoad: number;
}

/**
 * A load costs as much as 30 misses that share their trips to another thread. So with 256 misses for
 * each load, a working set that does not fit is read about an eighth slower than without a cache.
 */
export function rangeCacheLimits(capacityBytes: number): RangeCacheLimits {
  return { capacityBytes, pageBytes: 32 * 1024, missesPerLoad: 256 };
}
