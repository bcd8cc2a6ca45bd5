/**
 * One engine's side of the worker that owns the npm RocksDB handles. Reads are synchronous,
 * through shared memory and Atomics.wait; everything else is messages with promises. The worker
 * never blocks its event loop, so a pending write and a read cannot wait for each other.
 *
 * A slow disk only makes a call take long. It is fatal if the worker is dead, a frame is broken, or
 * RocksDB holds a write back after a flush or a compaction has failed. Every later call then fails
 * with the first error. Hot path.
 */

import { randomBytes } from "node:crypto";
import { MessageChannel, type MessagePort } from "node:worker_threads";
import { assert, errorMessage, reportedElsewhere, TikvError, utf8, utf8Decode } from "../../base/index.js";
import type { Thread } from "../../base/os/index.js";
import { AwakeTimeouts, raiseAssertion } from "../../base/timers/index.js";
import type { BatchRecords } from "../batch_records.js";
import type { Frames } from "../cold/need.js";
import { knownCode } from "../cold/need.js";
import { FrameWriter } from "../frame.js";
import type { ClosingWork } from "../tables/closing.js";
import {
  CONTROL_BYTES,
  CONTROL_WORDS,
  type EngineStart,
  type FromWorker,
  OP_PROPERTY,
  OWNER_MAIN,
  OWNER_WORKER,
  STATUS_DEAD,
  STATUS_ERROR,
  STATUS_FRAME,
  STATUS_MORE,
  type ToWorker,
  WAKE,
  WORD_ALIVE,
  WORD_OWNER,
  WORD_PIECE,
  WORD_STATUS,
  WORD_TOTAL,
  WRITE,
} from "./protocol.js";
import { giveBackShared, sharedWorker, takeShared } from "./thread.js";
import { WriteArea } from "./write_area.js";

export interface BridgeOptions {
  /** Size of the data area, bytes. */
  readonly areaBytes: number;
  /** After so long a read looks whether the worker still runs, milliseconds. */
  readonly readDeadlineMs: number;
  /** After so long a write also looks whether RocksDB has failed, milliseconds. */
  readonly writeDeadlineMs: number;
  /** Called once, with the error that stopped the bridge. */
  readonly onFatal: (error: TikvError) => void;
}

/** A worker that V8 ends for its heap limit cannot say so. No working disk takes a quarter of an hour for one read. */
const LATE_WAIT_MS = 1000;
const LATE_WAITS_MAX = 900;

interface Waiter {
  readonly resolve: (answers?: Frames | string | number) => void;
  readonly reject: (error: Error) => void;
}

type Awaited = Exclude<ToWorker, { kind: "write" | "fetch" | "size" | "property" | "pin" | "unpin" }>;
/** A message without its id, which the bridge adds. */
export type Call = Awaited extends infer M ? (M extends { id: number } ? Omit<M, "id"> : never) : never;

export class RocksdbBridge {
  /** The number before that of the first batch; see markers.ts. */
  readonly firstMarker = randomBytes(4).readUInt32LE();
  private readonly worker: Thread;
  private readonly port: MessagePort;
  private readonly shared: SharedArrayBuffer;
  private readonly options: BridgeOptions;
  private readonly control: Int32Array;
  private readonly data: Uint8Array;
  private readonly frame = new FrameWriter();
  private readonly waiters = new Map<number, Waiter>();
  private readonly writeArea = new WriteArea();
  /** The time for which the process is stopped or suspended does not count against a write. */
  private readonly lateWrites: AwakeTimeouts<number>;
  /** The id of the write that is under way. */
  private writeId: number | undefined;
  private nextId = 1;
  private fatal: TikvError | undefined;
  private closed = false;

  /**
   * `workerUrl`: the worker's program; tests use others. Throws RUTILE:Engine:Unavailable if the
   * binding has no build for this platform.
   */
  constructor(workerUrl: URL, options: BridgeOptions) {
    this.worker = sharedWorker(workerUrl);
    this.options = options;
    const shared = takeShared(CONTROL_BYTES + options.areaBytes);
    this.shared = shared;
    this.control = new Int32Array(shared, 0, CONTROL_WORDS).fill(0);
    this.data = new Uint8Array(shared, CONTROL_BYTES);
    this.lateWrites = new AwakeTimeouts(options.writeDeadlineMs, () => {
      if (this.writeId !== undefined && this.isHealthy()) this.lateWrites.start(this.writeId);
      else this.fail(this.missed("a write", options.writeDeadlineMs));
    });
    const { port1, port2: port } = new MessageChannel();
    this.port = port1;
    const start: EngineStart = { port, shared, writes: this.writeArea.memory, firstMarker: this.firstMarker };
    this.worker.on("error", this.onGone).on("exit", this.onExit).postMessage(start, [port]);
    port1.on("message", (answer: FromWorker) => this.onAnswer(answer));
    // The worker closes a port only by ending. The process must stay to hear why.
    port1.on("close", () => this.closed || this.worker.ref());
    // An idle engine does not keep the process alive; a pending call does.
    port1.unref();
  }

  /**
   * Sends `request` and blocks until the answer arrives. The answer is a view of shared memory or
   * of a private copy, valid until the next call. Throws the worker's TikvError, or the fatal one.
   */
  read(request: Uint8Array): Uint8Array {
    if (this.fatal !== undefined) throw this.fatal;
    assert(Atomics.load(this.control, WORD_OWNER) === OWNER_MAIN, "one read at a time");
    const deadline = performance.now() + this.options.readDeadlineMs;
    this.send(request, deadline);
    const total = (this.control[WORD_TOTAL] as number) >>> 0;
    const failed = this.control[WORD_STATUS] === STATUS_ERROR;
    const answer = this.receive(total, deadline);
    if (failed) throw decodeError(answer);
    return answer;
  }

  /** Sends a message and resolves with its answer, however long that takes. */
  call(message: Call): Promise<void> {
    return this.answerTo((id) => this.port.postMessage({ ...message, id }));
  }

  /** Sends a write and resolves when it is applied, and synced if asked. */
  write(records: BatchRecords, sync: boolean, pin: number): Promise<void> {
    return this.answerTo((id) => {
      assert(this.writeId === undefined, "one write at a time");
      this.writeId = id;
      this.lateWrites.start(id);
      if (this.writeArea.put(id, records, sync, pin)) {
        this.port.postMessage(WRITE);
        return;
      }
      // The copy is transferred to the worker; cloning the view would copy its whole buffer.
      const copy = records.bytes.slice();
      const index = records.index.toWords();
      const message: ToWorker = { kind: "write", id, representation: copy, index, sync, pin };
      this.port.postMessage(message, [copy.buffer, index.buffer as ArrayBuffer]);
    });
  }

  /** Sends a job of fetch_port.ts and resolves with its answers, however long the disk takes. */
  fetch(needs: Uint8Array): Promise<Frames> {
    return this.answerTo((id) => this.port.postMessage({ kind: "fetch", id, needs } satisfies ToWorker));
  }

  /** Sends a message that has no answer. */
  post(message: Extract<ToWorker, { kind: "pin" | "unpin" }>): void {
    if (this.fatal === undefined) this.port.postMessage(message);
  }

  /**
   * Resolves when the database is closed, also if it has failed or has never opened. The worker then touches neither
   * the directory nor the shared memory. From this call on, all other calls fail.
   */
  async close(work: ClosingWork = "nothing"): Promise<void> {
    const hasFailed = this.fatal !== undefined;
    // A later call would find the database closed, or the memory in use by another engine.
    this.fatal ??= new TikvError("RUTILE:Engine:Closed", "the engine is closed");
    // A deadline would end the wait while the worker still has the directory.
    this.lateWrites.cancelAll();
    const ask = (work: ClosingWork): Promise<void> =>
      this.ask((id) => this.port.postMessage({ kind: "close", id, work } satisfies ToWorker));
    try {
      if (!hasFailed) await ask(work);
      else if (this.isAlive) await ask("nothing").catch(reportedElsewhere);
    } finally {
      this.closed = true;
      // The end of a worker closes its databases.
      if (!this.isAlive) await this.worker.terminate();
      this.worker.off("error", this.onGone).off("exit", this.onExit);
      this.port.close();
      for (const memory of [this.shared, this.writeArea.memory]) giveBackShared(memory);
    }
  }

  /** Returns a property of RocksDB. */
  property(name: string): string {
    return utf8Decode(this.read(this.frame.start().u32(OP_PROPERTY).sized(utf8(name)).frame()).slice());
  }

  propertyLater(name: string): Promise<string> {
    return this.answerTo((id) => this.port.postMessage({ kind: "property", id, name } satisfies ToWorker));
  }

  sizeLater(start: Uint8Array, end: Uint8Array): Promise<number> {
    return this.answerTo((id) => this.port.postMessage({ kind: "size", id, start, end } satisfies ToWorker));
  }

  private get isAlive(): boolean {
    return Atomics.load(this.control, WORD_ALIVE) === 1;
  }

  /** The binding repeats a failed flush silently and for ever, and only counts the failures. */
  private isHealthy(): boolean {
    try {
      return this.isAlive && Number(this.property("rocksdb.background-errors")) === 0;
    } catch (error) {
      raiseAssertion(error);
      return false;
    }
  }

  private send(frame: Uint8Array, deadline: number): void {
    this.control[WORD_TOTAL] = frame.length;
    for (let sent = 0; ;) {
      const length = Math.min(frame.length - sent, this.data.length);
      this.data.set(length === frame.length ? frame : frame.subarray(sent, sent + length));
      this.control[WORD_PIECE] = length;
      this.control[WORD_STATUS] = STATUS_FRAME;
      sent += length;
      this.handOver(deadline);
      if (sent === frame.length) return;
      assert(this.control[WORD_STATUS] === STATUS_MORE, "the worker asks for the next piece");
    }
  }

  private receive(total: number, deadline: number): Uint8Array {
    let piece = this.control[WORD_PIECE] as number;
    if (piece === total) return this.data.subarray(0, total);
    const whole = new Uint8Array(total);
    for (let received = 0; ;) {
      whole.set(this.data.subarray(0, piece), received);
      received += piece;
      if (received === total) return whole;
      this.control[WORD_STATUS] = STATUS_MORE;
      this.handOver(deadline);
      piece = this.control[WORD_PIECE] as number;
      assert(piece > 0 && received + piece <= total, "the pieces add up to the total");
    }
  }

  /** Passes the shared area to the worker and waits until the worker returns it. */
  private handOver(deadline: number): void {
    const { control } = this;
    let left = deadline - performance.now();
    let graces = 1;
    let lateWaits = 0;
    Atomics.store(control, WORD_OWNER, OWNER_WORKER);
    this.port.postMessage(WAKE);
    while (Atomics.load(control, WORD_OWNER) === OWNER_WORKER) {
      if (Atomics.wait(control, WORD_OWNER, OWNER_WORKER, Math.max(0, left)) !== "timed-out") continue;
      const mayAnswer = this.isAlive && ++lateWaits < LATE_WAITS_MAX;
      if (!mayAnswer && graces-- === 0) throw this.fail(this.missed("a read", this.options.readDeadlineMs));
      left = mayAnswer ? LATE_WAIT_MS : graceMs(this.options.readDeadlineMs);
    }
    if (control[WORD_STATUS] === STATUS_DEAD) {
      const reason = utf8Decode(this.data.slice(0, control[WORD_PIECE] as number));
      throw this.fail(gone(reason));
    }
  }

  private answerTo<T>(send: (id: number) => void): Promise<T> {
    return this.fatal === undefined ? this.ask(send) : Promise.reject(this.fatal);
  }

  private ask<T>(send: (id: number) => void): Promise<T> {
    const id = this.nextId;
    this.nextId = (id + 1) >>> 0;
    return new Promise((resolve, reject) => {
      send(id);
      if (this.waiters.size === 0) this.port.ref();
      this.waiters.set(id, { resolve: resolve as Waiter["resolve"], reject });
    });
  }

  private onAnswer(answer: FromWorker): void {
    const id = typeof answer === "number" ? answer : answer.id;
    const waiter = this.waiters.get(id);
    if (waiter === undefined) return;
    this.waiters.delete(id);
    if (this.waiters.size === 0) this.port.unref();
    if (id === this.writeId) {
      this.writeId = undefined;
      this.lateWrites.cancel(id);
    }
    if (typeof answer === "number") waiter.resolve();
    else if ("answers" in answer) waiter.resolve(answer.answers);
    else waiter.reject(new TikvError(knownCode(answer.error.code), answer.error.message));
  }

  /** A worker that V8 has ended could not say so in the shared area. */
  private readonly onGone = (cause: unknown): void => {
    Atomics.store(this.control, WORD_ALIVE, 0);
    this.fail(gone(errorMessage(cause)));
  };

  private readonly onExit = (code: number): void => this.onGone(`it exited with code ${code}`);

  private missed(what: string, limitMs: number): TikvError {
    const text = `the RocksDB worker did not answer ${what} within ${limitMs} ms`;
    return new TikvError("RUTILE:Engine:Deadline", text);
  }

  /** Stops the bridge; returns the error with which every later call fails. */
  private fail(error: TikvError): TikvError {
    // The close of a bridge that has failed is a waiter too.
    for (const waiter of this.waiters.values()) waiter.reject(error);
    this.waiters.clear();
    this.port.unref();
    if (this.fatal !== undefined) return this.fatal;
    this.fatal = error;
    this.lateWrites.cancelAll();
    this.options.onFatal(error);
    return error;
  }
}

/**
 * Returns how much longer a read waits after its deadline. When a stopped process (SIGSTOP, a suspended
 * machine) continues, the deadline has passed although the worker has had no time to answer.
 */
function graceMs(deadlineMs: number): number {
  return Math.min(1000, deadlineMs);
}

function gone(reason: string): TikvError {
  return new TikvError("KV:Engine:Engine", `the RocksDB worker is gone: ${reason}`);
}

function decodeError(frame: Uint8Array): TikvError {
  const text = utf8Decode(frame.slice());
  const end = text.indexOf("\n");
  return new TikvError(knownCode(text.slice(0, end)), text.slice(end + 1));
}
