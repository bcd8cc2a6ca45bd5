/** Timers that fire when the test advances the time, in order. */
import type { Timers } from "../../../src/base/index.js";
import type { FakeClock } from "./fake_clock.js";

interface Waiting {
  readonly at: number;
  readonly callback: () => void;
}

export class FakeTimers implements Timers {
  /** Callbacks made so far. */
  fired = 0;
  private now = 0;
  private waiting: Waiting[] = [];

  /** `clock` is moved along. */
  constructor(private readonly clock?: Pick<FakeClock, "advance">) {}

  after(delayMs: number, callback: () => void): () => void {
    const waiting = { at: this.now + delayMs, callback };
    this.waiting.push(waiting);
    return () => {
      this.waiting = this.waiting.filter((timer) => timer !== waiting);
    };
  }

  /** Lets `ms` pass and fires what falls due, what is set meanwhile included. */
  advance(ms: number): void {
    const until = this.now + ms;
    for (let next = this.next(until); next !== undefined; next = this.next(until)) {
      this.move(next.at);
      this.waiting = this.waiting.filter((timer) => timer !== next);
      this.fired++;
      next.callback();
    }
    this.move(until);
  }

  /** The time until the next callback. */
  get nextInMs(): number {
    return (this.next(Infinity)?.at ?? Infinity) - this.now;
  }

  /** Fires everything that waits with no delay, until nothing does. */
  runAll(): void {
    this.advance(0);
  }

  private next(until: number): Waiting | undefined {
    let first: Waiting | undefined;
    for (const timer of this.waiting) {
      if (timer.at <= until && (first === undefined || timer.at < first.at)) first = timer;
    }
    return first;
  }

  private move(to: number): void {
    this.clock?.advance(to - this.now);
    this.now = to;
  }
}
