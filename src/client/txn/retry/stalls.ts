/**
 * Measures how long a transaction's function blocks the event loop. No heartbeat leaves meanwhile, so the locks of its
 * next attempt must live that long by themselves. Time that the function spends awaiting does not count: a longer TTL
 * also makes others wait longer for a client that has died.
 */
import type { ClientTime } from "../../ports.js";

const TICK_MS = 250;
/** A lock has about half of its TTL left when a heartbeat is due, so this covers a stall of almost twice the length. */
const TTL_PER_STALL = 4;

export class Stalls {
  readonly #time: ClientTime;
  #longestMs = 0;

  constructor(time: ClientTime) {
    this.#time = time;
  }

  /** The TTL with which locks outlast the stalls that were measured. */
  get ttlMs(): number {
    return TTL_PER_STALL * this.#longestMs;
  }

  /** Measures until the returned function is called. */
  watch(): () => void {
    let lastMs = this.#time.nowMs();
    const note = (): void => {
      const nowMs = this.#time.nowMs();
      this.#longestMs = Math.max(this.#longestMs, nowMs - lastMs);
      lastMs = nowMs;
    };
    const tick = (): void => {
      note();
      cancel = this.#time.after(TICK_MS, tick, true);
    };
    let cancel = this.#time.after(TICK_MS, tick, true);
    return () => {
      note();
      cancel();
    };
  }
}
