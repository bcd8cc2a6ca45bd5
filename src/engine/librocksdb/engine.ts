/**
 * The engine on the system's librocksdb: native snapshots, native range deletes, batched reads into
 * linear memory. Reads are synchronous calls; compactions, opening and closing run on libuv's
 * thread pool. Writes and log syncs run there or in writers.ts, except for small writes without a sync.
 * One native write is in flight at a time (write_queue.ts).
 * Not here: the marker of the directory (format.ts) and its checks (check/). Hot path.
 */

import { compareBytes, type KeyRange, KIB } from "../../base/index.js";
import { guardExit } from "../../base/os/index.js";
import { raiseAssertion } from "../../base/timers/index.js";
import { representationCount } from "../batch_index.js";
import { cfKey, cfUpperBound } from "../cf.js";
import { checkExisting, recoverDirectory } from "../check/directory_check.js";
import { dropMarksAfterClose, LogMarks } from "../check/log_marks.js";
import { ManifestNote } from "../check/manifest_seen.js";
import { UnsyncedRecords } from "../check/unsynced.js";
import { Fetcher } from "../cold/fetcher.js";
import type { Frames } from "../cold/need.js";
import { ColdSnapshot } from "../cold/snapshot.js";
import { lockedError } from "../directory/holder.js";
import type { DirectoryLock } from "../directory/lock.js";
import { DirectoryPathGuard, guardedByPath } from "../directory/path_guard.js";
import { DiskEngine } from "../disk_engine.js";
import { isNotedUnlocked, noteUnlocked } from "../locks/unlocked_note.js";
import { viewOf } from "../read_only/view.js";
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
} from "../types.js";
import type { WriteQueue } from "../write_queue.js";
import { allocateFixed, type Librocksdb, loadLibrocksdb } from "./api.js";
import { Compactor } from "./compactor.js";
import { MultiGet } from "./multi_get.js";
import { loadU64, NativeDatabase, statusError, storeU64, takeText } from "./native.js";
import { withNativeOptions } from "./options.js";
import { DiskReaders } from "./readers.js";
import { LibrocksdbSnapshot } from "./snapshot.js";
import { atThreadEnd } from "./thread_end.js";
import { type Writers, writersOf } from "./writers.js";

/**
 * Opens a locked directory; `close` releases the lock. Errs with TikvError RUTILE:Engine:Unavailable,
 * Locked, Corruption or Io, and then RocksDB is closed.
 */
export async function openLibrocksdbEngine(options: EngineOptions, lock: DirectoryLock): Promise<Engine> {
  const api = loadLibrocksdb();
  // Their thread loads while the directory opens.
  const writers = options.readOnly ? undefined : writersOf(api);
  try {
    return await openChecked(api, options, lock);
  } catch (error) {
    await writers?.settle();
    throw error;
  }
}

async function openChecked(api: Librocksdb, options: EngineOptions, lock: DirectoryLock): Promise<Engine> {
  // RocksDB verifies each block that it reads, but it does not detect gaps and lost ends.
  const { path, readOnly } = options;
  const view = readOnly && (await viewOf(lock.pinnedPath, await checkExisting(path)));
  if (view === undefined) await recoverDirectory(path);
  const isUnlocked = isNotedUnlocked(path);
  const db = await withNativeOptions(api, options, (native) =>
    openNative(api, native, options, view?.path ?? lock.pinnedPath),
  ).catch((error: unknown) => {
    view?.remove();
    throw error;
  });
  const release = (): void => {
    view?.remove();
    lock.release();
  };
  const engine = new LibrocksdbEngine(new NativeDatabase(api, path, db, readOnly !== undefined), options, {
    ...lock,
    release,
  });
  try {
    await engine.note?.update();
    await engine.locks.load(isUnlocked);
  } catch (error) {
    await engine.close();
    throw error;
  }
  return engine;
}

function openNative(
  api: Librocksdb,
  native: number,
  { path, readOnly }: EngineOptions,
  openedAs: string,
): Promise<number> {
  const failure = allocateFixed(8);
  return new Promise((resolve, reject) => {
    const done = (error: Error | null, db: number): void => {
      const text = loadU64(failure.words, 0);
      if (error !== null) reject(error);
      else if (text === 0) resolve(db);
      else reject(openError(path, takeText(api, text)));
    };
    if (readOnly) api.rocksdb_open_for_read_only.async(native, openedAs, 0, failure.address, done);
    else api.rocksdb_open.async(native, openedAs, failure.address, done);
  });
}

function openError(path: string, text: string): Error {
  const cause = statusError(path, text);
  // These are RocksDB's texts for a lock held by another process, and for one held by this process.
  return /LOCK: .*(temporarily unavailable|No locks available)|lock hold by/i.test(text)
    ? lockedError(path, cause)
    : cause;
}

/**
 * A write without a sync that has at most so many records and bytes runs on the event loop. It takes
 * less of the loop's time there than the trip to the pool, and its caller waits for no other thread.
 */
const INLINE_RECORDS_MAX = 8;
const INLINE_BYTES_MAX = 16 * KIB;

/** The open databases of this process; see stopAtExit(). */
const openDatabases = new Set<NativeDatabase>();
let exitHooked = false;

/**
 * Stops RocksDB's background threads before the process unloads the library: otherwise they use
 * destroyed globals and the process crashes at exit.
 */
function stopAtExit(database: NativeDatabase): void {
  openDatabases.add(database);
  if (exitHooked) return;
  exitHooked = true;
  guardExit();
  process.on("exit", () => {
    for (const { api, db } of openDatabases) api.rocksdb_cancel_all_background_work(db, 1);
  });
}

/** See Engine in engine/types.ts. */
class LibrocksdbEngine extends DiskEngine implements Engine {
  readonly binding = "librocksdb";
  readonly description: string;
  /** Undefined for a reader. */
  readonly note: ManifestNote | undefined;
  private readonly database: NativeDatabase;
  protected override readonly queue: WriteQueue;
  private readonly readers: DiskReaders;
  /** Undefined for a reader. */
  private readonly writers: Writers | undefined;
  protected readonly fetcher: Fetcher<LibrocksdbSnapshot>;
  protected readonly uncached: PointReads = {
    get: (cf, key) => this.database.get(this.readOptions, cf, key),
    multiGet: (cf, keys) => this.multi.list(this.readOptions, cf, keys),
    multiGetArena: (request) => this.multi.arena(request, this.readOptions),
  };
  private readonly multi: MultiGet;
  private readonly readOptions: number;
  private readonly writeOptions: number;
  private readonly writeOptionsSync: number;
  /** With these RocksDB refuses a write that it would otherwise delay for a flush or a compaction. */
  private readonly writeOptionsInline: number;
  private readonly unsynced = new UnsyncedRecords();
  private readonly marks: LogMarks;
  private readonly compactor: Compactor;
  private readonly flushesAtClose: () => boolean;
  readonly tables: TableFiles;
  /** They cancel what the end of this thread would do. */
  private readonly keepLocked: (() => void) | undefined;
  private readonly keepOpen: () => void;

  constructor(database: NativeDatabase, options: EngineOptions, lock: DirectoryLock) {
    super(options, lock);
    const { flushAtClose, readOnly } = options;
    const { api } = database;
    this.keepLocked = lock.lastingFd === undefined ? undefined : atThreadEnd(api, "close", lock.lastingFd);
    this.keepOpen = atThreadEnd(api, "rocksdb_close", database.db);
    this.database = database;
    this.note = readOnly ? undefined : new ManifestNote(lock.pinnedPath);
    this.marks = new LogMarks(lock.pinnedPath, (name) => database.propertyText(name));
    this.description = `librocksdb ${api.version}`;
    this.multi = new MultiGet(database);
    this.readOptions = api.rocksdb_readoptions_create();
    this.writeOptions = api.rocksdb_writeoptions_create();
    this.writeOptionsSync = api.rocksdb_writeoptions_create();
    api.rocksdb_writeoptions_set_sync(this.writeOptionsSync, 1);
    this.writeOptionsInline = api.rocksdb_writeoptions_create();
    api.rocksdb_writeoptions_set_no_slowdown(this.writeOptionsInline, 1);
    const pathGuard = new DirectoryPathGuard(this.path, lock.pinnedPath);
    const native = { apply: this.apply.bind(this), syncLog: this.syncLog.bind(this) };
    const port = guardedByPath(native, () => pathGuard.loss());
    this.flushesAtClose = () => flushAtClose === true && !readOnly && pathGuard.loss() === undefined;
    this.readers = new DiskReaders(database);
    this.writers = readOnly ? undefined : writersOf(api);
    this.fetcher = new Fetcher(this.readers, this.handles);
    const watched = this.cache.watch(this.locks.watch(port));
    this.queue = this.queueTo(watched);
    this.compactor = new Compactor(database, this.note);
    this.tables = new RocksdbTables(this, this.handles, {
      property: (name) => database.propertyText(name),
      compact: (span, rewrite) => this.compactor.compact(span, rewrite),
      flush: () => this.compactor.flush(),
    });
    stopAtExit(database);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    return this.newest().multiGetArena(request);
  }

  snapshotForGets(): Snapshot {
    return this.cache.passing(this.engineSnapshot());
  }

  protected fetch(job: Uint8Array): Promise<Frames> {
    return this.readers.fetch(job);
  }

  protected property(name: string): number {
    return this.database.property(name);
  }

  protected engineSnapshot(): Snapshot {
    this.handles.mustBeOpen();
    return new ColdSnapshot(this.fetcher, new LibrocksdbSnapshot(this.database, this.multi, this.handles));
  }

  approximateSize(cf: CfName, range: KeyRange): number {
    this.handles.mustBeOpen();
    const start = cfKey(cf, range.start);
    const end = cfUpperBound(cf, range.end);
    if (compareBytes(start, end) >= 0) return 0;
    // Layout: pointers and lengths of the range, the result, then the keys.
    const block = allocateFixed(48 + start.length + end.length);
    block.bytes.set(start, 48);
    block.bytes.set(end, 48 + start.length);
    storeU64(block.words, 0, block.address + 48);
    storeU64(block.words, 8, start.length);
    storeU64(block.words, 16, block.address + 48 + start.length);
    storeU64(block.words, 24, end.length);
    const at = block.address;
    const { api, db, errorAddress } = this.database;
    api.rocksdb_approximate_sizes(db, 1, at, at + 8, at + 16, at + 24, at + 32, errorAddress);
    this.database.check();
    return loadU64(block.words, 32);
  }

  async compact(): Promise<void> {
    this.handles.mustBeOpen();
    await this.compactor.compact(ALL_KEYS, false);
  }

  protected async closeDatabase(): Promise<void> {
    await Promise.all([this.readers.close(), this.writers?.settle()]);
    if (this.flushesAtClose()) await this.emptyLog();
    await this.compactor.stop();
    const { api, db } = this.database;
    api.rocksdb_readoptions_destroy(this.readOptions);
    api.rocksdb_writeoptions_destroy(this.writeOptions);
    api.rocksdb_writeoptions_destroy(this.writeOptionsSync);
    api.rocksdb_writeoptions_destroy(this.writeOptionsInline);
    openDatabases.delete(this.database);
    this.keepOpen();
    await new Promise<void>((resolve, reject) => {
      api.rocksdb_close.async(db, (error) => (error === null ? resolve() : reject(error)));
    });
    if (this.writers !== undefined) dropMarksAfterClose(this.lock.pinnedPath);
    await this.note?.update();
    if (this.flushesAtClose() && this.locks.count === 0) noteUnlocked(this.path);
    this.keepLocked?.();
    this.lock.release();
  }

  private async emptyLog(): Promise<void> {
    const work = closingWork(this.path, this.queue, (name) => this.database.property(name));
    try {
      if (work === "flush") await this.compactor.flush();
      if (work === "compact") await this.compactor.compact(ALL_KEYS, false);
    } catch (error) {
      raiseAssertion(error);
      // The log still has everything, and the next start replays it.
    }
  }

  private async syncLog(): Promise<void> {
    await this.database.callAsync("rocksdb_flush_wal", this.database.db, 1);
    this.unsynced.wrote(0, true);
    this.marks.afterSync();
  }

  private async apply(representation: Uint8Array, sync: boolean): Promise<void> {
    const { api, db } = this.database;
    const batch = api.rocksdb_writebatch_create_from(representation, representation.length);
    const trailer = this.unsynced.trailer();
    if (trailer.length > 0) api.rocksdb_writebatch_put_log_data(batch, trailer, trailer.length);
    const records = representationCount(representation);
    const options = sync ? this.writeOptionsSync : this.writeOptions;
    const isSmall = representation.length <= INLINE_BYTES_MAX && records <= INLINE_RECORDS_MAX;
    try {
      const isWritten = !sync && isSmall && this.writeInline(batch);
      if (!isWritten) await this.database.callAsync("rocksdb_write", db, options, batch);
      this.unsynced.wrote(records, sync);
      if (sync) this.marks.afterSync();
      // The note goes through libuv's pool, for which no write may wait.
      if (this.note?.isDueAfter(representation.length)) void this.note.update();
    } finally {
      api.rocksdb_writebatch_destroy(batch);
    }
  }

  /** Writes a native batch on this thread. Returns false, and writes nothing, while writes stall. */
  private writeInline(batch: number): boolean {
    const { api, db, errorAddress } = this.database;
    api.rocksdb_write(db, this.writeOptionsInline, batch, errorAddress);
    return this.database.checkComplete();
  }
}
