/** Waits for a lock. Each waiter watches only what is just ahead of it, so a release wakes one of them. */

import { equalBytes, rethrowAssertion } from "../../base/index.js";
import { offAbort, onAbort } from "../../base/timers/index.js";
import { BYTES } from "../coding.js";
import { ClientError } from "../errors.js";
import { leaseTimeOf } from "../lease_time.js";
import { CommitUndeterminedError, isRetryable } from "../txn/errors.js";
import { beginWatch, type Watch } from "../watch/watch.js";
import type { Watches } from "../watch/watches.js";
import type { LockClaim, Obstacle, Taken } from "./claim.js";
import { forCaller, isPassing } from "./errors.js";
import type { ObservedLeases } from "./observed_leases.js";
import { LOOK_MS, placeSeconds, renewalMs, trustMs } from "./times.js";

export class Waiter {
  readonly #claim: LockClaim;
  readonly #watches: Watches;
  readonly #observedLeases: ObservedLeases;
  readonly #ended = new AbortController();
  /** When the place in the line must be written again. Undefined until the first attempt has ended. */
  #placeDueMs: number | undefined;
  /** The error of the latest attempt, if it failed. */
  #failure: unknown;

  constructor(claim: LockClaim, watches: Watches, observedLeases: ObservedLeases) {
    this.#claim = claim;
    this.#watches = watches;
    this.#observedLeases = observedLeases;
  }

  /** Makes wait() throw `reason`. */
  end(reason: ClientError): void {
    this.#ended.abort(reason);
  }

  /** Resolves once the lock is taken. If it throws, the caller must make the claim leave. */
  async wait(timeoutMs: number, signal: AbortSignal | undefined): Promise<Taken> {
    const { keys, time } = this.#claim;
    const abort = (): void => {
      const text = `the wait for the lock ${keys.shown} was aborted`;
      this.end(new ClientError("RUTILE:Client:Aborted", text, { cause: signal?.reason }));
    };
    const hasTimer = timeoutMs > 0 && timeoutMs < Infinity;
    const cancel = hasTimer ? time.after(timeoutMs, () => this.#timeOut()) : undefined;
    if (signal?.aborted) abort();
    else if (signal) onAbort(signal, abort);
    try {
      return await this.#retryUntilTaken(timeoutMs > 0);
    } finally {
      cancel?.();
      if (signal) offAbort(signal, abort);
    }
  }

  async #retryUntilTaken(mayWait: boolean): Promise<Taken> {
    const { signal } = this.#ended;
    for (let failures = 0; ;) {
      try {
        await this.#claim.awaitTurn(signal);
        signal.throwIfAborted();
        const taken = await this.#attempt(mayWait);
        signal.throwIfAborted();
        if (taken !== undefined) return taken;
        failures = 0;
      } catch (error) {
        rethrowAssertion(error);
        signal.throwIfAborted();
        const isOpen = isRetryable(error) || error instanceof CommitUndeterminedError;
        if (!(mayWait ? isPassing(error) : isOpen)) throw forCaller(error, this.#claim.keys.shown);
        this.#failure = error;
        // After a conflict the call enters the line too. Otherwise faster clients could win every time.
        this.#placeDueMs ??= -Infinity;
        await this.#claim.pause(failures++, signal);
      }
    }
  }

  async #attempt(mayWait: boolean): Promise<Taken | undefined> {
    const { time, ttlSeconds } = this.#claim;
    const { signal } = this.#ended;
    const nextDueMs = (): number => time.nowMs() + renewalMs(placeSeconds(ttlSeconds));
    if (mayWait && time.nowMs() >= (this.#placeDueMs ?? Infinity)) {
      const dueMs = nextDueMs();
      await this.#claim.enter(signal);
      this.#placeDueMs = dueMs;
    }
    const found = await this.#claim.take(this.#observedLeases, signal);
    this.#failure = undefined;
    if (found.kind === "taken") {
      // After a late response the lease may be nearly over. The next attempt writes a new one.
      return leaseTimeOf(time) - found.sentMs < trustMs(ttlSeconds) / 2 ? found : undefined;
    }
    // If the first attempt finds its place, this client's previous call has just written it.
    this.#placeDueMs = found.isPlaced ? (this.#placeDueMs ?? nextDueMs()) : -Infinity;
    if (!mayWait) this.#timeOut();
    else if (found.isPlaced) await this.#watch(found, Math.min(found.endMs, this.#placeDueMs));
    return undefined;
  }

  /** Returns when the obstacle may have changed, and at `dueMs` at the latest. */
  async #watch({ isDead, keys, seenTs }: Obstacle, dueMs: number): Promise<void> {
    const { time } = this.#claim;
    const options = { since: seenTs, signal: this.#ended.signal };
    const watch = beginWatch(this.#watches, BYTES, [keys, options]) as Watch;
    const lookLater = (): (() => void) =>
      time.after(Math.max(0, Math.min(dueMs - time.nowMs(), LOOK_MS)), () => {
        if (isDead() || time.nowMs() >= dueMs) void watch.return();
        else cancel = lookLater();
      });
    let cancel = lookLater();
    try {
      // Only the renewal of a place writes the same value again.
      for await (const { previous, value } of watch) {
        if (previous === undefined || value === undefined || !equalBytes(previous, value)) return;
      }
    } finally {
      cancel();
    }
  }

  #timeOut(): void {
    const cause = this.#failure;
    const attempts = cause instanceof ClientError ? [cause.withoutRemedy] : [];
    const text = `the lock ${this.#claim.keys.shown} could not be taken within timeoutMs`;
    const remedy = "Try again later, or raise timeoutMs.";
    this.end(new ClientError("RUTILE:Client:Timeout", text, { attempts, cause, remedy }));
  }
}
