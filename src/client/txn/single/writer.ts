/**
 * Runs a single write of a client as a transaction of its own, until it is committed. The first attempt
 * is optimistic, and takes one timestamp and one request if the keys share a region. After a conflict the
 * write locks its keys first and waits for them in the store's queue, so it cannot lose for ever.
 *
 * The writes of one client hold a latch on each key. That keeps them in the order of their calls, and spares
 * them conflicts with each other.
 *
 * Invariant: an attempt is repeated only if it is known not to be committed. Otherwise the caller gets
 * CommitUndetermined.
 */
import { compareBytes } from "../../../base/index.js";
import { ClientError } from "../../errors.js";
import type { BeginOptions } from "../../options/txn.js";
import { type Backoffer, beforeEnd } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { CommitUndeterminedError, isRetryable } from "../errors.js";
import type { LockResolver } from "../lock/resolver.js";
import { OpenTransaction } from "../open_transaction.js";
import { checkPending, KeyLatches, type KeySpan } from "../order/latches.js";

/** The result of a write's work. Unless `isChanged`, nothing is committed. */
export interface Worked<T> {
  readonly result: T;
  readonly isChanged: boolean;
}

/** Reads and writes in `txn`, whose keys are locked if it is pessimistic. It may run several times. */
export type WriteWork<T> = (txn: OpenTransaction) => Promise<Worked<T>>;

/** Runs `work`, which writes no other keys than `keys`, and commits it; within `op`, if that is given. */
export type Commit = <T>(
  keys: readonly Uint8Array[],
  work: WriteWork<T>,
  shortcut?: Shortcut<T>,
  op?: Backoffer,
) => Promise<T>;

/** Has the effect of a work and its commit, without a transaction in the client. */
export type Shortcut<T> = (
  op: Backoffer,
) => Promise<Pick<Worked<T>, "result"> | undefined> | undefined;

export class SingleWriter {
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #latches: KeyLatches;
  #isClosing = false;

  constructor(context: TxnClientContext, resolver: LockResolver) {
    this.#context = context;
    this.#resolver = resolver;
    this.#latches = new KeyLatches(context.options.pendingMax);
  }

  /** Runs a write of one commit. `shortcut` is tried first, and returns undefined if it has written nothing. */
  run<T>(
    keys: readonly Uint8Array[],
    options: BeginOptions,
    work: WriteWork<T>,
    shortcut?: Shortcut<T>,
  ): Promise<T> {
    return this.latched(keys, options, (commit) => commit(keys, work, shortcut));
  }

  /** Runs a write of any number of commits within `span`; no other write of this client comes between them. */
  async latched<T>(
    span: KeySpan,
    given: BeginOptions,
    write: (commit: Commit, op: Backoffer) => Promise<T>,
  ): Promise<T> {
    // A copy: the caller may change its object while the write waits.
    const options = { ...given };
    const callOp = this.#context.newOp(options);
    this.admit(0);
    if (this.#context.ownCalls.hasSuspects) this.#context.ownCalls.onWrite(span);
    const { undetermined } = this.#context;
    const commit: Commit = (keys, work, shortcut, op = callOp) =>
      this.#context.window.run(op, () => {
        const complete = () => this.#commit(keys, options, work, op.fork());
        if (options.pessimistic || !(options.onePc ?? this.#context.options.onePc))
          return complete();
        const onFailure = (error: unknown): never => {
          if (error instanceof CommitUndeterminedError) undetermined.add(error.startTs, keys, true);
          throw error;
        };
        return (
          shortcut?.(op)?.then((done) => (done ? done.result : complete()), onFailure) ?? complete()
        );
      });
    const run = (): Promise<T> => write(commit, callOp);
    return this.#latches.run(
      span,
      () => undetermined.fence(span, "all", callOp)?.then(run) ?? run(),
      (ready) => beforeEnd(callOp, this.#context.parts.time, ready),
    );
  }

  /** Throws Closed, or TooManyPending if no write may join `waiting` others. */
  admit(waiting: number): void {
    if (this.#isClosing) throw new ClientError("RUTILE:Client:Closed", "the client was closed");
    checkPending(waiting, this.#context.options.pendingMax);
  }

  /** Refuses new writes, and waits for those that have begun, at most closeTimeoutMs. */
  async close(): Promise<void> {
    this.#isClosing = true;
    if (this.#latches.isIdle) return;
    const { options, parts } = this.#context;
    const over = new AbortController();
    await Promise.race([
      this.#latches.idle(),
      parts.time.sleep(options.closeTimeoutMs, [over.signal]),
    ]);
    over.abort();
  }

  async #commit<T>(
    keys: readonly Uint8Array[],
    options: BeginOptions,
    work: WriteWork<T>,
    op: Backoffer,
  ): Promise<T> {
    for (let pessimistic = options.pessimistic ?? false; ; pessimistic = true) {
      try {
        return await this.#attempt(keys, { ...options, pessimistic }, work, op);
      } catch (error) {
        this.#context.ownCalls.explainWait(error, keys, this.#context.parts.mode);
        if (!isRetryable(error)) throw error;
        const reason = (error as ClientError).withoutRemedy;
        // Locks lose too, in a deadlock; the pause lets the other transaction get ahead.
        if (pessimistic) await op.wait("txnLockFast", reason);
        else op.note(reason);
      }
    }
  }

  async #attempt<T>(
    keys: readonly Uint8Array[],
    options: BeginOptions,
    work: WriteWork<T>,
    op: Backoffer,
  ): Promise<T> {
    op.check();
    const startTs = await this.#context.timestamp(op);
    const timeoutMs = op.leftMs();
    const lockWaitMs = options.lockWaitMs ?? timeoutMs;
    const own = { ...options, isolation: "snapshot", timeoutMs, lockWaitMs } as const;
    const txn = new OpenTransaction(startTs, own, this.#context, this.#resolver);
    try {
      // In key order, so that single writes seldom deadlock each other.
      if (txn.isPessimistic) await txn.lockKeys(keys.toSorted(compareBytes), {});
      const { isChanged, result } = await work(txn);
      if (isChanged) await txn.commit({ timeoutMs: op.leftMs() }, !txn.isPessimistic);
      return result;
    } finally {
      await txn.rollback();
    }
  }
}
