/**
 * The engine contract: an ordered key-value store with atomic batches and snapshots.
 * Reads are synchronous, writes are asynchronous. One contract, three implementations (memory/,
 * rocksdb/, librocksdb/), one conformance suite (test/conformance/engine_suite.ts).
 *
 * On disk there is one RocksDB column family; Rutile's column families are a one-byte key prefix
 * (cf.ts), so that all bindings write the same layout. Keys passed to this interface do not carry
 * that prefix, except in the bytes of a write batch and in the tables of `multiGetArena`,
 * `takeArena` and `seekArena`.
 *
 * Ownership: arrays that an engine returns belong to the caller. The caller may reuse the arrays
 * that it passes as soon as the call returns, unless the method says otherwise.
 */

import type { KeyRange } from "../base/index.js";
import type { BatchIndex } from "./batch_index.js";
import type { BatchRecords } from "./batch_records.js";
import type { RangeCacheLimits } from "./cache/limits.js";
import type { CfName } from "./cf.js";
import type { MayBeCold } from "./cold/attempt.js";
import type { EnginePressure } from "./tables/pressure.js";

export { CF_NAMES, type CfName } from "./cf.js";

export type EngineBinding = "memory" | "rocksdb" | "librocksdb";

export interface IterOptions {
  /** Inclusive lower bound; empty = none. */
  readonly lower: Uint8Array;
  /** Exclusive upper bound; empty = none. */
  readonly upper: Uint8Array;
  /** Whether to skip loading values; `value` is then empty. */
  readonly keysOnly?: boolean;
  /** False for long scans, which would displace hot data from the block cache and the range cache. */
  readonly fillCache?: boolean;
  /**
   * Most deleted entries that one move should pass. Beyond that the move throws, where the binding
   * can count them.
   */
  readonly skipMax?: number | undefined;
  /**
   * Returns whether the caller has no use for the entry whose key ends at `bytes[keyEnd]`. The
   * iterator may then pass over it. It may also ask about a key that only a later write has added.
   */
  readonly ignores?: Ignores | undefined;
  /** Many deleted entries may lie before the bound at which the caller begins, so no cache should read there. */
  readonly followsDeleted?: boolean;
  /** How much the caller reads after a seek, so that one fetch brings it (cold/). */
  readonly ahead?: ReadAhead | undefined;
  /**
   * The keys are versions (versions.ts), and the caller wants what a reader at this timestamp sees. The iterator may
   * leave out what GC would remove at that timestamp, and of the newer versions of a key all but one. At the largest
   * timestamp it shows every key, down to the first version that hides the older ones.
   */
  readonly visibleAt?: bigint | undefined;
  /**
   * The caller seeks single keys of the write CF, each at `visibleAt` or later, and reads their long values. No newer
   * version is left out, and a fetch brings the value along.
   */
  readonly isForGets?: boolean | undefined;
}

/** The limits of Iter.take. */
export interface ReadAhead {
  readonly items: number;
  readonly bytes: number;
}

export type Ignores = (bytes: Uint8Array, keyEnd: number) => boolean;

/**
 * A cursor over one CF of a snapshot. It starts invalid; a seek positions it.
 * `key()` and `value()` return copies that the caller owns; call them only while valid.
 */
export interface Iter {
  readonly valid: boolean;
  /** Whether it may have left versions out, as `visibleAt` allows. */
  readonly hasPassedVersions?: boolean;
  /** Moves to the first entry within the bounds. */
  seekToFirst(): boolean;
  /** Moves to the last entry within the bounds. */
  seekToLast(): boolean;
  /** Moves to the first entry with key >= target. Returns validity, as all moves do. */
  seek(target: Uint8Array): boolean;
  /** Moves to the last entry with key <= target. */
  seekForPrev(target: Uint8Array): boolean;
  next(): boolean;
  prev(): boolean;
  key(): Uint8Array;
  value(): Uint8Array;
  /**
   * Returns entries from the current position on, in direction `reverse ? prev : next`, and moves
   * past them: at most `maxItems` entries, ending after the first entry that brings the sum of
   * key and value lengths to `maxBytes` or more. Cheaper than one call per entry.
   */
  take(maxItems: number, maxBytes: number, reverse?: boolean): Entries;
  /**
   * Like `take`, without copies into JS objects: fills the rows and bytes of `request` from the
   * current position on, and stops at the first entry that does not fit. If it returns no items
   * while the iterator is valid, the entry is larger than the area.
   */
  takeArena(request: ArenaTake): ArenaTakeResult;
  /**
   * Seeks each key of a table and fills its row with the first entry at or after the key; a row
   * without an entry gets key length 0. The iterator's position afterwards is undefined. Returns
   * the number of rows filled, fewer than `count` when the next entry does not fit.
   */
  seekArena(request: ArenaSeek): ArenaTakeResult;
  close(): void;
}

/**
 * Keys to seek, and the place for their entries. `keyTable`: `count` pairs of u32 LE (pointer,
 * length); the keys carry the CF prefix byte. `table` and `[out, outEnd)`: as in ArenaTake.
 */
export interface ArenaSeek {
  readonly memory: Uint8Array;
  readonly count: number;
  readonly keyTable: number;
  readonly table: number;
  readonly out: number;
  readonly outEnd: number;
  /**
   * Each key ends with a timestamp of eight bytes, and the caller wants only its versions. In place
   * of an entry that does not begin with the rest of the key, the row may report no entry.
   */
  readonly versionsOnly?: boolean;
}

/**
 * A block of linear memory for an iterator to fill with entries. `table`: `itemsMax` rows of u32
 * LE: key pointer, key length, value pointer, value length; the keys carry the CF prefix byte.
 * Bytes are placed in `[out, outEnd)`, each value directly after its key.
 */
export interface ArenaTake {
  readonly memory: Uint8Array;
  readonly table: number;
  readonly itemsMax: number;
  readonly out: number;
  readonly outEnd: number;
  readonly reverse: boolean;
  /**
   * For forward reads of keys that end with a timestamp of eight bytes. Returns whether the caller
   * needs no further version of an entry's key; the entry's key ends at `bytes[valueAt]`. The iterator
   * may then pass over the entries that begin like this key, up to the timestamp.
   */
  readonly hidesOlder?: HidesOlder | undefined;
}

export type HidesOlder = (bytes: Uint8Array, valueAt: number, valueEnd: number) => boolean;

export interface ArenaTakeResult {
  readonly items: number;
  /** First free byte of the out area. */
  readonly outUsedEnd: number;
}

/** Keys and values of consecutive entries; equal lengths. */
export interface Entries {
  readonly keys: Uint8Array[];
  readonly values: Uint8Array[];
}

/** An immutable view of all CFs at one moment; it does not see later writes. */
export interface Snapshot extends MayBeCold {
  /**
   * Whether it has the write that was running when it was taken. Only a binding on which an absent key can be costly
   * tells. Undefined also after a miss.
   */
  showsRunningWrite?(): boolean | undefined;
  get(cf: CfName, key: Uint8Array): Uint8Array | undefined;
  /** Returns the value of each key, in the order given. */
  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[];
  /** Like Engine.multiGetArena, for the snapshot's state. */
  multiGetArena(request: ArenaGet): ArenaGetResult;
  iterate(cf: CfName, options: IterOptions): Iter;
  /**
   * Returns whether `[start, end)` is certainly empty, at the cost of at most a few point reads.
   * Returns false if it holds an entry, or if the answer would cost more: because of many deleted
   * entries, or because the binding has no cheap cursor.
   */
  provenEmpty(cf: CfName, start: Uint8Array, end: Uint8Array): boolean;
  /** From now on, its reads load nothing into the range cache, and keep nothing there. Absent without that cache. */
  stopFillingCache?(): void;
  /** Lets another thread of this process read it. Absent where the binding cannot. */
  lend?(): LentSnapshot | undefined;
  /** Releases the snapshot, after its iterators were closed. Idempotent. */
  close(): void;
}

/** The reads of single keys, which snapshots and engines share. */
export type PointReads = Pick<Snapshot, "get" | "multiGet" | "multiGetArena">;

/** A snapshot by its native addresses; good until its owner closes it. */
export interface LentSnapshot {
  /** The file of librocksdb to which the handles belong. */
  readonly library: string;
  readonly path: string;
  readonly db: number;
  readonly snapshot: number;
}

/**
 * Collects changes across CFs; applied atomically, in the order of the calls.
 * The bytes are RocksDB's WriteBatch representation with CF-prefixed keys in the default RocksDB
 * CF: u64 LE sequence 0 · u32 LE count · records (0x00 delete, 0x01 put, 0x0f delete-range).
 */
export interface WriteBatch {
  /** Number of records. */
  readonly count: number;
  /** Length of the representation, bytes. */
  readonly sizeBytes: number;
  put(cf: CfName, key: Uint8Array, value: Uint8Array): void;
  delete(cf: CfName, key: Uint8Array): void;
  /** Deletes `[start, end)`; an empty end means to the end of the CF. No record if start >= end. */
  deleteRange(cf: CfName, start: Uint8Array, end: Uint8Array): void;
  /** Adds the records of a representation. Checks only its header. */
  addAll(representation: Uint8Array, index?: BatchIndex): void;
  /** Returns the index of the records so far. It walks only those that have none yet. */
  index(): BatchIndex;
  /** Returns a view of the representation, valid until the next change of the batch. */
  bytes(): Uint8Array;
  clear(): void;
}

export interface WriteOptions {
  /**
   * Whether the returned promise waits for fdatasync of the write-ahead log. No read sees such a batch
   * before it is durable.
   */
  readonly sync: boolean;
  /** The index of the batch. Without it, the engine walks the batch. */
  readonly index?: BatchIndex | undefined;
}

/**
 * A table of keys in linear memory, and the place for their values.
 * `keyTable`: `count` pairs of u32 LE (pointer, length); the keys carry the CF prefix byte.
 * `valueTable`: `count` pairs of u32 LE (pointer, length) to fill; length 0xffffffff = not found.
 * `[out, outEnd)`: receives the values, one after the other.
 * `[scratch, scratchEnd)`: working space of at least 48 bytes per item, 8-byte aligned.
 */
export interface ArenaGet {
  readonly memory: Uint8Array;
  readonly count: number;
  readonly keyTable: number;
  readonly valueTable: number;
  readonly out: number;
  readonly outEnd: number;
  readonly scratch: number;
  readonly scratchEnd: number;
  /** The keys ascend in one CF, and the caller expects no others between them. It changes no answer. */
  readonly areNeighbours?: boolean;
  /** The most values that a binding loads before it has seen whether they fit. Absent: its own choice. */
  readonly atOnce?: number | undefined;
}

export interface ArenaGetResult {
  /** Number of rows filled in the value table; less than `count` when `out` is full. */
  readonly done: number;
  /** First free byte of the out area. */
  readonly outUsedEnd: number;
}

/** The counters and sizes of the range cache (cache/README.md). */
export interface RangeCacheStats {
  /** Gets and seeks that pages have answered, and those that went to RocksDB. */
  readonly hits: number;
  readonly misses: number;
  /** Pages that were read from RocksDB, and pages that had to make room. */
  readonly loads: number;
  readonly evictions: number;
  readonly pages: number;
  readonly sizeBytes: number;
  readonly capacityBytes: number;
}

/** Counters since open, for metrics. */
export interface EngineStats {
  /** Native writes; each applies one merged batch. */
  readonly writes: number;
  /** Submitted batches; batches / writes is the merge factor. */
  readonly batches: number;
  /** Native writes that waited for fdatasync. */
  readonly syncs: number;
  readonly bytesWritten: number;
  readonly snapshotsOpen: number;
  readonly iteratorsOpen: number;
  /**
   * Locks whose keys are in memory; absent while reads iterate over the lock CF (locks/keys.ts).
   */
  readonly lockKeys?: number | undefined;
  /** Absent without a range cache. */
  readonly rangeCache?: RangeCacheStats | undefined;
  /** Approximate bytes on disk, 0 for memory. */
  readonly sizeBytes: number;
  /** The backlog of flushes and compactions. */
  readonly pressure: EnginePressure;
}

/** The keys from `first` to `last`, both inclusive and with their CF prefix byte. */
export interface TableSpan {
  readonly first: Uint8Array;
  readonly last: Uint8Array;
}

/** A file of sorted entries. It never changes; its level may. */
export interface TableFile extends TableSpan {
  readonly number: number;
  /** Files of level 0 overlap each other. Higher levels hold older entries. */
  readonly level: number;
  readonly sizeBytes: number;
}

/** An entry of a table file that stands for a part of the file. */
export interface TableSample {
  readonly cf: CfName;
  readonly key: Uint8Array;
  /** Identifies the value without holding it; undefined for the mark of a deletion. */
  readonly fingerprint: number | undefined;
  /** Bytes of the part, in the file and uncompressed. */
  readonly sizeBytes: number;
  readonly rawBytes: number;
}

/**
 * The table files of an engine on disk. A deleted or overwritten entry keeps its place in its file
 * until a compaction rewrites the file, and RocksDB compacts only when writes fill its levels. This
 * interface shows where such entries lie, and compacts there. storage/gc/space decides when.
 */
export interface TableFiles {
  /** Returns the files that make up the newest state. */
  list(): TableFile[];
  /** Returns the bytes of the entries that are in no table file yet. */
  memtableBytes(): number;
  /**
   * Yields entries from all over a file, in key order, and reads a block for each. It yields none if
   * the file is gone. Throws if the file is damaged.
   */
  sample(table: TableFile): AsyncIterable<TableSample>;
  /**
   * Merges the files that overlap `span` down to the last level that holds any of its keys. With
   * `rewrite`, librocksdb also rewrites the files of that level which nothing was merged into. The
   * files that are written need room on the disk before those that were read are deleted.
   */
  compact(span: TableSpan, rewrite: boolean): Promise<void>;
  /** Writes the memtables to a table file, which frees the write-ahead log. */
  flush(): Promise<void>;
}

/** Is told of every native write. They run one at a time. */
export interface WriteObserver {
  /** No read shows the write yet. Its bytes stay as they are until `afterWrite`. */
  beforeWrite(records: BatchRecords): void;
  /** Every later snapshot shows the write, and its caller does not know that yet. Not called if it fails. */
  afterWrite(): void;
}

export interface Engine {
  readonly binding: EngineBinding;
  /** The implementation, for display: "memory", "rocksdb 6.17.3 (npm)", "librocksdb 7.8.3". */
  readonly description: string;
  /** What this build of RocksDB does not promise, and what to do about it. A start must show it. */
  readonly warning?: string | undefined;
  /** Whether it keeps all writes in memory, and forgets them at `close` (read_only/engine.ts). */
  readonly isReadOnly?: boolean;
  /** Directory, or the empty string for memory. */
  readonly path: string;
  /**
   * On disk: a name for this opening of the directory, and for the last one that could write, by whichever program.
   * If `previous` is the `current` of an earlier opening, nobody has written in between.
   */
  readonly openings?: { readonly previous: string | undefined; readonly current: string | undefined };

  /** Reads the newest applied state. Throws RUTILE:Engine:Corruption for a damaged block. */
  get(cf: CfName, key: Uint8Array): Uint8Array | undefined;
  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[];
  /** Reads many keys of the newest applied state, without copies into JS objects. */
  multiGetArena(request: ArenaGet): ArenaGetResult;
  snapshot(): Snapshot;
  /**
   * Returns a snapshot for attempts at point reads, which costs less than `snapshot` and is never
   * refused. Absent where all data is in memory.
   */
  snapshotForGets?(): Snapshot;
  /** Returns a snapshot whose reads load nothing into the range cache. Absent where there is none. */
  snapshotForSamples?(): Snapshot;

  newWriteBatch(): WriteBatch;
  /**
   * Applies `batch` atomically, after all batches submitted earlier. The bytes are copied before
   * the call returns, so the batch may be cleared at once. One native write is in flight at a time;
   * batches submitted meanwhile are merged in order into the next, which syncs if any of them asks
   * for it. Resolves when the batch is applied (and synced, if asked). A write or sync error is
   * fatal: the promise rejects, every later write rejects with the same error, and `onFatal` is
   * called once.
   */
  write(batch: WriteBatch, options: WriteOptions): Promise<void>;
  /** Like `write`, for a representation that was built elsewhere (by the write_batch kernel). */
  writeBytes(representation: Uint8Array, options: WriteOptions): Promise<void>;
  /** Resolves when all writes submitted so far are applied and synced. */
  sync(): Promise<void>;
  /** Tells `observer` of the write that is running, and of all later ones. Returns what ends that. */
  observeWrites(observer: WriteObserver): () => void;

  stats(): EngineStats;
  /** Returns the bytes of all keys and values. Only where there are no `tables`, and all is in memory. */
  bytesInMemory?(): number;
  /** The same with an estimate of what its objects take. */
  memoryTaken?(): number;
  /** Returns the approximate bytes of a range of one CF; cheap, may be off by a memtable's size. */
  approximateSize(cf: CfName, range: KeyRange): number;
  /** The same without blocking. Only where `approximateSize` waits for another thread. */
  approximateSizeLater?(cf: CfName, range: KeyRange): Promise<number>;
  /**
   * Resolves when the disk has answered a small synced write that waits for no write of the engine. One
   * at a time, and none after `close`. Absent in memory.
   */
  probeDisk?(): Promise<void>;
  /** The files on disk, for those who decide what to compact. Absent in memory. */
  readonly tables?: TableFiles;
  /** Compacts the whole key space in one step; for benchmarks and tests. */
  compact(): Promise<void>;
  /**
   * Finishes the submitted writes, syncs and closes. Rejects with RUTILE:Engine:Closed if snapshots
   * or iterators are open.
   */
  close(): Promise<void>;
}

/** Most open table files, where the limit of open files leaves room for them. */
export const OPEN_TABLES_MAX = 512;

export interface ReadOnlyOptions {
  /** Called when a writer waits for the directory. */
  readonly onWanted?: (() => void) | undefined;
}

export interface EngineOptions {
  readonly path: string;
  /** "auto": librocksdb if the library can be loaded, otherwise the bundled engine. */
  readonly binding: "auto" | EngineBinding;
  /** The file of librocksdb, which "auto" then insists on; absent or empty: it is looked for. */
  readonly library?: string;
  readonly blockCacheBytes: number;
  readonly writeBufferBytes: number;
  /** Absent: no range cache. The memory engine never has one. */
  readonly rangeCache?: RangeCacheLimits;
  /** Most table files that are kept open; default OPEN_TABLES_MAX. */
  readonly openTablesMax?: number;
  /** Whether `close` moves the write-ahead log into table files (tables/closing.ts). */
  readonly flushAtClose?: boolean;
  /** Present: the directory must exist, and nothing in it changes. Other readers may have it open too. */
  readonly readOnly?: ReadOnlyOptions | undefined;
  /** Called once with the first write or sync error, or a missed deadline of the bridge. */
  readonly onFatal: (error: Error) => void;
  /** Gets what the owner of the process can mend, such as writes that wait behind its own work. */
  readonly onWarning?: ((text: string) => void) | undefined;
}
