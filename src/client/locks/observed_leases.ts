/**
 * Records when this client first saw each lease of another holder. It outlives calls, so that short waits add up. Pure.
 */
import { RecentMap } from "../../base/index.js";
import type { Lease } from "./layout.js";

/** Beyond this number, the least recently seen lease is forgotten. That only lengthens a wait. */
const LEASES_MAX = 16_384;

export class ObservedLeases {
  readonly #sinceMs = new RecentMap<string, number>(LEASES_MAX);

  /**
   * Returns the time by which the holder has given up `lease`, unless it renews. The lease must have been read before
   * `nowMs`.
   */
  endMs({ renewed, ttlSeconds }: Lease, nowMs: number): number {
    const sinceMs = this.#sinceMs.get(renewed) ?? nowMs;
    this.#sinceMs.set(renewed, sinceMs);
    return sinceMs + ttlSeconds * 1000;
  }
}
