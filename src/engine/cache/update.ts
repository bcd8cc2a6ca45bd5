/**
 * Enters the records of one native write into the pages, before the write starts. Hot path.
 *
 * Writes are numbered, and state n is the data after write n. This file keeps the invariant of a page: in each state t
 * from its `since` on, a key without a slot is absent, and a slot with stamp <= t has the key's value. So each key that
 * the write changes gets the write's number as its stamp, or lies in a page with that `since`. Readers that began
 * before the write ended have a lower state, and ask their engine snapshot there. Dropping a page is always safe.
 *
 * It assumes that a page gets all writes in order, and that no reader runs during an update. A thin page (one with a
 * `horizon`) omits old MVCC versions; thin.ts decides what a write does to it.
 */
import { assert, compareBytes, compareParts, equalBytes, type KeyRange } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import type { RecordVisitor } from "../batch_index.js";
import { CF_PREFIX } from "../cf.js";
import { beforeVersions, isVersion, splitsVersions } from "../versions.js";
import { type RangeCacheLimits, scaleAmong, thinningSlotsMin } from "./limits.js";
import { CachePage, DELETED, NEVER_KNOWN, SLOT_BYTES } from "./page.js";
import type { Pages } from "./pages.js";
import { pinsToKeep } from "./pins.js";
import { onWriteToThin, thinned } from "./thin.js";

/** A page is dropped when this many times the usual size of a page is written without a read. */
const UNREAD_PAGES_MAX = 4;
/** A page is split when it has grown to this many times the usual size. */
const SPLIT_PAGES = 1.25;
/** Thinning a full page ignores this share of its slots, the newest, so running transactions keep their versions. */
const RECENT_SHARE = 1 / 8;

export class PageUpdate implements RecordVisitor {
  /**
   * With `only`, the write is replayed into that range, whose page was loaded concurrently with it. Other pages must
   * not change: they have this write already, and open iterators rely on slots moving only when a write starts.
   */
  constructor(
    private readonly pages: Pages,
    private readonly limits: RangeCacheLimits,
    private readonly source: Uint8Array,
    private readonly stamp: number,
    private readonly only?: KeyRange,
  ) {}

  put(keyAt: number, keyEnd: number, valueAt: number, valueEnd: number): void {
    const length = valueEnd - valueAt;
    // A value that is too large still needs a slot, or its key would count as absent. NEVER_KNOWN sends all readers to
    // the engine. The first byte is kept, because it says whether a version hides the older ones.
    if (length > this.limits.pageBytes) this.set(keyAt, keyEnd, valueAt, 1, NEVER_KNOWN);
    else this.set(keyAt, keyEnd, valueAt, length, this.stamp);
  }

  /**
   * Leaves a tombstone, even for a key without a slot. A load may have read the range after this delete, and without
   * the stamp a reader from before the delete would take the key for absent.
   */
  delete(keyAt: number, keyEnd: number): void {
    this.set(keyAt, keyEnd, keyEnd, DELETED, this.stamp);
  }

  /**
   * Leaves an empty page for the range, also where nothing was cached. RocksDB steps over deleted
   * entries one by one until they are compacted; with this page no read asks it.
   */
  deleteRange(startAt: number, startEnd: number, endAt: number, endEnd: number): void {
    const { only, pages, source, stamp } = this;
    // The source may be a Buffer, whose own slice would share its memory.
    let start: Uint8Array = new Uint8Array(source.subarray(startAt, startEnd));
    let end: Uint8Array = new Uint8Array(source.subarray(endAt, endEnd));
    if (only !== undefined && compareBytes(start, only.start) < 0) start = only.start;
    if (only !== undefined && compareBytes(end, only.end) > 0) end = only.end;
    if (compareBytes(start, end) >= 0) return;
    // A range that is deleted in slices ends up as one page. A thin page without slots is not merged, because the
    // engine may have versions there. Nor is any page in a replay: a later write may have emptied it, and this stamp
    // would show that to readers from before that write.
    const previous = pages.below(start);
    const isEmpty = previous?.count === 0 && previous.horizon === undefined;
    if (only === undefined && isEmpty && equalBytes(previous.end, start)) {
      assert(previous.since <= stamp, "merging empty pages does not lower `since`");
      start = previous.start;
    }
    const old = pages.overlapping(start, end);
    if (old.length === 0 && start[0] === CF_PREFIX.raft) return;
    const [first, last] = [old[0], old.at(-1)];
    // No tombstones remain to stop older readers, which must still see the keys. `since = stamp` keeps them out.
    const fresh = [new CachePage(start, end, stamp, 0, 0)];
    if (first !== undefined && compareBytes(first.start, start) < 0 && canCut(first, start)) {
      fresh.unshift(first.part(first.start, start, stamp - 1, 0));
    }
    if (last !== undefined && compareBytes(end, last.end) < 0 && canCut(last, end)) {
      fresh.push(last.part(end, last.end, stamp - 1, 0));
    }
    pages.replace(old, fresh);
  }

  private set(
    keyAt: number,
    keyEnd: number,
    valueAt: number,
    valueLength: number,
    stamp: number,
    hasRoom = false,
  ): void {
    const { pages, source } = this;
    const page = pages.holding(source, keyAt, keyEnd);
    if (page === undefined || this.isOutside(keyAt, keyEnd)) return;
    if (page.horizon !== undefined) {
      const effect = onWriteToThin(page, source, keyAt, keyEnd, valueAt, valueLength);
      if (effect === "drop") pages.replace([page], []);
      if (effect !== "set") return;
    }
    const bytes = keyEnd - keyAt + (valueLength === DELETED ? 0 : valueLength);
    page.unreadBytes += SLOT_BYTES + bytes;
    if (page.set(source, keyAt, keyEnd, valueAt, valueLength, stamp)) return;
    assert(!hasRoom, "a page that replaces a full one has room for the entry");
    pages.replace([page], this.successorsOf(page, bytes));
    // The key's page may now be gone, a half or thin, so the lookup and the check for thin pages are repeated.
    this.set(keyAt, keyEnd, valueAt, valueLength, stamp, true);
  }

  /** Returns the pages that replace a full one: none, a larger one, a thinner one, or its halves. */
  private successorsOf(page: CachePage, extraBytes: number): CachePage[] {
    const pageBytes = this.limits.pageBytes * scaleAmong(this.limits, page.start, page.end);
    const unreadMax = UNREAD_PAGES_MAX * pageBytes;
    if (page.unreadBytes > unreadMax) return [];
    // A copy omits the tombstones of earlier writes, and raises `since` to their stamps. Those of this write stay, or
    // the whole page would serve no reader until the write has ended.
    const part = (start: Uint8Array, end: Uint8Array, of = page): CachePage =>
      of.part(start, end, this.stamp - 1, extraBytes);
    if (page.count < 2 || page.liveBytes() < SPLIT_PAGES * pageBytes) {
      return [part(page.start, page.end)];
    }
    const thin = this.withoutOldVersions(page);
    if (thin !== undefined) return [part(page.start, page.end, thin)];
    let middle = page.key(page.count >>> 1);
    // Split between user keys if possible: thinning drops a version only if the one that hides it is in its page.
    if (isVersion(middle, 0, middle.length) && !page.hasKeyOf(0, middle, 0, middle.length))
      middle = beforeVersions(middle);
    if (!canCut(page, middle)) return [];
    // The halves share what may still be written. If each had all of it, random writes would grow one unread page
    // into hundreds, and pay for updating them.
    page.unreadBytes = (page.unreadBytes + unreadMax) >>> 1;
    return [part(page.start, middle), part(middle, page.end)];
  }

  private withoutOldVersions(page: CachePage): CachePage | undefined {
    // During a replay, stamps may be too low. A load that began in state 5 may have read a version of write 7, which
    // has stamp 5 until that write is replayed. Thinning at write 6 would drop the versions that it hides without
    // raising `since` to 7, although readers of state 5 need them.
    if (this.only !== undefined) return undefined;
    const stamps = new Float64Array(page.count);
    for (let slot = 0; slot < page.count; slot++) stamps[slot] = page.stamp(slot);
    const recent = stamps.sort()[Math.floor(page.count * (1 - RECENT_SHARE))] as number;
    const state = Math.min(recent, this.stamp - 1);
    return thinned(
      page,
      { ts: TS_MAX, state, dropsDead: false, pins: pinsToKeep(page) },
      thinningSlotsMin(this.limits),
    );
  }

  private isOutside(keyAt: number, keyEnd: number): boolean {
    const { only, source } = this;
    if (only === undefined) return false;
    return (
      compareParts(source, keyAt, keyEnd, only.start, 0, only.start.length, 0) < 0 ||
      compareParts(source, keyAt, keyEnd, only.end, 0, only.end.length, 0) >= 0
    );
  }
}

/**
 * A thin page cannot be cut among the versions of one key. The part with the older ones would lack versions without
 * having the slot that hides them, and would not notice when a write deletes that slot.
 */
function canCut(page: CachePage, bound: Uint8Array): boolean {
  return page.horizon === undefined || !splitsVersions(bound);
}
