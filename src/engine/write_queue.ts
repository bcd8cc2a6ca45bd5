/**
 * The write queue of every binding. One native write is in flight; batches submitted meanwhile are
 * merged, in order, into the next one, which syncs if any of them asks for it.
 *
 * It is needed because asynchronous native writes run on a thread pool and can overtake each other:
 * of 3,000 rounds of three writes to one key, submitted in order without waiting, 43 ended with an
 * older value.
 *
 * Not here: retries. A failed write or sync leaves the log in an unknown state, so the first error
 * is final. Hot path.
 */

import { bufferBytes } from "../base/config/index.js";
import { assert, errorMessage, MIB, reportedElsewhere, SpareBuffers, TikvError } from "../base/index.js";
import { BatchIndex } from "./batch_index.js";
import { BatchRecords } from "./batch_records.js";
import type { WriteObserver, WriteOptions } from "./types.js";

/** Bytes before the records of a representation: u64 sequence, u32 count. */
const HEADER_BYTES = 12;
const COUNT_OFFSET = 8;
const GROUP_CAPACITY_MIN = 64 * 1024;

export interface WriteQueueLimits {
  /**
   * Most bytes of one merged write, so that a small write does not wait for a copy of everything
   * that is pending.
   */
  readonly groupBytesMax: number;
  /** Most pending bytes; more are refused with RUTILE:Engine:Busy (clients see ServerIsBusy). */
  readonly pendingBytesMax: number;
}

/** Guesses; adjust them by `bytesWritten / writes` and the memory of a store under load. */
const WRITE_QUEUE_LIMITS: WriteQueueLimits = {
  groupBytesMax: 8 * MIB,
  pendingBytesMax: 256 * MIB,
};

/** The native write of a binding. */
export interface WritePort {
  /**
   * Applies a representation of at least one record. `representation` is a view that stays
   * unchanged until the promise settles. The queue makes the next call only after that.
   */
  apply(representation: Uint8Array, sync: boolean, records: BatchRecords): Promise<void>;
  /** Syncs the log without writing a record. */
  syncLog(): Promise<void>;
}

export interface WriteQueueStats {
  readonly writes: number;
  readonly batches: number;
  readonly syncs: number;
  readonly bytesWritten: number;
}

/** The batches of one native write. */
class WriteGroup {
  private buffer: Uint8Array;
  private used = HEADER_BYTES;
  count = 0;
  /** The indexes of its batches. */
  readonly batches: BatchIndex[] = [];
  sync = false;
  readonly settled: Promise<void>;
  resolve: () => void = unset;
  reject: (error: Error) => void = unset;

  constructor(
    private readonly spares: SpareBuffers,
    length: number,
  ) {
    this.buffer = spares.take(Math.max(GROUP_CAPACITY_MIN, length));
    this.settled = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
    // Callers handle their own promises; the rejection of a group without callers must not end the
    // process.
    this.settled.catch(reportedElsewhere);
  }

  get sizeBytes(): number {
    return this.used;
  }

  append(representation: Uint8Array, index: BatchIndex): void {
    const length = representation.length - HEADER_BYTES;
    if (this.used + length > this.buffer.length) this.grow(this.used + length);
    this.buffer.set(representation.subarray(HEADER_BYTES), this.used);
    this.used += length;
    this.count += index.count;
    this.batches.push(index);
  }

  /** Gives the buffer back; the group must be settled. */
  release(): void {
    this.spares.giveBack(this.buffer);
  }

  records(): BatchRecords {
    new DataView(this.buffer.buffer).setUint32(COUNT_OFFSET, this.count, true);
    return new BatchRecords(this.buffer.subarray(0, this.used), BatchIndex.join(this.batches));
  }

  private grow(needed: number): void {
    const larger = this.spares.take(needed);
    larger.set(this.buffer.subarray(0, this.used));
    this.spares.giveBack(this.buffer);
    this.buffer = larger;
  }
}

function unset(): void {
  throw new Error("promise executor has not run");
}

/** Orders the writes of one engine. Invariant: at most one `port` call is pending. */
export class WriteQueue {
  private readonly port: WritePort;
  private readonly onFatal: (error: Error) => void;
  private readonly limits: WriteQueueLimits;
  private observers: readonly WriteObserver[] = [];
  private inFlight: WriteGroup | undefined;
  /** Waiting groups, oldest first; new batches join the last one. */
  private readonly waiting: WriteGroup[] = [];
  private pendingBytes = 0;
  private readonly spares = new SpareBuffers(bufferBytes("spareWrites"));
  /** Whether a write was applied after the last sync. */
  private dirty = false;
  private fatal: Error | undefined;
  private closing = false;
  private writes = 0;
  private batches = 0;
  private syncs = 0;
  private bytesWritten = 0;

  /** `onFatal` is called once, with the first error of `port`. */
  constructor(port: WritePort, onFatal: (error: Error) => void, limits: WriteQueueLimits = WRITE_QUEUE_LIMITS) {
    this.port = port;
    this.onFatal = onFatal;
    this.limits = limits;
  }

  /**
   * Copies `representation` and resolves when it is applied, and synced if asked. Batches take
   * effect in the order of the calls. Rejects with the first error of the port; with
   * RUTILE:Engine:Closed after `close`; with RUTILE:Engine:Busy, and without effect, above
   * `pendingBytesMax`.
   */
  submit(representation: Uint8Array, options: WriteOptions): Promise<void> {
    const refusal = this.refusal(representation.length);
    if (refusal !== undefined) return Promise.reject(refusal);
    assert(representation.length >= HEADER_BYTES, "a batch representation has a header");
    let { index } = options;
    try {
      index ??= BatchIndex.of(representation);
    } catch (error) {
      this.fail(asError(error));
      return Promise.reject(error);
    }
    const group = this.groupFor(representation.length);
    group.append(representation, index);
    group.sync ||= options.sync;
    this.pendingBytes += representation.length;
    this.batches++;
    if (this.inFlight === undefined) this.start();
    return group.settled;
  }

  /** Resolves when all earlier batches are applied and synced. */
  sync(): Promise<void> {
    const refusal = this.refusal(0);
    if (refusal !== undefined) return Promise.reject(refusal);
    if (this.waiting.length === 0 && this.inFlight?.sync === true) return this.inFlight.settled;
    if (this.waiting.length === 0 && this.inFlight === undefined && !this.dirty) {
      return Promise.resolve();
    }
    const group = this.groupFor(0);
    group.sync = true;
    if (this.inFlight === undefined) this.start();
    return group.settled;
  }

  /** Syncs all earlier batches and refuses later ones. Resolves even after a fatal error. */
  async close(): Promise<void> {
    if (this.fatal === undefined && !this.closing) {
      const last = this.sync();
      this.closing = true;
      await last.catch(reportedElsewhere);
    }
    this.closing = true;
    while (this.inFlight !== undefined) await this.inFlight.settled.catch(reportedElsewhere);
  }

  /** See Engine.observeWrites. */
  observe(observer: WriteObserver): () => void {
    this.observers = [...this.observers, observer];
    if (this.inFlight !== undefined) observer.beforeWrite(this.inFlight.records());
    return () => {
      this.observers = this.observers.filter((other) => other !== observer);
    };
  }

  get hasFailed(): boolean {
    return this.fatal !== undefined;
  }

  stats(): WriteQueueStats {
    return {
      writes: this.writes,
      batches: this.batches,
      syncs: this.syncs,
      bytesWritten: this.bytesWritten,
    };
  }

  /** Stops the queue as if the port had failed; used when the bridge misses a deadline. */
  fail(error: Error): void {
    if (this.fatal !== undefined) return;
    this.fatal = error;
    const groups = this.inFlight === undefined ? this.waiting : [this.inFlight, ...this.waiting];
    for (const group of groups) group.reject(error);
    this.waiting.length = 0;
    this.inFlight = undefined;
    this.pendingBytes = 0;
    this.onFatal(error);
  }

  private refusal(length: number): Error | undefined {
    if (this.fatal !== undefined) return this.fatal;
    if (this.closing) return new TikvError("RUTILE:Engine:Closed", "the engine is closed");
    if (!this.hasRoom(length)) {
      const waiting = `${this.pendingBytes} bytes of writes are waiting for the disk`;
      return new TikvError("RUTILE:Engine:Busy", `${waiting}; the limit is ${this.limits.pendingBytesMax}`);
    }
    return undefined;
  }

  /** One large write does not count: it may exceed the bound by itself, and the store must go on beside it. */
  private hasRoom(length: number): boolean {
    const { pendingBytesMax } = this.limits;
    const excess = this.pendingBytes + length - pendingBytesMax;
    if (excess <= 0) return true;
    let largest = Math.max(length, this.inFlight?.sizeBytes ?? 0);
    for (const { sizeBytes } of this.waiting) largest = Math.max(largest, sizeBytes);
    return largest > pendingBytesMax / 2 && excess <= largest;
  }

  private groupFor(length: number): WriteGroup {
    const last = this.waiting.at(-1);
    if (last !== undefined && last.sizeBytes + length <= this.limits.groupBytesMax) return last;
    const group = new WriteGroup(this.spares, length);
    this.waiting.push(group);
    return group;
  }

  private start(): void {
    assert(this.inFlight === undefined, "one native write at a time");
    const group = this.waiting.shift();
    if (group === undefined) return;
    this.inFlight = group;
    const records = group.records();
    for (const observer of this.observers) observer.beforeWrite(records);
    const call =
      group.count > 0
        ? this.port.apply(records.bytes, group.sync, records)
        : group.sync
          ? this.port.syncLog()
          : Promise.resolve();
    call.then(
      () => this.finish(group),
      // Assertions: `fail` reports it as fatal.
      (error: unknown) => this.fail(asError(error)),
    );
  }

  private finish(group: WriteGroup): void {
    if (this.inFlight !== group) return;
    this.inFlight = undefined;
    this.pendingBytes -= group.sizeBytes + HEADER_BYTES * (group.batches.length - 1);
    assert(this.pendingBytes >= 0, "a write subtracts the bytes that it added");
    if (group.count > 0) this.writes++;
    if (group.sync) this.syncs++;
    this.dirty = group.sync ? false : this.dirty || group.count > 0;
    this.bytesWritten += group.sizeBytes;
    for (const observer of this.observers) observer.afterWrite();
    group.resolve();
    group.release();
    this.start();
  }
}

function asError(error: unknown): Error {
  return error instanceof Error ? error : new TikvError("KV:Engine:Engine", errorMessage(error), { cause: error });
}
