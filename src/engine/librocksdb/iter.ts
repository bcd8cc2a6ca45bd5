/**
 * Iterators of librocksdb. `take` copies entries through native scratch memory, with two memcpy
 * calls per entry; `takeArena` copies them directly to their destination. Hot path.
 */
import { assert, compareBytes, EMPTY_BYTES } from "../../base/index.js";
import { checkArenaSeek, checkArenaTake } from "../arena_take.js";
import { cfKey, cfUpperBound } from "../cf.js";
import type { OpenHandles } from "../open_handles.js";
import type { ArenaSeek, ArenaTake, ArenaTakeResult, CfName, Entries, Iter, IterOptions } from "../types.js";
import { allocateFixed, type FixedBlock } from "./api.js";
import { PieceBlock } from "./block.js";
import type { NativeDatabase } from "./native.js";

/** See Iter in engine/types.ts. */
export class LibrocksdbIter implements Iter {
  private readonly database: NativeDatabase;
  private readonly cf: CfName;
  private readonly lower: Uint8Array;
  private readonly upper: Uint8Array;
  private readonly keysOnly: boolean;
  private readonly handles: OpenHandles;
  private readonly onClose: () => void;
  private readonly readOptions: number;
  /** Holds both bounds; RocksDB keeps pointers into it until the iterator is destroyed. */
  private readonly bounds: FixedBlock;
  private readonly iterator: number;
  private readonly destroy: () => void;
  private isValid = false;
  private closed = false;

  /** `snapshot`: a native handle, which must stay open longer than this iterator. */
  constructor(
    database: NativeDatabase,
    snapshot: number,
    cf: CfName,
    options: IterOptions,
    handles: OpenHandles,
    onClose: () => void,
  ) {
    const { api } = database;
    this.database = database;
    this.cf = cf;
    this.keysOnly = options.keysOnly === true;
    this.handles = handles;
    this.onClose = onClose;
    this.lower = cfKey(cf, options.lower);
    const upper = cfUpperBound(cf, options.upper);
    // Some paths of RocksDB assert that bounds are not reversed; an empty range gives the same
    // result.
    this.upper = compareBytes(upper, this.lower) < 0 ? this.lower : upper;
    this.bounds = allocateFixed(this.lower.length + this.upper.length);
    this.bounds.bytes.set(this.lower);
    this.bounds.bytes.set(this.upper, this.lower.length);
    const { address } = this.bounds;
    this.readOptions = api.rocksdb_readoptions_create();
    api.rocksdb_readoptions_set_snapshot(this.readOptions, snapshot);
    if (options.skipMax !== undefined) {
      api.rocksdb_readoptions_set_max_skippable_internal_keys(this.readOptions, options.skipMax);
    }
    if (options.fillCache === false) api.rocksdb_readoptions_set_fill_cache(this.readOptions, 0);
    api.rocksdb_readoptions_set_iterate_lower_bound(this.readOptions, address, this.lower.length);
    api.rocksdb_readoptions_set_iterate_upper_bound(this.readOptions, address + this.lower.length, this.upper.length);
    [this.iterator, this.destroy] = database.newIterator(this.readOptions);
    handles.iterators++;
  }

  get valid(): boolean {
    return this.isValid;
  }

  seekToFirst(): boolean {
    this.mustBeOpen();
    this.database.api.rocksdb_iter_seek_to_first(this.iterator);
    return this.settle();
  }

  seekToLast(): boolean {
    this.mustBeOpen();
    this.database.api.rocksdb_iter_seek_to_last(this.iterator);
    return this.settle();
  }

  /**
   * Returns whether the bounds hold no entry; also false if more than `skipMax` were deleted there.
   */
  isProvenEmpty(): boolean {
    this.mustBeOpen();
    const { api, errorAddress } = this.database;
    api.rocksdb_iter_seek_to_first(this.iterator);
    if (api.rocksdb_iter_valid(this.iterator) !== 0) return false;
    api.rocksdb_iter_get_error(this.iterator, errorAddress);
    return this.database.checkComplete();
  }

  seek(target: Uint8Array): boolean {
    this.mustBeOpen();
    const { address, length } = this.database.placeKey(this.cf, target);
    this.database.api.rocksdb_iter_seek(this.iterator, address, length);
    return this.settle();
  }

  seekForPrev(target: Uint8Array): boolean {
    this.mustBeOpen();
    const { address, length } = this.database.placeKey(this.cf, target);
    this.database.api.rocksdb_iter_seek_for_prev(this.iterator, address, length);
    return this.settle();
  }

  next(): boolean {
    this.mustBeOpen();
    return this.isValid && this.step(false);
  }

  prev(): boolean {
    this.mustBeOpen();
    return this.isValid && this.step(true);
  }

  key(): Uint8Array {
    assert(this.isValid, "key() of a valid iterator");
    const { api, lengthAddress } = this.database;
    const address = api.rocksdb_iter_key(this.iterator, lengthAddress);
    return this.database.copyOut(address + 1, this.database.lengthFound - 1);
  }

  value(): Uint8Array {
    assert(this.isValid, "value() of a valid iterator");
    if (this.keysOnly) return EMPTY_BYTES;
    const { api, lengthAddress } = this.database;
    const address = api.rocksdb_iter_value(this.iterator, lengthAddress);
    return this.database.copyOut(address, this.database.lengthFound);
  }

  take(maxItems: number, maxBytes: number, reverse = false): Entries {
    this.mustBeOpen();
    const { database, iterator } = this;
    const { api, lengthAddress } = database;
    const block = new PieceBlock(database);
    let items = 0;
    let bytes = 0;
    while (this.isValid && items < maxItems && bytes < maxBytes) {
      const key = api.rocksdb_iter_key(iterator, lengthAddress);
      const keyLength = database.lengthFound - 1;
      block.add(key + 1, keyLength);
      bytes += keyLength;
      if (!this.keysOnly) {
        const value = api.rocksdb_iter_value(iterator, lengthAddress);
        const valueLength = database.lengthFound;
        block.add(value, valueLength);
        bytes += valueLength;
      }
      items++;
      this.step(reverse);
    }
    return this.entries(block.finish());
  }

  takeArena(request: ArenaTake): ArenaTakeResult {
    this.mustBeOpen();
    checkArenaTake(request);
    const { address, words } = this.database.placeMemory(request.memory);
    const { itemsMax, outEnd, reverse } = request;
    let end = request.out;
    let row = request.table >>> 2;
    let items = 0;
    for (; this.isValid && items < itemsMax; items++) {
      const filled = this.place(address, words, row, end, outEnd);
      if (filled === 0) break;
      end = filled;
      row += 4;
      this.step(reverse);
    }
    return { items, outUsedEnd: end };
  }

  seekArena(request: ArenaSeek): ArenaTakeResult {
    this.mustBeOpen();
    checkArenaSeek(request);
    const { database, iterator } = this;
    const { address, words } = database.placeMemory(request.memory);
    const { count, outEnd } = request;
    const { api } = database;
    let end = request.out;
    let row = request.table >>> 2;
    let key = request.keyTable >>> 2;
    for (let items = 0; items < count; items++, row += 4, key += 2) {
      words[row + 1] = 0;
      api.rocksdb_iter_seek(iterator, address + (words[key] as number), words[key + 1] as number);
      if (!this.settle()) continue;
      const filled = this.place(address, words, row, end, outEnd);
      if (filled === 0) return { items, outUsedEnd: end };
      end = filled;
    }
    return { items: count, outUsedEnd: end };
  }

  /** Copies the current entry to `at` and fills its row. Returns its end, 0 if it does not fit. */
  private place(address: number, words: Uint32Array, row: number, at: number, outEnd: number): number {
    const { database, iterator, keysOnly } = this;
    const { api, lengthAddress } = database;
    // The pointers to key and value stay valid until the next move.
    const key = api.rocksdb_iter_key(iterator, lengthAddress);
    const keyLength = database.lengthFound;
    const value = keysOnly ? 0 : api.rocksdb_iter_value(iterator, lengthAddress);
    const valueLength = keysOnly ? 0 : database.lengthFound;
    const valueAt = at + keyLength;
    if (valueAt + valueLength > outEnd) return 0;
    api.memcpy(address + at, key, keyLength);
    if (valueLength > 0) api.memcpy(address + valueAt, value, valueLength);
    words[row] = at;
    words[row + 1] = keyLength;
    words[row + 2] = valueAt;
    words[row + 3] = valueLength;
    return valueAt + valueLength;
  }

  private entries(pieces: Uint8Array[]): Entries {
    if (this.keysOnly) return { keys: pieces, values: pieces.map(() => EMPTY_BYTES) };
    const keys: Uint8Array[] = [];
    const values: Uint8Array[] = [];
    for (let i = 0; i < pieces.length; i += 2) {
      keys.push(pieces[i] as Uint8Array);
      values.push(pieces[i + 1] as Uint8Array);
    }
    return { keys, values };
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.isValid = false;
    const { api } = this.database;
    this.destroy();
    api.rocksdb_readoptions_destroy(this.readOptions);
    this.handles.iterators--;
    this.onClose();
  }

  private mustBeOpen(): void {
    assert(!this.closed, "the iterator is open");
  }

  private step(reverse: boolean): boolean {
    const { api } = this.database;
    if (reverse) api.rocksdb_iter_prev(this.iterator);
    else api.rocksdb_iter_next(this.iterator);
    return this.settle();
  }

  /**
   * Updates `isValid` after a move. Throws if an error ended the iteration, such as a damaged
   * block.
   */
  private settle(): boolean {
    const { api } = this.database;
    this.isValid = api.rocksdb_iter_valid(this.iterator) !== 0;
    if (!this.isValid) {
      api.rocksdb_iter_get_error(this.iterator, this.database.errorAddress);
      this.database.check();
    }
    return this.isValid;
  }
}
