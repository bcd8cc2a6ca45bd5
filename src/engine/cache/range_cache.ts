/**
 * Keeps hot key ranges in memory, so that reads there do not reach RocksDB. This file numbers the
 * engine's writes, passes them to the pages and admits new pages. README.md has the invariants and
 * the argument why every answer equals the engine's. Hot path.
 */

import { assert, type KeyRange } from "../../base/index.js";
import { TS_MAX } from "../../format/codec/index.js";
import type { BatchRecords } from "../batch_records.js";
import type { OpenHandles } from "../open_handles.js";
import type { ArenaGet, ArenaGetResult, PointReads, RangeCacheStats, Snapshot } from "../types.js";
import type { WritePort } from "../write_queue.js";
import { LoadCredit } from "./credit.js";
import { flanksOf } from "./flanks.js";
import { type RangeCacheLimits, rangeCacheLimits, thinningSlotsMin } from "./limits.js";
import { type LoaderHost, PageLoader, type PageSource } from "./loader.js";
import type { CachePage } from "./page.js";
import { Pages } from "./pages.js";
import { CachedPoints } from "./points.js";
import { CacheReader, type ReaderHost } from "./reader.js";
import { CachedSnapshot } from "./snapshot.js";
import { thinned } from "./thin.js";
import { PageUpdate } from "./update.js";

export class RangeCache implements LoaderHost, ReaderHost {
  readonly pages = new Pages();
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
   * binding whose iterators run past their bounds needs `loadsFlanks`.
   */
  watch(port: WritePort, loadsFlanks = false): WritePort {
    if (this.isStopped) return port;
    const apply: WritePort["apply"] = (representation, sync, records) => {
      this.beforeWrite(records);
      const applied = port.apply(representation, sync, records);
      // These callbacks run before the caller's, so whoever learns of the write can read it here.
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
        const flanks = loadsFlanks && records.index.hasRanges ? flanksOf(records) : undefined;
        const loading = flanks?.length ? this.loader.loadFirst(flanks) : undefined;
        return loading?.then(() => apply(representation, sync, records)) ?? apply(representation, sync, records);
      },
    };
  }

  /** Returns `inner`, a snapshot that was taken in this turn, with the cache in front of it. */
  snapshot(inner: Snapshot): Snapshot {
    if (this.isStopped) return inner;
    return new CachedSnapshot(new CacheReader(this, this.ended, true, inner.cold), inner, this.handles);
  }

  /** Like `snapshot`, for reads that use pages and load none. */
  passing(inner: Snapshot): Snapshot {
    if (this.pages.count === 0) return inner;
    return new CachedSnapshot(new CacheReader(this, this.ended, false, inner.cold), inner, this.handles);
  }

  /** Returns `engine`'s reads of the newest state, with the cache in front. For this turn only. */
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

  add(page: CachePage, writes: readonly BatchRecords[]): void {
    const room = this.limits.capacityBytes - page.sizeBytes;
    // A range delete may have left its page there meanwhile.
    if (room < 0 || this.isStopped || this.pages.overlapping(page.start, page.end).length > 0) return;
    this.pages.shrinkTo(room, this.onEvicted);
    // Its miss counts as a read. Otherwise the next load could evict it before any reader has come.
    page.heat = 1;
    page.loadedAt = page.lastReader = this.lastReader;
    this.pages.replace([], [page]);
    this.loads++;
    const state = this.started - writes.length;
    for (const [i, write] of writes.entries()) this.update(write, state + 1 + i, page);
  }

  thin(page: CachePage, ts: bigint, state = Math.max(this.ended, page.since)): CachePage {
    const slotsMin = thinningSlotsMin(this.limits);
    let thin = thinned(page, { ts, state, dropsDead: false }, slotsMin) ?? page;
    // A page that lacks keys cannot tell a write that its key is new, so dead keys must be worth that by themselves.
    if (ts !== TS_MAX) thin = thinned(thin, { ts, state, dropsDead: true }, slotsMin) ?? thin;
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
