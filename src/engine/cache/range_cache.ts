/**
 * Keeps hot key ranges in memory, so that reads there do not reach RocksDB. This file numbers the engine's writes,
 * passes them to the pages and admits new pages. Hot path.
 *
 * Every answer equals that of the reader's engine snapshot. State n is the data after write n. A reader gets the number
 * s = `ended`; its snapshot shows state s, or s + 1 if that write is running. A page has all keys of a range, for the
 * states from its `since` on. Before a write starts, each cached key that it changes is stamped with its number. A
 * reader uses only pages with since <= s and keys with stamp <= s. No write after s has touched those, so they are the
 * same in both states. For the rest it asks its snapshot.
 *
 * It assumes that data changes only through the port of `watch`, one write at a time. README.md extends the argument to
 * thin pages, which omit old MVCC versions.
 */

import { assert, type KeyRange } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import type { BatchRecords } from "../batch_records.js";
import type { OpenHandles } from "../open_handles.js";
import type { ArenaGet, ArenaGetResult, PointReads, RangeCacheStats, Snapshot } from "../types.js";
import type { WritePort } from "../write_queue.js";
import { LoadCredit } from "./credit.js";
import { type RangeCacheLimits, rangeCacheLimits, thinningSlotsMin } from "./limits.js";
import { type LoaderHost, PageLoader, type PageSource } from "./loader.js";
import { neighbourPagesOf } from "./neighbour_pages.js";
import type { CachePage } from "./page.js";
import { Pages } from "./pages.js";
import { pinsToKeep } from "./pins.js";
import { CachedPoints } from "./points.js";
import { CacheReader, type ReaderHost } from "./reader.js";
import { CachedSnapshot } from "./snapshot.js";
import { thinned } from "./thin.js";
import { PageUpdate } from "./update.js";

export class RangeCache implements LoaderHost, ReaderHost {
  readonly pages = new Pages();
  /** The number of the last write that has started. */
  started = 0;
  hits = 0;
  misses = 0;
  /** Invariant: `started` is this number, or one more while a write is running. */
  private ended = 0;
  /** The records of the write that is running. */
  running: BatchRecords | undefined;
  isStopped: boolean;
  readonly credit: LoadCredit;
  lastReader = 0;
  private loads = 0;
  readonly loader: PageLoader;

  constructor(
    private readonly handles: OpenHandles,
    source: PageSource,
    readonly limits: RangeCacheLimits = rangeCacheLimits(0),
  ) {
    this.loader = new PageLoader(this, source);
    this.credit = new LoadCredit(limits.missesPerLoad);
    this.isStopped = limits.capacityBytes === 0;
  }

  /**
   * Returns a port that updates the cache with every write to `port`. All writes must pass it. A
   * binding whose iterators run past their bounds needs `loadsNeighbours`.
   */
  watch(port: WritePort, loadsNeighbours = false): WritePort {
    if (this.isStopped) return port;
    const apply: WritePort["apply"] = (representation, sync, records) => {
      // The pages come first, because the engine shows a write before its promise resolves. If a batch sets a and b, a
      // reader in that interval would otherwise get the old a from a page and the new b from its snapshot.
      this.beforeWrite(records);
      const applied = port.apply(representation, sync, records);
      // These callbacks are registered first and so run before the caller's: `ended` has advanced when the write is
      // acknowledged or the next one starts. After a failure, it is unknown whether the engine has the write that the
      // pages have, so the cache stops.
      applied.then(
        () => this.afterWrite(),
        // Assertions: the caller gets `applied`.
        () => this.stop(),
      );
      return applied;
    };
    return {
      syncLog: () => port.syncLog(),
      apply: (representation, sync, records) => {
        // The pages on both sides of a range are loaded before it is deleted. Afterwards the load's own iterator would
        // run through all the deleted entries.
        const neighbours = loadsNeighbours && records.index.hasRanges ? neighbourPagesOf(records) : undefined;
        const loading = neighbours?.length ? this.loader.loadFirst(neighbours) : undefined;
        return loading?.then(() => apply(representation, sync, records)) ?? apply(representation, sync, records);
      },
    };
  }

  /**
   * Returns `inner` with the cache in front of it. There must be no await between taking `inner` and this call: if a
   * write ended in between, the pages would show it and `inner` might not.
   */
  snapshot(inner: Snapshot): Snapshot {
    if (this.isStopped) return inner;
    return new CachedSnapshot(new CacheReader(this, this.ended, true, inner.cold), inner, this.handles);
  }

  /** Like `snapshot`, for reads that use pages and load none. */
  passing(inner: Snapshot): Snapshot {
    if (this.pages.count === 0) return inner;
    return new CachedSnapshot(new CacheReader(this, this.ended, false, inner.cold), inner, this.handles);
  }

  /** Returns `engine`'s reads of the newest state, with the cache in front. Do not keep it across an await. */
  newest(engine: PointReads): PointReads {
    if (this.pages.count === 0) return engine;
    return new CachedPoints(new CacheReader(this, this.ended, false), engine);
  }

  /**
   * Serves a table of clients' gets from the newest state. Unlike `newest` it loads pages, which pays
   * on a binding whose reads cross to another thread.
   */
  getTable(request: ArenaGet, engine: PointReads): ArenaGetResult {
    if (this.isStopped) return engine.multiGetArena(request);
    const reader = new CacheReader(this, this.ended, true);
    const result = new CachedPoints(reader, engine).multiGetArena(request);
    reader.close();
    return result;
  }

  /** Stops, and resolves when no load reads the engine. */
  async close(): Promise<void> {
    this.stop();
    await this.loader.jobEnd;
  }

  /** Frees all pages and loads none again: the engine has failed or is closed. */
  stop(): void {
    this.isStopped = true;
    this.running = undefined;
    this.pages.clear();
  }

  /** Returns undefined if the cache is turned off. */
  stats(): RangeCacheStats | undefined {
    const { capacityBytes } = this.limits;
    if (capacityBytes === 0) return undefined;
    const { hits, loads, misses, pages } = this;
    const { evictions, sizeBytes } = pages;
    return { hits, misses, loads, evictions, pages: pages.count, sizeBytes, capacityBytes };
  }

  /**
   * Admits neighbours that were loaded without a snapshot. `writes` are all that had not ended when the load began, in
   * order. The pages may show any of them or none.
   */
  add(pages: readonly CachePage[], writes: readonly BatchRecords[]): void {
    const room = pages.reduce((left, page) => left - page.sizeBytes, this.limits.capacityBytes);
    const range = { start: (pages[0] as CachePage).start, end: (pages.at(-1) as CachePage).end };
    // The range had no page when the load began, but a range delete may have put an empty one there since.
    if (room < 0 || this.isStopped || this.pages.overlapping(range.start, range.end).length > 0) return;
    this.pages.shrinkTo(room, this.onEvicted);
    const state = this.started - writes.length;
    assert(state <= this.ended, "a new page gets the write that is running");
    for (const page of pages) {
      assert(state <= page.since, "a new page serves no state from before its load");
      // Its miss counts as a read. Otherwise the next load could evict it before any reader has come.
      page.heat = 1;
      page.loadedAt = page.lastReader = this.lastReader;
    }
    this.pages.replace([], pages);
    this.loads += pages.length;
    // These writes found no page here. If the load read a key before one of them changed it, the page would keep the
    // old value; if after, it would show the new value to older readers. The replay corrects both value and stamp, and
    // is synchronous, so no reader sees the page before it.
    for (const [i, write] of writes.entries()) this.update(write, state + 1 + i, range);
  }

  thin(page: CachePage, ts: bigint, state = Math.max(this.ended, page.since)): CachePage {
    const slotsMin = thinningSlotsMin(this.limits);
    const pins = pinsToKeep(page);
    let thin = thinned(page, { ts, state, pins, dropsDead: false }, slotsMin) ?? page;
    // Deleted and expired keys go in a second pass, which must free enough slots by itself. They have their own cost:
    // without them, the page can no longer tell a conflict check that a key has no version.
    if (ts !== TS_MAX) thin = thinned(thin, { ts, state, pins, dropsDead: true }, slotsMin) ?? thin;
    if (thin !== page) this.pages.replace([page], [thin]);
    return thin;
  }

  get hasRoom(): boolean {
    return this.pages.sizeBytes + 4 * this.limits.pageBytes <= this.limits.capacityBytes;
  }

  private beforeWrite(records: BatchRecords): void {
    this.started++;
    if (this.isStopped) return;
    assert(this.started === this.ended + 1, "one native write at a time");
    this.running = records;
    this.loader.beforeWrite(records);
    this.update(records, this.started);
  }

  private afterWrite(): void {
    this.ended++;
    this.running = undefined;
  }

  private readonly onEvicted = (page: CachePage): void => this.credit.onEvicted(page, this.lastReader);

  private update(records: BatchRecords, stamp: number, only?: KeyRange): void {
    // In a replay, an earlier write may have stopped the cache. A range delete would then leave an empty page that no
    // later write updates.
    if (this.isStopped) return;
    const { limits, pages } = this;
    const update = new PageUpdate(pages, limits, records.bytes, stamp, only);
    try {
      records.visit(update);
      pages.shrinkTo(limits.capacityBytes, this.onEvicted);
    } catch (error) {
      // The pages lack a part of the write, so the engine answers all reads from now on.
      this.stop();
      // The engine can go on without the memory for a page.
      if (!(error instanceof RangeError)) throw error;
    }
  }
}
