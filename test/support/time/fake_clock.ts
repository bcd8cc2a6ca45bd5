/** A clock that only the test moves. */
import { type Clock, SuspensionMeter } from "../../../src/base/index.js";

export class FakeClock implements Clock {
  /** Moves the wall clock alone. */
  offsetMs = 0;
  private ms = 0;
  private readonly meter: SuspensionMeter;

  /** `startMs`: wall-clock milliseconds at the start. */
  constructor(private readonly startMs = 1_700_000_000_000) {
    this.meter = new SuspensionMeter(this);
  }

  advance(ms: number): void {
    this.ms += ms;
  }

  nowMs(): number {
    return this.startMs + this.offsetMs + this.ms;
  }

  monotonicMs(): number {
    return this.ms;
  }

  suspendedMs(): number {
    return this.meter.read();
  }

  turnMs(): number {
    return this.monotonicMs();
  }
}
