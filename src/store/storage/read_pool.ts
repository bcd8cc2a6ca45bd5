/**
 * Runs long reads on the event loop, in the steps of one job of the scheduler, so that a long scan cannot hold
 * up heartbeats. A short scan that finds time left in its turn finishes in its first step, without waiting.
 * A read whose client has gone ends.
 *
 * Scans, checksums and queries that turn out to be long move to a thread, if the engine can lend its
 * snapshot. Between two slices the read describes what is left of it: where its cursors stand, and what it
 * has computed so far. The thread goes on from there, so no row is read twice. The read itself stays as it
 * is meanwhile. If the thread gives up or dies, the read goes on here from the same place.
 *
 * A scan among many dead keys may wait for their survey (storage/dead). Then it is closed and opened again, as if its
 * request had arrived at that time, with all checks of a new snapshot.
 *
 * Bounded: reads that hold a snapshot, reads that wait, bytes of results under way; beyond that the
 * answer is ServerIsBusy.
 */
import type { Clock } from "../../base/index.js";
import { raiseAssertion } from "../../base/timers/index.js";
import type { JobScheduler } from "../jobs/index.js";
import type { Shortcut } from "./dead/dead_spans.js";
import { busyFailure, type Failure, keyFailure } from "./errors.js";
import type { LentRegion } from "./region/kv_engine.js";
import type { Caller, ReadReply, Reply } from "./request.js";
import { type ScannedPair, unpackPairs } from "./threads/packed_pairs.js";
import type { ReadThreads } from "./threads/reads.js";
import type { Findings, LongRead, ReadAnswer } from "./threads/task.js";

/** A read that advances in steps. It is opened when it gets its first slice. */
export interface SlicedRead<T> {
  /**
   * Reads one slice. Returns whether the read is finished, or a promise if it waits for the disk. The read
   * goes on after that, unless the promise brings a failure.
   */
  step(maxItems: number, maxBytes: number): boolean | Promise<Failure | undefined>;
  /** Bytes of the result so far. */
  readonly bytes: number;
  /** The result; called once, after the last step. */
  result(): T;
  /** Releases the snapshot. Called once. */
  close(): void;
  /** Is asked before each step. A wait is like that of `step`. */
  shortcut?(): Shortcut<Promise<Failure | undefined>>;
  /** Whether it is known to be long. It then moves to a thread before its time is up. */
  readonly isLong?: boolean;
  /** Returns its snapshot for a thread. Absent or undefined: the read stays on the event loop. */
  lend?(): LentRegion | undefined;
  /** Returns what is left to do; called once, after `lend`. */
  rest?(): ThreadRead<T>;
}

/** The rest of a read, for a thread. */
export interface ThreadRead<T> {
  readonly read: LongRead;
  /** Whether the thread gets the result so far, and counts it among its own bytes. */
  readonly takesResult?: boolean;
  /** Whether its deadline has passed; the next step on the event loop must then end it. */
  isLate?(): boolean;
  /** Called in place of SlicedRead.result, with what the thread found, and the bytes of the whole result. */
  result(pairs: ScannedPair[], findings: Findings, bytes: number): T;
}

/** Opens a read, or returns why it may not run; called each time the read leaves the queue. */
export type OpenRead<T> = () => ReadReply<SlicedRead<T>>;

export interface ReadPoolOptions {
  readonly activeMax: number;
  readonly tasksMax: number;
  readonly responseMaxBytes: number;
  readonly memoryMaxBytes: number;
}

export interface ReadPoolDeps {
  readonly clock: Clock;
  readonly scheduler: JobScheduler;
  /** Where a read goes on after `afterMs` on the event loop. Absent: it stays. */
  readonly handover?: { readonly threads: ReadThreads; readonly afterMs: number };
}

/** Keys that a request reads in one turn; requests with more are read in the pool. */
export const TURN_KEYS_MAX = 256;

/** A page of a pass over all data counts as long from here on. A store with less data starts no thread for it. */
export const LONG_PASS_BYTES = 128 * 1024;

const STEP_ITEMS = 256;
const UNPACK_ITEMS = 2048;
const STEP_BYTES = 256 * 1024;
/** A step counts for at most this long, so that a pause of the process does not make a read long. */
const STEP_MAX_MS = 2;
/** Writes can undo what a survey has found, so a read finally goes on by itself. */
const RESTARTS_MAX = 8;

interface Active extends Waiting {
  read: SlicedRead<unknown>;
  /** Time on the event loop that is left before it moves to a thread. */
  leftMs: number;
  hasBegun: boolean;
}

interface Waiting {
  readonly open: OpenRead<unknown>;
  readonly restarts: number;
  readonly caller: Caller | undefined;
  readonly resolve: (reply: Reply<unknown>) => void;
  readonly reject: (error: unknown) => void;
}

const TOO_MANY_READS = "too many reads wait";
const GONE = "the client has gone";

/** Returns undefined if damaged data keeps a read from describing its rest; its next slices report that. */
function restOf(read: SlicedRead<unknown>): ThreadRead<unknown> | undefined {
  try {
    return read.rest?.();
  } catch (error) {
    raiseAssertion(error);
    return undefined;
  }
}

export class ReadPool {
  private readonly active: Active[] = [];
  private readonly waiting: Waiting[] = [];
  /** Reads that have left the queue and wait for the log's confirmation, or for a thread. */
  private away = 0;
  /** Reads that wait for the disk. They leave their places to others, and whoever fetches bounds them. */
  private parked = 0;
  onEvent = (_event: "moved" | "finished_in_thread" | "cancelled"): void => {};
  private isScheduled = false;
  private heldBytes = 0;
  private closed = false;
  /** They wait for the last read to end. */
  private readonly stoppers: (() => void)[] = [];

  constructor(
    private readonly options: ReadPoolOptions,
    private readonly deps: ReadPoolDeps,
  ) {}

  /** Reads that are under way or wait. */
  get running(): number {
    return this.active.length + this.away + this.parked + this.waiting.length;
  }

  /** Runs a read. Resolves with its result, or with the failure of `open`, or ServerIsBusy. */
  run<T>(open: OpenRead<T>, caller?: Caller): Promise<Reply<T>> {
    if (this.closed || this.waiting.length >= this.options.tasksMax) {
      return Promise.resolve(busyFailure(TOO_MANY_READS));
    }
    return new Promise<Reply<T>>((resolve, reject) => {
      this.waiting.push({
        open: open as OpenRead<unknown>,
        restarts: 0,
        caller,
        resolve: resolve as (reply: Reply<unknown>) => void,
        reject,
      });
      // Only a read that is alone starts inside the caller's turn: it may hold the arena, which
      // another read's kernel would need.
      if (this.running === 1) this.runNow();
      this.schedule();
    });
  }

  /** Refuses what waits, and later reads; resolves when the reads under way are finished. */
  async stop(): Promise<void> {
    this.closed = true;
    for (const { resolve } of this.waiting.splice(0)) resolve(busyFailure(TOO_MANY_READS));
    if (this.running > 0) await new Promise<void>((resolve) => this.stoppers.push(resolve));
  }

  private get hasWork(): boolean {
    return this.active.length > 0 || (this.waiting.length > 0 && this.away < this.options.activeMax);
  }

  private runNow(): void {
    let hasTime = true;
    while (hasTime && this.hasWork) hasTime = this.deps.scheduler.runNow("long_read", this.step);
  }

  /** Must follow every change of the reads under way. */
  private schedule(): void {
    if (this.closed && this.running === 0) for (const resolve of this.stoppers.splice(0)) resolve();
    if (this.isScheduled || !this.hasWork) return;
    this.isScheduled = true;
    this.deps.scheduler.schedule("long_read", () => {
      this.isScheduled = false;
      this.step();
      this.schedule();
    });
  }

  /** Gives one slice to the next read. */
  private readonly step = (): void => {
    this.admit();
    const next = this.active.shift();
    if (next === undefined || this.takeShortcut(next)) return;
    if (!this.move(next) && !this.slice(next)) this.active.push(next);
  };

  private admit(): void {
    while (this.active.length + this.away < this.options.activeMax) {
      const task = this.waiting.shift();
      if (task === undefined) return;
      try {
        const opened = task.open();
        if (opened instanceof Promise) this.awaitOpen(task, opened);
        else this.activate(task, opened);
      } catch (error) {
        task.reject(error);
      }
    }
  }

  private activate(task: Waiting, opened: Reply<SlicedRead<unknown>>): void {
    if (opened.ok) {
      const { caller, open, reject, resolve, restarts } = task;
      const read = opened.value;
      const leftMs = this.deps.handover?.afterMs ?? Number.POSITIVE_INFINITY;
      // A read that was opened before counts the bytes of that run too, and `release` subtracts all.
      this.heldBytes += read.bytes;
      this.active.push({ read, open, restarts, caller, resolve, reject, leftMs, hasBegun: false });
    } else {
      task.resolve(opened);
    }
  }

  /**
   * A read that waits for confirmation counts as active; it gets its snapshot when it is confirmed.
   */
  private awaitOpen(task: Waiting, opened: Promise<Reply<SlicedRead<unknown>>>): void {
    this.away++;
    const settle = (then: () => void): void => {
      this.away--;
      then();
      this.schedule();
    };
    opened.then(
      (reply) => settle(() => this.activate(task, reply)),
      (error: unknown) => settle(() => task.reject(error)),
    );
  }

  /** Runs one step. Returns whether the read has left the rotation. */
  private slice(task: Active): boolean {
    const { read, resolve, reject } = task;
    const started = this.deps.clock.monotonicMs();
    const before = read.bytes;
    let reply: Reply<unknown> | undefined;
    task.hasBegun = true;
    try {
      if (task.caller?.cancelled) {
        this.onEvent("cancelled");
        reply = busyFailure(GONE);
      } else {
        const finished = read.step(STEP_ITEMS, STEP_BYTES);
        this.heldBytes += read.bytes - before;
        if (finished instanceof Promise) {
          this.park(task, finished);
          return true;
        }
        reply = this.overLimit(read.bytes) ?? (finished ? { ok: true, value: read.result() } : undefined);
      }
    } catch (error) {
      this.heldBytes -= before;
      read.close();
      reject(error);
      return true;
    }
    // A step that has missed does not count: a move after it would leave what it fetches unused.
    task.leftMs -= Math.min(this.deps.clock.monotonicMs() - started, STEP_MAX_MS);
    if (reply === undefined) return false;
    this.release(read);
    resolve(reply);
    return true;
  }

  /** Returns whether the read has left the rotation, to wait or to begin again. */
  private takeShortcut(task: Active): boolean {
    const { caller, open, read, reject, resolve, restarts } = task;
    const next = restarts < RESTARTS_MAX && caller?.cancelled !== true ? read.shortcut?.() : undefined;
    if (next === "restart") {
      this.release(read);
      // It was admitted once, so it goes first, and the bound of the queue does not refuse it.
      this.waiting.unshift({ open, restarts: restarts + 1, caller, resolve, reject });
    } else if (next !== undefined) {
      this.park(task, next);
    }
    return next !== undefined;
  }

  private park(task: Active, fetched: Promise<Failure | undefined>): void {
    this.parked++;
    fetched.then(
      (failure) => {
        this.parked--;
        if (failure === undefined) {
          this.active.push(task);
        } else {
          this.release(task.read);
          task.resolve(failure);
        }
        this.schedule();
      },
      (error: unknown) => {
        this.parked--;
        this.release(task.read);
        task.reject(error);
        this.schedule();
      },
    );
  }

  private release(read: SlicedRead<unknown>): void {
    this.heldBytes -= read.bytes;
    read.close();
  }

  /**
   * Hands a read that has had its time to a thread, and returns whether it did. While the threads are
   * busy, it goes on here. Only a read that has not begun waits for a thread that still loads.
   */
  private move(task: Active): boolean {
    const threads = this.deps.handover?.threads;
    const { leftMs, read } = task;
    const isDue = leftMs <= 0 || (read.isLong === true && Number.isFinite(leftMs));
    if (!isDue || threads?.hasRoom !== true) return false;
    const region = read.lend?.();
    if (region === undefined || (!threads.prepare() && task.hasBegun)) return false;
    task.leftMs = Number.POSITIVE_INFINITY;
    const moved = restOf(read);
    if (moved === undefined) return false;
    const caller = {
      get cancelled(): boolean {
        return task.caller?.cancelled === true || moved.isLate?.() === true;
      },
    };
    const keptBytes = moved.takesResult === true ? 0 : read.bytes;
    this.onEvent("moved");
    this.away++;
    void threads.run({ read: moved.read, region, bytesMax: this.mostBytes - keptBytes }, caller).then((answer) => {
      this.takeBack(task, moved, { ...answer, bytes: keptBytes + answer.bytes });
      this.schedule();
    });
    return true;
  }

  private takeBack(task: Active, moved: ThreadRead<unknown>, { bytes, found }: ReadAnswer): void {
    const { read } = task;
    this.away--;
    if (found !== undefined) {
      const pairs: ScannedPair[] = [];
      this.onEvent("finished_in_thread");
      this.heldBytes += bytes - read.bytes;
      task.read = {
        bytes,
        step: () => unpackPairs(found.pairs, pairs, UNPACK_ITEMS),
        result: () => moved.result(pairs, found, bytes),
        close: () => read.close(),
      };
    }
    const refused = this.overLimit(bytes);
    if (refused === undefined) {
      this.active.push(task);
      return;
    }
    this.release(task.read);
    task.resolve(refused);
  }

  /** What does not fit by itself never will: after "busy" the client would repeat it for ever. */
  private get mostBytes(): number {
    return Math.min(this.options.responseMaxBytes, this.options.memoryMaxBytes);
  }

  /** Returns the failure of a read whose result has grown to `bytes`, if any. */
  overLimit(bytes: number): Failure | undefined {
    const { memoryMaxBytes } = this.options;
    const { mostBytes } = this;
    if (bytes > mostBytes) {
      return keyFailure(`scan result exceeds ${mostBytes} bytes, use a smaller limit`);
    }
    return this.heldBytes > memoryMaxBytes
      ? busyFailure("the results of reads hold too much memory", "memory quota exceeded")
      : undefined;
  }
}
