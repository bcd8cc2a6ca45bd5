/**
 * Physical time for timestamps, from the machine's two clocks. PURE.
 *
 * The wall clock may be set back (NTP, a machine that was resumed elsewhere). Physical time cannot
 * follow. It must not stand still until the wall clock has caught up either: the age of locks is
 * measured with it, so the locks of dead clients would block all others that long. It then follows
 * the monotonic clock, a tenth slower, until both meet again.
 *
 * A wall clock that is set forward is followed at once, as in PD: the monotonic clock stands still
 * while a machine is suspended.
 */
import { assert } from "../../base/index.js";

/** Share of the elapsed time that counts while physical time is ahead of the wall clock. */
export const PACE_AHEAD = 0.9;

/** Returns how long the wall clock needs to catch up with physical time that is `aheadMs` ahead. */
export function catchUpMs(aheadMs: number): number {
  return aheadMs / (1 - PACE_AHEAD);
}

export class PhysicalClock {
  private physicalMs: number;
  private monotonicMs: number;

  /** Starts at `physicalMs`, which earlier timestamps may require, at this monotonic time. */
  constructor(
    physicalMs: number,
    monotonicMs: number,
    private readonly paceAhead = PACE_AHEAD,
  ) {
    this.physicalMs = physicalMs;
    this.monotonicMs = monotonicMs;
  }

  /** Moves physical time forward to `ms`, whatever the wall clock shows. */
  raise(ms: number): void {
    this.physicalMs = Math.max(this.physicalMs, ms);
  }

  /** Returns physical time, with a fraction; it never goes back. */
  now(wallMs: number, monotonicMs: number): number {
    const passedMs = monotonicMs - this.monotonicMs;
    assert(passedMs >= 0, "the monotonic clock never goes back");
    this.monotonicMs = monotonicMs;
    this.physicalMs = Math.max(wallMs, this.physicalMs + passedMs * this.paceAhead);
    return this.physicalMs;
  }
}
