/** The times of a lock, all derived from its `ttlSeconds`. */

/** Leaves 71 s for a renewal. With stores that send no liveness beats, the loss of a host can stall a call for 40 s. */
export const TTL_DEFAULT_SECONDS = 90;
export const TTL_MAX_SECONDS = 86_400;

/**
 * The stored lease expires this long after its TTL, for callers that never wait long enough to observe a whole TTL
 * without a renewal. It must exceed any jump of PD's time, which is 30 s after a recovery.
 */
export const LEAP_MAX_SECONDS = 120;

/**
 * The longest that a dead waiter keeps its place. It leaves a living waiter 22 s for a renewal, which outlasts the
 * election of a leader, or several backoffs after ServerIsBusy.
 */
export const PLACE_MAX_SECONDS = 30;

/**
 * How long the front marker of a line lasts (waiting_line.ts). The first waiter's scan steps over the places that were
 * deleted within this time, and over all deleted places once the marker has expired.
 */
export const FRONT_SECONDS = 2;

/** How often a waiter checks whether the process that it waits for has ended. The check sends no request. */
export const LOOK_MS = 1000;

/** A holder trusts this fraction of its TTL. The rest allows for clock drift, and for timers that fire late. */
const TRUSTED_SHARE = 0.9;
const RENEWAL_MAX_MS = 10_000;

/** Returns how long a holder trusts a lease, counted from just before it sent it. */
export function trustMs(ttlSeconds: number): number {
  return ttlSeconds * 1000 * TRUSTED_SHARE;
}

/** Returns how long a place in the line lasts without a renewal. */
export function placeSeconds(ttlSeconds: number): number {
  return Math.min(ttlSeconds, PLACE_MAX_SECONDS);
}

/** Returns the time between two writes of a lease, or of a place in the line. */
export function renewalMs(ttlSeconds: number): number {
  return Math.min((ttlSeconds * 1000) / 4, RENEWAL_MAX_MS);
}

/** Returns the wait after a failure that follows `failures` others. */
export function retryMs(ttlSeconds: number, failures: number, random: number): number {
  return (Math.min(4 * 2 ** failures, ttlSeconds * 100, 1000) * (1 + random)) / 2;
}
