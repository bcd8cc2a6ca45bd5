/**
 * Virtual time for a cluster in this process and its clients. The wall clock stands still until the
 * test moves it. PD's timestamps follow each move, but they also go on by themselves, a tenth slower than
 * real time (pd/tso/physical_clock.ts). So give lifetimes that must not end a wide margin.
 */
import type { ClientTime } from "../../../src/client/ports.js";
import { REAL_TIME } from "../../../src/client/real_time.js";

const STEP_MS = 500;
const PACE_MS = 10;

export class HeldClock {
  private readonly startMs = Date.now();
  private passedMs = 0;

  /** For the option of a Cluster. */
  readonly nowMs = (): number => this.startMs + this.passedMs;

  /** Clients see every advance too. Their pauses between attempts pass by themselves. */
  readonly clientTime: ClientTime = {
    ...REAL_TIME,
    nowMs: () => REAL_TIME.nowMs() + this.passedMs,
  };

  advance(ms: number): void {
    this.passedMs += ms;
  }

  /** Lets time pass until `waiting` has settled: for what waits until locks expire. */
  async runUntil<T>(waiting: Promise<T>): Promise<T> {
    const running = setInterval(() => this.advance(STEP_MS), PACE_MS);
    try {
      return await waiting;
    } finally {
      clearInterval(running);
    }
  }
}
