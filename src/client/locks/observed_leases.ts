/** Since when a client has seen the leases of others. It outlives calls, so that short waits add up. Pure. */
import { RecentMap } from "../../base/index.js";
import type { Lease } from "./layout.js";

/** Beyond it, what was not seen for the longest time is forgotten. That only lengthens a wait. */
const LEASES_MAX = 16_384;

export class ObservedLeases {
  readonly #sinceMs = new RecentMap<string, number>(LEASES_MAX);

  /** Returns the time from which the holder of a lease, which was read before `nowMs`, has given it up. */
  endMs({ renewed, ttlSeconds }: Lease, nowMs: number): number {
    const sinceMs = this.#sinceMs.get(renewed) ?? nowMs;
    this.#sinceMs.set(renewed, sinceMs);
    return sinceMs + ttlSeconds * 1000;
  }
}
