/**
 * Decides which keys the runs of one `transaction()` reserve, and for how long. The second run has the keys that are
 * known to be contended, and each later one all that the last has used, so that it loses to no younger transaction.
 *
 * A reservation only saves work, and the stores still decide. So it ends if its run seems to wait for something else: a
 * function may await a transaction that is behind it.
 */

import { MIB } from "../../../base/index.js";
import { quoteKey } from "../../../format/codec/index.js";
import { RESERVED_KEYS_MAX } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import { BACKOFFS, type Backoffer, backoffMs } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { WriteConflictError } from "../errors.js";
import {
  type ClientQueues,
  COMMIT_TIME_MS,
  type Granted,
  Reservation,
  type Wanted,
} from "./reservation.js";

/** A run keeps its turn without a call for this time, and so many times that of the shortest earlier run. */
const IDLE_MS = 200;
const IDLE_RUNS = 4;
const HOLD_MAX_MS = 10_000;
const RESERVED_BYTES_MAX = MIB;
/** A transaction that has lost a conflict is logged if it has taken so long. */
const SLOW_MS = 1000;

/** One run of the function. */
export interface Run {
  readonly startTs: bigint;
  readonly lastCallMs: number;
  /** The first keys that it has read from its snapshot. */
  readonly firstReads: readonly Uint8Array[];
  /** Returns the keys that nobody else may write before its commit. */
  guardedKeys(): readonly Uint8Array[];
}

export class Turn {
  runs = 0;
  /** For reservations, and in the pauses between runs. */
  waitedMs = 0;
  readonly #context: TxnClientContext;
  readonly #queues: ClientQueues;
  readonly #beganMs: number;
  readonly #lost: Uint8Array[] = [];
  #firstTs = 0n;
  #run: Run | undefined;
  /** When the run has begun, or its last wait has ended; Infinity during a wait. */
  #sinceMs = 0;
  #shortestRunMs = Infinity;
  #reservation: Reservation | undefined;
  /** What the first run has waited for, if that has shown it to have lost. */
  #early: Granted | undefined;

  constructor(context: TxnClientContext, queues: ClientQueues) {
    this.#context = context;
    this.#queues = queues;
    this.#beganMs = this.#nowMs();
  }

  onRun(run: Run): void {
    this.runs++;
    this.#run = run;
    this.#firstTs ||= run.startTs;
    this.#sinceMs = this.#nowMs();
  }

  /** Lets a first run on hot keys queue before it commits. Rejects with WriteConflict if it has lost. */
  beforeCommit(run: Run, op: Backoffer): Promise<void> | undefined {
    const [{ hot }, nowMs] = [this.#queues, this.#nowMs()];
    if (this.runs > 1 || !hot.hasAny(nowMs) || op.leftMs() < COMMIT_TIME_MS) return undefined;
    const keys = hot.among(run.guardedKeys(), nowMs);
    if (keys.length === 0) return undefined;
    return this.#take({ keys, reads: run.firstReads, isInCommit: true }, op).then((granted) => {
      const key = granted?.changed[0];
      if (key === undefined) return;
      this.#early = granted;
      throw new WriteConflictError(
        this.#context.parts.mode.fromWire(key),
        0n,
        0n,
        "written since this transaction began",
      );
    });
  }

  readonly onEndedBy = (storeId: number): void => this.#reservation?.forget(storeId);

  onLost(key: Uint8Array): void {
    this.#lost.unshift(key);
    this.#lost.splice(RESERVED_KEYS_MAX);
    this.#queues.hot.add(key, this.#nowMs());
  }

  /** Waits for the next run of a transaction that has lost. Undefined: only this client's transactions keep away. */
  async next(run: Run, op: Backoffer): Promise<Granted | undefined> {
    if (this.runs === 1 && this.#early !== undefined) return this.#early;
    const guarded = run.guardedKeys();
    const others = this.#lost.length > 1 ? guarded : this.#queues.hot.among(guarded, this.#nowMs());
    const distinct = new Map([...this.#lost, ...others].map((key) => [mapKey(key), key]));
    const keys: Uint8Array[] = [];
    let bytes = 0;
    for (const key of distinct.values()) {
      bytes += key.length;
      if (keys.push(key) === RESERVED_KEYS_MAX || bytes > RESERVED_BYTES_MAX) break;
    }
    return this.#take(
      { keys, reads: run.firstReads, isInCommit: false, isStrict: this.runs > 1 },
      op,
    );
  }

  /** Waits longer after each run, so that colliding transactions do not collide again. */
  pause(op: Backoffer): Promise<void> {
    const ms = backoffMs(BACKOFFS.txnLockFast, this.runs - 1, this.#context.parts.time.random());
    return this.#waiting(() => this.#context.sleep(ms, op));
  }

  release(): void {
    this.#reservation?.release();
  }

  end(isCommitted: boolean): void {
    this.release();
    const [key] = this.#lost;
    if (key === undefined || this.runs === 1) return;
    const totalMs = this.#nowMs() - this.#beganMs;
    if (totalMs < SLOW_MS && isCommitted) return;
    this.#context.options.log.warn("a transaction has contended for a key", {
      key: quoteKey(this.#context.parts.mode.fromWire(key)),
      runs: this.runs,
      wait_ms: Math.round(this.waitedMs),
      total_ms: Math.round(totalMs),
      committed: isCommitted,
    });
  }

  async #take(wanted: Wanted, op: Backoffer): Promise<Granted | undefined> {
    this.#shortestRunMs = Math.min(this.#shortestRunMs, this.#nowMs() - this.#sinceMs);
    this.#reservation ??= new Reservation(this.#firstTs, this.#context, this.#queues, () =>
      this.#isOverdue(),
    );
    const reservation = this.#reservation;
    const granted = await this.#waiting(() => reservation.take(wanted, op));
    for (const key of granted?.changed ?? []) this.#queues.hot.add(key, this.#nowMs());
    return granted;
  }

  async #waiting<T>(wait: () => Promise<T>): Promise<T> {
    const beganMs = this.#nowMs();
    this.#sinceMs = Infinity;
    try {
      return await wait();
    } finally {
      this.#sinceMs = this.#nowMs();
      this.waitedMs += this.#sinceMs - beganMs;
    }
  }

  #isOverdue(): boolean {
    const nowMs = this.#nowMs();
    const idleMs = nowMs - Math.max(this.#sinceMs, this.#run?.lastCallMs ?? 0);
    return (
      nowMs - this.#sinceMs > HOLD_MAX_MS || idleMs > IDLE_MS + IDLE_RUNS * this.#shortestRunMs
    );
  }

  #nowMs(): number {
    return this.#context.parts.time.nowMs();
  }
}
