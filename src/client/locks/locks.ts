/** The locks of one client: manages each from the wait to the release, and ends them when the client closes. */
import { logAssertion, numberFrom, optionsProblem } from "../../base/index.js";
import { mapKey, toNamedKey } from "../arguments.js";
import { ClientError, closedError, invalidArgument } from "../errors.js";
import { CALL_KINDS } from "../options/kinds.js";
import type { AcquireOptions, Lock } from "../options/lock.js";
import { UNDO_WAIT_MS } from "../options/txn.js";
import { NAMELESS, type Presence } from "../records/presence.js";
import type { TxnClientContext } from "../txn/context.js";
import type { Transactions } from "../txn/transactions.js";
import type { KeyLike } from "../types.js";
import { Watches } from "../watch/watches.js";
import { LockClaim, type Taken } from "./claim.js";
import { isPassing } from "./errors.js";
import { Holder } from "./holder.js";
import { LockLayout } from "./layout.js";
import { LocalWaiters } from "./local_waiters.js";
import { ObservedLeases } from "./observed_leases.js";
import { TTL_DEFAULT_SECONDS, TTL_MAX_SECONDS } from "./times.js";
import { Waiter } from "./waiter.js";

/** The encoding can double a name, and the keys must still fit. */
const NAME_BYTES_MAX = 1024;

/** Throws InvalidArgument. */
function toLockLayout(name: KeyLike): LockLayout {
  const bytes = toNamedKey("the lock's name", name);
  if (bytes.length > 0 && bytes.length <= NAME_BYTES_MAX) return new LockLayout(bytes);
  throw invalidArgument(`the lock's name has ${bytes.length} bytes, expected 1 to ${NAME_BYTES_MAX}`);
}

/** Throws InvalidArgument. */
function checkAcquireOptions(options: AcquireOptions): void {
  const problem = optionsProblem("options", options, {
    ttlSeconds: numberFrom(1, TTL_MAX_SECONDS),
    timeoutMs: numberFrom(0),
    signal: CALL_KINDS.signal,
  });
  if (problem !== undefined) throw invalidArgument(problem);
}

export class Locks {
  readonly #transactions: Transactions;
  readonly #context: TxnClientContext;
  /** Separate from the client's own watches, which are on raw pairs after connect(). */
  readonly #watches: Watches;
  readonly #presence: Presence;
  readonly #observedLeases = new ObservedLeases();
  /** The claims that wait, by the lock's name and in the order of their calls. */
  readonly #waiting = new Map<string, LocalWaiters<LockClaim>>();
  /** The claims that are waiting, holding or leaving, each with a function that ends it. */
  readonly #open = new Map<LockClaim, ((reason: ClientError) => void) | undefined>();
  /** Fires when the client is closing and the last claim has left. */
  readonly #drained = new AbortController();
  #closedBy: ClientError | undefined;

  constructor(transactions: Transactions, presence = NAMELESS) {
    this.#presence = presence;
    this.#transactions = transactions;
    this.#context = transactions.machinery.context;
    this.#watches = new Watches(transactions);
    const { closing } = this.#context;
    closing.addEventListener("abort", () => this.#endAll(closing.reason));
  }

  /** Whether close() has nothing to do. */
  get isIdle(): boolean {
    return this.#open.size === 0;
  }

  /** See Client.lock(). */
  async acquire(name: KeyLike, options: AcquireOptions): Promise<Lock> {
    const keys = toLockLayout(name);
    checkAcquireOptions(options);
    this.#checkOpen();
    if (this.#open.size >= this.#context.options.pendingMax) {
      const text = `this client holds or waits for ${this.#open.size} locks`;
      throw new ClientError("RUTILE:Client:TooManyPending", text);
    }
    const { signal, timeoutMs = Infinity, ttlSeconds = TTL_DEFAULT_SECONDS } = options;
    const localWaiters = this.#waiting.get(mapKey(keys.lease)) ?? new LocalWaiters();
    const claim = new LockClaim(this.#transactions, keys, ttlSeconds, this.#presence, localWaiters);
    try {
      const taken = await this.#wait(claim, localWaiters, timeoutMs, signal);
      this.#checkOpen();
      return this.#hold(claim, taken);
    } catch (error) {
      await this.#leave(claim, UNDO_WAIT_MS);
      throw error;
    }
  }

  /** Ends all waits and releases all locks. It waits at most closeTimeoutMs for the stores. */
  async close(): Promise<void> {
    const { options, parts } = this.#context;
    this.#endAll();
    if (!this.isIdle) await parts.time.sleep(options.closeTimeoutMs, [this.#drained.signal]);
  }

  async #wait(
    claim: LockClaim,
    localWaiters: LocalWaiters<LockClaim>,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<Taken> {
    const waiter = new Waiter(claim, this.#watches, this.#observedLeases);
    this.#open.set(claim, (reason) => waiter.end(reason));
    if (timeoutMs === 0) return waiter.wait(0, signal);
    const name = mapKey(claim.keys.lease);
    localWaiters.add(claim);
    this.#waiting.set(name, localWaiters);
    try {
      return await waiter.wait(timeoutMs, signal);
    } finally {
      localWaiters.delete(claim);
      if (localWaiters.isEmpty) this.#waiting.delete(name);
    }
  }

  #checkOpen(): void {
    if (this.#closedBy !== undefined) throw this.#closedBy;
  }

  #endAll(reason?: unknown): void {
    if (reason instanceof ClientError) this.#closedBy ??= reason;
    this.#closedBy ??= closedError();
    for (const end of [...this.#open.values()]) end?.(this.#closedBy);
  }

  #hold(claim: LockClaim, taken: Taken): Lock {
    const { options, parts } = this.#context;
    const holder = new Holder(claim, taken, parts.mode);
    let left: Promise<void> | undefined;
    const release = (why: string, cause?: unknown): Promise<void> => {
      // Start leaving first, so that a listener of the signal can close the client. No write is sent before the signal
      // has aborted.
      left ??= this.#leave(claim, options.closeTimeoutMs);
      holder.end(why, cause);
      return left;
    };
    const onEnded = (): void => {
      if (left === undefined) this.#forget(claim);
    };
    this.#open.set(claim, (reason) => void release("ended when its client was closed", reason));
    const { signal } = holder;
    if (signal.aborted) onEnded();
    signal.addEventListener("abort", onEnded);
    const lock: Lock = {
      token: taken.token,
      get signal() {
        return holder.signal;
      },
      release: () => release("was released"),
      [Symbol.asyncDispose]: () => lock.release(),
    };
    this.#transactions.guards.set(lock, holder);
    return lock;
  }

  /** Removes the keys of a claim. After `waitMs` it returns, and continues in the background. */
  #leave(claim: LockClaim, waitMs: number): Promise<void> {
    const left = new AbortController();
    this.#open.set(claim, undefined);
    void this.#keepLeaving(claim).then(() => {
      this.#forget(claim);
      left.abort(null);
    });
    return claim.time.sleep(waitMs, [left.signal]);
  }

  /** Retries until the lock's TTL has passed, after which waiters no longer need the release. Never rejects. */
  async #keepLeaving(claim: LockClaim): Promise<void> {
    const { closing, options } = this.#context;
    const untilMs = claim.time.nowMs() + claim.ttlSeconds * 1000;
    for (let failures = 0; !closing.aborted; failures++) {
      try {
        return await claim.leave(closing);
      } catch (error) {
        logAssertion(options.log, error);
        if (!isPassing(error) || claim.time.nowMs() >= untilMs) {
          return options.log.warn("a lock is left to expire", { lock: claim.keys.shown }, error);
        }
        await claim.pause(failures, closing);
      }
    }
  }

  #forget(claim: LockClaim): void {
    this.#open.delete(claim);
    if (this.#closedBy !== undefined && this.isIdle) this.#drained.abort(null);
  }
}
