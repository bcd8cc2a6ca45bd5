/**
 * The engine on the npm `rocksdb` binding (prebuilt RocksDB 6.17, no system library): the default
 * where librocksdb is not installed. The binding is asynchronous and allows one handle per
 * directory, so it runs in a worker; reads are synchronous through bridge.ts, writes are messages.
 * Not here: the marker of the directory (format.ts). Its checks (check/) run in the worker. Hot
 * path.
 */

import { compareBytes, type KeyRange, MIB, reportedElsewhere, TikvError } from "../../base/index.js";
import { BatchRecords } from "../batch_records.js";
import { CF_PREFIX, cfKey, cfUpperBound } from "../cf.js";
import { Fetcher } from "../cold/fetcher.js";
import type { Frames } from "../cold/need.js";
import { ColdSnapshot } from "../cold/snapshot.js";
import { lockedError } from "../directory/holder.js";
import type { DirectoryLock } from "../directory/lock.js";
import { DirectoryPathGuard, guardedByPath } from "../directory/path_guard.js";
import { DiskEngine } from "../disk_engine.js";
import { isNotedUnlocked, noteUnlocked } from "../locks/unlocked_note.js";
import { ENGINE_SUPPORTS } from "../supports.js";
import { closingWork } from "../tables/closing.js";
import { ALL_KEYS, RocksdbTables } from "../tables/files.js";
import type {
  ArenaGet,
  ArenaGetResult,
  CfName,
  Engine,
  EngineOptions,
  PointReads,
  Snapshot,
  TableFiles,
  TableSpan,
} from "../types.js";
import { OPEN_TABLES_MAX } from "../types.js";
import { mergeRepresentations } from "../write_batch.js";
import type { WriteQueue } from "../write_queue.js";
import { bindingWarning, holdBinding } from "./binary.js";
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
  readonly platform: NodeJS.Platform;
}

export const ROCKSDB_TUNING: RocksdbTuning = {
  areaBytes: MIB,
  readDeadlineMs: 30_000,
  writeDeadlineMs: 120_000,
  snapshotsMax: ENGINE_SUPPORTS.rocksdb.snapshotsMax,
  workerUrl: new URL("./worker.js", import.meta.url),
  platform: process.platform,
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
    needsDriveFlush: tuning.platform === "darwin" && !options.readOnly,
  });
  await engine.locks.load(isUnlocked);
  return engine;
}

class RocksdbEngine extends DiskEngine implements Engine {
  readonly binding = "rocksdb";
  readonly description = DESCRIPTION;
  readonly warning = bindingWarning(holdBinding());
  private readonly bridge: RocksdbBridge;
  protected override readonly queue: WriteQueue;
  private readonly properties: RecentProperties;
  private readonly snapshots: Snapshots;
  protected readonly fetcher: Fetcher<RocksdbSnapshot>;
  private readonly pool: PoolWatch;
  protected readonly uncached: PointReads = {
    get: (cf, key) => this.uncached.multiGet(cf, [key])[0],
    multiGet: (cf, keys) => readMany(this.bridge, this.snapshots.frame, PIN_NONE, CF_PREFIX[cf], keys),
    multiGetArena: (request) => readManyArena(this.bridge, this.snapshots.frame, PIN_NONE, request),
  };
  readonly tables: TableFiles;
  private readonly flushAtClose: boolean;
  /** Undefined while it opens. */
  private pathGuard: DirectoryPathGuard | undefined;

  constructor(options: EngineOptions, lock: DirectoryLock, tuning: RocksdbTuning) {
    super(options, lock);
    this.pool = new PoolWatch(() => options.onWarning?.(POOL_WARNING));
    this.flushAtClose = options.flushAtClose === true && !options.readOnly;
    this.bridge = new RocksdbBridge(tuning.workerUrl, {
      ...tuning,
      onFatal: (error) => {
        this.cache.stop();
        // While opening, the caller gets the error; onFatal is not called.
        if (this.pathGuard !== undefined) this.queue.fail(error);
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
    const port = guardedByPath(native, () => this.pathGuard?.loss());
    const watched = this.cache.watch(this.fetcher.writes.watch(this.locks.watch(port)), true);
    this.queue = this.queueTo(watched);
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
      await this.bridge.close().catch(reportedElsewhere);
      if (error instanceof TikvError && error.code === "RUTILE:Engine:Locked") {
        throw lockedError(this.path, error);
      }
      throw error;
    }
    this.pathGuard = new DirectoryPathGuard(this.path, pinnedPath);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    this.handles.mustBeOpen();
    return this.cache.getTable(request, this.uncached);
  }

  /** Its gets load pages, because a miss is a trip to the worker. */
  snapshotForGets(): Snapshot {
    this.handles.mustBeOpen();
    return this.cache.snapshot(new ColdSnapshot(this.fetcher, this.snapshots.take(this.handles.snapshots)));
  }

  protected fetch(job: Uint8Array): Promise<Frames> {
    return this.bridge.fetch(job);
  }

  protected property(name: string): number {
    return Number(this.properties.get(name));
  }

  protected engineSnapshot(): Snapshot {
    this.handles.mustBeOpen();
    return new ColdSnapshot(this.fetcher, this.snapshots.take(this.fetcher.orders));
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

  protected async closeDatabase(): Promise<void> {
    const flushes = this.flushAtClose && this.pathGuard?.loss() === undefined;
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
