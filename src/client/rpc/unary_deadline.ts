/** Ends a unary call after its time-out, unless parts of its answer are still arriving. */
import { monotonicMs, startDeadline, type Timer } from "../../base/timers/index.js";
import { LATE_CHECK_MS } from "../options/client.js";
import type { Arrivals } from "./arrivals.js";

export class UnaryDeadline {
  readonly #arrivals: Arrivals;
  readonly #ending = new AbortController();
  readonly #caller: AbortSignal | undefined;
  #timer: Timer;
  #hasExpired = false;

  /** `caller`, when it fires, ends the call too. */
  constructor(arrivals: Arrivals, timeoutMs: number, caller: AbortSignal | undefined) {
    this.#arrivals = arrivals;
    this.#caller = caller;
    this.#timer = startDeadline(this.#onTimer, timeoutMs);
    if (caller?.aborted === true) this.#ending.abort();
    else caller?.addEventListener("abort", this.abort, { once: true });
  }

  /** Fires when the call must end. */
  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  /** Whether the call was ended because its answer did not arrive in time. */
  get hasExpired(): boolean {
    return this.#hasExpired;
  }

  /** Releases timer and listener after the call has ended. */
  stop(): void {
    this.#timer.stop();
    this.#caller?.removeEventListener("abort", this.abort);
  }

  /** Ends the call. */
  readonly abort = (): void => this.#ending.abort();

  readonly #onTimer = (): void => {
    if (this.#arrivals.isUnderWay(monotonicMs())) {
      this.#timer = startDeadline(this.#onTimer, LATE_CHECK_MS);
      return;
    }
    this.#hasExpired = true;
    this.abort();
  };
}
