/**
 * Snapshots of librocksdb: native handles. RocksDB's reads may run on any thread, so a thread can lend
 * its snapshot to another one of the process. Hot path.
 */

import { assert } from "../../base/index.js";
import type { DiskSnapshot } from "../cold/fetcher.js";
import { OpenHandles } from "../open_handles.js";
import type {
  ArenaGet,
  ArenaGetResult,
  CfName,
  Iter,
  IterOptions,
  LentSnapshot,
  PointReads,
  Snapshot,
} from "../types.js";
import { loadLibrocksdb } from "./api.js";
import { LibrocksdbIter } from "./iter.js";
import { MultiGet } from "./multi_get.js";
import { NativeDatabase } from "./native.js";

/** Most deleted entries that `provenEmpty` skips; that costs as much as a few point reads. */
const EMPTY_SKIP_MAX = 64;

/** RocksDB's kBlockCacheTier. */
const READ_TIER_MEMORY = 1;

/** See DiskSnapshot.peek. It has no iterators; ../cold/README.md says why. */
class Peek implements PointReads {
  readonly options: number;

  constructor(
    private readonly database: NativeDatabase,
    private readonly multi: MultiGet,
    snapshot: number,
  ) {
    const { api } = database;
    this.options = api.rocksdb_readoptions_create();
    api.rocksdb_readoptions_set_snapshot(this.options, snapshot);
    api.rocksdb_readoptions_set_read_tier(this.options, READ_TIER_MEMORY);
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    return this.database.get(this.options, cf, key, true);
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return this.multi.list(this.options, cf, keys);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    return this.multi.arena(request, this.options);
  }
}

/** A native snapshot handle. */
export class LibrocksdbSnapshot implements DiskSnapshot {
  private readonly database: NativeDatabase;
  private readonly multi: MultiGet;
  private readonly handles: OpenHandles;
  readonly handle: number;
  /** Native read options for this snapshot; 0 before the first point read. */
  private options = 0;
  private _peek: Peek | undefined;
  private iterators = 0;
  private closed = false;

  /** `lent`: the native snapshot of another thread, which releases it after this one is closed. */
  constructor(
    database: NativeDatabase,
    multi: MultiGet,
    handles: OpenHandles,
    private readonly lent?: number,
  ) {
    this.database = database;
    this.multi = multi;
    this.handles = handles;
    this.handle = lent ?? database.api.rocksdb_create_snapshot(database.db);
    handles.snapshots++;
  }

  get peek(): PointReads {
    this._peek ??= new Peek(this.database, this.multi.peeking, this.handle);
    return this._peek;
  }

  lend(): LentSnapshot {
    this.mustBeOpen();
    const { api, db, path } = this.database;
    return { library: api.file, path, db, snapshot: this.handle };
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    return this.database.get(this.readOptions(), cf, key);
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return this.multi.list(this.readOptions(), cf, keys);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    return this.multi.arena(request, this.readOptions());
  }

  iterate(cf: CfName, options: IterOptions): Iter {
    return this.iterator(cf, options);
  }

  provenEmpty(cf: CfName, start: Uint8Array, end: Uint8Array): boolean {
    const range = { lower: start, upper: end, keysOnly: true };
    const iter = this.iterator(cf, { ...range, skipMax: EMPTY_SKIP_MAX });
    try {
      return iter.isProvenEmpty();
    } finally {
      iter.close();
    }
  }

  private iterator(cf: CfName, options: IterOptions): LibrocksdbIter {
    this.mustBeOpen();
    this.iterators++;
    return new LibrocksdbIter(this.database, this.handle, cf, options, this.handles, () => {
      this.iterators--;
    });
  }

  close(): void {
    if (this.closed) return;
    assert(this.iterators === 0, "the iterators of a snapshot are closed before it");
    this.closed = true;
    const { api, db } = this.database;
    if (this.options !== 0) api.rocksdb_readoptions_destroy(this.options);
    if (this._peek !== undefined) api.rocksdb_readoptions_destroy(this._peek.options);
    if (this.lent === undefined) api.rocksdb_release_snapshot(db, this.handle);
    this.handles.snapshots--;
  }

  private readOptions(): number {
    this.mustBeOpen();
    if (this.options === 0) {
      this.options = this.database.api.rocksdb_readoptions_create();
      this.database.api.rocksdb_readoptions_set_snapshot(this.options, this.handle);
    }
    return this.options;
  }

  private mustBeOpen(): void {
    assert(!this.closed, "the snapshot is open");
  }
}

/** What this thread needs for each database that others lend it. */
const borrowed = new Map<number, { database: NativeDatabase; multi: MultiGet }>();

/** Returns a snapshot that another thread lends. Close it before that thread closes its own. */
export function openLentSnapshot({ db, library, path, snapshot }: LentSnapshot): Snapshot {
  let known = borrowed.get(db);
  if (known === undefined) {
    const database = new NativeDatabase(loadLibrocksdb(library), path, db);
    known = { database, multi: new MultiGet(database) };
    borrowed.set(db, known);
  }
  return new LibrocksdbSnapshot(known.database, known.multi, new OpenHandles(), snapshot);
}
