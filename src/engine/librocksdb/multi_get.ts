/**
 * Batched point reads with librocksdb. The pointer arrays are built in the memory that holds the
 * keys, and the values are copied one after the other into the same memory. No JS object per item.
 *
 * Measured (200,000 keys of 16 B, values of 100 B, 128 per call, warm): one memcpy call per item
 * costs 70 to 100 ns. Alternatives: one process_vm_readv for all costs 340 ns per item (the kernel
 * looks up every page), writev and read through a memory file 200 ns, pinnable slices 600 ns more
 * (two calls per item to open and free them). RocksDB itself takes 1.9 to 4.2 us per item.
 *
 *   scratch   ┌ keys n*8 ┬ key lengths n*8 ┬ values n*8 ┬ value lengths n*8 ┬ errors n*8 ┐
 *
 * Hot path.
 */
import {
  ARENA_NOT_FOUND,
  ARENA_ROW_BYTES,
  ARENA_SCRATCH_ITEM_BYTES,
  ARENA_UNKNOWN,
  arenaRest,
  checkArenaGet,
  UNKNOWN,
} from "../arena_get.js";
import { CF_PREFIX } from "../cf.js";
import type { ArenaGet, ArenaGetResult, CfName } from "../types.js";
import { BLOCK_BYTES, loadU64, type NativeDatabase, SCRATCH_AT, statusError, storeU64, takeText } from "./native.js";

/** Serves the batched reads of one database. */
export class MultiGet {
  private readonly database: NativeDatabase;
  /** The bytes of a value in the last native call, on average. */
  private valueBytes = 0;
  private _peeking: MultiGet | undefined;

  /** `isPeek`: the read options exclude the disk, so values may be unknown. */
  constructor(
    database: NativeDatabase,
    private readonly isPeek = false,
  ) {
    this.database = database;
  }

  /** The same reads for options that exclude the disk. */
  get peeking(): MultiGet {
    this._peeking ??= new MultiGet(this.database, true);
    return this._peeking;
  }

  /** Like Engine.multiGetArena, with the read options of the newest state or of a snapshot. */
  arena(request: ArenaGet, readOptions: number): ArenaGetResult {
    checkArenaGet(request);
    if (request.count === 0) return { done: 0, outUsedEnd: request.out };
    const { words, address } = this.database.placeMemory(request.memory);
    return this.read(request, words, address, readOptions);
  }

  /** Like Snapshot.multiGet. Reads as many keys at a time as fit into the scratch block. */
  list(readOptions: number, cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    const found: (Uint8Array | undefined)[] = [];
    while (found.length < keys.length) {
      if (this.listPart(readOptions, cf, keys, found) > 0) continue;
      // The key or its value does not fit into the scratch block beside the tables.
      found.push(this.database.get(readOptions, cf, keys[found.length] as Uint8Array, this.isPeek));
    }
    return found;
  }

  /** Reads some keys from `found.length` on; returns how many, 0 if the first is too large. */
  private listPart(
    readOptions: number,
    cf: CfName,
    keys: readonly Uint8Array[],
    found: (Uint8Array | undefined)[],
  ): number {
    const { bytes, words, address } = this.database.block;
    const first = found.length;
    const countMax = Math.min(LIST_KEYS_MAX, keys.length - first);
    const keyTable = SCRATCH_AT;
    const valueTable = keyTable + countMax * ARENA_ROW_BYTES;
    const scratch = valueTable + countMax * ARENA_ROW_BYTES;
    const scratchEnd = scratch + countMax * ARENA_SCRATCH_ITEM_BYTES;
    let end = scratchEnd;
    let count = 0;
    for (; count < countMax; count++) {
      const key = keys[first + count] as Uint8Array;
      if (end + key.length + 1 > LIST_KEYS_END) break;
      const row = (keyTable + count * ARENA_ROW_BYTES) >>> 2;
      words[row] = end;
      words[row + 1] = key.length + 1;
      bytes[end] = CF_PREFIX[cf];
      bytes.set(key, end + 1);
      end += key.length + 1;
    }
    if (count === 0) return 0;
    const request: ArenaGet = {
      memory: bytes,
      count,
      keyTable,
      valueTable,
      out: end,
      outEnd: BLOCK_BYTES,
      scratch,
      scratchEnd,
    };
    const { done, outUsedEnd } = this.read(request, words, address, readOptions);
    // Small results share one copy; large values get their own, so that keeping one value does not
    // keep all of them alive.
    const together = outUsedEnd - end <= SHARED_BYTES_MAX;
    const copy = together ? bytes.slice(end, outUsedEnd) : bytes;
    for (let item = 0; item < done; item++) {
      const row = (valueTable + item * ARENA_ROW_BYTES) >>> 2;
      const at = words[row] as number;
      const length = words[row + 1] as number;
      if (length === ARENA_NOT_FOUND) found.push(undefined);
      else if (length === ARENA_UNKNOWN) found.push(UNKNOWN);
      else if (together) found.push(copy.subarray(at - end, at - end + length));
      else found.push(copy.slice(at, at + length));
    }
    return done;
  }

  /** Reads in portions that are likely to fit: RocksDB copies every value of a call, also those left over. */
  private read(request: ArenaGet, words: Uint32Array, address: number, readOptions: number): ArenaGetResult {
    for (let rest = request; ;) {
      const count = Math.min(
        rest.count,
        rest.atOnce ?? PORTION_KEYS_MAX,
        1 + Math.floor((rest.outEnd - rest.out) / (this.valueBytes + 1)),
      );
      const portion = count === rest.count ? rest : { ...rest, count };
      this.fetch(portion, words, address, readOptions);
      const { done, outUsedEnd } = this.gather(portion, words, address, readOptions);
      if (done < count || portion === rest) return { done: request.count - rest.count + done, outUsedEnd };
      rest = arenaRest(rest, { done, outUsedEnd });
    }
  }

  /** Builds the pointer arrays and calls RocksDB. */
  private fetch(request: ArenaGet, words: Uint32Array, address: number, readOptions: number): void {
    const { count, scratch } = request;
    const column = count * 8;
    let row = request.keyTable >>> 2;
    let at = scratch;
    for (let item = 0; item < count; item++) {
      storeU64(words, at, address + (words[row] as number));
      storeU64(words, at + column, words[row + 1] as number);
      row += 2;
      at += 8;
    }
    const base = address + scratch;
    const { api, db } = this.database;
    if (this.isPeek && !api.multiGetHeedsTier) {
      this.fetchEach(request, words, address, readOptions);
      return;
    }
    api.rocksdb_multi_get(
      db,
      readOptions,
      count,
      base,
      base + column,
      base + 2 * column,
      base + 3 * column,
      base + 4 * column,
    );
  }

  /** Fills the same arrays as rocksdb_multi_get, by single gets. */
  private fetchEach(request: ArenaGet, words: Uint32Array, address: number, readOptions: number): void {
    const { api, db } = this.database;
    const column = request.count * 8;
    for (let at = request.scratch; at < request.scratch + column; at += 8) {
      // RocksDB frees an error that it finds there, and writes none after a success.
      storeU64(words, at + 4 * column, 0);
      const value = api.rocksdb_get(
        db,
        readOptions,
        loadU64(words, at),
        loadU64(words, at + column),
        address + at + 3 * column,
        address + at + 4 * column,
      );
      storeU64(words, at + 2 * column, value);
    }
  }

  /** Copies values until the out area is full, and frees all of RocksDB's buffers. */
  private gather(request: ArenaGet, words: Uint32Array, address: number, readOptions: number): ArenaGetResult {
    const { count, outEnd } = request;
    const { api } = this.database;
    const column = count * 8;
    const values = request.scratch + 2 * column;
    let row = request.valueTable >>> 2;
    let end = request.out;
    let done = 0;
    let full = false;
    let failure = 0;
    let bytes = 0;
    for (let item = 0, at = values; item < count; item++, at += 8) {
      const error = loadU64(words, at + 2 * column);
      if (error !== 0) {
        if (failure !== 0) api.rocksdb_free(failure);
        failure = error;
      }
      const value = loadU64(words, at);
      const length = value === 0 ? 0 : loadU64(words, at + column);
      bytes += length;
      full ||= end + length > outEnd;
      if (!full) {
        if (length > 0) api.memcpy(address + end, value, length);
        words[row] = end;
        words[row + 1] = value === 0 ? ARENA_NOT_FOUND : length;
        if (this.isPeek && length === 0 && error + value !== 0) {
          const isKnown =
            error === 0 &&
            this.database.isKnownEmpty(readOptions, loadU64(words, at - 2 * column), loadU64(words, at - column));
          if (!isKnown) words[row + 1] = ARENA_UNKNOWN;
        }
        row += 2;
        end += length;
        done++;
      }
      if (value !== 0) api.rocksdb_free(value);
    }
    this.valueBytes = bytes / count;
    // Whatever has failed in memory is read from the disk, and that read reports a real error.
    if (failure !== 0 && this.isPeek) api.rocksdb_free(failure);
    else if (failure !== 0) throw statusError(this.database.path, takeText(api, failure));
    return { done, outUsedEnd: end };
  }
}

/** Bounds what RocksDB copies at once when large values follow small ones. */
const PORTION_KEYS_MAX = 128;
/** Most keys in one part of `list`; their tables take 256 KiB of the scratch block. */
const LIST_KEYS_MAX = 4096;
/** The values of one native call of `list` share a buffer up to this size. */
const SHARED_BYTES_MAX = 64 * 1024;
/** End of the space for the keys of `list` in the scratch block; the rest is for values. */
const LIST_KEYS_END = BLOCK_BYTES / 2;
