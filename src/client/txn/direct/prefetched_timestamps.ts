/**
 * Timestamps that have come with the answers to direct writes, and that nobody else has. Each names one later write,
 * so that the client can ask for the fate of that write without a trip to PD before it. Pure.
 */
import { WINDOW_CALLS } from "../order/window.js";

/** An older one could be behind GC, where the fate of a write cannot be told. */
export const SPARE_AGE_MAX_MS = 60_000;

export class PrefetchedTimestamps {
  /** Oldest first. */
  readonly #kept: { readonly ts: bigint; readonly atMs: number }[] = [];

  add(ts: bigint, nowMs: number): void {
    if (this.#kept.push({ ts, atMs: nowMs }) > WINDOW_CALLS) this.#kept.shift();
  }

  /** Returns the newest, above which the fewest keys have been written. */
  take(nowMs: number): bigint | undefined {
    const spare = this.#kept.pop();
    if (spare === undefined || nowMs - spare.atMs < SPARE_AGE_MAX_MS) return spare?.ts;
    this.#kept.length = 0;
    return undefined;
  }
}
