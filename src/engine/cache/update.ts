/**
 * Enters the records of one native write into the pages, before the write starts. Every key that it
 * changes gets the number of the write as its stamp, so no reader trusts that key until the write
 * has ended. Hot path.
 */
import { assert, compareBytes, compareParts, equalBytes, type KeyRange } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import type { RecordVisitor } from "../batch_index.js";
import { CF_PREFIX } from "../cf.js";
import { beforeVersions, isVersion, splitsVersions } from "../versions.js";
import { type RangeCacheLimits, thinningSlotsMin } from "./limits.js";
import { CachePage, DELETED, NEVER_KNOWN, SLOT_BYTES } from "./page.js";
import type { Pages } from "./pages.js";
import { onWriteToThin, thinned } from "./thin.js";

/** A page is dropped when this many times the usual size of a page is written without a read. */
const UNREAD_PAGES_MAX = 4;
/** A page is split when it has grown to this many times the usual size. */
const SPLIT_PAGES = 1.25;
/** The newest slots of a full page hide nothing, so that the transactions under way still find their versions. */
const RECENT_SHARE = 1 / 8;

export class PageUpdate implements RecordVisitor {
  /** `only`: the range of a page that was loaded while the write is running. */
  constructor(
    private readonly pages: Pages,
    private readonly limits: RangeCacheLimits,
    private readonly source: Uint8Array,
    private readonly stamp: number,
    private readonly only?: KeyRange,
  ) {}

  put(keyAt: number, keyEnd: number, valueAt: number, valueEnd: number): void {
    const length = valueEnd - valueAt;
    // The first byte says whether a version hides the older ones.
    if (length > this.limits.pageBytes) this.set(keyAt, keyEnd, valueAt, 1, NEVER_KNOWN);
    else this.set(keyAt, keyEnd, valueAt, length, this.stamp);
  }

  /** A key without a slot gets one too: a page that was just loaded may show this write already. */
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
    // A range that is deleted in slices ends up as one page.
    const previous = pages.below(start);
    const isEmpty = previous?.count === 0 && previous.horizon === undefined;
    if (only === undefined && isEmpty && equalBytes(previous.end, start)) {
      start = previous.start;
    }
    const old = pages.overlapping(start, end);
    if (old.length === 0 && start[0] === CF_PREFIX.raft) return;
    const [first, last] = [old[0], old.at(-1)];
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
    // The new page may be thinner, so the write is judged again.
    this.set(keyAt, keyEnd, valueAt, valueLength, stamp, true);
  }

  /** Returns the pages that replace a full one: none, a larger one, a thinner one, or its halves. */
  private successorsOf(page: CachePage, extraBytes: number): CachePage[] {
    const { pageBytes } = this.limits;
    if (page.unreadBytes > UNREAD_PAGES_MAX * pageBytes) return [];
    const part = (start: Uint8Array, end: Uint8Array, of = page): CachePage =>
      of.part(start, end, this.stamp - 1, extraBytes);
    if (page.count < 2 || page.liveBytes() < SPLIT_PAGES * pageBytes) {
      return [part(page.start, page.end)];
    }
    const thin = this.withoutOldVersions(page);
    if (thin !== undefined) return [part(page.start, page.end, thin)];
    let middle = page.key(page.count >>> 1);
    // Versions that stay together can hide each other.
    if (isVersion(middle, 0, middle.length) && !page.hasKeyOf(0, middle, 0, middle.length))
      middle = beforeVersions(middle);
    return canCut(page, middle) ? [part(page.start, middle), part(middle, page.end)] : [];
  }

  private withoutOldVersions(page: CachePage): CachePage | undefined {
    // The stamps of a page that was just loaded are too low until it has got all later writes.
    if (this.only !== undefined) return undefined;
    const stamps = new Float64Array(page.count);
    for (let slot = 0; slot < page.count; slot++) stamps[slot] = page.stamp(slot);
    const recent = stamps.sort()[Math.floor(page.count * (1 - RECENT_SHARE))] as number;
    const state = Math.min(recent, this.stamp - 1);
    return thinned(page, { ts: TS_MAX, state, dropsDead: false }, thinningSlotsMin(this.limits));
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

/** A thin page must not part a version from the older ones that it hides. */
function canCut(page: CachePage, bound: Uint8Array): boolean {
  return page.horizon === undefined || !splitsVersions(bound);
}
