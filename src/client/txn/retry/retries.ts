/**
 * Decides which keys each attempt of one `transaction()` locks in advance (locked_start.ts).
 *
 *     first attempt    none
 *     second attempt   the key on which the first attempt conflicted, if the transaction writes it
 *     later attempts   all keys that the last attempt wrote; and it holds all that it read (range_holds.ts)
 *
 * So a transaction whose keys stay the same normally commits by its third attempt. If its reads move, it also holds
 * each table in which it has had a conflict outside its hold. What is only read is not held earlier, because most of it
 * rarely changes, and a hold blocks its writers for as long as the function runs.
 *
 * If retries of this client have recently conflicted on a key, second attempts lock it too, because they would conflict
 * again. If they only read it and are short, that is a shared lock, which queues fairly with the key's writers and
 * costs much less than a hold. An attempt takes at most one: with two, it would deadlock writers that lock them in the
 * other order. Isolation depends on none of this.
 *
 * The program has not asked for these locks, and its function may wait for something that waits for them: a write on
 * the client, an application lock, a mutex, a pool. No detector sees such a cycle, so the locks have a lease.
 */

import { keyInRange, latin1, MIB, nextKey, prefixNext } from "../../../base/index.js";
import { decodeArrayKey, encodeArrayKey, quoteKey, tsPhysical } from "../../../format/codec/index.js";
import { LOCKED_KEYS_MAX } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import type { KeyMode, WireRange } from "../../key_mode.js";
import { SCAN_PAGE_DEFAULT } from "../../options/client.js";
import type { TransactionOptions } from "../../options/txn.js";
import { BACKOFFS, type Backoffer, backoffMs } from "../../region/backoff.js";
import { scanForward } from "../../region/scan.js";
import type { TxnClientContext } from "../context.js";
import { leadingPart } from "../direct/routes.js";
import { DeadlockError, WriteConflictError } from "../errors.js";
import { ExpiredRead } from "../isolation/changes.js";
import type { LockResolver } from "../lock/resolver.js";
import type { OpenTransaction } from "../open_transaction.js";
import { SnapshotReader } from "../snapshot_reader.js";
import { type LockedStart, lockThenBegin } from "./locked_start.js";
import { heldRanges, isInRanges } from "./range_holds.js";

const LOCKED_BYTES_MAX = MIB;
/**
 * The attempts together may delay the writers of what they only read for this share of `timeoutMs`. Beyond that, it is
 * the transaction that fails, and not those writers.
 */
const DELAY_SHARE = 3 / 4;
/** A writer within a hold counts as idle after the attempt's lease. This minimum outlasts a short retry's own. */
const IDLE_LEAST_MS = 2000;
/** A transaction with a conflict is logged if it has taken this long in total. */
const SLOW_MS = 1000;
/**
 * How long a retry's conflict on a key is remembered. A key that stays contended costs one third attempt per period.
 */
const CONFLICT_MEMORY_MS = 30_000;
/**
 * The lease lasts `attempts` times as long as the first attempt, and at least `leastMs`. It doubles at each expiry.
 * After `expiriesMax` expiries, the transaction takes no locks in advance.
 */
const LEASE = { leastMs: 1000, attempts: 4, expiriesMax: 3 };

/**
 * After `expiries` attempts have failed because keys expired, the next reads up to a horizon. That allows for the last
 * function and for `commitMs`, and grows with each further expiry. The wait for it is at most `share` of `timeoutMs`.
 */
const HORIZON = { expiries: 2, commitMs: 100, growth: 1.5, share: 1 / 4 };

/**
 * The keys that one attempt locks, within the limits on their number and size. Keys that are added first have priority.
 */
class KeyChoice {
  readonly exclusive: Uint8Array[] = [];
  readonly shared: Uint8Array[] = [];
  readonly ranges: WireRange[] = [];
  /** Map keys. */
  readonly #names = new Set<string>();
  #bytes = 0;

  get room(): number {
    return this.#bytes > LOCKED_BYTES_MAX ? 0 : LOCKED_KEYS_MAX - this.#names.size;
  }

  has(key: Uint8Array): boolean {
    return this.#names.has(mapKey(key));
  }

  add(keys: Iterable<Uint8Array>, how: "exclusive" | "shared"): void {
    for (const key of keys) {
      if (this.room === 0) return;
      const name = mapKey(key);
      if (this.#names.has(name)) continue;
      this.#names.add(name);
      this[how].push(key);
      this.#bytes += key.length;
    }
  }
}

/** Returns the keys that begin with the same word as `key`: "order:" for "order:57", ["order"] for ["order", 57]. */
function tableOf(key: Uint8Array, mode: KeyMode): WireRange {
  const [first] = decodeArrayKey(key) ?? [];
  const word = /^.[a-z_\x80-\xff]*[^a-z0-9]?/is.exec(latin1(key))?.[0];
  const start = mode.toWire(typeof first === "string" ? encodeArrayKey([first]) : key.subarray(0, word?.length));
  return { start, end: prefixNext(start) };
}

export class Retries {
  runs = 0;
  /** The time spent waiting for locks, and in the pauses between attempts. */
  waitedMs = 0;
  /** Set if the next attempt reads up to a horizon (../isolation/horizon.ts). */
  horizonMs: number | undefined;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #beganMs: number;
  /** The keys on which attempts have conflicted, the latest first. */
  readonly #conflictKeys: Uint8Array[] = [];
  #expiries = 0;
  #attemptBeganMs = 0;
  /** The duration on which the lease is based. */
  #firstAttemptMs = 0;
  /**
   * Whether #firstAttemptMs is final. A conflict can end a pessimistic function before its slow part, so attempts count
   * until one has run to its end or has outlasted its lease.
   */
  #isMeasured = false;
  /** Whether the function of the latest attempt ran to its end, so that all its writes are known. */
  #isComplete = false;
  /** The duration of the latest attempt's function. */
  #workMs = 0;
  /** What the latest attempt has locked and held. */
  #choice = new KeyChoice();
  /** The tables in which its reads have moved. */
  readonly #tables: WireRange[] = [];
  /** For how long attempts have protected their reads. */
  #delayedMs = 0;
  /** Whether a store has accepted the hold of the running attempt. */
  #isHeld = false;
  /** The conflicts within held ranges. Each doubles the age at which a writer there counts as idle. */
  #missedWriters = 0;
  #expiredReads = 0;
  #isLastExpired = false;

  constructor(context: TxnClientContext, resolver: LockResolver) {
    this.#context = context;
    this.#resolver = resolver;
    this.#beganMs = this.#nowMs();
  }

  get hasLeaseExpired(): boolean {
    return this.#expiries > 0;
  }

  /** Whether further attempts lock keys in advance. */
  get takesLocks(): boolean {
    return this.#expiries < LEASE.expiriesMax;
  }

  get #leaseMs(): number {
    return Math.max(LEASE.leastMs, LEASE.attempts * this.#firstAttemptMs) * 2 ** this.#expiries;
  }

  /** Runs the function for one attempt. */
  async follow<T>(run: OpenTransaction, work: () => Promise<T>): Promise<T> {
    this.runs++;
    this.#isComplete = false;
    this.#attemptBeganMs = this.#nowMs();
    const stopLease = run.hasLockedInAdvance ? this.#startLease(run) : undefined;
    try {
      const result = await work();
      this.#isComplete = true;
      return result;
    } finally {
      stopLease?.();
      this.#workMs = this.#nowMs() - this.#attemptBeganMs;
      if (this.#isHeld) this.#delayedMs += Math.max(this.#workMs, this.horizonMs ?? 0);
      this.#isHeld = false;
    }
  }

  /** Records the error that has ended an attempt. */
  onFailure(error: unknown): void {
    this.#isLastExpired = error instanceof ExpiredRead;
    if (this.#isLastExpired) this.#expiredReads++;
    if (!(error instanceof WriteConflictError || error instanceof DeadlockError)) return;
    const { mode } = this.#context.parts;
    const key = mode.toWire(error.key);
    if (this.#choice.ranges.length > 0 && !this.#isLastExpired && !this.#choice.has(key)) {
      if (isInRanges(key, this.#choice.ranges)) this.#missedWriters++;
      else this.#tables.push(tableOf(error.key, mode));
    }
    if (this.#conflictKeys.unshift(key) > 1) this.#context.retryConflictsMs.set(mapKey(key), this.#nowMs());
  }

  /**
   * Waits until the next attempt can start after `last` has failed. Returns its locks, or undefined if it takes none.
   * Throws on the timeout or signal of `options`.
   */
  async next(last: OpenTransaction, options: TransactionOptions): Promise<LockedStart | undefined> {
    const context = this.#context;
    const [op, beganMs] = [context.newOp(options), this.#nowMs()];
    if (!this.#isMeasured) this.#firstAttemptMs = Math.max(this.#firstAttemptMs, beganMs - this.#attemptBeganMs);
    this.#isMeasured ||= this.#isComplete || this.hasLeaseExpired;
    try {
      const mostMs = DELAY_SHARE * Math.max(context.options.timeoutMs, options.timeoutMs ?? 0) - this.#delayedMs;
      this.horizonMs = last.isSerializable ? this.#nextHorizonMs(op.leftMs()) : undefined;
      const workMs = this.horizonMs ?? this.#workMs;
      // An attempt that would outlast its protection would delay others in vain.
      const mayProtect = last.isSerializable && mostMs > workMs;
      this.#choice = this.takesLocks ? await this.#choose(last, mayProtect, op) : new KeyChoice();
      const { exclusive, ranges, shared } = this.#choice;
      // Locks do not cover a key that differs in each attempt. A random pause keeps the same transactions from
      // conflicting again.
      if (this.runs > 2 || this.#conflictKeys.length < this.runs) await this.#pause(op);
      if (exclusive.length === 0) return undefined;
      const { isPessimistic, firstReads: reads } = last;
      const waitMs = isPessimistic ? (options.lockWaitMs ?? context.options.lockWaitMs) : Infinity;
      const leaseMs = this.#leaseMs;
      const misses = this.#missedWriters;
      const idleMs = Math.max(IDLE_LEAST_MS, leaseMs) * 2 ** misses;
      const wanted = {
        exclusive,
        shared,
        held: ranges.length === 0 ? undefined : { ranges, workMs, leaseMs, mostMs, idleMs, misses },
        leaseMs,
        reads,
        isPessimistic,
        waitMs,
        // A function that blocks the event loop sends no heartbeats. But a long TTL also makes others wait for a client
        // that has died, so the second attempt, in which most transactions commit, does without it.
        ttlMinMs: this.runs > 1 ? this.#leaseMs : 0,
        queuesHere: !isPessimistic,
      };
      const start = await lockThenBegin(wanted, context, this.#resolver, op);
      this.#isHeld = start.hold?.isHeld === true;
      this.#delayedMs += start.hold?.drainedMs ?? 0;
      return start;
    } finally {
      this.waitedMs += this.#nowMs() - beganMs;
    }
  }

  end(isCommitted: boolean): void {
    const [key] = this.#conflictKeys;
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

  /** Returns the function to call when the attempt's function has ended. */
  #startLease(run: OpenTransaction): () => void {
    const leaseMs = this.#leaseMs;
    let hasFired = false;
    const endLease = (): void => {
      hasFired = true;
      run.endLease();
    };
    const cancel = this.#context.parts.time.after(leaseMs, endLease, true);
    return () => {
      cancel();
      // A function that blocks the event loop can end before the timer fires.
      if (hasFired || this.#nowMs() - this.#attemptBeganMs >= leaseMs) this.#expiries++;
    };
  }

  #nextHorizonMs(timeoutMs: number): number | undefined {
    const misses = this.#expiredReads - HORIZON.expiries;
    if (!this.#isLastExpired || misses < 0) return undefined;
    const ms = (this.#workMs + HORIZON.commitMs) * HORIZON.growth ** (misses + 1);
    return Math.min(ms, this.#workMs + HORIZON.share * timeoutMs);
  }

  async #choose(last: OpenTransaction, protectsReads: boolean, op: Backoffer): Promise<KeyChoice> {
    const choice = new KeyChoice();
    const [latest] = this.#conflictKeys;
    const { reads, written } = last.usedKeys();
    const names = new Set(written.map(mapKey));
    // If a conflict interrupted a pessimistic function, it was about to write that key, and may still write any key
    // that it has read. A shared lock would have to be released for such a write, so these locks are exclusive.
    const wasInterrupted = last.isPessimistic && !this.#isComplete;
    const conflicted = this.#conflictKeys.filter((key) => wasInterrupted || names.has(mapKey(key)));
    choice.add([...conflicted, ...this.#recentlyContended(written)], "exclusive");
    // Transactions that each insert a key into a range that all of them have read conflict without a common key.
    // Locking the start of the range gives them one, and so serializes them.
    const isWrittenInto = ({ end, start }: WireRange): boolean =>
      start.length > 0 &&
      this.#conflictKeys.some((key) => keyInRange(key, start, end) && !names.has(mapKey(key))) &&
      written.some((key) => keyInRange(key, start, end));
    const ranges = reads?.ranges ?? [];
    choice.add(
      ranges.filter(isWrittenInto).map(({ start }) => start),
      "exclusive",
    );
    const isSecond = this.runs === 1;
    const locksConflictOnly =
      isSecond && !last.isPessimistic && latest !== undefined && this.#checksAboveSnapshot(latest);
    if (!locksConflictOnly) choice.add(written, "exclusive");
    if (reads === undefined || !(wasInterrupted || protectsReads)) return choice;
    if (wasInterrupted && !isSecond) {
      choice.add([...this.#conflictKeys, ...reads.keys], "exclusive");
      for (const range of ranges) choice.add(await this.#keysIn(range, choice.room, op), "exclusive");
    }
    const unlocked = (): Uint8Array[] => reads.keys.filter((key) => !choice.has(key));
    if (!protectsReads) return choice;
    if (isSecond) {
      // A lock that outlasts the life of a key would keep it from being renewed.
      const lifeMs = reads.firstExpiry && Number(tsPhysical(reads.firstExpiry.expiresTs) - tsPhysical(last.startTs));
      if (this.#leaseMs === LEASE.leastMs && (lifeMs ?? Infinity) > 2 * this.#workMs)
        choice.add(this.#recentlyContended(unlocked()).slice(0, 1), "shared");
    } else {
      const points = unlocked().map((key) => ({ start: key, end: nextKey(key) }));
      choice.ranges.push(...heldRanges([...ranges, ...points, ...this.#tables]));
    }
    // The commit must not wait for the lock of an add: its holder may be waiting for this attempt's hold. And a shared
    // lock needs a primary, even if the transaction only adds.
    if (choice.ranges.length > 0) choice.add(last.changedKeys(), "exclusive");
    else if (choice.shared.length > 0 && choice.exclusive.length === 0)
      choice.add(last.changedKeys().slice(0, 1), "exclusive");
    return choice;
  }

  /** Returns those of `keys` on which retries have recently conflicted, the latest first. */
  #recentlyContended(keys: readonly Uint8Array[]): Uint8Array[] {
    const [{ retryConflictsMs }, sinceMs] = [this.#context, this.#nowMs() - CONFLICT_MEMORY_MS];
    const conflictMs = (key: Uint8Array): number => retryConflictsMs.get(mapKey(key)) ?? -Infinity;
    return keys.filter((key) => conflictMs(key) > sinceMs).sort((a, b) => conflictMs(b) - conflictMs(a));
  }

  /**
   * Whether the store of `key` checks the unlocked keys of a retry for versions above its snapshot. TiKV
   * checks above start_ts, so there each write during the wait would be a conflict.
   */
  #checksAboveSnapshot(key: Uint8Array): boolean {
    return leadingPart(this.#context, [key]) !== undefined;
  }

  async #keysIn(range: WireRange, limit: number, op: Backoffer): Promise<Uint8Array[]> {
    const keys: Uint8Array[] = [];
    if (limit === 0) return keys;
    const reader = new SnapshotReader(await this.#context.timestamp(op), this.#context, this.#resolver);
    const plan = { range, limit, pageSize: SCAN_PAGE_DEFAULT, keyOnly: true };
    for await (const { key } of scanForward(
      plan,
      reader.scanDeps(true, false, () => op.fork()),
    ))
      keys.push(new Uint8Array(key));
    return keys;
  }

  #pause(op: Backoffer): Promise<void> {
    const ms = backoffMs(BACKOFFS.txnLockFast, this.runs - 1, this.#context.parts.time.random());
    return this.#context.sleep(Math.min(ms, op.leftMs() / 4), op);
  }

  #nowMs(): number {
    return this.#context.parts.time.nowMs();
  }
}
