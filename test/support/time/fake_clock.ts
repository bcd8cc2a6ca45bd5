/** A clock that only the test moves. */
import type { Clock } from "../../../src/base/index.js";

export class FakeClock implements Clock {
  /** Moves the wall clock alone. */
  offsetMs = 0;
  private ms = 0;

  /** `startMs`: wall-clock milliseconds at the start. */
  constructor(private readonly startMs = 1_700_000_000_000) {}

  advance(ms: number): void {
    this.ms += ms;
  }

  nowMs(): number {
    return this.startMs + this.offsetMs + this.ms;
  }

  monotonicMs(): number {
    return this.ms;
  }

  turnMs(): number {
    return this.monotonicMs();
  }
}
