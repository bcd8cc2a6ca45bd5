/**
 * Unused timestamps that arrive with the responses to direct writes. Each becomes the start_ts of one later write, so
 * the client can look up that write's outcome without having asked PD first. Pure.
 */
import { WINDOW_CALLS } from "../order/window.js";

/** An older timestamp could be below the GC safe point, where the outcome of a write is unknown. */
export const SPARE_AGE_MAX_MS = 60_000;

export class PrefetchedTimestamps {
  /** Oldest first. */
  readonly #kept: { readonly ts: bigint; readonly atMs: number }[] = [];

  add(ts: bigint, nowMs: number): void {
    if (this.#kept.push({ ts, atMs: nowMs }) > WINDOW_CALLS) this.#kept.shift();
  }

  /** Returns the newest one, because the fewest keys have been written since. */
  take(nowMs: number): bigint | undefined {
    const spare = this.#kept.pop();
    if (spare === undefined || nowMs - spare.atMs < SPARE_AGE_MAX_MS) return spare?.ts;
    this.#kept.length = 0;
    return undefined;
  }
}
