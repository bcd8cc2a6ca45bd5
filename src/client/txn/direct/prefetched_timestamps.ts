/**
 * Unused timestamps that arrive with the responses to direct writes. Each becomes the start_ts of one later write, so
 * the client can look up that write's outcome without having asked PD first. Pure.
 */
import { WINDOW_CALLS } from "../order/window.js";

/** An older timestamp could be below the GC safe point, where the outcome of a write is unknown. */
export const PREFETCHED_AGE_MAX_MS = 60_000;

export class PrefetchedTimestamps {
  /** Oldest first. */
  readonly #kept: { readonly ts: bigint; readonly atMs: number }[] = [];

  add(ts: bigint, nowMs: number): void {
    if (this.#kept.push({ ts, atMs: nowMs }) > WINDOW_CALLS) this.#kept.shift();
  }

  /** Returns the newest one, because the fewest keys have been written since. */
  take(nowMs: number): bigint | undefined {
    const newest = this.#kept.pop();
    if (newest === undefined || nowMs - newest.atMs < PREFETCHED_AGE_MAX_MS) return newest?.ts;
    this.#kept.length = 0;
    return undefined;
  }
}
