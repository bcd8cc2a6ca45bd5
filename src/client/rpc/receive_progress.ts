/**
 * Watches the bytes that arrive from one store, to distinguish a slow response from a missing one: gRPC reports only
 * whole messages, and a large message may take minutes over a slow link.
 */
import { monotonicMs, startDeadline, type Timer } from "../../base/timers/index.js";
import { LATE_CHECK_MS } from "../options/client.js";

/** The part of a socket that is used here. */
export interface ByteCounter {
  readonly bytesRead: number;
}

/** Fewer bytes are not counted as a part of a response: pings, window updates, headers. */
const PART_MIN_BYTES = 1024;
/** A response counts as stalled when nothing has arrived for this long. */
const STALL_MS = 5000;

export class ReceiveProgress {
  #socket: ByteCounter | undefined;
  /** Bytes that had arrived when the last response was complete. */
  #wholeBytes = 0;
  #seenBytes = 0;
  #seenMs = 0;

  /** Watches a new connection in place of the old one. */
  watch(socket: ByteCounter): void {
    this.#socket = socket;
    this.#wholeBytes = 0;
    this.#seenBytes = 0;
  }

  /** Records that a response is complete. */
  onResponse(): void {
    this.#wholeBytes = this.#socket?.bytesRead ?? 0;
  }

  /** Returns whether a response has arrived in part and more of it is still coming. */
  isReceiving(nowMs: number): boolean {
    const bytes = this.#socket?.bytesRead ?? 0;
    if (bytes > this.#seenBytes) {
      this.#seenBytes = bytes;
      this.#seenMs = nowMs;
    }
    return bytes - this.#wholeBytes >= PART_MIN_BYTES && nowMs - this.#seenMs < STALL_MS;
  }
}

/** Ends a unary call after its timeout, unless parts of its response are still arriving. */
export class UnaryDeadline {
  readonly #progress: ReceiveProgress;
  readonly #ending = new AbortController();
  readonly #caller: AbortSignal | undefined;
  #timer: Timer;
  #hasExpired = false;

  /** `caller`, when it fires, ends the call too. */
  constructor(progress: ReceiveProgress, timeoutMs: number, caller: AbortSignal | undefined) {
    this.#progress = progress;
    this.#caller = caller;
    this.#timer = startDeadline(this.#onTimer, timeoutMs);
    if (caller?.aborted === true) this.#ending.abort();
    else caller?.addEventListener("abort", this.abort, { once: true });
  }

  /** Fires when the call must end. */
  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  /** Whether the call was ended because its response did not arrive in time. */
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
    if (this.#progress.isReceiving(monotonicMs())) {
      this.#timer = startDeadline(this.#onTimer, LATE_CHECK_MS);
      return;
    }
    this.#hasExpired = true;
    this.abort();
  };
}
