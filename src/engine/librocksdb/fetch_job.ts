/**
 * Answers the needs of one job (../cold) in a thread of readers.ts. RocksDB reads keys and bounds where
 * they lie in the job, and what it finds goes straight into the answer, without an object for each entry.
 * Hot path.
 */
import { compareBytes, TikvError } from "../../base/index.js";
import { runJob } from "../cold/job.js";
import { AnswerWriter, type Frames, type NeedAt } from "../cold/need.js";
import { addressOf } from "./api.js";
import type { NativeDatabase } from "./native.js";
import { watchWaits } from "./waits.js";

/** A longer scan must not displace the blocks of point reads. */
const CACHED_ITEMS_MAX = 256;
/**
 * The share of shorter ones whose blocks enter the cache. Displacing blocks slows a scan, and those
 * that are read often still get there soon.
 */
const CACHED_SHARE = 1 / 8;
/** In entries. Each seek has an iterator of its own. */
const SEEK_COST = 24;

export function answerJob(database: NativeDatabase, job: Uint8Array): Frames {
  return runJob(job, SEEK_COST, (needs) => [new NeedsReader(database, needs).answer()]);
}

class NeedsReader {
  private readonly answers = new AnswerWriter();
  /** The address of the job's buffer, of which all keys are views. */
  private readonly keysAt: number;
  /** Native read options; 0 until they are needed. */
  private pointOptions = 0;
  private rangeOptions = 0;
  private pointSnapshot = 0;

  constructor(
    private readonly database: NativeDatabase,
    private readonly needs: readonly NeedAt[],
  ) {
    this.keysAt = addressOf(new Uint8Array((needs[0] as NeedAt).key.buffer));
  }

  /** Call it once. */
  answer(): Uint8Array<ArrayBuffer> {
    const waitedMs = watchWaits(this.database);
    const { api } = this.database;
    for (const need of this.needs) {
      try {
        if (need.kind === "point") this.readPoint(need);
        else this.readRange(need);
      } catch (error) {
        // A damaged block fails only the needs that reach it.
        if (!(error instanceof TikvError)) throw error;
        this.answers.fail(error);
      }
    }
    if (this.pointOptions !== 0) api.rocksdb_readoptions_destroy(this.pointOptions);
    if (this.rangeOptions !== 0) api.rocksdb_readoptions_destroy(this.rangeOptions);
    return this.answers.finish(waitedMs());
  }

  private readPoint({ key, snapshot }: NeedAt): void {
    const { answers, database } = this;
    const { api, db, errorAddress, lengthAddress } = database;
    this.pointOptions ||= api.rocksdb_readoptions_create();
    if (snapshot !== this.pointSnapshot) api.rocksdb_readoptions_set_snapshot(this.pointOptions, snapshot);
    this.pointSnapshot = snapshot;
    const pinned = api.rocksdb_get_pinned(
      db,
      this.pointOptions,
      this.keysAt + key.byteOffset,
      key.length,
      errorAddress,
    );
    database.check();
    if (pinned !== 0) {
      const value = api.rocksdb_pinnableslice_value(pinned, lengthAddress);
      this.copyEntry(0, 0, value, database.lengthFound);
      api.rocksdb_pinnableslice_destroy(pinned);
    }
    answers.end(true);
  }

  private readRange(need: NeedAt): void {
    const { api } = this.database;
    const reverse = need.kind === "reverse";
    const start = reverse ? need.bound : need.key;
    const end = reverse ? need.key : need.bound;
    // Some paths of RocksDB assert that bounds are not reversed.
    if (compareBytes(start, end) >= 0) {
      this.answers.end(true);
      return;
    }
    const fillsCache = need.items <= CACHED_ITEMS_MAX && Math.random() < CACHED_SHARE;
    this.rangeOptions ||= api.rocksdb_readoptions_create();
    const { keysAt, rangeOptions } = this;
    api.rocksdb_readoptions_set_snapshot(rangeOptions, need.snapshot);
    api.rocksdb_readoptions_set_max_skippable_internal_keys(rangeOptions, need.skipMax);
    api.rocksdb_readoptions_set_fill_cache(rangeOptions, fillsCache ? 1 : 0);
    api.rocksdb_readoptions_set_iterate_lower_bound(rangeOptions, keysAt + start.byteOffset, start.length);
    api.rocksdb_readoptions_set_iterate_upper_bound(rangeOptions, keysAt + end.byteOffset, end.length);
    const [iterator, destroy] = this.database.newIterator(rangeOptions);
    try {
      if (reverse) api.rocksdb_iter_seek_to_last(iterator);
      else api.rocksdb_iter_seek_to_first(iterator);
      this.answers.end(this.copyEntries(iterator, need));
    } finally {
      destroy();
    }
  }

  /**
   * Returns whether the range has no further entry. Stops on the last one that is needed: the move past
   * it could read another block, or many deleted entries.
   */
  private copyEntries(iterator: number, need: NeedAt): boolean {
    const { database } = this;
    const { api, errorAddress, lengthAddress } = database;
    const move = need.kind === "reverse" ? api.rocksdb_iter_prev : api.rocksdb_iter_next;
    for (let { bytes, items } = need; api.rocksdb_iter_valid(iterator) !== 0; move(iterator)) {
      const key = api.rocksdb_iter_key(iterator, lengthAddress);
      const keyLength = database.lengthFound;
      const value = api.rocksdb_iter_value(iterator, lengthAddress);
      const valueLength = database.lengthFound;
      this.copyEntry(key, keyLength, value, valueLength);
      bytes -= keyLength + valueLength;
      if (--items <= 0 || bytes <= 0) return false;
    }
    api.rocksdb_iter_get_error(iterator, errorAddress);
    database.check();
    return true;
  }

  private copyEntry(key: number, keyLength: number, value: number, valueLength: number): void {
    const { answers, database } = this;
    const keyAt = answers.room(keyLength, valueLength);
    const { address } = database.placeMemory(answers.memory);
    if (keyLength > 0) database.api.memcpy(address + keyAt, key, keyLength);
    if (valueLength > 0) database.api.memcpy(address + keyAt + keyLength, value, valueLength);
  }
}
