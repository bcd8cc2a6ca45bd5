/** Since when a client has seen what others have written. It outlives calls, so that short waits add up. Pure. */
import { RecentMap } from "../../base/index.js";
import type { Lease } from "./layout.js";

/** Beyond it, what was not seen for the longest time is forgotten. That only lengthens a wait. */
const SIGHTINGS_MAX = 16_384;

export class Sightings {
  readonly #sinceMs = new RecentMap<string, number>(SIGHTINGS_MAX);

  /** Returns the time from which the holder of a lease, which was read before `nowMs`, has given it up. */
  endMs({ renewed, ttlSeconds }: Lease, nowMs: number): number {
    return this.#firstMs(renewed, nowMs) + ttlSeconds * 1000;
  }

  /** Returns since when the waiter of a ticket has been first in the line of a free lock. */
  firstSinceMs(ticket: string, nowMs: number): number {
    return this.#firstMs(`first: ${ticket}`, nowMs);
  }

  #firstMs(what: string, nowMs: number): number {
    const sinceMs = this.#sinceMs.get(what) ?? nowMs;
    this.#sinceMs.set(what, sinceMs);
    return sinceMs;
  }
}
