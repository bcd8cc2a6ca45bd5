/**
 * Decides how many pages a full cache loads. Misses buy a few, and a page that turns out useful buys two more.
 * So loads multiply where they pay, and stay rare where reads are spread over far more data than fits. Each CF
 * has an account, because a page of versions answers for ten times as many keys as a page of long values.
 */
import type { CachePage } from "./page.js";

/** An account saves up for at most this many loads. */
const SAVED_LOADS_MAX = 4;
/**
 * A page has paid for its load when so many readers have used it in less time than the last evicted page was idle.
 * One long scan does not get there, nor does a page that is only as useful as all others. Time is counted in readers.
 */
const READERS_TO_PAY = 16;
const LOADS_EARNED = 2;
/** The rationed misses that share a load in a cache with room, as a share of `missesPerLoad`. */
const RATION_SHARE = 1 / 8;
/** The numbers of readers begin again here, so that they stay small integers. */
export const READER_NUMBERS = 1 << 30;

const readersBetween = (first: number, last: number): number => (last - first) & (READER_NUMBERS - 1);

export class LoadCredit {
  /** Misses that have not paid for a load yet, by the prefix byte of their CF. */
  private readonly misses = new Float64Array(256);
  private readonly rationed = new Uint32Array(256);
  private evictedIdle = READER_NUMBERS;

  constructor(private readonly missesPerLoad: number) {}

  earn(prefix: number, misses: number): void {
    this.misses[prefix] = Math.min(this.of(prefix) + misses, SAVED_LOADS_MAX * this.missesPerLoad);
  }

  /** Notes that reader number `reader` uses a page. `newest` is the number of the newest reader. */
  onUse(page: CachePage, reader: number, newest: number): void {
    if (page.lastReader === reader) return;
    page.lastReader = reader;
    if (page.readers === READERS_TO_PAY || ++page.readers < READERS_TO_PAY) return;
    if (readersBetween(page.loadedAt, newest) <= this.evictedIdle)
      this.earn(page.start[0] as number, LOADS_EARNED * this.missesPerLoad);
  }

  onEvicted(page: CachePage, newest: number): void {
    this.evictedIdle = readersBetween(page.lastReader, newest);
  }

  /**
   * Counts a miss of a long value or of a conflict check while the cache has room, and returns whether it may load a
   * page. Nobody may ever read the neighbours of that key, so loads, and the updates of their pages, must cost less
   * than the misses themselves.
   */
  isRationDue(prefix: number): boolean {
    const misses = this.rationed[prefix] as number;
    this.rationed[prefix] = (misses + 1) % Math.ceil(this.missesPerLoad * RATION_SHARE);
    return misses === 0;
  }

  canPay(prefix: number): boolean {
    return this.of(prefix) >= this.missesPerLoad;
  }

  pay(prefix: number): void {
    this.misses[prefix] = this.of(prefix) - this.missesPerLoad;
  }

  private of(prefix: number): number {
    return this.misses[prefix] as number;
  }
}
