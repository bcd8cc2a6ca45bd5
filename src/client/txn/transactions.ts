/** Begins, runs and repeats transactions; behind every client that has them. */

import { setMaxListeners } from "node:events";
import { isDate } from "node:util/types";
import { equalBytes, FUNCTION, invalidValueText, problemOf } from "../../base/index.js";
import { composeTs, TS_MAX } from "../../format/codec/index.js";
import type { Coding, Form } from "../coding.js";
import type { ClientParts } from "../connect.js";
import { ClientError, invalidArgument } from "../errors.js";
import { checkOptions, NO_EXPIRY, NO_RANGE, OF_SNAPSHOT, WITH_VALUES } from "../option_rules.js";
import type { Lock } from "../options/lock.js";
import {
  type BeginOptions,
  RETRIES_DEFAULT,
  type TransactionOptions,
  type TxnClientOptions,
} from "../options/txn.js";
import { BACKOFFS, backoffMs } from "../region/backoff.js";
import type { OperationOptions } from "../types.js";
import { TxnClientContext } from "./context.js";
import { isRetryable, WriteConflictError } from "./errors.js";
import { type Guard, splitGuard } from "./isolation/guard.js";
import { LockResolver } from "./lock/resolver.js";
import { OpenTransaction } from "./open_transaction.js";
import { HotKeys } from "./order/hot_keys.js";
import { explainFailure, type Suspect } from "./order/own_calls.js";
import { TxnPairs } from "./single/pairs.js";
import { Snapshot } from "./snapshot.js";
import { Transaction } from "./transaction.js";

export class Transactions {
  /** The locks that the option `lock` accepts. */
  readonly guards = new WeakMap<Lock, Guard>();
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #hotKeys: HotKeys;
  readonly #closing = new AbortController();
  #closed: Promise<void> | undefined;

  constructor(parts: ClientParts, options: TxnClientOptions) {
    setMaxListeners(0, this.#closing.signal);
    this.#context = new TxnClientContext(parts, options, this.#closing.signal);
    this.#resolver = new LockResolver(this.#context);
    this.#hotKeys = new HotKeys(options.pendingMax, parts.time);
  }

  /** What a watch needs for timestamps, reads and the locks of dead writers. */
  get machinery(): { readonly context: TxnClientContext; readonly resolver: LockResolver } {
    return { context: this.#context, resolver: this.#resolver };
  }

  /** Returns a timestamp above all earlier ones. */
  async timestamp(options: OperationOptions): Promise<bigint> {
    checkOptions(options);
    return this.#context.timestamp(this.#context.newOp(options));
  }

  /** Returns a snapshot at `ts`, by default at a fresh timestamp. Throws GcTooEarly. */
  async snapshot<F extends Form>(
    coding: Coding<F>,
    moment: bigint | Date | undefined,
    options: OperationOptions,
  ): Promise<Snapshot<F>> {
    const ts =
      isDate(moment) && moment.getTime() >= 0 ? composeTs(BigInt(moment.getTime()), 0n) : moment;
    if (ts !== undefined && (typeof ts !== "bigint" || ts < 0n || ts > TS_MAX)) {
      throw invalidArgument(
        invalidValueText("the timestamp", ts, "a bigint, as timestamp() returns, or a Date"),
      );
    }
    checkOptions(options, OF_SNAPSHOT, NO_RANGE, WITH_VALUES);
    const at = ts ?? (await this.timestamp(options));
    // The largest timestamp stands for the present, and leaves no trace in a store.
    if (at !== ts || at === TS_MAX) return Snapshot.at(at, this.#context, this.#resolver, coding);
    const op = this.#context.newOp(options);
    await this.#context.reach(at, op);
    // GC goes first: where it has passed the start of history, its error names the earliest moment.
    const snapshot = await Snapshot.at(at, this.#context, this.#resolver, coding);
    try {
      // At 0 every store is empty.
      if (at !== 0n) await this.#context.history.check(at, op, isDate(moment));
      return snapshot;
    } catch (error) {
      snapshot.close();
      throw error;
    }
  }

  /** Begins a transaction. */
  async begin<F extends Form>(coding: Coding<F>, given: BeginOptions): Promise<Transaction<F>> {
    const { guard, options } = splitGuard(given, this.guards);
    return new Transaction(await this.#open(options, guard), this.#context.parts, coding);
  }

  async #open(options: BeginOptions, guard?: Guard, hotKeys?: HotKeys): Promise<OpenTransaction> {
    checkOptions(options, NO_EXPIRY, NO_RANGE, WITH_VALUES);
    if (this.#closed !== undefined)
      throw new ClientError("RUTILE:Client:Closed", "the client was closed");
    guard?.check();
    const startTs = await this.timestamp(options);
    return new OpenTransaction(startTs, options, this.#context, this.#resolver, hotKeys, guard);
  }

  /** Runs `work` in a transaction and commits it; see TxnClient.transaction(). */
  async run<F extends Form, T>(
    coding: Coding<F>,
    work: (txn: Transaction<F>) => Promise<T>,
    given: TransactionOptions,
  ): Promise<T> {
    const problem = problemOf("the work", work, FUNCTION);
    if (problem !== undefined) throw invalidArgument(problem);
    const { guard, options } = splitGuard(given, this.guards);
    checkOptions(options);
    const retry = options.retry ?? RETRIES_DEFAULT;
    const { parts } = this.#context;
    let latch: { readonly key: Uint8Array; readonly end: () => void } | undefined;
    let suspect: Suspect | undefined;
    try {
      for (let count = 0; ; count++) {
        const beganMs = parts.time.nowMs();
        const open = await this.#open(
          options,
          guard,
          count === 0 && retry > 0 ? this.#hotKeys : undefined,
        );
        const txn = new Transaction(open, parts, coding);
        try {
          const result = await (suspect?.follow(txn.startTs, () => work(txn)) ?? work(txn));
          await (txn.state === "active" ? txn.commit() : open.awaitCommit());
          return result;
        } catch (error) {
          await txn.rollback();
          const key = error instanceof WriteConflictError && parts.mode.toWire(error.key);
          suspect = key ? this.#context.ownCalls.suspect(key, suspect) : undefined;
          explainFailure(error, txn.startTs, suspect);
          if (txn.state !== "rolledBack" || !isRetryable(error) || count >= retry) throw error;
          // No pause helps a function that is in its own way.
          if (suspect?.isProven) continue;
          const runMs = parts.time.nowMs() - beganMs;
          // The queue keeps apart the transactions of this client, and the pause those of others.
          if (!key || count > 0) await this.#pause(count, options);
          if (!key || (latch !== undefined && equalBytes(latch.key, key))) continue;
          latch?.end();
          const op = this.#context.newOp({ ...options, timeoutMs: Infinity });
          latch = { key, end: await this.#hotKeys.take(key, runMs, op) };
        }
      }
    } finally {
      latch?.end();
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
    const open = await this.#open({ isolation: "snapshot", signal });
    try {
      const result = await work(new Transaction(open, this.#context.parts, coding));
      await open.commit({}, true);
      return result;
    } finally {
      await open.rollback();
    }
  }

  /** Returns what makes the single calls of a client transactions of their own. */
  newPairs(): TxnPairs {
    return new TxnPairs(this.#context, this.#resolver);
  }

  /** Makes pending and later operations throw `reason`. */
  abort(reason: ClientError): void {
    this.#closing.abort(reason);
  }

  /**
   * Waits for running commits and their background work, at most closeTimeoutMs; then pending
   * operations throw. Connections stay open.
   */
  close(): Promise<void> {
    this.#closed ??= this.#finish();
    return this.#closed;
  }

  async #finish(): Promise<void> {
    const { background, commits, gcHold, options, parts } = this.#context;
    const untilMs = parts.time.nowMs() + options.closeTimeoutMs;
    await commits.close(options.closeTimeoutMs, parts.time);
    await background.drain(Math.max(0, untilMs - parts.time.nowMs()));
    await gcHold.close();
    this.#closing.abort();
  }

  /**
   * Waits before another run, longer each time, so that colliding transactions do not collide
   * again.
   */
  async #pause(count: number, operation: OperationOptions): Promise<void> {
    const ms = backoffMs(BACKOFFS.txnLockFast, count, this.#context.parts.time.random());
    await this.#context.sleep(ms, this.#context.newOp(operation));
  }
}
