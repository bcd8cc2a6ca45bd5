/** Compactions and flushes on request. They run on koffi's thread pool, beside the writes. */

import type { ManifestNote } from "../check/manifest_seen.js";
import { helped } from "../thread_exit.js";
import type { TableSpan } from "../types.js";
import { allocateFixed, type FixedBlock, type NativeCall } from "./api.js";
import { loadU64, type NativeDatabase, statusError, takeText } from "./native.js";

/** kForceOptimized: also rewrites the last level, except for the files that it has just written. */
const BOTTOMMOST_FORCE = 3;

export class Compactor {
  /** The calls under way, each with the memory that it uses. */
  private readonly running = new Map<Promise<void>, FixedBlock>();

  constructor(
    private readonly database: NativeDatabase,
    private readonly note: ManifestNote | undefined,
  ) {}

  async compact({ first, last }: TableSpan, rewrite: boolean): Promise<void> {
    const { api, db } = this.database;
    const keys = allocateFixed(first.length + last.length);
    keys.bytes.set(first);
    keys.bytes.set(last, first.length);
    const options = api.rocksdb_compactoptions_create();
    // RocksDB's own compactions must go on meanwhile, or writes would stall.
    api.rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0);
    if (rewrite) api.rocksdb_compactoptions_set_bottommost_level_compaction(options, BOTTOMMOST_FORCE);
    const span = [keys.address, first.length, keys.address + first.length, last.length];
    try {
      await this.run(api.rocksdb_compact_range_opt, [db, options, ...span], keys);
    } finally {
      api.rocksdb_compactoptions_destroy(options);
    }
  }

  async flush(): Promise<void> {
    const { api, db, path } = this.database;
    const failure = allocateFixed(8);
    const options = api.rocksdb_flushoptions_create();
    try {
      await this.run(api.rocksdb_flush, [db, options, failure.address], failure);
    } finally {
      api.rocksdb_flushoptions_destroy(options);
    }
    const text = loadU64(failure.words, 0);
    if (text !== 0) throw statusError(path, takeText(api, text));
  }

  /** Cuts the calls under way short. The database must be closed next: it works no more. */
  async stop(): Promise<void> {
    const { api, db } = this.database;
    if (this.running.size > 0) api.rocksdb_cancel_all_background_work(db, 0);
    // Assertions: each of these has its own caller.
    await Promise.allSettled(this.running.keys());
  }

  private async run(call: NativeCall, args: readonly number[], memory: FixedBlock): Promise<void> {
    const ended = helped<void>((resolve, reject) => {
      call.async(...args, (error) => (error === null ? resolve() : reject(error)));
    });
    this.running.set(ended, memory);
    await ended.finally(() => this.running.delete(ended));
    await this.note?.update();
  }
}
