/**
 * Keeps hot key ranges in memory, so that reads there do not reach RocksDB. This file numbers the
 * engine's writes, passes them to the pages and admits new pages. README.md has the invariants and
 * the argument why every answer equals the engine's. Hot path.
 */
import { assert, type KeyRange, TikvError } from "../../base/index.js";
import type { OpenHandles } from "../open_handles.js";
import type { ArenaGet, ArenaGetResult, PointReads, RangeCacheStats, Snapshot } from "../types.js";
import { visitRecords } from "../write_batch.js";
import type { WritePort } from "../write_queue.js";
import { loadFlanks } from "./flanks.js";
import { type RangeCacheLimits, rangeCacheLimits } from "./limits.js";
import { PageLoader } from "./load.js";
import type { CachePage } from "./page.js";
import { Pages } from "./pages.js";
import { CachedPoints } from "./points.js";
import { CacheReader, type ReaderHost } from "./reader.js";
import { CachedSnapshot } from "./snapshot.js";
import { PageUpdate } from "./update.js";

/** No page is loaded during a larger write, because each load has to go through its records. */
const RUNNING_BYTES_MAX = 1 << 20;
/** A full cache saves up for at most this many loads. */
const SAVED_LOADS_MAX = 4;

export class RangeCache implements ReaderHost {
  readonly pages = new Pages();
  started = 0;
  hits = 0;
  misses = 0;
  /** Invariant: `started` is this number, or one more while a write is running. */
  private ended = 0;
  /** The records of the write that is running. */
  private running: Uint8Array | undefined;
  private isStopped: boolean;
  /** Misses that have not paid for a load yet. */
  private credit = 0;
  private loads = 0;
  private _loader: PageLoader | undefined;

  constructor(
    private readonly handles: OpenHandles,
    readonly limits: RangeCacheLimits = rangeCacheLimits(0),
  ) {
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
    return {
      syncLog: () => port.syncLog(),
      apply: (representation, sync) => {
        if (takeSnapshot !== undefined) loadFlanks(this, this.ended, takeSnapshot, representation);
        this.beforeWrite(representation);
        const applied = port.apply(representation, sync);
        // These callbacks run before the caller's, so whoever learns of the write can read it here.
        applied.then(
          () => this.afterWrite(),
          () => this.stop(),
        );
        return applied;
      },
    };
  }

  /** Returns `inner`, a snapshot that was taken in this turn, with the cache in front of it. */
  snapshot(inner: Snapshot): Snapshot {
    if (this.isStopped) return inner;
    return new CachedSnapshot(new CacheReader(this, this.ended, inner), inner, this.handles);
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
    } catch {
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

  earn(misses: number): void {
    this.credit = Math.min(this.credit + misses, SAVED_LOADS_MAX * this.limits.missesPerLoad);
  }

  beginLoad(state: number): boolean {
    // An older snapshot may lack writes whose records are gone.
    if (this.isStopped || state !== this.ended) return false;
    if ((this.running?.length ?? 0) > RUNNING_BYTES_MAX) return false;
    const { capacityBytes, missesPerLoad, pageBytes } = this.limits;
    if (this.pages.sizeBytes + 4 * pageBytes <= capacityBytes) return true;
    if (this.credit < missesPerLoad) return false;
    this.credit -= missesPerLoad;
    return true;
  }

  add(page: CachePage): void {
    assert(page.since === this.ended, "a page is loaded from the newest state");
    // Room is made first, so that the reader finds the page that it has loaded.
    const room = this.limits.capacityBytes - page.sizeBytes;
    if (room < 0) return;
    this.pages.shrinkTo(room);
    this.pages.replace([], [page]);
    this.loads++;
    if (this.running !== undefined) this.update(this.running, page);
  }

  private beforeWrite(representation: Uint8Array): void {
    this.started++;
    if (this.isStopped) return;
    assert(this.started === this.ended + 1, "one native write at a time");
    this.running = representation;
    this.update(representation);
  }

  private afterWrite(): void {
    this.ended++;
    this.running = undefined;
  }

  private update(representation: Uint8Array, only?: KeyRange): void {
    const { limits, pages } = this;
    const update = new PageUpdate(pages, limits, representation, this.started, only);
    try {
      visitRecords(representation, update);
      pages.shrinkTo(limits.capacityBytes);
    } catch (error) {
      // The pages lack a part of the write, so the engine answers all reads from now on.
      this.stop();
      // The engine reports damaged records, and it can go on without the memory for a page.
      if (!(error instanceof TikvError || error instanceof RangeError)) throw error;
    }
  }
}
