/**
 * Keeps the primary lock of a long transaction alive. A lock's TTL counts from start_ts, so each heartbeat asks for the
 * elapsed time plus the time for which the lock should survive the death of its client.
 */

import { offAbort, onAbort } from "../../../base/timers/index.js";
import { fromBigInt, fromMs } from "../../../format/pb/index.js";
import { STORE_WAIT_MS } from "../../options/txn.js";
import type { TxnClientContext } from "../context.js";

export class Heartbeat {
  readonly #context: TxnClientContext;
  readonly #startTs: bigint;
  readonly #elapsedMs: () => number;
  readonly #ttlMs: number;
  #primary: Uint8Array | undefined;
  #cancel: (() => void) | undefined;
  #isStopped = false;

  constructor(
    context: TxnClientContext,
    startTs: bigint,
    elapsedMs: () => number,
    ttlMs = context.options.managedTtlMs,
  ) {
    this.#ttlMs = ttlMs;
    this.#context = context;
    this.#startTs = startTs;
    this.#elapsedMs = elapsedMs;
  }

  /** Sends the first heartbeat after `firstMs`. Has no effect when called again or after stop(). */
  start(primary: Uint8Array, firstMs = this.#intervalMs): void {
    if (this.#primary !== undefined || this.#isStopped || this.#context.closing.aborted) return;
    this.#primary = primary;
    onAbort(this.#context.closing, this.#onClosing);
    this.#schedule(firstMs);
  }

  /** Stops the heartbeats permanently. A heartbeat in flight does no harm. */
  stop(): void {
    this.#isStopped = true;
    this.#primary = undefined;
    this.#cancel?.();
    this.#cancel = undefined;
    offAbort(this.#context.closing, this.#onClosing);
  }

  /**
   * A lock request may have spent STORE_WAIT_MS of its TTL in a queue. The first heartbeat comes within half of the
   * rest.
   */
  get #intervalMs(): number {
    return Math.max(this.#ttlMs - STORE_WAIT_MS, this.#ttlMs / 2) / 2;
  }

  readonly #onClosing = (): void => this.stop();

  #schedule(ms: number): void {
    const beat = (): void => {
      const primary = this.#primary;
      if (primary === undefined) return;
      void this.#context.background.run("heartbeat", () => this.#send(primary));
    };
    this.#cancel = this.#context.parts.time.after(ms, beat, true);
  }

  async #send(primary: Uint8Array): Promise<void> {
    const { lifetimeMaxMs, managedTtlMs } = this.#context.options;
    const elapsedMs = this.#elapsedMs();
    if (elapsedMs > lifetimeMaxMs) {
      this.stop();
      return;
    }
    try {
      const op = this.#context.newOp({ timeoutMs: managedTtlMs });
      const body = {
        primaryLock: primary,
        startVersion: fromBigInt(this.#startTs),
        adviseLockTtl: fromMs(elapsedMs + this.#ttlMs),
      };
      // A key error means that the lock does not exist yet, or no longer exists. The commit finds out which.
      await this.#context.parts.sender.sendTo(primary, "TxnHeartBeat", body, op);
    } finally {
      if (this.#primary !== undefined) this.#schedule(this.#intervalMs);
    }
  }
}
