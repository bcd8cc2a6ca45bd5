/**
 * Runs a single write of a client as a transaction of its own, until it is committed. The first attempt
 * is optimistic, and takes one timestamp and one request if the keys share a region. After a conflict the
 * write locks its keys and then takes its snapshot (retry/locked_start.ts), so it cannot lose again.
 *
 * The writes of one client hold a latch on each key. That keeps them in the order of their calls, and spares
 * them conflicts with each other.
 *
 * Invariant: an attempt is repeated only if it is known not to be committed. Otherwise the caller gets
 * CommitUndetermined.
 */
import { mapKey } from "../../arguments.js";
import { ClientError } from "../../errors.js";
import type { BeginOptions } from "../../options/txn.js";
import { type Backoffer, beforeEnd } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { CommitUndeterminedError, isRetryable } from "../errors.js";
import type { LockResolver } from "../lock/resolver.js";
import { OpenTransaction } from "../open_transaction.js";
import { checkPending, KeyLatches, type KeySpan, type QueuedCall } from "../order/latches.js";
import { onBegin, onEnd, onOwnWrite, onQueued } from "../order/own_calls.js";
import { type LockedStart, lockThenBegin } from "../retry/locked_start.js";

/** The result of a write's work. Unless `isChanged`, nothing is committed. */
export interface WorkResult<T> {
  readonly result: T;
  readonly isChanged: boolean;
}

/** Reads and writes in `txn`. It may run several times. */
export type WriteWork<T> = (txn: OpenTransaction) => Promise<WorkResult<T>>;

/**
 * Runs `work`, which writes no other keys than `keys`, and commits it; within `op`, if that is given. It calls
 * `beforeLocking` before it waits for locks.
 */
export type Commit = <T>(
  keys: readonly Uint8Array[],
  work: WriteWork<T>,
  shortcut?: Shortcut<T>,
  op?: Backoffer,
  beforeLocking?: () => void,
) => Promise<T>;

/** Has the effect of a work and its commit, without a transaction in the client. */
export type Shortcut<T> = (op: Backoffer) => Promise<Pick<WorkResult<T>, "result"> | undefined> | undefined;

interface SingleCommit {
  readonly keys: readonly Uint8Array[];
  readonly options: BeginOptions;
  readonly queued: QueuedCall;
  readonly beforeLocking: (() => void) | undefined;
}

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

  /**
   * Runs a write of one commit. `shortcut` is tried first, and returns undefined if it has written nothing. The write
   * waits for room for its `bytes` with its latches, so the writes of a key keep their order. If it has to lock its
   * keys, it gives the room up, and then commits like any transaction that holds locks.
   */
  run<T>(
    keys: readonly Uint8Array[],
    options: BeginOptions,
    work: WriteWork<T>,
    shortcut?: Shortcut<T>,
    bytes = 0,
  ): Promise<T> {
    const { largeWrites } = this.#context;
    return this.latched(keys, options, (commit, op) =>
      largeWrites.run(op, bytes, (leave) => commit(keys, work, shortcut, op, leave)),
    );
  }

  /** Runs a write of any number of commits within `span`; no other write of this client comes between them. */
  async latched<T>(
    span: KeySpan,
    given: BeginOptions,
    write: (commit: Commit, op: Backoffer) => Promise<T>,
    queued: QueuedCall = { span, ahead: undefined },
  ): Promise<T> {
    // A copy: the caller may change its object while the write waits.
    const options = { ...given };
    const callOp = this.#context.newOp(options);
    this.admit(0);
    void onOwnWrite(span);
    const { undetermined } = this.#context;
    const commit: Commit = (keys, work, shortcut, op = callOp, beforeLocking) =>
      this.#context.window.run(op, () => {
        const complete = () => this.#commit({ keys, options, queued, beforeLocking }, work, op.fork());
        if (options.pessimistic || !(options.onePc ?? this.#context.options.onePc)) return complete();
        return (
          shortcut?.(op)?.then(
            (done) => (done ? done.result : complete()),
            (error: unknown) => {
              if (error instanceof CommitUndeterminedError) undetermined.add(error.startTs, keys, true);
              throw error;
            },
          ) ?? complete()
        );
      });
    const run = (): Promise<T> => write(commit, callOp);
    const begun = onBegin();
    try {
      return await this.#latches.run(
        span,
        () => undetermined.fence(span, "all", callOp)?.then(run) ?? run(),
        (ready) => {
          onQueued(queued, this.#context.parts.time);
          return beforeEnd(callOp, this.#context.parts.time, ready);
        },
        queued,
      );
    } finally {
      onEnd(begun);
    }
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
    await Promise.race([this.#latches.idle(), parts.time.sleep(options.closeTimeoutMs, [over.signal])]);
    over.abort();
  }

  async #commit<T>(commit: SingleCommit, work: WriteWork<T>, op: Backoffer): Promise<T> {
    const [context, { keys, options }] = [this.#context, commit];
    let lostReads: readonly Uint8Array[] = [];
    for (let locksFirst = options.pessimistic ?? false; ; locksFirst = true) {
      let txn: OpenTransaction | undefined;
      try {
        const start = locksFirst ? await this.#lock(commit, lostReads, op) : undefined;
        txn = await this.#begin(options, start, op);
        const { isChanged, result } = await work(txn);
        if (isChanged) await txn.commit({ timeoutMs: op.leftMs() }, !locksFirst);
        return result;
      } catch (error) {
        context.holders.explainWait(error, keys, context.parts.mode);
        if (!(error instanceof ClientError && isRetryable(error))) throw error;
        lostReads = txn?.firstReads ?? [];
        // Locks are lost with their leader, and a value that was read may expire before the commit.
        if (locksFirst) await op.wait("txnLockFast", error.withoutRemedy);
        else op.note(error.withoutRemedy);
      } finally {
        await txn?.rollback();
      }
    }
  }

  #lock(commit: SingleCommit, reads: readonly Uint8Array[], op: Backoffer): Promise<LockedStart> {
    const { beforeLocking, keys, options, queued } = commit;
    beforeLocking?.();
    const exclusive = [...new Map(keys.map((key) => [mapKey(key), key])).values()];
    const waitMs = options.lockWaitMs ?? Infinity;
    const wanted = { exclusive, shared: [], reads, isPessimistic: false, waitMs, write: queued };
    return lockThenBegin(wanted, this.#context, this.#resolver, op);
  }

  async #begin(options: BeginOptions, start: LockedStart | undefined, op: Backoffer): Promise<OpenTransaction> {
    const startTs = start?.locks.forUpdateTs ?? (await this.#context.timestamp(op));
    // The write reads only keys that it writes, so serializable adds one thing: it does not commit after a value that
    // it has read has expired. Otherwise it could bring back a key that a get has already found gone.
    const own = {
      ...options,
      isolation: "serializable",
      pessimistic: false,
      timeoutMs: op.leftMs(),
    } as const;
    return new OpenTransaction(startTs, own, this.#context, this.#resolver, {
      mayRetry: true,
      start,
    });
  }
}
