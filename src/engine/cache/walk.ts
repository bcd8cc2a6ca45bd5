/**
 * Walks over the pages to the next entry of one state, within bounds. It stops where the cache does
 * not know that state: at a range without a page, or at a key that was changed later. Hot path.
 */
import { compareBytes, compareParts, EMPTY_BYTES, nextKey } from "../../base/index.js";
import type { Ignores } from "../types.js";
import { type CachePage, DELETED, TIMESTAMP_BYTES } from "./page.js";
import type { Bounds, CacheReader, Loading } from "./reader.js";

/** The walk is at an entry; no entry follows within the bounds; or only the engine can tell. */
export type Outcome = "found" | "end" | "unknown";

/** Next to many deleted entries, a full cache loads a page after this many misses. */
const MISSES_PER_LOAD_AT_DELETED = 4;

export class Walk {
  /** After "found": the entry. */
  page: CachePage | undefined;
  slot = 0;
  /**
   * After "unknown": no entry lies between the place where the walk began and this key. Forward the
   * engine must seek it, and in reverse the last entry below it. It lies within the bounds.
   */
  edge = EMPTY_BYTES;
  /** The first slot outside the bounds, in the direction of the walk. */
  private limit = 0;
  private readonly sought: Loading;
  private readonly onward: Loading;

  /** `bounds` carry the CF prefix byte. */
  constructor(
    private readonly reader: CacheReader,
    private readonly bounds: Bounds,
    fillCache: boolean,
    private readonly ignores?: Ignores,
  ) {
    this.sought = fillCache ? "sought" : "never";
    this.onward = fillCache ? "onward" : "never";
  }

  /** Goes to the first entry at or after the key `bytes[at, end)`. */
  seek(bytes: Uint8Array, at: number, end: number, loading = this.sought): Outcome {
    const { start, end: upper } = this.bounds;
    if (compareParts(bytes, at, end, start, 0, start.length, 0) < 0) {
      return this.seek(start, 0, start.length, loading);
    }
    if (compareParts(bytes, at, end, upper, 0, upper.length, 0) >= 0) return "end";
    const page = this.reader.holding(bytes, at, end, loading, this.bounds);
    if (page === undefined) return this.unknown(bytes.subarray(at, end));
    this.enter(page, page.search(bytes, at, end) - 1, false);
    return this.next();
  }

  /** Goes to the last entry below `key`. */
  seekBelow(key: Uint8Array, loading = this.sought): Outcome {
    const { start, end } = this.bounds;
    const bound = compareBytes(key, end) > 0 ? end : key;
    if (compareBytes(bound, start) <= 0) return "end";
    const page = this.reader.below(bound, loading, this.bounds);
    if (page === undefined) return this.unknown(bound);
    this.enter(page, page.search(bound, 0, bound.length), true);
    return this.previous();
  }

  /** Like `seek`, and counts the outcome. `versionsOnly` is as in ArenaSeek. */
  find(bytes: Uint8Array, at: number, end: number, versionsOnly: boolean): Outcome {
    let outcome = this.seek(bytes, at, end);
    // The neighbour of a new key is often being written itself, which does not concern this key.
    if (outcome === "unknown" && versionsOnly && this.isEdgePastVersions(bytes, at, end)) {
      outcome = "end";
    }
    this.count(outcome);
    return outcome;
  }

  /** Goes on from `key`, inclusive, where a scan has been reading the engine. */
  resume(key: Uint8Array, reverse: boolean): Outcome {
    const { onward } = this;
    return reverse ? this.seekBelow(nextKey(key), onward) : this.seek(key, 0, key.length, onward);
  }

  /** Goes to the next entry. The last move went forward, and no write has started since. */
  next(): Outcome {
    const { bounds, reader } = this;
    for (let page = this.page as CachePage; ; ) {
      for (let slot = this.slot + 1; slot < this.limit; slot++) {
        if (page.stamp(slot) > reader.state) {
          if (this.isIgnored(page, slot)) continue;
          reader.onLaterWrite(page.stamp(slot));
          return this.unknown(page.key(slot));
        }
        if (page.valueLength(slot) === DELETED) continue;
        this.slot = slot;
        return "found";
      }
      const { end } = page;
      if (compareBytes(end, bounds.end) >= 0) return "end";
      const following = reader.holding(end, 0, end.length, this.onward, bounds);
      if (following === undefined) return this.unknown(end);
      page = following;
      // It may begin earlier, if the page that was left has been evicted meanwhile.
      this.enter(page, page.start === end ? -1 : page.search(end, 0, end.length) - 1, false);
    }
  }

  /** Lets `next` pass over the further versions of the current key in its page. */
  passVersions(): void {
    this.slot = (this.page as CachePage).lastVersion(this.slot, this.limit);
  }

  /** Goes to the previous entry. The last move went in reverse, and no write has started since. */
  previous(): Outcome {
    const { bounds, reader } = this;
    for (let page = this.page as CachePage; ; ) {
      for (let slot = this.slot - 1; slot > this.limit; slot--) {
        if (page.stamp(slot) > reader.state) {
          if (this.isIgnored(page, slot)) continue;
          reader.onLaterWrite(page.stamp(slot));
          return this.unknown(nextKey(page.key(slot)));
        }
        if (page.valueLength(slot) === DELETED) continue;
        this.slot = slot;
        return "found";
      }
      const { start } = page;
      if (compareBytes(start, bounds.start) <= 0) return "end";
      const preceding = reader.below(start, this.onward, bounds);
      if (preceding === undefined) return this.unknown(start);
      page = preceding;
      this.enter(page, page.search(start, 0, start.length), true);
    }
  }

  /** Counts the outcome of a seek, or of a move that the cache could not answer. */
  count(outcome: Outcome): void {
    const { host } = this.reader;
    if (outcome !== "unknown") {
      host.hits++;
      return;
    }
    const prefix = this.bounds.start[0] as number;
    this.reader.onMiss(this.sought, prefix);
    // The npm binding reads past any bound, so without a page each read would step over the deleted entries.
    if (this.bounds.followsDeleted === true)
      host.credit.earn(prefix, host.limits.missesPerLoad / MISSES_PER_LOAD_AT_DELETED);
  }

  /** The reader need not know the state of a key that it ignores. */
  private isIgnored(page: CachePage, slot: number): boolean {
    return this.ignores?.(page.bytes, page.keyAt(slot) + page.keyLength(slot)) === true;
  }

  /** Returns whether `edge` sorts after all versions of the key `bytes[at, end)`. */
  private isEdgePastVersions(bytes: Uint8Array, at: number, end: number): boolean {
    const { edge } = this;
    const length = Math.max(0, end - at - TIMESTAMP_BYTES);
    const order = compareParts(edge, 0, edge.length, bytes, at, at + length, 0);
    // A greater magnitude means that the edge begins like the versions.
    return order > 0 && order <= length;
  }

  private enter(page: CachePage, slotBehind: number, reverse: boolean): void {
    const { start, end } = this.bounds;
    this.page = page;
    this.slot = slotBehind;
    if (reverse) {
      const isWhole = compareBytes(start, page.start) <= 0;
      this.limit = (isWhole ? 0 : page.search(start, 0, start.length)) - 1;
    } else {
      const isWhole = compareBytes(page.end, end) <= 0;
      this.limit = isWhole ? page.count : page.searchBound(end);
    }
  }

  private unknown(edge: Uint8Array): Outcome {
    this.page = undefined;
    this.edge = edge;
    return "unknown";
  }
}
