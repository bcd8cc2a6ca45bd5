/**
 * Runs the single writes of a client: put, delete, batch, compareAndSwap, expire and increment. Start at `write`.
 *
 * A write holds a latch on each of its keys. So a client's writes to a key take effect in the order of their calls, and
 * never conflict with each other.
 *
 * Invariant: an attempt is repeated only if it is known not to be committed. Otherwise the caller gets
 * CommitUndetermined.
 */
import { mapKey } from "../../arguments.js";
import { ClientError, closedError } from "../../errors.js";
import type { BeginOptions } from "../../options/txn.js";
import { type Backoffer, beforeEnd } from "../../region/backoff.js";
import type { TxnClientContext } from "../context.js";
import { hasDirectCalls } from "../direct/routes.js";
import { CommitUndeterminedError, isRetryable } from "../errors.js";
import type { LockResolver } from "../lock/resolver.js";
import { OpenTransaction } from "../open_transaction.js";
import { checkPending, KeyLatches, type KeySpan } from "../order/latches.js";
import type { WindowEntry } from "../order/window.js";
import { type LockedStart, lockThenBegin } from "../retry/locked_start.js";

export interface Outcome<T> {
  readonly result: T;
  /** False if there is nothing to commit. */
  readonly isChanged: boolean;
}

/** One atomic write, with its two implementations. */
export interface SingleWrite<T> {
  /** It writes no other keys. */
  readonly keys: readonly Uint8Array[];
  /** The size of its values. */
  readonly bytes: number;
  /** Whether a call with this result has changed its keys. The default is true. */
  readonly hasWritten?: (result: T) => boolean;
  /** Lets the store do the whole write. Returns undefined if that has had no effect. Throws CommitUndetermined. */
  tryDirect(context: TxnClientContext, op: Backoffer): Promise<Outcome<T> | undefined>;
  /** Reads and writes in `txn`, without committing it. It is called once for each attempt. */
  runIn(txn: OpenTransaction): Promise<Outcome<T>>;
}

export type DirectOnly<T> = Omit<SingleWrite<T>, "runIn">;

/** A call that holds the latches of some keys, or waits for them. */
export interface LatchedCall {
  readonly options: BeginOptions;
  readonly op: Backoffer;
  /** Resolves when no earlier write of this client can change the keys any more; undefined if that is so already. */
  readonly ready: Promise<unknown> | undefined;
  release(): void;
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

  get isIdle(): boolean {
    return this.#latches.isIdle;
  }

  /** Takes the latch unless the caller has it as `held`, tries the direct call, and otherwise runs a transaction. */
  write<T>(write: SingleWrite<T>, options: BeginOptions, held?: LatchedCall): Promise<T> {
    return this.#write(write, options, held, (call, memory) => this.#runTransaction(write, call, memory));
  }

  /** Like write(), for a caller with its own transaction. Returns undefined if the direct call has had no effect. */
  tryWrite<T>(write: DirectOnly<T>, held: LatchedCall): Promise<T | undefined> {
    return this.#write<T | undefined>(write, held.options, held, async () => undefined);
  }

  async #write<T>(
    write: Omit<DirectOnly<T>, "hasWritten">,
    options: BeginOptions,
    held: LatchedCall | undefined,
    otherwise: (call: LatchedCall, memory: WindowEntry | undefined) => Promise<T>,
  ): Promise<T> {
    const context = this.#context;
    const call = held ?? this.latch(write.keys, options);
    const { op } = call;
    let memory: WindowEntry | undefined;
    let slot: WindowEntry | undefined;
    try {
      // Without a wait, the request leaves before this function returns its promise.
      if (call.ready) await call.ready;
      // It waits for room while it holds the latch, so that the writes of a key keep their order.
      memory = context.largeWrites.enter(op, write.bytes);
      if (memory?.ready) await memory.ready;
      slot = context.window.enter(op);
      if (slot.ready) await slot.ready;

      if (this.#mayTryDirect(call.options)) {
        try {
          const outcome = await write.tryDirect(context, op);
          if (outcome !== undefined) return outcome.result;
        } catch (error) {
          if (error instanceof CommitUndeterminedError) context.undetermined.add(error.startTs, write.keys, true);
          throw error;
        }
      }
      return await otherwise(call, memory);
    } finally {
      slot?.leave();
      memory?.leave();
      if (held === undefined) call.release();
    }
  }

  /** Queues a call for the latches of `span`, which it must release. Throws Closed or TooManyPending. */
  latch(span: KeySpan, given: BeginOptions): LatchedCall {
    // A copy: the caller may change its object while the write waits.
    const options = { ...given };
    const { parts, undetermined } = this.#context;
    const op = this.#context.newOp(options);
    this.admit(0);
    const entry = this.#latches.enter(span);
    const ready = entry.ready
      ? beforeEnd(op, parts.time, entry.ready).then(() => undetermined.fence(span, "all", op))
      : undetermined.fence(span, "all", op);
    return { options, op, ready, release: entry.leave };
  }

  /** Throws Closed, or TooManyPending if `waiting` writes are already the most that may wait. */
  admit(waiting: number): void {
    if (this.#isClosing) throw closedError();
    checkPending(waiting, this.#context.options.pendingMax);
  }

  /** Refuses new writes, and waits up to closeTimeoutMs for those in flight. */
  async close(): Promise<void> {
    this.#isClosing = true;
    if (this.isIdle) return;
    const { options, parts } = this.#context;
    const over = new AbortController();
    await Promise.race([this.#latches.idle(), parts.time.sleep(options.closeTimeoutMs, [over.signal])]);
    over.abort();
  }

  /** A direct call commits in one phase, and takes no lock. */
  #mayTryDirect({ onePc = this.#context.options.onePc, pessimistic }: BeginOptions): boolean {
    return onePc && !pessimistic && hasDirectCalls(this.#context);
  }

  /**
   * The first attempt is optimistic. After a conflict, the write locks its keys before it takes its snapshot
   * (retry/locked_start.ts), so it cannot conflict again.
   */
  async #runTransaction<T>(write: SingleWrite<T>, call: LatchedCall, memory: WindowEntry | undefined): Promise<T> {
    const [context, { keys }, { options }] = [this.#context, write, call];
    const op = call.op.fork();
    let lostReads: readonly Uint8Array[] = [];
    for (let locksFirst = options.pessimistic ?? false; ; locksFirst = true) {
      let txn: OpenTransaction | undefined;
      try {
        // See the invariant of order/large_writes.ts.
        if (locksFirst) memory?.leave();
        const start = locksFirst ? await this.#lock(keys, options, lostReads, op) : undefined;
        txn = await this.#begin(options, start, op);
        const { isChanged, result } = await write.runIn(txn);
        if (isChanged) await txn.commit({ timeoutMs: op.leftMs() }, !locksFirst);
        return result;
      } catch (error) {
        context.holders.explainWait(error, keys, context.parts.mode);
        if (!(error instanceof ClientError && isRetryable(error))) throw error;
        lostReads = txn?.firstReads ?? [];
        // Even a locked attempt can fail: locks are lost with their leader, and a value that was read may expire
        // before the commit.
        if (locksFirst) await op.wait("txnLockFast", error.withoutRemedy);
        else op.note(error.withoutRemedy);
      } finally {
        await txn?.rollback();
      }
    }
  }

  #lock(
    keys: readonly Uint8Array[],
    options: BeginOptions,
    reads: readonly Uint8Array[],
    op: Backoffer,
  ): Promise<LockedStart> {
    const distinct = [...new Map(keys.map((key) => [mapKey(key), key])).values()];
    const waitMs = options.lockWaitMs ?? Infinity;
    const wanted = { keys: distinct, reads, isPessimistic: false, waitMs };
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
