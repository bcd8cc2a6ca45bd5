/** Begins, runs and repeats transactions; behind every client that has them. */

import { setMaxListeners } from "node:events";
import { isDate } from "node:util/types";
import { FUNCTION, invalidValueText, problemOf } from "../../base/index.js";
import { composeTs, TS_MAX } from "../../format/codec/index.js";
import type { Coding, Form } from "../coding.js";
import type { ClientParts } from "../connect.js";
import { ClientError, invalidArgument, readOnlyError } from "../errors.js";
import { checkOptions, NO_EXPIRY, NO_RANGE, OF_SNAPSHOT, WITH_VALUES } from "../option_rules.js";
import type { Lock } from "../options/lock.js";
import {
  type BeginOptions,
  RETRIES_DEFAULT,
  type TransactionOptions,
  type TxnClientOptions,
} from "../options/txn.js";
import type { OperationOptions } from "../types.js";
import { TxnClientContext } from "./context.js";
import { isRetryable, WriteConflictError } from "./errors.js";
import { type Guard, splitGuard } from "./isolation/guard.js";
import { LockResolver } from "./lock/resolver.js";
import { OpenTransaction } from "./open_transaction.js";
import { explainFailure, type Suspect } from "./order/own_calls.js";
import { TxnPairs } from "./single/pairs.js";
import { Snapshot } from "./snapshot.js";
import { Transaction } from "./transaction.js";
import { ClientQueues, type Granted } from "./turns/reservation.js";
import { Turn } from "./turns/turn.js";

export class Transactions {
  /** The locks that the option `lock` accepts. */
  readonly guards = new WeakMap<Lock, Guard>();
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #queues: ClientQueues;
  readonly #closing = new AbortController();
  #closed: Promise<void> | undefined;

  constructor(parts: ClientParts, options: TxnClientOptions) {
    setMaxListeners(0, this.#closing.signal);
    this.#context = new TxnClientContext(parts, options, this.#closing.signal);
    this.#resolver = new LockResolver(this.#context);
    this.#queues = new ClientQueues(options.pendingMax);
  }

  /** What a watch needs for timestamps, reads and the locks of dead writers. */
  get machinery(): { readonly context: TxnClientContext; readonly resolver: LockResolver } {
    return { context: this.#context, resolver: this.#resolver };
  }

  /** For what would write later, and in the background. Throws ReadOnly. */
  checkWritable(): void {
    if (this.#context.options.isReadOnly) throw readOnlyError();
  }

  /** Returns a timestamp above all earlier ones. */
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
    const ts = isDate(time) && time.getTime() >= 0 ? composeTs(BigInt(time.getTime()), 0n) : time;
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
    // GC goes first: where it has passed the start of history, its error names the earliest point in time.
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

  /** Begins a transaction. */
  async begin<F extends Form>(coding: Coding<F>, given: BeginOptions): Promise<Transaction<F>> {
    const { guard, options } = splitGuard(given, this.guards);
    return new Transaction(await this.#open(options, guard), this.#context.parts, coding);
  }

  async #open(
    options: BeginOptions,
    guard?: Guard,
    turn?: Turn,
    granted?: Granted,
  ): Promise<OpenTransaction> {
    checkOptions(options, NO_EXPIRY, NO_RANGE, WITH_VALUES);
    if (this.#closed !== undefined)
      throw new ClientError("RUTILE:Client:Closed", "the client was closed");
    guard?.check();
    if (granted !== undefined) this.#context.onTimestamp(granted.ts);
    const startTs = granted?.ts ?? (await this.timestamp(options));
    return new OpenTransaction(startTs, options, this.#context, this.#resolver, {
      guard,
      turn,
      known: granted?.known,
    });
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
    const turn = new Turn(this.#context, this.#queues);
    const runAll = (): Promise<T> => this.#runAll(coding, work, options, guard, turn);
    const counts = () => ({
      "rutile.transaction.runs": turn.runs,
      "rutile.transaction.wait_ms": Math.round(turn.waitedMs),
    });
    return await (this.#context.parts.spans?.during("Transaction", runAll, counts) ?? runAll());
  }

  async #runAll<F extends Form, T>(
    coding: Coding<F>,
    work: (txn: Transaction<F>) => Promise<T>,
    options: TransactionOptions,
    guard: Guard | undefined,
    turn: Turn,
  ): Promise<T> {
    const retry = options.retry ?? RETRIES_DEFAULT;
    const { ownCalls, parts } = this.#context;
    let suspect: Suspect | undefined;
    let granted: Granted | undefined;
    let open: OpenTransaction | undefined;
    try {
      for (;;) {
        open = await this.#open(options, guard, retry > 0 ? turn : undefined, granted);
        turn.onRun(open);
        const txn = new Transaction(open, parts, coding);
        try {
          const result = await (suspect?.follow(txn.startTs, () => work(txn)) ?? work(txn));
          await (txn.state === "active" ? txn.commit() : open.awaitCommit());
          return result;
        } catch (error) {
          await txn.rollback();
          const key = error instanceof WriteConflictError && parts.mode.toWire(error.key);
          suspect = key ? ownCalls.suspect(key, suspect) : undefined;
          explainFailure(error, txn.startTs, suspect);
          if (key) turn.onLost(key);
          if (txn.state !== "rolledBack" || !isRetryable(error) || turn.runs > retry) throw error;
          granted = await this.#awaitTurn(turn, open, suspect, options);
        }
      }
    } finally {
      turn.end(open?.state === "committed");
    }
  }

  /** Waits between two runs. `suspect` is set if the first of them has lost on a key. */
  async #awaitTurn(
    turn: Turn,
    run: OpenTransaction,
    suspect: Suspect | undefined,
    options: OperationOptions,
  ): Promise<Granted | undefined> {
    const op = this.#context.newOp({ ...options, timeoutMs: Infinity });
    // No wait helps a function that is in its own way.
    if (suspect === undefined || suspect.isProven) turn.release();
    if (suspect?.isProven) return undefined;
    const granted = suspect && (await turn.next(run, op));
    if (granted === undefined && (suspect === undefined || turn.runs > 1)) await turn.pause(op);
    return granted;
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
}
