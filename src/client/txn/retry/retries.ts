/**
 * The attempts of one `transaction()`: whether another follows, when it begins, and how long it keeps the locks that it
 * takes in advance (key_choice.ts).
 *
 * The program has not asked for these locks, and its function may wait for something that waits for them: a write on
 * the client, an application lock, a mutex, a pool. No detector sees such a cycle, so the locks have a lease.
 */

import { quoteKey } from "../../../format/codec/index.js";
import { RETRIES_DEFAULT, type TransactionOptions } from "../../options/txn.js";
import { BACKOFFS, type Backoffer, backoffMs } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { DeadlockError, isRetryable, WriteConflictError } from "../errors.js";
import { explainLostRead } from "../isolation/lost_read.js";
import type { LockResolver } from "../lock/resolver.js";
import type { OpenTransaction } from "../open_transaction.js";
import { explainOwnLock } from "../order/own_calls.js";
import { type FailedAttempt, KeyChoice } from "./key_choice.js";
import { type LockedStart, lockThenBegin } from "./locked_start.js";
import { isOwnConflict, OutsideWrites } from "./outside_writes.js";

/** A transaction with a conflict is logged if it has taken this long in total. */
const SLOW_MS = 1000;
/**
 * The lease lasts `attempts` times as long as the first attempt, and at least `leastMs`. It doubles at each expiry.
 * After `expiriesMax` expiries, the transaction takes no locks in advance. An attempt that locks a key which it only
 * reads has the least lease, also while it collects its other locks. If that keeps failing, its timeout ends it.
 */
const LEASE = { leastMs: 1000, attempts: 4, expiriesMax: 3 };
/** Only a function that takes less than this locks keys that it only reads. */
const SHORT_FUNCTION_MS = LEASE.leastMs / LEASE.attempts;
/**
 * A transaction gives up when the attempts that have lost on a read which no retry locks have taken `ms`, with their
 * pauses. One conflict does not show that others keep writing, so it takes `leastAttempts` of them.
 */
const FUTILE = { ms: 5000, leastAttempts: 2 };

export class Retries {
  runs = 0;
  /** The time spent waiting for locks, and in the pauses between attempts. */
  waitedMs = 0;
  readonly #options: TransactionOptions;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #beganMs: number;
  #choice: KeyChoice | undefined;
  #retriesLeft: number;
  #expiries = 0;
  /** The duration on which the lease is based. */
  #firstAttemptMs = 0;
  /**
   * Whether #firstAttemptMs is final. A conflict can end a pessimistic function before its slow part, so attempts count
   * until one has run to its end or has outlasted its lease.
   */
  #isMeasured = false;
  readonly #futile = { ms: 0, attempts: 0 };
  /** The fields from here on describe the latest attempt. */
  #pauseMs = 0;
  #leaseMs = 0;
  #attemptBeganMs = 0;
  #workMs = 0;
  #isComplete = false;
  #outside: OutsideWrites | undefined;

  constructor(options: TransactionOptions, context: TxnClientContext, resolver: LockResolver) {
    this.#options = options;
    this.#context = context;
    this.#resolver = resolver;
    this.#retriesLeft = options.retry ?? RETRIES_DEFAULT;
    this.#beganMs = this.#nowMs();
  }

  /** Whether a conflict of the next attempt is followed by another, which waits for the locks of its keys. */
  get willLock(): boolean {
    return this.#retriesLeft > 0 && this.#takesLocks;
  }

  get #takesLocks(): boolean {
    return this.#expiries < LEASE.expiriesMax;
  }

  /** Runs the function for one attempt. */
  async follow<T>(attempt: OpenTransaction, work: () => Promise<T>): Promise<T> {
    this.runs++;
    this.#isComplete = false;
    this.#attemptBeganMs = this.#nowMs();
    this.#outside = new OutsideWrites(this.#context);
    const stopLease = attempt.hasLockedInAdvance ? this.#startLease(attempt) : undefined;
    try {
      const result = await this.#outside.during(work);
      this.#isComplete = true;
      return result;
    } finally {
      stopLease?.();
      this.#workMs = this.#nowMs() - this.#attemptBeganMs;
    }
  }

  /**
   * Waits until the next attempt can start after `last` has failed with `thrown`. Returns its locks, or undefined if it
   * takes none. Throws the error for the program if no attempt follows, and on the timeout or signal of the options.
   */
  async next(last: OpenTransaction, thrown: unknown): Promise<LockedStart | undefined> {
    this.#outside?.end();
    if (isOwnConflict(thrown)) throw thrown;
    const error = last.deferredConflict ?? thrown;
    explainOwnLock(error, last.lockTs);
    if (last.state !== "rolledBack" || !isRetryable(error)) throw error;
    this.#choice ??= new KeyChoice(this.#context);
    const { isPessimistic, lockTs } = last;
    const isShort = this.#workMs < SHORT_FUNCTION_MS;
    const failed = { used: last.usedKeys(), lockTs, isPessimistic, isFirst: this.runs === 1, isShort };
    this.#checkMayRetry(last, failed, error, this.#choice);
    const beganMs = this.#nowMs();
    if (!this.#isMeasured) this.#firstAttemptMs = Math.max(this.#firstAttemptMs, beganMs - this.#attemptBeganMs);
    this.#isMeasured ||= this.#isComplete || this.#expiries > 0;
    try {
      return await this.#lockFor(failed, last.firstReads, this.#choice);
    } finally {
      this.waitedMs += this.#nowMs() - beganMs;
    }
  }

  end(isCommitted: boolean): void {
    this.#outside?.end();
    const key = this.#choice?.conflictKeys[0];
    if (key === undefined || (this.runs === 1 && this.waitedMs === 0)) return;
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

  #checkMayRetry(last: OpenTransaction, failed: FailedAttempt, error: unknown, choice: KeyChoice): void {
    const { mode } = this.#context.parts;
    const key = error instanceof WriteConflictError || error instanceof DeadlockError ? error.key : undefined;
    this.#outside?.checkNoneOf(last, key);
    const lost = last.lostRead(error, failed.used);
    if (key !== undefined) choice.onConflict(mode.toWire(key), lost);
    const futile = this.#futile;
    const isFutile = lost !== undefined && (lost.range !== undefined || !failed.isShort);
    if (isFutile) {
      futile.ms += this.#pauseMs + this.#nowMs() - this.#attemptBeganMs;
      futile.attempts++;
    }
    const givesUp = isFutile && futile.ms >= FUTILE.ms && futile.attempts >= FUTILE.leastAttempts;
    // The program has not asked for the lease, so its end must not use up the last retry.
    if (!givesUp && (error === last.leaseError || this.#retriesLeft-- > 0)) return;
    if (lost !== undefined) explainLostRead(lost, mode);
    throw error;
  }

  async #lockFor(
    last: FailedAttempt,
    reads: readonly Uint8Array[],
    choice: KeyChoice,
  ): Promise<LockedStart | undefined> {
    const [context, options, { isPessimistic }] = [this.#context, this.#options, last];
    const op = context.newOp(options);
    const chosen = this.#takesLocks ? await choice.after(last, op) : undefined;
    // Locks do not cover a key that differs in each attempt. A random pause keeps the same transactions from
    // conflicting again.
    this.#pauseMs = this.runs > 2 || choice.conflictKeys.length < this.runs ? await this.#pause(op) : 0;
    if (chosen === undefined || chosen.keys.length === 0) return undefined;
    const grownMs = Math.max(LEASE.leastMs, LEASE.attempts * this.#firstAttemptMs) * 2 ** this.#expiries;
    this.#leaseMs = chosen.locksReads ? LEASE.leastMs : grownMs;
    const wanted = {
      keys: chosen.keys,
      leaseMs: this.#leaseMs,
      isLeaseFixed: chosen.locksReads,
      reads,
      isPessimistic,
      waitMs: isPessimistic ? (options.lockWaitMs ?? context.options.lockWaitMs) : Infinity,
      // A function that blocks the event loop sends no heartbeats. But a long TTL also makes others wait for a client
      // that has died, so the second attempt, in which most transactions commit, does without it.
      ttlMinMs: last.isFirst ? 0 : this.#leaseMs,
      queuesHere: !isPessimistic,
    };
    return lockThenBegin(wanted, context, this.#resolver, op);
  }

  /** Returns the function to call when the attempt's function has ended. */
  #startLease(attempt: OpenTransaction): () => void {
    let hasFired = false;
    const endLease = (): void => {
      hasFired = true;
      attempt.endLease();
    };
    const cancel = this.#context.parts.time.after(this.#leaseMs, endLease, true);
    return () => {
      cancel();
      // A function that blocks the event loop can end before the timer fires.
      if (hasFired || this.#nowMs() - this.#attemptBeganMs >= this.#leaseMs) this.#expiries++;
    };
  }

  /** Returns its length. */
  async #pause(op: Backoffer): Promise<number> {
    const drawnMs = backoffMs(BACKOFFS.txnLockFast, this.runs - 1, this.#context.parts.time.random());
    const ms = Math.min(drawnMs, op.leftMs() / 4);
    await this.#context.sleep(ms, op);
    return ms;
  }

  #nowMs(): number {
    return this.#context.parts.time.nowMs();
  }
}
