/**
 * Walks over the pages to the next entry of one state, within bounds. It stops where the cache does
 * not know that state: at a range without a page, at a key that was changed later, or where a thin page lacks
 * what the reader needs. Hot path.
 */
import { compareBytes, compareParts, EMPTY_BYTES, equalBytes, nextKey } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import { CF_PREFIX } from "../cf.js";
import type { Ignores } from "../types.js";
import { splitsVersions, TIMESTAMP_BYTES } from "../versions.js";
import type { Bounds } from "./load.js";
import { type CachePage, DELETED } from "./page.js";
import type { CacheReader } from "./reader.js";

/** The walk is at an entry; no entry follows within the bounds; or only the engine can tell. */
export type Outcome = "found" | "end" | "unknown";

/** Next to many deleted entries, a full cache loads a page after this many misses. */
const MISSES_PER_LOAD_AT_DELETED = 4;
/** Keys die and expire without filling their page, so scans look at it, and each so many share the cost of that. */
const SCANS_PER_THINNING = 64;

export class Walk {
  /** After "found": the entry. */
  page: CachePage | undefined;
  slot = 0;
  /**
   * After "unknown": no entry lies between the place where the walk began and this key. Forward the
   * engine must seek it, and in reverse the last entry below it. It lies within the bounds.
   */
  edge = EMPTY_BYTES;
  hasMetThinPage = false;
  /** The first slot outside the bounds, in the direction of the walk. */
  private limit = 0;
  /** Whether the page may lack entries that the reader needs after the slot before `limit`. */
  private isCut = false;

  /** `bounds` carry the CF prefix byte. */
  constructor(
    private readonly reader: CacheReader,
    private readonly bounds: Bounds,
    private readonly fillCache: boolean,
    private readonly isForGets: boolean,
    private readonly ignores?: Ignores,
  ) {}

  /** Goes to the first entry at or after the key `bytes[at, end)`. */
  seek(bytes: Uint8Array, at: number, end: number): Outcome {
    const { start, end: upper } = this.bounds;
    if (compareParts(bytes, at, end, start, 0, start.length, 0) < 0) return this.seek(start, 0, start.length);
    if (compareParts(bytes, at, end, upper, 0, upper.length, 0) >= 0) return "end";
    return this.enter(bytes, at, end) ? this.next() : this.unknown(bytes.subarray(at, end));
  }

  /** Goes to the last entry below `key`. */
  seekBelow(key: Uint8Array): Outcome {
    const { start, end } = this.bounds;
    const bound = compareBytes(key, end) > 0 ? end : key;
    if (compareBytes(bound, start) <= 0) return "end";
    return this.enterBelow(bound) ? this.previous() : this.unknown(bound);
  }

  /** Like `seek`, and counts the outcome. `versionsOnly` is as in ArenaSeek. */
  find(bytes: Uint8Array, at: number, end: number, versionsOnly: boolean): Outcome {
    let outcome = this.seek(bytes, at, end);
    // The neighbour of a new key is often being written itself, which does not concern this key.
    if (outcome === "unknown" && versionsOnly && this.isEdgePastVersions(bytes, at, end)) {
      outcome = "end";
    }
    this.count(outcome, false, false);
    return outcome;
  }

  /** Goes on from `key`, inclusive, where a scan has been reading the engine. */
  resume(key: Uint8Array, reverse: boolean): Outcome {
    if (reverse) return this.seekBelow(nextKey(key));
    const outcome = this.seek(key, 0, key.length);
    // The versions of one key are not worth leaving the engine.
    return outcome === "found" && this.isCut ? this.unknown(key) : outcome;
  }

  /** Goes to the next entry. The last move went forward, and no write has started since. */
  next(): Outcome {
    const { bounds, reader } = this;
    for (;;) {
      const page = this.page as CachePage;
      for (let slot = this.slot + 1; slot < this.limit; slot++) {
        if (page.isNewer(slot, reader.state)) {
          if (this.isIgnored(page, slot)) continue;
          reader.onLaterWrite(page.stamp(slot));
          return this.unknown(page.key(slot));
        }
        if (page.valueLength(slot) === DELETED) continue;
        this.slot = slot;
        return "found";
      }
      const end = this.isCut ? nextKey(page.key(this.limit - 1)) : page.end;
      if (compareBytes(end, bounds.end) >= 0) return "end";
      if (this.isCut || !this.enter(end, 0, end.length)) return this.unknown(end);
    }
  }

  /** False if `passVersions` is known to pass nothing, as for most keys. */
  get mayHaveOlder(): boolean {
    return !(this.page as CachePage).isSoleVersion(this.slot);
  }

  /** Lets `next` pass over the further versions of the current key in its page. */
  passVersions(): void {
    this.slot = (this.page as CachePage).lastVersion(this.slot, this.limit);
  }

  /** Goes to the previous entry. The last move went in reverse, and no write has started since. */
  previous(): Outcome {
    const { bounds, reader } = this;
    for (;;) {
      const page = this.page as CachePage;
      for (let slot = this.slot - 1; slot > this.limit; slot--) {
        if (page.isNewer(slot, reader.state)) {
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
      if (!this.enterBelow(start)) return this.unknown(start);
    }
  }

  /** Counts the outcome of a seek, or of a move that the cache could not answer. A table of seeks is no scan. */
  count(outcome: Outcome, reverse: boolean, isScan = !this.isForGets): void {
    const { host } = this.reader;
    if (outcome !== "unknown") {
      host.hits++;
      return;
    }
    const prefix = this.bounds.start[0] as number;
    this.reader.onMiss(prefix, this.fillCache ? 1 : 0);
    if (!this.fillCache) return;
    // The bundled engine reads past any bound, so without a page each read would step over the deleted entries.
    if (this.bounds.followsDeleted === true)
      host.credit.earn(prefix, host.limits.missesPerLoad / MISSES_PER_LOAD_AT_DELETED);
    // Of many gets, the one that completes the credit is a fair sample. The first would always be the lowest key.
    if (isScan) this.reader.requestForScan(this.edge, reverse, this.bounds);
    else if (!this.isForGets) this.reader.requestRationed(this.edge, this.bounds);
    else this.reader.request(this.edge, reverse, this.bounds);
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

  /** Prepares `next` for the key `bytes[at, end)`. Returns false if no page knows what comes there. */
  private enter(bytes: Uint8Array, at: number, end: number): boolean {
    const page = this.use(this.reader.host.pages.holding(bytes, at, end));
    if (page === undefined) return false;
    const slot = page.start === bytes ? 0 : page.search(bytes, at, end);
    this.page = page;
    this.slot = slot - 1;
    this.limit = page.searchBound(this.bounds.end);
    this.isCut = false;
    if (this.hasAllThatMatters(page)) return true;
    // The page still has the newest versions of a key without a gap, which is what gets and commands ask for.
    if (!page.isCompleteAt(slot, bytes, at, end)) return false;
    this.isCut = slot < this.limit;
    if (!this.isCut) return true;
    const last = page.lastVersion(slot, this.limit);
    for (this.limit = slot + 1; this.limit <= last && !page.isBeforeHole(this.limit - 1);) this.limit++;
    return true;
  }

  /** As `enter`, for `previous` and the keys below `bound`. */
  private enterBelow(bound: Uint8Array): boolean {
    const page = this.use(this.reader.host.pages.below(bound));
    if (page === undefined || !this.hasAllThatMatters(page)) return false;
    const slot = page.search(bound, 0, bound.length);
    // In reverse the old versions of a key come first. If the reader has got one from the engine or from an earlier
    // page, and this page lacked the deletion above it, the key would be back. The page has all that is newer than one
    // of its slots, and it drops no key whose versions go on beyond its end.
    const mayLackDeletion =
      page.lacksKeys &&
      splitsVersions(bound) &&
      !page.hasKeyOf(slot, bound, 0, bound.length) &&
      !(slot > 0 && equalBytes(nextKey(page.key(slot - 1)), bound)) &&
      !equalBytes(bound, page.end);
    if (mayLackDeletion) return false;
    const { start } = this.bounds;
    this.page = page;
    this.slot = slot;
    this.limit = (compareBytes(start, page.start) <= 0 ? 0 : page.search(start, 0, start.length)) - 1;
    return true;
  }

  private use(found: CachePage | undefined): CachePage | undefined {
    const { reader } = this;
    const page = reader.use(found, this.fillCache);
    const { visibleAt } = this.bounds;
    if (page === undefined || visibleAt === undefined || this.isForGets || !this.fillCache) return page;
    // The conflict check of a write has no time by which keys could be dead.
    if (visibleAt === TS_MAX && page.start[0] === CF_PREFIX.write) return page;
    return page.scans++ % SCANS_PER_THINNING === 1 ? reader.host.thin(page, visibleAt, reader.state) : page;
  }

  /** A read at the largest timestamp wants the newest version of each key, also if that is dead. */
  private hasAllThatMatters(page: CachePage): boolean {
    const { horizon, lacksKeys } = page;
    if (horizon === undefined) return true;
    this.hasMetThinPage = true;
    const { visibleAt } = this.bounds;
    if (visibleAt === undefined) return false;
    if (visibleAt >= horizon) return !(lacksKeys && visibleAt === TS_MAX);
    // The gets of one iterator may have different timestamps, and a pin serves only its own.
    if (this.isForGets) return false;
    if (page.pins.includes(visibleAt)) return true;
    if (this.fillCache) this.reader.onTooThin(page, visibleAt, false);
    return false;
  }

  private unknown(edge: Uint8Array): Outcome {
    this.page = undefined;
    this.edge = edge;
    return "unknown";
  }
}
