/** Waits for a lock. Each waiter watches only what is just ahead of it, so a release wakes one of them. */

import { rethrowAssertion } from "../../base/index.js";
import { BYTES } from "../coding.js";
import { ClientError } from "../errors.js";
import { leaseTimeOf } from "../lease_time.js";
import { parsed } from "../records/recognize.js";
import { CommitUndeterminedError, isRetryable } from "../txn/errors.js";
import { beginWatch } from "../watch/watch.js";
import type { Watches } from "../watch/watches.js";
import type { LockClaim, Obstacle, Taken } from "./claim.js";
import { forCaller, isPassing } from "./errors.js";
import { CALLED } from "./layout.js";
import type { Sightings } from "./sightings.js";
import { LOOK_MS, renewalMs, trustMs } from "./times.js";

export class Waiter {
  readonly #claim: LockClaim;
  readonly #watches: Watches;
  readonly #sightings: Sightings;
  readonly #isFirst: () => boolean;
  readonly #ended = new AbortController();
  /** When the place in the line must be written again. */
  #placeDueMs = -Infinity;
  /** Of the latest attempt, if that has failed. */
  #failure: unknown;

  /** `isFirst`: whether no earlier call of this client waits for the same lock. */
  constructor(claim: LockClaim, watches: Watches, sightings: Sightings, isFirst: () => boolean) {
    this.#isFirst = isFirst;
    this.#claim = claim;
    this.#watches = watches;
    this.#sightings = sightings;
  }

  /** Makes wait() throw `reason`. */
  end(reason: ClientError): void {
    this.#ended.abort(reason);
  }

  /** Resolves once the lock is taken. After it has thrown, the claim must leave. */
  async wait(timeoutMs: number, signal: AbortSignal | undefined): Promise<Taken> {
    const { keys, time } = this.#claim;
    const onAbort = (): void => {
      const text = `the wait for the lock ${keys.shown} was aborted`;
      this.end(new ClientError("RUTILE:Client:Aborted", text, { cause: signal?.reason }));
    };
    const hasTimer = timeoutMs > 0 && timeoutMs < Infinity;
    const cancel = hasTimer ? time.after(timeoutMs, () => this.#timeOut()) : undefined;
    if (signal?.aborted) onAbort();
    signal?.addEventListener("abort", onAbort);
    try {
      return await this.#persist(timeoutMs > 0);
    } finally {
      cancel?.();
      signal?.removeEventListener("abort", onAbort);
    }
  }

  async #persist(mayWait: boolean): Promise<Taken> {
    const { signal } = this.#ended;
    for (let attempts = 0, failures = 0; ; attempts++) {
      try {
        signal.throwIfAborted();
        // One that has lost a race enters the line too, or quicker clients could win each time.
        const taken = await this.#attempt(mayWait, mayWait && attempts > 0);
        signal.throwIfAborted();
        if (taken !== undefined) return taken;
        failures = 0;
      } catch (error) {
        rethrowAssertion(error);
        signal.throwIfAborted();
        const isOpen = isRetryable(error) || error instanceof CommitUndeterminedError;
        if (!(mayWait ? isPassing(error) : isOpen)) throw forCaller(error, this.#claim.keys.shown);
        this.#failure = error;
        await this.#claim.pause(failures++, signal);
      }
    }
  }

  async #attempt(mayWait: boolean, isInLine: boolean): Promise<Taken | undefined> {
    const { time, ttlSeconds } = this.#claim;
    const { signal } = this.#ended;
    if (isInLine && time.nowMs() >= this.#placeDueMs) {
      await this.#claim.enter(signal);
      this.#placeDueMs = time.nowMs() + renewalMs(ttlSeconds);
    }
    const found = await this.#claim.take(this.#sightings, signal);
    this.#failure = undefined;
    if (found.kind === "taken") {
      // After a late answer the lease may be nearly over. The next attempt writes a new one.
      return leaseTimeOf(time) - found.sentMs < trustMs(ttlSeconds) / 2 ? found : undefined;
    }
    if (!mayWait) this.#timeOut();
    else if (isInLine && found.isPlaced) await this.#watch(found);
    else this.#placeDueMs = -Infinity;
    return undefined;
  }

  /** Returns when the obstacle may have gone, a lease is renewed, the roll is called, or the own place is due. */
  async #watch({ endMs, isDead, keys, kind, seenTs }: Obstacle): Promise<void> {
    const { time } = this.#claim;
    const options = { since: seenTs, signal: this.#ended.signal };
    const watch = beginWatch(this.#watches, BYTES, [keys, options]);
    const dueMs = Math.min(endMs, this.#placeDueMs);
    const lookLater = (): (() => void) =>
      time.after(Math.max(0, Math.min(dueMs - time.nowMs(), LOOK_MS)), () => {
        // A dead waiter passes no release on, and a dead holder writes nothing.
        const isWorthIt = kind === "waiter" ? this.#isFirst() : isDead();
        if (isWorthIt || time.nowMs() >= dueMs) void watch.return();
        else cancel = lookLater();
      });
    let cancel = lookLater();
    try {
      for await (const { value } of watch) {
        if (kind === "holder" || value === undefined || parsed(value as Uint8Array) === CALLED) return;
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
