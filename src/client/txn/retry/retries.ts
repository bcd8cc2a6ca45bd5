/**
 * Decides which keys each attempt of one `transaction()` locks in advance (locked_start.ts).
 *
 *     first attempt    none
 *     second attempt   the key on which the first attempt conflicted, if the transaction writes it
 *     later attempts   all keys that the last attempt wrote; with shared locks, all that it read and must not change
 *
 * So a transaction whose keys stay the same commits by its third attempt. A key that is only read is not locked
 * earlier, because most such keys rarely change, and a shared lock blocks their writers for as long as the function
 * runs. If retries of this client have recently conflicted on a key, second attempts lock it too, because they would
 * conflict again. That only takes one of the third attempt's locks earlier. Isolation depends on none of these locks.
 */

import { keyInRange, MIB } from "../../../base/index.js";
import { quoteKey } from "../../../format/codec/index.js";
import { LOCKED_KEYS_MAX } from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import type { WireRange } from "../../key_mode.js";
import { SCAN_PAGE_DEFAULT } from "../../options/client.js";
import type { TransactionOptions } from "../../options/txn.js";
import type { ClientTime } from "../../ports.js";
import { BACKOFFS, type Backoffer, backoffMs } from "../../region/backoff.js";
import { scanForward } from "../../region/scan.js";
import type { TxnClientContext } from "../context.js";
import { leadingPart } from "../direct/routes.js";
import { DeadlockError, WriteConflictError } from "../errors.js";
import type { LockResolver } from "../lock/resolver.js";
import type { OpenTransaction } from "../open_transaction.js";
import { awaitersOf, hasEnclosedWrite, onBegin, type TracedRun, traced } from "../order/own_calls.js";
import { SnapshotReader } from "../snapshot_reader.js";
import { type LockedStart, lockThenBegin } from "./locked_start.js";

const LOCKED_BYTES_MAX = MIB;
/** A transaction with a conflict is logged if it has taken this long in total. */
const SLOW_MS = 1000;
/**
 * How long a retry's conflict on a key is remembered. A key that stays contended costs one third attempt per period.
 */
const CONFLICT_MEMORY_MS = 30_000;
/**
 * See TracedRun. Once a retry has given way, it allows its function twice the time of the first run, up to `most`. A
 * function that does not await its call ends by then, and so does not give way again and again.
 */
const AWAITED_AFTER_MS = { least: 50, most: 5000 };

/**
 * The keys that one attempt locks, within the limits on their number and size. Keys that are added first have priority.
 */
class KeyChoice {
  /** By map key. */
  readonly all = new Map<string, Uint8Array>();
  readonly exclusive: Uint8Array[] = [];
  readonly shared: Uint8Array[] = [];
  #bytes = 0;

  get room(): number {
    return this.#bytes > LOCKED_BYTES_MAX ? 0 : LOCKED_KEYS_MAX - this.all.size;
  }

  add(keys: Iterable<Uint8Array>, how: "exclusive" | "shared"): void {
    for (const key of keys) {
      if (this.room === 0) return;
      const name = mapKey(key);
      if (this.all.has(name)) continue;
      this.all.set(name, key);
      this[how].push(key);
      this.#bytes += key.length;
    }
  }
}

export class Retries {
  runs = 0;
  /** The time spent waiting for locks, and in the pauses between attempts. */
  waitedMs = 0;
  /** Whether the latest attempt was blocked by a write that its own function made through a client. */
  hasWrittenItself = false;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #beganMs: number;
  /** The keys on which attempts have conflicted, the latest first. */
  readonly #conflictKeys: Uint8Array[] = [];
  /** The keys that the latest attempt locked in advance. */
  #keys: KeyChoice | undefined;
  /** Undefined during the first attempt, which is the only one for most transactions. */
  #stalls: StallMeter | undefined;
  #isTraced = false;
  #timesGivenWay = 0;
  #firstAttemptMs = 0;
  /** Whether the function of the latest attempt ran to its end, so that all its writes are known. */
  #isComplete = false;

  constructor(context: TxnClientContext, resolver: LockResolver) {
    this.#context = context;
    this.#resolver = resolver;
    this.#beganMs = this.#nowMs();
  }

  /** Runs the function for one attempt. */
  async follow<T>(run: OpenTransaction, work: () => Promise<T>): Promise<T> {
    const [begun, keys] = [onBegin(), this.#keys?.all];
    this.runs++;
    this.hasWrittenItself = false;
    this.#isComplete = false;
    const stopWatch = this.#stalls?.watch();
    try {
      const result = await (keys && this.#isTraced ? traced(this.#tracedRun(run, keys), work) : work());
      this.#isComplete = true;
      return result;
    } finally {
      stopWatch?.();
      this.#isTraced ||= hasEnclosedWrite(begun);
    }
  }

  /** Records the error that has ended an attempt. */
  onFailure(error: unknown): void {
    if (!(error instanceof WriteConflictError || error instanceof DeadlockError)) return;
    const key = this.#context.parts.mode.toWire(error.key);
    if (this.#conflictKeys.unshift(key) > 1) this.#context.retryConflictsMs.set(mapKey(key), this.#nowMs());
  }

  /**
   * Waits until the next attempt can start after `last` has failed. Returns its locks, or undefined if it takes none.
   * Throws on the timeout or signal of `options`.
   */
  async next(last: OpenTransaction, options: TransactionOptions): Promise<LockedStart | undefined> {
    const context = this.#context;
    const [op, beganMs] = [context.newOp(options), this.#nowMs()];
    if (this.runs === 1) this.#firstAttemptMs = beganMs - this.#beganMs;
    if (last.hasGivenWay) this.#timesGivenWay++;
    this.#stalls ??= new StallMeter(context.parts.time);
    try {
      this.#keys = await this.#choose(last, op);
      const { exclusive, shared } = this.#keys;
      // Locks do not help a function that conflicts with its own client calls. Nor do they cover a key that differs in
      // each attempt; there, a random pause keeps the same transactions from conflicting again.
      if (this.hasWrittenItself) return undefined;
      if (this.runs > 2 || this.#conflictKeys.length < this.runs) await this.#pause(op);
      if (exclusive.length === 0) return undefined;
      const { isPessimistic, firstReads: reads } = last;
      const waitMs = isPessimistic ? (options.lockWaitMs ?? context.options.lockWaitMs) : Infinity;
      const wanted = {
        exclusive,
        shared,
        reads,
        isPessimistic,
        waitMs,
        ttlMinMs: Math.min(this.#stalls.ttlMs, context.options.lifetimeMaxMs),
        // If another retry awaits this transaction, it must wait in the store, where the deadlock detector sees it.
        queuesHere: !isPessimistic && awaitersOf(0n, undefined).length === 0,
      };
      return await lockThenBegin(wanted, context, this.#resolver, op);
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

  #tracedRun(txn: OpenTransaction, keys: TracedRun["keys"]): TracedRun {
    const [{ least, most }, timesGivenWay] = [AWAITED_AFTER_MS, this.#timesGivenWay];
    const awaitedAfterMs = timesGivenWay > 0 ? Math.min(least + 2 * this.#firstAttemptMs, most) : least;
    const onWrittenItself = (): void => {
      this.hasWrittenItself = true;
    };
    return { txn, keys, awaitedAfterMs, timesGivenWay, onWrittenItself };
  }

  async #choose(last: OpenTransaction, op: Backoffer): Promise<KeyChoice> {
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
    if (reads === undefined || !(wasInterrupted || last.isSerializable)) return choice;
    if (isSecond) {
      const contended = this.#recentlyContended(reads.keys);
      // A shared lock needs a primary.
      if (contended.length > 0 && choice.exclusive.length === 0) choice.add(written.slice(0, 1), "exclusive");
      choice.add(contended, "shared");
      return choice;
    }
    const how = wasInterrupted ? "exclusive" : "shared";
    choice.add(this.#conflictKeys, how);
    choice.add(reads.keys, how);
    for (const range of ranges) choice.add(await this.#keysIn(range, choice.room, op), how);
    return choice;
  }

  #recentlyContended(keys: readonly Uint8Array[]): Uint8Array[] {
    const [{ retryConflictsMs }, sinceMs] = [this.#context, this.#nowMs() - CONFLICT_MEMORY_MS];
    return keys.filter((key) => (retryConflictsMs.get(mapKey(key)) ?? -Infinity) > sinceMs);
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
    return this.#context.sleep(Math.min(ms, op.leftMs()), op);
  }

  #nowMs(): number {
    return this.#context.parts.time.nowMs();
  }
}

const TICK_MS = 250;
/**
 * A lock has about half of its TTL left when a heartbeat is due, so this factor covers a stall of almost twice the
 * longest one measured.
 */
const TTL_PER_STALL = 4;

/**
 * Measures how long a transaction's function blocks the event loop. No heartbeat is sent meanwhile, so the locks of the
 * next attempt need a TTL that long. Time that the function spends awaiting does not count, because a longer TTL also
 * makes others wait longer for a client that has died.
 */
class StallMeter {
  readonly #time: ClientTime;
  #longestMs = 0;

  constructor(time: ClientTime) {
    this.#time = time;
  }

  /** The TTL with which locks outlast the stalls that were measured. */
  get ttlMs(): number {
    return TTL_PER_STALL * this.#longestMs;
  }

  /** Measures until the returned function is called. */
  watch(): () => void {
    let lastMs = this.#time.nowMs();
    const note = (): void => {
      const nowMs = this.#time.nowMs();
      this.#longestMs = Math.max(this.#longestMs, nowMs - lastMs);
      lastMs = nowMs;
    };
    const tick = (): void => {
      note();
      cancel = this.#time.after(TICK_MS, tick, true);
    };
    let cancel = this.#time.after(TICK_MS, tick, true);
    return () => {
      note();
      cancel();
    };
  }
}
