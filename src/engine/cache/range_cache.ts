/**
 * Keeps hot key ranges in memory, so that reads there do not reach RocksDB. This file numbers the
 * engine's writes, passes them to the pages and admits new pages. README.md has the invariants and
 * the argument why every answer equals the engine's. Hot path.
 */

import { assert, type KeyRange, rethrowAssertion } from "../../base/index.js";
import type { BatchRecords } from "../batch_records.js";
import type { ColdReads } from "../cold/attempt.js";
import type { OpenHandles } from "../open_handles.js";
import type { ArenaGet, ArenaGetResult, PointReads, RangeCacheStats, Snapshot } from "../types.js";
import type { WritePort } from "../write_queue.js";
import { LoadCredit } from "./credit.js";
import { loadFlanks } from "./flanks.js";
import { type RangeCacheLimits, rangeCacheLimits } from "./limits.js";
import { PageLoader } from "./load.js";
import type { CachePage } from "./page.js";
import { Pages } from "./pages.js";
import { CachedPoints } from "./points.js";
import { CacheReader, type ReaderHost } from "./reader.js";
import { CachedSnapshot } from "./snapshot.js";
import { PageUpdate } from "./update.js";

/** No page is loaded behind more bytes of writes, because each load has to go through their records. */
const LATER_BYTES_MAX = 1 << 20;

export class RangeCache implements ReaderHost {
  readonly pages = new Pages();
  started = 0;
  hits = 0;
  misses = 0;
  waitingLoads = 0;
  /** Set while a write waits for flanks.ts, which holds a snapshot meanwhile. */
  flanks: Promise<void> | undefined;
  /** Invariant: `started` is this number, or one more while a write is running. */
  private ended = 0;
  /** The records of the write that is running. */
  private running: BatchRecords | undefined;
  private isStopped: boolean;
  readonly credit: LoadCredit;
  lastReader = 0;
  private loads = 0;
  private _loader: PageLoader | undefined;

  constructor(
    private readonly handles: OpenHandles,
    readonly limits: RangeCacheLimits = rangeCacheLimits(0),
  ) {
    this.credit = new LoadCredit(limits.missesPerLoad);
    this.isStopped = limits.capacityBytes === 0;
  }

  get loader(): PageLoader {
    this._loader ??= new PageLoader(this.limits.pageBytes);
    return this._loader;
  }

  /**
   * Returns a port that updates the cache with every write to `port`. All writes must pass it. A
   * binding whose iterators run past their bounds gives `takeSnapshot`, for flanks.ts.
   */
  watch(port: WritePort, takeSnapshot?: () => Snapshot): WritePort {
    if (this.isStopped) return port;
    const apply: WritePort["apply"] = (representation, sync, records) => {
      this.flanks = undefined;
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
        this.flanks = takeSnapshot && loadFlanks(this, this.ended, takeSnapshot, records);
        return (
          this.flanks?.then(() => apply(representation, sync, records)) ??
          apply(representation, sync, records)
        );
      },
    };
  }

  /** Returns `inner`, a snapshot that was taken in this turn, with the cache in front of it. */
  snapshot(inner: Snapshot): Snapshot {
    if (this.isStopped) return inner;
    return new CachedSnapshot(new CacheReader(this, this.ended, inner), inner, this.handles);
  }

  /** Like `snapshot`, for reads that use pages and load none. */
  passing(inner: Snapshot): Snapshot {
    if (this.pages.count === 0) return inner;
    return new CachedSnapshot(
      new CacheReader(this, this.ended, undefined, inner.cold),
      inner,
      this.handles,
    );
  }

  /** Returns `engine`'s reads of the newest state, with the cache in front. For this turn only. */
  newest(engine: PointReads): PointReads {
    if (this.pages.count === 0) return engine;
    return new CachedPoints(new CacheReader(this, this.ended, undefined), engine);
  }

  /**
   * Serves a table of clients' gets from the newest state. Unlike `newest` it loads pages, which pays
   * on a binding whose reads cross to another thread. Such a binding takes snapshots at no cost.
   */
  getTable(request: ArenaGet, engine: PointReads, takeSnapshot: () => Snapshot): ArenaGetResult {
    if (this.isStopped) return engine.multiGetArena(request);
    let source: Snapshot | undefined;
    try {
      source = takeSnapshot();
    } catch (error) {
      rethrowAssertion(error);
      // No snapshot is free. The gets need none; they only load nothing.
    }
    try {
      const reader = new CacheReader(this, this.ended, source);
      return new CachedPoints(reader, engine).multiGetArena(request);
    } finally {
      source?.close();
    }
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

  writesAfter(state: number, cold: ColdReads | undefined): readonly BatchRecords[] | undefined {
    if (this.isStopped) return undefined;
    const running = this.running === undefined ? [] : [this.running];
    const writes =
      state === this.ended ? running : cold?.laterWrites()?.map((write) => write.records);
    // An older snapshot may lack writes whose records are gone.
    if (writes?.length !== this.started - state) return undefined;
    return writes.reduce((sum, { bytes }) => sum + bytes.length, 0) > LATER_BYTES_MAX
      ? undefined
      : writes;
  }

  add(page: CachePage, writes: readonly BatchRecords[]): void {
    const { since } = page;
    assert(since + writes.length === this.started, "a new page gets every write after its state");
    // Room is made first, so that the reader finds the page that it has loaded.
    const room = this.limits.capacityBytes - page.sizeBytes;
    if (room < 0) return;
    this.pages.shrinkTo(room, this.onEvicted);
    page.loadedAt = page.lastReader = this.lastReader;
    this.pages.replace([], [page]);
    this.loads++;
    for (const [i, write] of writes.entries()) this.update(write, since + 1 + i, page);
  }

  get hasRoom(): boolean {
    return this.pages.sizeBytes + 4 * this.limits.pageBytes <= this.limits.capacityBytes;
  }

  private beforeWrite(records: BatchRecords): void {
    this.started++;
    if (this.isStopped) return;
    assert(this.started === this.ended + 1, "one native write at a time");
    this.running = records;
    this.update(records, this.started);
  }

  private afterWrite(): void {
    this.ended++;
    this.running = undefined;
  }

  private readonly onEvicted = (page: CachePage): void =>
    this.credit.onEvicted(page, this.lastReader);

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
