/** A client's lease time (base/clock.ts), and timers that go by it. */
import type { ClientTime } from "./ports.js";

/** Timers stand still with a suspended machine, so whoever holds a lease looks at the time this often. */
export const LEASE_LOOK_MS = 1000;

/** As often for work that is merely due at some time. */
export const DUE_LOOK_MS = 10_000;

export function leaseTimeOf(time: ClientTime): number {
  return time.nowMs() + (time.suspendedMs?.() ?? 0);
}

/** Calls back once the lease time is `dueMs`, without keeping the process alive. Returns what cancels it. */
export function atLeaseTime(time: ClientTime, dueMs: number, callback: () => void): () => void {
  const look = (): (() => void) => {
    const leftMs = Math.max(0, dueMs - leaseTimeOf(time));
    if (leftMs <= LEASE_LOOK_MS) return time.after(leftMs, callback, true);
    return time.after(LEASE_LOOK_MS, () => (cancel = look()), true);
  };
  let cancel = look();
  return () => cancel();
}
