/**
 * The engine on the npm `rocksdb` binding (prebuilt RocksDB 6.17, no system library): the default
 * where librocksdb is not installed. The binding is asynchronous and allows one handle per
 * directory, so it runs in a worker; reads are synchronous through bridge.ts, writes are messages.
 * Not here: the marker of the directory (format.ts). Its checks (check/) run in the worker. Hot
 * path.
 */

import { compareBytes, type KeyRange, MIB, TikvError } from "../../base/index.js";
import { BatchRecords } from "../batch_records.js";
import { pageSourceOf } from "../cache/loader.js";
import { RangeCache } from "../cache/range_cache.js";
import { CF_PREFIX, cfKey, cfUpperBound } from "../cf.js";
import { Fetcher } from "../cold/fetcher.js";
import { ColdSnapshot } from "../cold/snapshot.js";
import { lockedError } from "../directory/holder.js";
import type { DirectoryLock } from "../directory/lock.js";
import { DirectoryPathGuard, guardedByPath } from "../directory/path_guard.js";
import { DiskProbe } from "../directory/probe.js";
import { withSpareFiles } from "../file_shortage.js";
import { LockKeys } from "../locks/keys.js";
import { isNotedUnlocked, noteUnlocked } from "../locks/unlocked_note.js";
import { OpenHandles } from "../open_handles.js";
import { pressureOf } from "../pressure.js";
import { QueuedEngine } from "../queued_engine.js";
import { ENGINE_SUPPORTS } from "../supports.js";
import { closingWork } from "../tables/closing.js";
import { ALL_KEYS, RocksdbTables } from "../tables/files.js";
import type {
  ArenaGet,
  ArenaGetResult,
  CfName,
  Engine,
  EngineOptions,
  EngineStats,
  PointReads,
  Snapshot,
  TableFiles,
  TableSpan,
} from "../types.js";
import { OPEN_TABLES_MAX } from "../types.js";
import { mergeRepresentations } from "../write_batch.js";
import { WriteQueue } from "../write_queue.js";
import { bindingFile, bindingWarning } from "./binary.js";
import { RocksdbBridge } from "./bridge.js";
import { FetchPort } from "./fetch_port.js";
import { MARKER_KEY } from "./markers.js";
import { RecentProperties } from "./properties.js";
import { type NativeOpenOptions, OP_APPROXIMATE_SIZE, PIN_NONE } from "./protocol.js";
import { POOL_WARNING, PoolWatch } from "./shared_pool.js";
import { type RocksdbSnapshot, readMany, readManyArena, Snapshots } from "./snapshot.js";

const DESCRIPTION = "rocksdb 6.17.3 (npm)";
/** The binding takes sizes as u32. */
const NATIVE_SIZE_MAX = 0xffff_ffff;
const NO_RECORDS = new BatchRecords(mergeRepresentations([]));

/** Settings that tests change; ROCKSDB_TUNING is for production. */
export interface RocksdbTuning {
  /** Size of the shared area, bytes; larger frames cross in pieces. */
  readonly areaBytes: number;
  readonly readDeadlineMs: number;
  readonly writeDeadlineMs: number;
  /** Most open snapshots, which may hold two native iterators each; more get RUTILE:Engine:Busy. */
  readonly snapshotsMax: number;
  readonly workerUrl: URL;
}

export const ROCKSDB_TUNING: RocksdbTuning = {
  areaBytes: MIB,
  readDeadlineMs: 30_000,
  writeDeadlineMs: 120_000,
  snapshotsMax: ENGINE_SUPPORTS.rocksdb.snapshotsMax,
  workerUrl: new URL("./worker.js", import.meta.url),
};

/**
 * Opens a locked directory; `close` releases the lock. Errs with TikvError RUTILE:Engine:Locked,
 * Corruption, Io, or Unavailable when the binding has no build for this platform; then RocksDB is closed.
 */
export async function openRocksdbEngine(
  options: EngineOptions,
  lock: DirectoryLock,
  tuning: RocksdbTuning = ROCKSDB_TUNING,
): Promise<Engine> {
  const isUnlocked = isNotedUnlocked(options.path);
  const engine = new RocksdbEngine(options, lock, tuning);
  await engine.open({
    createIfMissing: !options.readOnly,
    readOnly: options.readOnly !== undefined,
    cacheSize: Math.min(options.blockCacheBytes, NATIVE_SIZE_MAX),
    writeBufferSize: Math.min(options.writeBufferBytes, NATIVE_SIZE_MAX),
    maxOpenFiles: options.openTablesMax ?? OPEN_TABLES_MAX,
  });
  await engine.locks.load(isUnlocked);
  return engine;
}

class RocksdbEngine extends QueuedEngine implements Engine {
  readonly binding = "rocksdb";
  readonly description = DESCRIPTION;
  readonly warning = bindingWarning(bindingFile());
  readonly path: string;
  private readonly bridge: RocksdbBridge;
  protected override readonly queue: WriteQueue;
  private readonly handles = new OpenHandles();
  readonly locks = new LockKeys(this.handles, () => this.engineSnapshot());
  private readonly properties: RecentProperties;
  private readonly snapshots: Snapshots;
  private readonly fetcher: Fetcher<RocksdbSnapshot>;
  private readonly cache: RangeCache;
  private readonly probe: DiskProbe;
  private readonly pool: PoolWatch;
  /** Reads of the newest state that pass the cache by. */
  private readonly uncached: PointReads = {
    get: (cf, key) => this.uncached.multiGet(cf, [key])[0],
    multiGet: (cf, keys) => readMany(this.bridge, this.snapshots.frame, PIN_NONE, CF_PREFIX[cf], keys),
    multiGetArena: (request) => readManyArena(this.bridge, this.snapshots.frame, PIN_NONE, request),
  };
  readonly tables: TableFiles;
  private readonly flushAtClose: boolean;
  /** Undefined while it opens. */
  private place: DirectoryPathGuard | undefined;

  constructor(
    options: EngineOptions,
    private readonly lock: DirectoryLock,
    tuning: RocksdbTuning,
  ) {
    super();
    this.path = options.path;
    this.probe = new DiskProbe(lock.pinnedPath);
    this.pool = new PoolWatch(() => options.onWarning?.(POOL_WARNING));
    this.flushAtClose = options.flushAtClose === true && !options.readOnly;
    this.cache = new RangeCache(
      this.handles,
      pageSourceOf((job) => this.bridge.fetch(job)),
      options.rangeCache,
    );
    this.bridge = new RocksdbBridge(tuning.workerUrl, {
      ...tuning,
      onFatal: (error) => {
        this.cache.stop();
        // While opening, the caller gets the error; onFatal is not called.
        if (this.place !== undefined) this.queue.fail(error);
      },
    });
    this.properties = new RecentProperties(this.bridge, () => this.fetcher.isBusy);
    this.snapshots = new Snapshots(this.bridge, this.handles, tuning.snapshotsMax);
    const fetches = new FetchPort(this.bridge, (state) => this.fetcher.writes.after(state));
    this.fetcher = new Fetcher(fetches, this.handles);
    const native = {
      apply: (_bytes: Uint8Array, sync: boolean, records: BatchRecords) => this.apply(records, sync),
      syncLog: () => this.bridge.write(NO_RECORDS, true, PIN_NONE),
    };
    const port = guardedByPath(native, () => this.place?.loss());
    const watched = this.cache.watch(this.fetcher.writes.watch(this.locks.watch(port)), true);
    const property = (name: string): number => Number(this.properties.get(name));
    this.queue = new WriteQueue(withSpareFiles(watched, options.writeBufferBytes, property), options.onFatal);
    this.tables = new RocksdbTables(this, this.handles, {
      property: (name) => this.properties.get(name),
      // The binding cannot rewrite the last level on request.
      compact: (span) => this.compactSpan(span),
      // Nor can it flush, but a compaction flushes a memtable that holds one of its keys.
      flush: () => this.compactSpan({ first: MARKER_KEY, last: MARKER_KEY }),
    });
  }

  async open(options: NativeOpenOptions): Promise<void> {
    const { pinnedPath } = this.lock;
    try {
      await this.bridge.call({ kind: "open", path: this.path, pinnedPath, options });
    } catch (error) {
      await this.bridge.abandon();
      if (error instanceof TikvError && error.code === "RUTILE:Engine:Locked") {
        throw lockedError(this.path, error);
      }
      throw error;
    }
    this.place = new DirectoryPathGuard(this.path, pinnedPath);
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    this.handles.mustBeOpen();
    return this.cache.newest(this.uncached).get(cf, key);
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    this.handles.mustBeOpen();
    return this.cache.newest(this.uncached).multiGet(cf, keys);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    this.handles.mustBeOpen();
    return this.cache.getTable(request, this.uncached);
  }

  snapshot(): Snapshot {
    return this.cache.snapshot(this.locks.snapshot());
  }

  /** Its gets load pages, because a miss is a trip to the worker. */
  snapshotForGets(): Snapshot {
    this.handles.mustBeOpen();
    return this.cache.snapshot(new ColdSnapshot(this.fetcher, this.snapshots.take(this.handles.snapshots)));
  }

  snapshotForSamples(): Snapshot {
    return this.cache.passing(this.locks.snapshot());
  }

  private engineSnapshot(): Snapshot {
    this.handles.mustBeOpen();
    return new ColdSnapshot(this.fetcher, this.snapshots.take(this.fetcher.orders));
  }

  probeDisk(): Promise<void> {
    return this.probe.run();
  }

  stats(): EngineStats {
    const property = (name: string): number => {
      return this.handles.closed ? 0 : Number(this.properties.get(name));
    };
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

  /** Counts table files only, not memtables. */
  approximateSize(cf: CfName, range: KeyRange): number {
    this.handles.mustBeOpen();
    const start = cfKey(cf, range.start);
    const end = cfUpperBound(cf, range.end);
    // The binding is built with asserts: a reversed range would abort the process.
    if (compareBytes(start, end) >= 0) return 0;
    const frame = this.snapshots.frame.start().u32(OP_APPROXIMATE_SIZE);
    frame.sized(start).sized(end);
    const answer = this.bridge.read(frame.frame()).slice();
    return new Float64Array(answer.buffer, 0, 1)[0] as number;
  }

  async approximateSizeLater(cf: CfName, range: KeyRange): Promise<number> {
    this.handles.mustBeOpen();
    const [start, end] = [cfKey(cf, range.start), cfUpperBound(cf, range.end)];
    return compareBytes(start, end) >= 0 ? 0 : this.bridge.sizeLater(start, end);
  }

  compact(): Promise<void> {
    this.handles.mustBeOpen();
    return this.compactSpan(ALL_KEYS);
  }

  async close(): Promise<void> {
    this.locks.cancelLoad();
    // A job keeps the snapshot that it reads open.
    if (this.fetcher.isBusy) await this.fetcher.settled();
    if (this.handles.closed) return;
    this.handles.markClosed();
    await Promise.all([this.cache.close(), this.queue.close()]);
    await this.probe.close();
    const flushes = this.flushAtClose && this.place?.loss() === undefined;
    const work = flushes ? closingWork(this.path, this.queue, (name) => Number(this.bridge.property(name))) : "nothing";
    try {
      await this.bridge.close(work);
      if (flushes && this.locks.count === 0) noteUnlocked(this.path);
    } finally {
      this.lock.release();
    }
  }

  private async apply(records: BatchRecords, sync: boolean): Promise<void> {
    const pin = this.snapshots.beforeWrite(records.index.count === 0);
    await this.pool.during(this.bridge.write(records, sync, pin));
    this.snapshots.afterWrite();
  }

  private compactSpan({ first, last }: TableSpan): Promise<void> {
    return this.bridge.call({ kind: "compact", first, last }).finally(() => this.properties.forget());
  }
}
