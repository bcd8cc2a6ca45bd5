/** Holds a lock: renews it, and gives it up by its own clock. Its timers do not keep the process alive. */

import { setMaxListeners } from "node:events";
import { AssertionError, equalBytes, utf8 } from "../../base/index.js";
import type { KeyMode } from "../key_mode.js";
import { atLeaseTime, leaseTimeOf } from "../lease_time.js";
import type { Guard } from "../txn/isolation/guard.js";
import type { LockClaim, Taken } from "./claim.js";
import { LockLostError } from "./errors.js";
import { renewalMs, retryMs, trustMs } from "./times.js";

export class Holder implements Guard {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly #claim: LockClaim;
  readonly #ended = new AbortController();
  #untilMs = 0;
  /** The error of the latest renewal, if it failed. */
  #failure: unknown;
  #cancelEnd: (() => void) | undefined;
  #cancelRenewal: (() => void) | undefined;

  constructor(claim: LockClaim, { sentMs, token }: Taken, mode: KeyMode) {
    this.key = mode.toWire(claim.keys.token);
    this.#claim = claim;
    this.value = utf8(`"${token}"`);
    setMaxListeners(0, this.#ended.signal);
    this.#trustFrom(sentMs);
  }

  /** Checks the clock, because after a stall of the process other code can run before the timer does. */
  get signal(): AbortSignal {
    if (leaseTimeOf(this.#claim.time) >= this.#untilMs) this.#runOut();
    return this.#ended.signal;
  }

  check(): void {
    this.signal.throwIfAborted();
  }

  confirm(found: Uint8Array | undefined): void {
    if (found === undefined || !equalBytes(found, this.value)) this.#onGone();
    this.check();
  }

  /** Stops the renewals and aborts the signal. */
  end(why: string, cause?: unknown): void {
    if (this.#ended.signal.aborted) return;
    this.#cancelEnd?.();
    this.#cancelRenewal?.();
    this.#ended.abort(new LockLostError(this.#claim.keys.shown, why, cause));
  }

  /** If the lease has also run out, reading `signal` reports that as the cause instead. */
  #onGone(): void {
    if (!this.signal.aborted) this.end("was taken by another holder, or its keys were deleted");
  }

  #runOut(): void {
    this.end(`was not renewed in time (ttlSeconds is ${this.#claim.ttlSeconds})`, this.#failure);
  }

  #trustFrom(sentMs: number): void {
    const { ttlSeconds } = this.#claim;
    this.#failure = undefined;
    this.#untilMs = sentMs + trustMs(ttlSeconds);
    this.#cancelEnd?.();
    this.#cancelEnd = this.#at(this.#untilMs, () => this.#runOut());
    this.#cancelRenewal = this.#at(sentMs + renewalMs(ttlSeconds), () => void this.#renew(0));
  }

  /** A renewal with an unknown outcome does not extend the lease, just like one that has failed. */
  async #renew(failures: number): Promise<void> {
    const { time, ttlSeconds } = this.#claim;
    try {
      const sentMs = await this.#claim.renew(this.signal);
      if (sentMs === undefined) this.#onGone();
      else if (!this.signal.aborted) this.#trustFrom(sentMs);
    } catch (error) {
      // Assertions: the lock is lost, with the error as the cause.
      if (error instanceof AssertionError) this.end("cannot be renewed", error);
      if (this.signal.aborted) return;
      this.#failure = error;
      const dueMs = leaseTimeOf(time) + retryMs(ttlSeconds, failures, time.random());
      this.#cancelRenewal = this.#at(dueMs, () => void this.#renew(failures + 1));
    }
  }

  #at(dueMs: number, callback: () => void): () => void {
    return atLeaseTime(this.#claim.time, dueMs, callback);
  }
}
