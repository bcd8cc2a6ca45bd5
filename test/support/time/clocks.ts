/** Clocks for tests: the machine's, and one whose wall time the test moves. */
import type { Clock } from "../../../src/base/index.js";

export const REAL_CLOCK: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
};

/** Real time plus offsets that the test changes: jumps of the wall clock, and time that passes. */
export class JumpingClock implements Clock {
  /** Of the wall clock alone. */
  offsetMs = 0;
  /** Of both clocks; only grows. */
  passedMs = 0;

  nowMs(): number {
    return Date.now() + this.offsetMs + this.passedMs;
  }

  monotonicMs(): number {
    return performance.now() + this.passedMs;
  }
}
