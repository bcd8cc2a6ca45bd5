/**
 * The pages of the range cache in key order, and their eviction. Invariant: their ranges do not
 * overlap. Hot path.
 */
import { assert, compareBytes, compareParts, type KeyRange } from "../../base/index.js";
import type { CachePage } from "./page.js";
import { SortedBounds } from "./sorted_bounds.js";

export class Pages {
  private readonly sorted: CachePage[] = [];
  /** The `end` of each. */
  private readonly ends = new SortedBounds();
  /** The place where the search for a page to evict goes on. */
  private hand = 0;
  /** What the last search has found, by CF prefix: in each CF, the keys of a batch are mostly neighbours. */
  private readonly last = new Uint32Array(256);
  sizeBytes = 0;
  evictions = 0;

  get count(): number {
    return this.sorted.length;
  }

  /** Returns the page whose range holds the key `source[at, end)`. */
  holding(source: Uint8Array, at: number, end: number): CachePage | undefined {
    const { last, sorted } = this;
    const prefix = source[at] ?? 0;
    let index = last[prefix] as number;
    // A scan asks for the end of its page, and neighbours mostly share the array of that bound.
    const following = end - at === source.length && index + 1 < sorted.length ? sorted[index + 1] : undefined;
    if (following?.start === source) {
      last[prefix] = index + 1;
      return following;
    }
    if (!this.isFirstEndingAfter(index, source, at, end)) {
      index = this.ends.firstAfter(source, at, end);
      last[prefix] = index;
    }
    if (index === sorted.length) return undefined;
    const page = sorted[index] as CachePage;
    const { start } = page;
    return compareParts(start, 0, start.length, source, at, end, 0) <= 0 ? page : undefined;
  }

  /** Returns the page whose range holds the keys directly below `key`. */
  below(key: Uint8Array): CachePage | undefined {
    const index = this.ends.firstAfter(key, 0, key.length);
    const page = this.sorted[index];
    if (page !== undefined && compareBytes(page.start, key) < 0) return page;
    const previous = index > 0 ? this.sorted[index - 1] : undefined;
    return previous !== undefined && compareBytes(previous.end, key) === 0 ? previous : undefined;
  }

  /** Returns the page that a reader enters at `key`. */
  at(key: Uint8Array, reverse: boolean): CachePage | undefined {
    return reverse ? this.below(key) : this.holding(key, 0, key.length);
  }

  /**
   * Returns the largest part of `within` that no page overlaps and that holds `key`, or with `isBelow`
   * the keys directly below it. No page may hold that place.
   */
  gapAt(key: Uint8Array, isBelow: boolean, within: KeyRange): KeyRange {
    const index = this.ends.firstAfter(key, 0, key.length);
    const after = (index > 0 ? this.sorted[index - 1]?.end : undefined) ?? within.start;
    const before = this.sorted[index]?.start ?? within.end;
    const start = compareBytes(after, within.start) > 0 ? after : within.start;
    const end = compareBytes(before, within.end) < 0 ? before : within.end;
    assert(compareBytes(isBelow ? start : key, isBelow ? key : end) < 0, "no page holds the place");
    return { start, end };
  }

  /** Returns the pages that overlap `[start, end)`. */
  overlapping(start: Uint8Array, end: Uint8Array): CachePage[] {
    const found: CachePage[] = [];
    for (let index = this.ends.firstAfter(start, 0, start.length); index < this.count; index++) {
      const page = this.sorted[index] as CachePage;
      if (compareBytes(page.start, end) >= 0) break;
      found.push(page);
    }
    return found;
  }

  /** Replaces `old`, which are neighbours, by `fresh`, which are in order. One may be empty. */
  replace(old: readonly CachePage[], fresh: readonly CachePage[]): void {
    const { sorted } = this;
    const { start } = (old[0] ?? fresh[0]) as CachePage;
    const index = this.ends.firstAfter(start, 0, start.length);
    assert(old.length === 0 || sorted[index] === old[0], "a page that is replaced is in the cache");
    sorted.splice(index, old.length, ...fresh);
    this.ends.splice(
      index,
      old.length,
      fresh.map(({ end }) => end),
    );
    for (const page of old) this.sizeBytes -= page.sizeBytes;
    for (const page of fresh) this.sizeBytes += page.sizeBytes;
    const last = Math.min(index + fresh.length, sorted.length - 1);
    for (let at = Math.max(index, 1); at <= last; at++) {
      const order = compareBytes((sorted[at - 1] as CachePage).end, (sorted[at] as CachePage).start);
      assert(order <= 0, "pages do not overlap");
    }
  }

  /** Evicts pages that were not read lately, until the rest fits: the CLOCK algorithm. */
  shrinkTo(bytesMax: number, onEvicted: (page: CachePage) => void): void {
    const { sorted } = this;
    while (this.sizeBytes > bytesMax) {
      if (this.hand >= sorted.length) this.hand = 0;
      const page = sorted[this.hand] as CachePage;
      if (page.heat > 0) {
        page.heat--;
        this.hand++;
      } else {
        this.replace([page], []);
        this.evictions++;
        onEvicted(page);
      }
    }
  }

  clear(): void {
    this.ends.splice(0, this.count, []);
    this.sorted.length = 0;
    this.sizeBytes = 0;
  }

  private isFirstEndingAfter(index: number, source: Uint8Array, at: number, end: number): boolean {
    const { length } = this.sorted;
    if (index > length || (index < length && !this.endsAfter(index, source, at, end))) return false;
    return index === 0 || !this.endsAfter(index - 1, source, at, end);
  }

  private endsAfter(index: number, source: Uint8Array, at: number, end: number): boolean {
    return this.ends.compare(index, source, at, end, 0) > 0;
  }
}
