/** The sizes of the range cache. Tests choose tiny ones; `rangeCacheLimits` is for production. */
export interface RangeCacheLimits {
  /** Most bytes of all pages; 0 turns the cache off. */
  readonly capacityBytes: number;
  /** The usual bytes of a page. Larger values are not kept. */
  readonly pageBytes: number;
  /** While the cache is full, it loads one page for this many seeks that miss (credit.ts). */
  readonly missesPerLoad: number;
}

/** A load costs as much as 8 seeks of the engine or 30 gets, so loads that never pay add about 3 % to the misses. */
export function rangeCacheLimits(capacityBytes: number): RangeCacheLimits {
  return { capacityBytes, pageBytes: 32 * 1024, missesPerLoad: 256 };
}

/** No load reads, and no page holds, more than so many usual pages, or than one in so many that the cache holds. */
const SCALE_MAX = 16;
/** A usual page holds enough keys of this length for thinning to pay. */
const KEY_BYTES_USUAL = 256;

export function scaleMax({ capacityBytes, pageBytes }: RangeCacheLimits): number {
  return Math.min(SCALE_MAX, Math.ceil(capacityBytes / pageBytes / SCALE_MAX));
}

/** Returns how many times the usual size a page has among keys as long as these. */
export function scaleAmong(limits: RangeCacheLimits, key: Uint8Array, other = key): number {
  return Math.min(Math.ceil(Math.max(key.length, other.length) / KEY_BYTES_USUAL), scaleMax(limits));
}

/** A page does not become thin to save fewer slots. */
export function thinningSlotsMin({ pageBytes }: RangeCacheLimits): number {
  return pageBytes >>> 10;
}
