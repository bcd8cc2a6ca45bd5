/** Begins, runs and retries the transactions of a client. */

import { setMaxListeners } from "node:events";
import { isDate } from "node:util/types";
import { FUNCTION, invalidValueText, problemOf, rethrowAssertion } from "../../base/index.js";
import { composeTsUnchecked, TS_MAX } from "../../format/codec/index.js";
import { EXEMPT } from "../admission.js";
import { BYTES, type Coding, type Form } from "../coding.js";
import type { ClientParts } from "../connect.js";
import { type ClientError, closedError, invalidArgument, readOnlyError } from "../errors.js";
import type { Lock } from "../options/lock.js";
import { checkOptions, NO_EXPIRY, NO_RANGE, OF_SNAPSHOT, takes, WITH_VALUES } from "../options/rules.js";
import type { BeginOptions, TransactionOptions, TxnClientOptions } from "../options/txn.js";
import type { Backoffer } from "../region/backoff.js";
import type { OperationOptions } from "../types.js";
import { TxnClientContext } from "./context.js";
import { type Guard, splitGuard } from "./isolation/guard.js";
import { LockResolver } from "./lock/resolver.js";
import { type Opening, OpenTransaction } from "./open_transaction.js";
import type { LockedStart } from "./retry/locked_start.js";
import { Retries } from "./retry/retries.js";
import { TxnPairs } from "./single/pairs.js";
import { Snapshot } from "./snapshot.js";
import { innerOf, Transaction } from "./transaction.js";

const BEGIN_NAMES = takes("isolation", "pessimistic", "lock", "lockWaitMs", "asyncCommit", "onePc", "assertions");
const RUN_NAMES = takes("retry");

export class Transactions {
  /** The locks that the option `lock` accepts. */
  readonly guards = new WeakMap<Lock, Guard>();
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #closing = new AbortController();
  #closed: Promise<void> | undefined;

  constructor(parts: ClientParts, options: TxnClientOptions) {
    setMaxListeners(0, this.#closing.signal);
    this.#context = new TxnClientContext(parts, options, this.#closing.signal);
    this.#resolver = new LockResolver(this.#context);
  }

  /** What a watch needs for timestamps, reads and the locks of dead writers. */
  get machinery(): { readonly context: TxnClientContext; readonly resolver: LockResolver } {
    return { context: this.#context, resolver: this.#resolver };
  }

  /** Throws ReadOnly now, for a caller whose writes would otherwise fail later, in the background. */
  checkWritable(): void {
    if (this.#context.options.isReadOnly) throw readOnlyError();
  }

  /** Returns a timestamp that is greater than all earlier timestamps. */
  async timestamp(options: OperationOptions): Promise<bigint> {
    checkOptions(options);
    return this.#context.timestamp(this.#context.newOp(options));
  }

  /** Returns a snapshot at `ts`, by default at a fresh timestamp. Throws GcTooEarly. */
  async snapshot<F extends Form>(
    coding: Coding<F>,
    time: bigint | Date | undefined,
    options: OperationOptions,
  ): Promise<Snapshot<F>> {
    const ts = isDate(time) && time.getTime() >= 0 ? composeTsUnchecked(BigInt(time.getTime()), 0n) : time;
    if (ts !== undefined && (typeof ts !== "bigint" || ts < 0n || ts > TS_MAX)) {
      throw invalidArgument(invalidValueText("the timestamp", time, "a bigint, as returned by timestamp(), or a Date"));
    }
    checkOptions(options, OF_SNAPSHOT, NO_RANGE, WITH_VALUES);
    // TS_MAX means the latest state. A read at it does not raise a store's max_ts.
    if (ts === undefined || ts === TS_MAX)
      return Snapshot.at(ts ?? (await this.timestamp(options)), this.#context, this.#resolver, coding);
    const op = this.#context.newOp(options);
    await this.#context.reach(ts, op);
    const at = isDate(time) ? await this.#lastOfMillisecond(ts, op) : ts;
    // Check GC first: if it has passed the start of history, its error names the earliest readable time.
    const snapshot = await Snapshot.at(at, this.#context, this.#resolver, coding);
    try {
      // At 0 every store is empty.
      if (at !== 0n) await this.#context.history.check(at, op, isDate(time));
      return snapshot;
    } catch (error) {
      snapshot.close();
      throw error;
    }
  }

  /**
   * Returns the last timestamp so far of the millisecond that begins with `ts`. It does not wait for the end of that
   * millisecond, because the clock of a test may stand still in it.
   */
  async #lastOfMillisecond(ts: bigint, op: Backoffer): Promise<bigint> {
    const lastTs = ts + composeTsUnchecked(1n, 0n) - 1n;
    const nowTs = await this.#context.timestamp(op);
    return nowTs < lastTs ? nowTs : lastTs;
  }

  /** Begins a transaction. */
  async begin<F extends Form>(coding: Coding<F>, given: BeginOptions): Promise<Transaction<F>> {
    const { guard, options } = splitGuard(given, this.guards);
    return new Transaction(
      await this.#open(options, { guard, isManual: true, call: "a transaction of begin()" }),
      this.#context.parts,
      coding,
    );
  }

  async #open(options: BeginOptions, opening: Opening = {}): Promise<OpenTransaction> {
    const { guard, start } = opening;
    try {
      checkOptions(options, BEGIN_NAMES, NO_EXPIRY, NO_RANGE, WITH_VALUES);
      if (this.#closed !== undefined) throw closedError();
      guard?.check();
    } catch (error) {
      await start?.locks.release();
      throw error;
    }
    const startTs = start?.locks.forUpdateTs ?? (await this.timestamp(options));
    return new OpenTransaction(startTs, options, this.#context, this.#resolver, opening);
  }

  /** Runs `work` in a transaction and commits it; see Client.transaction(). */
  async run<F extends Form, T>(
    coding: Coding<F>,
    work: (txn: Transaction<F>) => Promise<T>,
    given: TransactionOptions,
    { admission, call }: Pick<Opening, "admission" | "call"> = {},
  ): Promise<T> {
    const problem = problemOf("the work", work, FUNCTION);
    if (problem !== undefined) throw invalidArgument(problem);
    const { guard, options } = splitGuard(given, this.guards);
    checkOptions(options, BEGIN_NAMES, RUN_NAMES);
    const retries = new Retries(options, this.#context, this.#resolver);
    const runAll = (): Promise<T> => this.#runAll(coding, work, options, { admission, call, guard }, retries);
    const counts = () => ({
      "rutile.transaction.runs": retries.runs,
      "rutile.transaction.wait_ms": Math.round(retries.waitedMs),
    });
    return await (this.#context.parts.spans?.during("Transaction", runAll, counts) ?? runAll());
  }

  /** Like run(), for a caller that has a span of its own, and whose options are checked. */
  runUntraced<T>(work: (open: OpenTransaction) => Promise<T>, options: TransactionOptions, call?: string): Promise<T> {
    const { parts } = this.#context;
    const retries = new Retries(options, this.#context, this.#resolver);
    const untraced = parts.spans ? { ...parts, spans: undefined } : parts;
    return this.#runAll(BYTES, (txn) => work(innerOf(txn)), options, { call }, retries, untraced);
  }

  async #runAll<F extends Form, T>(
    coding: Coding<F>,
    work: (txn: Transaction<F>) => Promise<T>,
    options: TransactionOptions,
    opening: Opening,
    retries: Retries,
    parts = this.#context.parts,
  ): Promise<T> {
    let start: LockedStart | undefined;
    let open: OpenTransaction | undefined;
    try {
      for (;;) {
        open = await this.#open(options, { ...opening, mayRetry: retries.willLock, start });
        const txn = new Transaction(open, parts, coding);
        try {
          const result = await retries.follow(open, () => work(txn));
          await (txn.state === "active" ? txn.commit() : open.awaitCommit());
          if (open.deferredConflict) throw open.deferredConflict;
          return result;
        } catch (error) {
          await txn.rollback();
          rethrowAssertion(error);
          start = await retries.next(open, error);
        }
      }
    } finally {
      retries.end(open?.state === "committed");
    }
  }

  /**
   * Runs `work` once and commits it, without queueing behind the other commits of the client. It is for
   * small transactions that have a deadline; the caller bounds their number.
   */
  async runAhead<F extends Form, T>(
    coding: Coding<F>,
    signal: AbortSignal,
    work: (txn: Transaction<F>) => Promise<T>,
  ): Promise<T> {
    const open = await this.#open({ isolation: "snapshot", signal }, { admission: EXEMPT });
    try {
      const result = await work(new Transaction(open, this.#context.parts, coding));
      await open.commit({}, true);
      return result;
    } finally {
      await open.rollback();
    }
  }

  /** Returns the PairAccess that runs each single call of a client as its own transaction. */
  newPairs(): TxnPairs {
    return new TxnPairs(this.#context, this.#resolver);
  }

  /** Makes pending and later operations throw `reason`. */
  abort(reason: ClientError): void {
    this.#closing.abort(reason);
  }

  /**
   * Releases the locks of open transactions, and waits at most closeTimeoutMs for the commits in flight and the
   * background work. Then pending operations throw. Connections stay open.
   */
  close(): Promise<void> {
    this.#closed ??= this.#finish();
    return this.#closed;
  }

  async #finish(): Promise<void> {
    const { background, commits, gcHold, holders, options, parts } = this.#context;
    const untilMs = parts.time.nowMs() + options.closeTimeoutMs;
    const committed = commits.close(options.closeTimeoutMs, parts.time);
    // The commits in flight may be waiting for these locks.
    holders.close();
    await committed;
    await background.drain(Math.max(0, untilMs - parts.time.nowMs()));
    await gcHold.close();
    this.#closing.abort();
  }
}
