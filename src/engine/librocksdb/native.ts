/**
 * One open librocksdb database: its handle, a scratch block for arguments and results, and the
 * conversion of RocksDB's error texts. Shared by the engine, its snapshots and iterators; their
 * synchronous calls use the scratch block one after the other. Hot path.
 *
 *   scratch   ┌──────┬──────┬──────┬───────────┬──────────────────────────────┐
 *   offset    0 err  8 len  16 u64 24 async err 64 …                 BLOCK_BYTES
 *                                               keys, values, pointer arrays
 */

import { assert, TikvError, TWO_32, utf8Decode } from "../../base/index.js";
import { UNKNOWN } from "../arena_get.js";
import { CF_PREFIX } from "../cf.js";
import { withPath } from "../directory/lock.js";
import type { CfName } from "../types.js";
import { addressOf, allocateFixed, type FixedBlock, type Librocksdb } from "./api.js";
import { newIterator } from "./thread_end.js";
import type { WriteCall } from "./writer_thread.js";
import { writersOf } from "./writers.js";

const ERROR_AT = 0;
const LENGTH_AT = 8;
const VALUE_AT = 16;
const ASYNC_ERROR_AT = 24;
const FLAG_AT = 32;
/** First byte that calls may use. */
export const SCRATCH_AT = 64;
export const BLOCK_BYTES = 1 << 20;

/** Returns the u64 at a byte offset as a Number; for addresses and lengths. */
export function loadU64(words: Uint32Array, offset: number): number {
  const at = offset >>> 2;
  return (words[at] as number) + (words[at + 1] as number) * TWO_32;
}

/** Stores a Number below 2^53 as u64. */
export function storeU64(words: Uint32Array, offset: number, value: number): void {
  const at = offset >>> 2;
  words[at] = value >>> 0;
  words[at + 1] = Math.floor(value / TWO_32);
}

/** Returns the TikvError for a status text of RocksDB. */
export function statusError(path: string, status: string): TikvError {
  const text = withPath(status, path);
  const where = path === "" ? "" : `${path}: `;
  if (/^Corruption/.test(text)) {
    return new TikvError("RUTILE:Engine:Corruption", `${where}${text}`);
  }
  if (/^IO error/.test(text)) return new TikvError("RUTILE:Engine:Io", `${where}${text}`);
  return new TikvError("KV:Engine:Engine", `${where}${text}`);
}

/** Linear memory and its address; growing the memory replaces the buffer. */
export interface PlacedMemory {
  readonly buffer: ArrayBufferLike;
  readonly address: number;
  readonly words: Uint32Array;
}

/** A key in native memory, with its CF prefix. */
export interface NativeKey {
  readonly address: number;
  readonly length: number;
}

export class NativeDatabase {
  readonly api: Librocksdb;
  readonly path: string;
  readonly db: number;
  /** Keeps the bytes of the last oversize key reachable while RocksDB reads them. */
  private readonly spilled: Uint8Array[] = [];
  /** The linear memory used last. */
  private placed: PlacedMemory | undefined;

  constructor(
    api: Librocksdb,
    path: string,
    db: number,
    private readonly isReadOnly = false,
    /** The scratch block. Reachable from every pending callback, so it outlives asynchronous calls. */
    readonly block: FixedBlock = allocateFixed(BLOCK_BYTES),
  ) {
    this.api = api;
    this.path = path;
    this.db = db;
  }

  /** Returns a native iterator, and the function that destroys it. */
  newIterator(readOptions: number): readonly [iterator: number, destroy: () => void] {
    return newIterator(this.api, this.db, readOptions);
  }

  /** Address at which a synchronous call stores a pointer to its error text. */
  get errorAddress(): number {
    return this.block.address + ERROR_AT;
  }

  /** Address at which a synchronous call stores a length. */
  get lengthAddress(): number {
    return this.block.address + LENGTH_AT;
  }

  get lengthFound(): number {
    return loadU64(this.block.words, LENGTH_AT);
  }

  /** Throws the error of the last synchronous call, if any. */
  check(): void {
    const words = this.block.words;
    if (words[0] === 0 && words[1] === 0) return;
    throw this.takeError(ERROR_AT);
  }

  /** Like `check`, but returns false if the call gave up at a limit. */
  checkComplete(): boolean {
    const words = this.block.words;
    if (words[0] === 0 && words[1] === 0) return true;
    const error = this.takeError(ERROR_AT);
    if (/Result incomplete/.test(error.message)) return false;
    throw error;
  }

  /** Runs a call, whose last argument is an error pointer, on another thread. One at a time. */
  async callAsync(...call: WriteCall): Promise<void> {
    await writersOf(this.api).run([...call, this.block.address + ASYNC_ERROR_AT]);
    if (loadU64(this.block.words, ASYNC_ERROR_AT) !== 0) throw this.takeError(ASYNC_ERROR_AT);
  }

  private takeError(offset: number): TikvError {
    const address = loadU64(this.block.words, offset);
    storeU64(this.block.words, offset, 0);
    const text = takeText(this.api, address);
    return statusError(this.path, text);
  }

  /**
   * Places the CF prefix and `key` in the scratch block, or elsewhere if they do not fit.
   * Valid until the next use of the scratch block.
   */
  placeKey(cf: CfName, key: Uint8Array): NativeKey {
    const length = key.length + 1;
    if (SCRATCH_AT + length <= BLOCK_BYTES) {
      this.block.bytes[SCRATCH_AT] = CF_PREFIX[cf];
      this.block.bytes.set(key, SCRATCH_AT + 1);
      return { address: this.block.address + SCRATCH_AT, length };
    }
    const spill = new Uint8Array(length);
    spill[0] = CF_PREFIX[cf];
    spill.set(key, 1);
    this.spilled[0] = spill;
    return { address: addressOf(spill), length };
  }

  /** Returns the address of a linear memory; looks it up once for each buffer. */
  placeMemory(memory: Uint8Array): PlacedMemory {
    let placed = this.placed;
    if (placed === undefined || placed.buffer !== memory.buffer) {
      assert(memory.byteOffset === 0, "linear memory starts at its buffer's start");
      assert(memory.buffer.byteLength % 4 === 0, "linear memory is whole words");
      const words = new Uint32Array(memory.buffer);
      placed = { buffer: memory.buffer, address: addressOf(memory), words };
      this.placed = placed;
    }
    return placed;
  }

  /** Returns a copy of `length` bytes of native memory. */
  copyOut(address: number, length: number): Uint8Array {
    if (length === 0) return new Uint8Array(0);
    if (SCRATCH_AT + length <= BLOCK_BYTES) {
      this.api.memcpy(this.block.address + SCRATCH_AT, address, length);
      return this.block.bytes.slice(SCRATCH_AT, SCRATCH_AT + length);
    }
    const out = new Uint8Array(length);
    this.api.memcpy(addressOf(out), address, length);
    return out;
  }

  /** Reads one key with the given read options. `isPeek`: they exclude the disk, so the value may be UNKNOWN. */
  get(readOptions: number, cf: CfName, key: Uint8Array, isPeek = false): Uint8Array | undefined {
    const { address, length } = this.placeKey(cf, key);
    const { errorAddress, lengthAddress } = this;
    const value = this.api.rocksdb_get(this.db, readOptions, address, length, lengthAddress, errorAddress);
    const failure = isPeek ? loadU64(this.block.words, ERROR_AT) : 0;
    if (failure !== 0) {
      this.api.rocksdb_free(failure);
      storeU64(this.block.words, ERROR_AT, 0);
      return UNKNOWN;
    }
    this.check();
    if (value === 0) return undefined;
    const out = this.copyOut(value, this.lengthFound);
    this.api.rocksdb_free(value);
    return isPeek && out.length === 0 && !this.isKnownEmpty(readOptions, address, length) ? UNKNOWN : out;
  }

  /**
   * Returns whether memtables or the block cache show that the value of a key is empty. A get from
   * them alone cannot tell: it also returns one for a key in a table that is not open.
   */
  isKnownEmpty(readOptions: number, address: number, length: number): boolean {
    // On a read-only database, KeyMayExist of RocksDB 8.7 to 9.0 claims to have found the value even in that case.
    if (this.isReadOnly) return false;
    const { api, block, db, lengthAddress } = this;
    const [valueAt, flagAt] = [block.address + VALUE_AT, block.address + FLAG_AT];
    storeU64(block.words, VALUE_AT, 0);
    block.bytes[FLAG_AT] = 0;
    const mayExist = api.rocksdb_key_may_exist(db, readOptions, address, length, valueAt, lengthAddress, 0, 0, flagAt);
    api.rocksdb_free(loadU64(block.words, VALUE_AT));
    return mayExist !== 0 && block.bytes[FLAG_AT] !== 0 && this.lengthFound === 0;
  }

  /** Returns a numeric property, 0 if RocksDB does not know it. */
  property(name: string): number {
    // Read as text: RocksDB offers no integer form for properties with an argument in their name.
    return Number(this.propertyText(name));
  }

  /** Returns a property; the empty string if RocksDB does not know it. */
  propertyText(name: string): string {
    const value = this.api.rocksdb_property_value(this.db, name);
    return value === 0 ? "" : takeText(this.api, value);
  }
}

/** Returns the text of a malloc'ed C string and frees the string. */
export function takeText(api: Librocksdb, address: number): string {
  // The longest text is the list of table files, with two keys for each.
  const textBytesMax = 256 << 20;
  const length = api.strnlen(address, textBytesMax);
  const copy = new Uint8Array(length + 1);
  api.memcpy(addressOf(copy), address, length);
  api.rocksdb_free(address);
  return utf8Decode(copy.subarray(0, length));
}
