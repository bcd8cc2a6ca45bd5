/**
 * The functions of the npm `rocksdb` 5.2.1 binding that the worker uses, typed, as promises. They
 * call the native binding directly and not its LevelDOWN class, which adds a tick and two closures
 * per entry. Used only in the worker: threads cannot share the binding safely.
 *
 * Behaviour of the binding that matters here (see its binding.cc):
 * - point reads verify block checksums; iterators do so only if the binary is corrected (edits.ts).
 *   Uncorrected iterators would put unverified blocks into the cache that point reads use, so
 *   `fillCache` stays off for them;
 * - all keys of one `db_get_many` are read from one state;
 * - `seek` loses the error of an unreadable block; Cursor in pins.ts detects that;
 * - `next` on an iterator that has ended or failed aborts the process;
 * - an iterator sees the state at its creation and runs in one direction only; `seek` runs on the
 *   calling thread; the first `next` after a seek returns one entry, later ones up to 1,000;
 * - a synced write that makes RocksDB begin a new log does not sync the name of that log;
 * - an empty value passed as a Buffer leaks its copy; a number stands for an empty value and does not.
 */

import { rethrowAssertion } from "../../base/index.js";
import { starter, syncDirectory } from "../../base/os/index.js";
import { LogMarks } from "../check/log_marks.js";
import type { Need } from "../cold/need.js";
import { DriveFlush } from "../directory/drive_flush.js";
import { isCorrected, loadBinding, makesLatin1 } from "./binary.js";
import type { NativeOpenOptions, WorkerStart } from "./protocol.js";
import { type Part, withBytes, withUtf8Message } from "./text_bytes.js";

/** An opaque native handle. */
export interface NativeHandle {
  readonly native: unique symbol;
}

type Done = (error: Error | null) => void;
type Bytes = Uint8Array;

interface IteratorOptions {
  readonly reverse?: boolean;
  readonly highWaterMark: number;
  readonly keyAsBuffer: boolean;
  readonly valueAsBuffer?: boolean;
  readonly gte?: Bytes;
  readonly lt?: Bytes;
  readonly limit?: number;
  readonly fillCache?: boolean;
}

/** The functions as the binding exports them. */
interface Native {
  db_init(): NativeHandle;
  db_open(db: NativeHandle, path: string, options: NativeOpenOptions, done: Done): void;
  db_close(db: NativeHandle, done: Done): void;
  db_get_many(
    db: NativeHandle,
    keys: readonly Bytes[],
    options: { readonly asBuffer: boolean; readonly fillCache: true },
    done: (error: Error | null, values: (Part | undefined)[]) => void,
  ): void;
  db_approximate_size(
    db: NativeHandle,
    start: Bytes,
    end: Bytes,
    done: (error: Error | null, size: number) => void,
  ): void;
  db_compact_range(db: NativeHandle, start: Bytes, end: Bytes, done: Done): void;
  db_get_property(db: NativeHandle, name: string): string;
  iterator_init(db: NativeHandle, options: IteratorOptions): NativeHandle;
  iterator_seek(iterator: NativeHandle, target: Bytes): void;
  iterator_next(
    iterator: NativeHandle,
    /** With an error, the binding passes nothing else. */
    done: (error: Error | null, reversedPairs: Part[], finished: boolean) => void,
  ): void;
  iterator_end(iterator: NativeHandle, done: Done): void;
  batch_init(db: NativeHandle): NativeHandle;
  batch_put(batch: NativeHandle, key: Bytes, value: Bytes | number): void;
  batch_del(batch: NativeHandle, key: Bytes): void;
  batch_clear(batch: NativeHandle): void;
  batch_write(batch: NativeHandle, options: { readonly sync: boolean }, done: Done): void;
}

const { binding } = starter<WorkerStart>().data;
const native = loadBinding(binding) as Native;

const readable = (error: Error): Error => (makesLatin1(binding) ? withUtf8Message(error) : error);
/** For longer values, the copy of a string costs more than a Buffer. */
const STRING_VALUE_BYTES_MAX = 4096;

/**
 * Size at which the binding ends one `next`, bytes: about 70 entries of 116 B. A larger value
 * makes small scans slower; with a smaller value long scans use the thread pool more often.
 */
const ITERATOR_CHUNK_BYTES = 8 * 1024;
/** The same for cold reads. An iterator that has ended keeps its last chunk until V8 collects it. */
const NEED_CHUNK_BYTES = 64 * 1024;

/**
 * A seek for so few entries is a point read of versions. It needs a block of every level, and no filter spares it
 * one, so its blocks stay in the block cache. Those of scans do not.
 */
const CACHED_SEEK_ITEMS_MAX = isCorrected(binding) ? 4 : 0;

function promised(start: (done: Done) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    start((error) => (error === null || error === undefined ? resolve() : reject(readable(error))));
  });
}

/** The entries of one native `next`, last one first: readers take them from the end. */
export interface NativeChunk {
  readonly reversedPairs: Part[];
  readonly finished: boolean;
}

/** Gets the keys and values of one native `next` as the binding makes them (text_bytes.ts), last entry first. */
export type OnChunk = (error: Error | undefined, reversedPairs: Part[], finished: boolean) => void;

export class NativeIterator {
  private readonly handle: NativeHandle;

  constructor(handle: NativeHandle) {
    this.handle = handle;
  }

  /** Moves to the first entry at or after `target`, in the iterator's direction. */
  seek(target: Bytes): void {
    native.iterator_seek(this.handle, target);
  }

  next(): Promise<NativeChunk> {
    return new Promise((resolve, reject) => {
      this.nextParts((error, reversedPairs, finished) => {
        if (error !== undefined) reject(error);
        else resolve({ reversedPairs, finished });
      });
    });
  }

  /** Like `next`, without a promise. */
  nextParts(done: OnChunk): void {
    native.iterator_next(this.handle, (error, reversedPairs, finished) =>
      error ? done(readable(error), [], true) : done(undefined, reversedPairs, finished),
    );
  }

  end(): Promise<void> {
    return promised((done) => native.iterator_end(this.handle, done));
  }

  /** Like `end`, for a caller that does not wait. */
  drop(): void {
    native.iterator_end(this.handle, ignore);
  }
}

function ignore(): void {}

/** A batch that has held more is not used again, because it keeps its memory. */
const SPARE_BATCH_BYTES_MAX = 16 << 20;

export class NativeBatch {
  records = 0;
  bytes = 0;
  readonly handle: NativeHandle;

  constructor(handle: NativeHandle) {
    this.handle = handle;
  }

  put(key: Bytes, value: Bytes): void {
    this.records++;
    this.bytes += key.length + value.length;
    native.batch_put(this.handle, key, value.length === 0 ? 0 : value);
  }

  delete(key: Bytes): void {
    this.records++;
    this.bytes += key.length;
    native.batch_del(this.handle, key);
  }
}

export class NativeDb {
  private readonly handle = native.db_init();
  private path = "";
  private marks: LogMarks | undefined;
  private drive: DriveFlush | undefined;
  /** Of recent gets; it halves with each call. */
  private longestValue = 0;
  /** The options of all iterators. */
  private readonly common = { keyAsBuffer: true };

  /** An empty batch. Only a collection frees one, and V8 does not know how large they are. */
  private spareBatch: NativeHandle | undefined;

  /** The binding crashes on most calls while this is false. */
  isOpen = false;

  async open(path: string, options: NativeOpenOptions): Promise<void> {
    this.path = path;
    this.marks = new LogMarks(path, (name) => this.property(name));
    await promised((done) => native.db_open(this.handle, path, options, done));
    this.isOpen = true;
    if (options.needsDriveFlush) this.drive = new DriveFlush(path);
  }

  /** Ends the iterators that are still open, then closes the database. */
  close(): Promise<void> {
    this.isOpen = false;
    this.drive?.close();
    this.drive = undefined;
    return promised((done) => native.db_close(this.handle, done));
  }

  getMany(keys: readonly Bytes[]): Promise<(Bytes | undefined)[]> {
    return this.getParts(keys).then(withBytes);
  }

  /** Like `getMany`, without a copy. */
  getParts(keys: readonly Bytes[]): Promise<(Part | undefined)[]> {
    return new Promise((resolve, reject) => {
      const asBuffer = this.common.keyAsBuffer || this.longestValue > STRING_VALUE_BYTES_MAX;
      native.db_get_many(this.handle, keys, { asBuffer, fillCache: true }, (error, values) => {
        if (error !== null && error !== undefined) return reject(readable(error));
        this.longestValue >>>= 1;
        for (const value of values) this.longestValue = Math.max(this.longestValue, value?.length ?? 0);
        resolve(values);
      });
    });
  }

  /** Lets iterators return strings, if a stored key that is no UTF-8 comes back whole under this runtime. */
  async tryStrings(key: Bytes): Promise<void> {
    if (!makesLatin1(binding)) return;
    const options = {
      ...this.common,
      keyAsBuffer: false,
      reverse: false,
      highWaterMark: 1,
      gte: key,
    };
    const iterator = new NativeIterator(native.iterator_init(this.handle, options));
    const found = await iterator.next().then(({ reversedPairs }) => withBytes(reversedPairs).at(-1), rethrowAssertion);
    await iterator.end();
    this.common.keyAsBuffer = found === undefined || Buffer.compare(found, key) !== 0;
  }

  iterator(reverse: boolean): NativeIterator {
    const { keyAsBuffer } = this.common;
    const options = {
      reverse,
      highWaterMark: ITERATOR_CHUNK_BYTES,
      keyAsBuffer,
      valueAsBuffer: keyAsBuffer,
    };
    return new NativeIterator(native.iterator_init(this.handle, options));
  }

  /** Returns an iterator over the newest state for many short seeks. Each `next` brings one entry. */
  seeker(): NativeIterator {
    const { keyAsBuffer } = this.common;
    const options = { highWaterMark: 0, keyAsBuffer, valueAsBuffer: keyAsBuffer, fillCache: CACHED_SEEK_ITEMS_MAX > 0 };
    return new NativeIterator(native.iterator_init(this.handle, options));
  }

  /**
   * Returns an iterator over the newest state whose first `next` seeks, in the thread pool. In reverse
   * it does not end at the bound.
   */
  iteratorFor({ bound, bytes, items: limit, key, kind }: Need): NativeIterator {
    // Entries are copied into a frame in any case, so even long values are cheaper as strings.
    const { keyAsBuffer } = this.common;
    const valueAsBuffer = keyAsBuffer;
    const fillCache = limit <= CACHED_SEEK_ITEMS_MAX;
    const highWaterMark = Math.min(bytes, NEED_CHUNK_BYTES);
    const options: IteratorOptions =
      kind === "reverse"
        ? { highWaterMark, limit, keyAsBuffer, valueAsBuffer, lt: key, reverse: true }
        : { highWaterMark, limit, keyAsBuffer, valueAsBuffer, lt: bound, gte: key, fillCache };
    return new NativeIterator(native.iterator_init(this.handle, options));
  }

  batch(): NativeBatch {
    const handle = this.spareBatch ?? native.batch_init(this.handle);
    this.spareBatch = undefined;
    return new NativeBatch(handle);
  }

  /** One write at a time. Nothing may be added to the batch afterwards. */
  async write(batch: NativeBatch, sync: boolean): Promise<void> {
    const written = promised((done) => native.batch_write(batch.handle, { sync }, done));
    await (sync && this.drive !== undefined ? this.drive.after(written) : written);
    if (batch.bytes <= SPARE_BATCH_BYTES_MAX) {
      native.batch_clear(batch.handle);
      this.spareBatch = batch.handle;
    }
    if (!sync) return;
    // Each log has its own memtable, so a batch that is alone in that is the first of its log.
    if (Number(this.property("rocksdb.num-entries-active-mem-table")) <= batch.records) await syncDirectory(this.path);
    this.marks?.afterSync();
  }

  /** Returns the result of a read once no synced write that it may have seen can be lost. Hot path. */
  whenDurable<T>(read: Promise<T>): Promise<T> {
    const { drive } = this;
    return drive === undefined ? read : read.then((result) => drive.pending?.then(() => result) ?? result);
  }

  approximateSize(start: Bytes, end: Bytes): Promise<number> {
    return new Promise((resolve, reject) => {
      native.db_approximate_size(this.handle, start, end, (error, size) => {
        if (error !== null && error !== undefined) reject(readable(error));
        else resolve(size);
      });
    });
  }

  compact(first: Bytes, last: Bytes): Promise<void> {
    return promised((done) => native.db_compact_range(this.handle, first, last, done));
  }

  property(name: string): string {
    return native.db_get_property(this.handle, name);
  }
}
