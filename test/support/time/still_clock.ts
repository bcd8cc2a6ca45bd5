/** For tests that look at PD just before or after a span of time has passed. */
import type { Clock } from "../../../src/base/index.js";

/** A clock that only the test moves, so that a slow machine uses up none of a span. */
export class StillClock implements Clock {
  /** Of the wall clock alone. */
  offsetMs = 0;
  /** Of both clocks; only grows. */
  passedMs = 0;
  private readonly startMs = Date.now();
  private readonly monotonicStartMs = Math.ceil(performance.now());

  nowMs(): number {
    return this.startMs + this.offsetMs + this.passedMs;
  }

  monotonicMs(): number {
    return this.monotonicStartMs + this.passedMs;
  }
}
