/**
 * A client's lease time (base/clock.ts), which is monotonic time that includes suspensions of the machine, and timers
 * that follow it.
 */
import type { ClientTime } from "./ports.js";

/** Timers stop while the machine is suspended, so the holder of a lease checks the time at this interval. */
export const LEASE_LOOK_MS = 1000;

/** The same interval for work that is merely due at some time. */
export const DUE_LOOK_MS = 10_000;

export function leaseTimeOf(time: ClientTime): number {
  return time.nowMs() + (time.suspendedMs?.() ?? 0);
}

/**
 * Calls back when the lease time reaches `dueMs`, without keeping the process alive. Returns a function that cancels
 * it.
 */
export function atLeaseTime(time: ClientTime, dueMs: number, callback: () => void): () => void {
  const look = (): (() => void) => {
    const leftMs = Math.max(0, dueMs - leaseTimeOf(time));
    if (leftMs <= LEASE_LOOK_MS) return time.after(leftMs, callback, true);
    return time.after(LEASE_LOOK_MS, () => (cancel = look()), true);
  };
  let cancel = look();
  return () => cancel();
}
