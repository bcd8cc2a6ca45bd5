/**
 * Decides which keys each run of one `transaction()` locks in advance (locked_start.ts).
 *
 *     first run    none
 *     second run   the key that the first has lost on, if the transaction writes it
 *     later runs   all that the last has written; and with shared locks, all that it has read and must not change
 *
 * So a transaction whose keys stay the same commits by its third run. A key that it only reads is not locked sooner,
 * because most such keys change seldom, and a shared lock holds their writers up for as long as the function takes.
 * Where retries of this client have lately lost on a key, second runs lock it too: they would lose again. That only
 * takes a lock of the third run sooner, and isolation depends on none of these locks.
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
/** A transaction that has lost a conflict is logged if it has taken so long. */
const SLOW_MS = 1000;
/** A key that stays contended costs one third run in this time. */
const LATELY_MS = 30_000;
/**
 * See TracedRun. Once a retry has given way, it allows its function twice the time of the first run, up to `most`. A
 * function that does not await its call ends by then, and so does not give way again and again.
 */
const AWAITED_AFTER_MS = { least: 50, most: 5000 };

/** The keys for one run, within the limits. Those that are added first get in. */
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
  /** For locks, and in the pauses between runs. */
  waitedMs = 0;
  /** Whether the function has made a write through a client that was in the way of its latest run. */
  hasWrittenItself = false;
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #beganMs: number;
  /** The keys that runs have lost on, the latest first. */
  readonly #lost: Uint8Array[] = [];
  /** Those of the latest run. */
  #keys: KeyChoice | undefined;
  /** Undefined in the first run, which most transactions never leave. */
  #stalls: Stalls | undefined;
  #isTraced = false;
  #timesGivenWay = 0;
  #firstRunMs = 0;
  /** Whether the latest run has come to the end of its function, and so has shown all its writes. */
  #isComplete = false;

  constructor(context: TxnClientContext, resolver: LockResolver) {
    this.#context = context;
    this.#resolver = resolver;
    this.#beganMs = this.#nowMs();
  }

  /** Runs the function. */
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

  /** Notes what has ended a run. */
  onFailure(error: unknown): void {
    if (!(error instanceof WriteConflictError || error instanceof DeadlockError)) return;
    const key = this.#context.parts.mode.toWire(error.key);
    if (this.#lost.unshift(key) > 1) this.#context.lostAgainMs.set(mapKey(key), this.#nowMs());
  }

  /** Waits for the next run after `last` has failed. Undefined: that run has no locks. Throws what ends `options`. */
  async next(last: OpenTransaction, options: TransactionOptions): Promise<LockedStart | undefined> {
    const context = this.#context;
    const [op, beganMs] = [context.newOp(options), this.#nowMs()];
    if (this.runs === 1) this.#firstRunMs = beganMs - this.#beganMs;
    if (last.hasGivenWay) this.#timesGivenWay++;
    this.#stalls ??= new Stalls(context.parts.time);
    try {
      this.#keys = await this.#choose(last, op);
      const { exclusive, shared } = this.#keys;
      // Locks do not help a function that is in its own way. They do not cover a key that changes from run to run
      // either, and there a pause keeps colliding transactions from colliding again.
      if (this.hasWrittenItself) return undefined;
      if (this.runs > 2 || this.#lost.length < this.runs) await this.#pause(op);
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
        // The stores' detector must see the wait of a transaction that another retry awaits.
        queuesHere: !isPessimistic && awaitersOf(0n, undefined).length === 0,
      };
      return await lockThenBegin(wanted, context, this.#resolver, op);
    } finally {
      this.waitedMs += this.#nowMs() - beganMs;
    }
  }

  end(isCommitted: boolean): void {
    const [key] = this.#lost;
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
    const awaitedAfterMs = timesGivenWay > 0 ? Math.min(least + 2 * this.#firstRunMs, most) : least;
    const onWrittenItself = (): void => {
      this.hasWrittenItself = true;
    };
    return { txn, keys, awaitedAfterMs, timesGivenWay, onWrittenItself };
  }

  async #choose(last: OpenTransaction, op: Backoffer): Promise<KeyChoice> {
    const choice = new KeyChoice();
    const [latest] = this.#lost;
    const { reads, written } = last.usedKeys();
    const names = new Set(written.map(mapKey));
    // A pessimistic function that a conflict has cut short was about to write that key, and may write any that it has
    // read. A shared lock would have to be given up for that.
    const isCutShort = last.isPessimistic && !this.#isComplete;
    const lost = this.#lost.filter((key) => isCutShort || names.has(mapKey(key)));
    choice.add([...lost, ...this.#starving(written)], "exclusive");
    // Transactions that each add a key to a range that all have read conflict without a key in common. They meet at the
    // start of the range.
    const isWrittenInto = ({ end, start }: WireRange): boolean =>
      start.length > 0 &&
      this.#lost.some((key) => keyInRange(key, start, end) && !names.has(mapKey(key))) &&
      written.some((key) => keyInRange(key, start, end));
    const ranges = reads?.ranges ?? [];
    choice.add(
      ranges.filter(isWrittenInto).map(({ start }) => start),
      "exclusive",
    );
    const isSecond = this.runs === 1;
    const isLostEnough = isSecond && !last.isPessimistic && latest !== undefined && this.#checksAboveSnapshot(latest);
    if (!isLostEnough) choice.add(written, "exclusive");
    if (reads === undefined || !(isCutShort || last.isSerializable)) return choice;
    if (isSecond) {
      const starving = this.#starving(reads.keys);
      // A shared lock needs a primary.
      if (starving.length > 0 && choice.exclusive.length === 0) choice.add(written.slice(0, 1), "exclusive");
      choice.add(starving, "shared");
      return choice;
    }
    const how = isCutShort ? "exclusive" : "shared";
    choice.add(this.#lost, how);
    choice.add(reads.keys, how);
    for (const range of ranges) choice.add(await this.#keysIn(range, choice.room, op), how);
    return choice;
  }

  #starving(keys: readonly Uint8Array[]): Uint8Array[] {
    const [{ lostAgainMs }, sinceMs] = [this.#context, this.#nowMs() - LATELY_MS];
    return keys.filter((key) => (lostAgainMs.get(mapKey(key)) ?? -Infinity) > sinceMs);
  }

  /**
   * Whether the store of `key` checks the unlocked keys of a retry for versions above its snapshot. TiKV and older
   * versions check above start_ts, so there each write during the wait would be a conflict.
   */
  #checksAboveSnapshot(key: Uint8Array): boolean {
    const route = leadingPart(this.#context, [key])?.route;
    return route !== undefined && this.#context.parts.sender.understands(route, "lock-read");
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

/**
 * Measures how long a transaction's function blocks the event loop. No heartbeat leaves meanwhile, so the locks of its
 * next attempt must live that long by themselves. Time that the function spends awaiting does not count: a longer TTL
 * also makes others wait longer for a client that has died.
 */
const TICK_MS = 250;
/** A lock has about half of its TTL left when a heartbeat is due, so this covers a stall of almost twice the length. */
const TTL_PER_STALL = 4;

class Stalls {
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
