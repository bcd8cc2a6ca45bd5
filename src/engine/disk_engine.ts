/**
 * What the engines of both RocksDB bindings share: the layers above the native database, and the reads, statistics and
 * close that pass them. From the top, these are the range cache, the keys of locks, and cold reads. Hot path.
 */
import { pageSourceOf } from "./cache/loader.js";
import { RangeCache } from "./cache/range_cache.js";
import type { Frames } from "./cold/need.js";
import type { DirectoryLock } from "./directory/lock.js";
import { DiskProbe } from "./directory/probe.js";
import { withSpareFiles } from "./file_shortage.js";
import { LockKeys } from "./locks/keys.js";
import { OpenHandles } from "./open_handles.js";
import { QueuedEngine } from "./queued_engine.js";
import { pressureOf } from "./tables/pressure.js";
import type { CfName, EngineOptions, EngineStats, PointReads, Snapshot } from "./types.js";
import { type WritePort, WriteQueue } from "./write_queue.js";

export abstract class DiskEngine extends QueuedEngine {
  readonly path: string;
  protected readonly handles = new OpenHandles();
  readonly locks = new LockKeys(this.handles, () => this.engineSnapshot());
  protected readonly cache: RangeCache;
  private readonly probe: DiskProbe;
  /** Reads of the newest state that pass the cache by. */
  protected abstract readonly uncached: PointReads;
  protected abstract readonly fetcher: { readonly isBusy: boolean; settled(): Promise<unknown> };

  constructor(
    private readonly options: EngineOptions,
    protected readonly lock: DirectoryLock,
  ) {
    super();
    this.path = options.path;
    this.probe = new DiskProbe(lock.pinnedPath);
    const source = pageSourceOf((job) => this.fetch(job));
    this.cache = new RangeCache(this.handles, source, options.rangeCache);
  }

  /** A snapshot below the cache and the keys of locks. */
  protected abstract engineSnapshot(): Snapshot;
  /** Runs a job of cold/job.ts in another thread. */
  protected abstract fetch(job: Uint8Array): Promise<Frames>;
  /** Returns a numeric property of RocksDB. */
  protected abstract property(name: string): number;

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    return this.newest().get(cf, key);
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return this.newest().multiGet(cf, keys);
  }

  snapshot(): Snapshot {
    return this.cache.snapshot(this.locks.snapshot());
  }

  snapshotForSamples(): Snapshot {
    return this.cache.passing(this.locks.snapshot());
  }

  probeDisk(): Promise<void> {
    return this.probe.run();
  }

  stats(): EngineStats {
    const property = (name: string): number => (this.handles.closed ? 0 : this.property(name));
    return {
      ...this.queue.stats(),
      snapshotsOpen: this.handles.snapshots,
      iteratorsOpen: this.handles.iterators,
      lockKeys: this.locks.count,
      rangeCache: this.cache.stats(),
      sizeBytes: property("rocksdb.total-sst-files-size"),
      pressure: pressureOf(property),
    };
  }

  async close(): Promise<void> {
    this.locks.cancelLoad();
    // A job keeps the snapshot that it reads open.
    if (this.fetcher.isBusy) await this.fetcher.settled();
    if (this.handles.closed) return;
    this.handles.markClosed();
    await Promise.all([this.cache.close(), this.queue.close()]);
    await this.probe.close();
    await this.closeDatabase();
  }

  /** Called once, when no read or write is under way. It also releases the lock. */
  protected abstract closeDatabase(): Promise<void>;

  protected newest(): PointReads {
    this.handles.mustBeOpen();
    return this.cache.newest(this.uncached);
  }

  protected queueTo(port: WritePort): WriteQueue {
    const { onFatal, writeBufferBytes } = this.options;
    const property = (name: string): number => this.property(name);
    return new WriteQueue(withSpareFiles(port, writeBufferBytes, property), onFatal);
  }
}
