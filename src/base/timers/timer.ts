/**
 * Node's timers for any delay. They take a signed 32-bit number of milliseconds: a delay above 24.8
 * days would fire after 1 ms, again and again if the callback starts the next round. This module
 * waits for a long delay in parts; an infinite delay never ends.
 *
 * All code that waits for a time that is not a constant must use it: test/tidy/timers_test.ts
 * checks that.
 */
import { assert } from "../index.js";
import { NODE_TIMERS } from "./real.js";

/** The longest delay that Node's own timers take, ms. */
export const TIMER_MAX_MS = 2 ** 31 - 1;

export interface Timer {
  /** Cancels the calls that have not happened yet. Stopping twice or too late has no effect. */
  stop(): void;
  /** Lets the process end although the timer runs. */
  unref(): void;
}

let runningCount = 0;

/** Returns how many timers of this module run. Node counts only those that keep the process alive. */
export function runningTimers(): number {
  return runningCount;
}

class PartedTimer implements Timer {
  private readonly callback: () => void;
  /** Between two calls; undefined for a single one. */
  private readonly periodMs: number | undefined;
  private node: NodeJS.Timeout;
  /** Milliseconds left after the running part. */
  private leftMs = 0;
  private isUnref = false;
  private isRunning = true;

  constructor(callback: () => void, delayMs: number, periodMs: number | undefined) {
    assert(!Number.isNaN(delayMs), "a timer has a delay");
    this.callback = callback;
    this.periodMs = periodMs;
    this.node = this.begin(delayMs);
    runningCount++;
  }

  stop(): void {
    NODE_TIMERS.clearTimeout(this.node);
    if (this.isRunning) runningCount--;
    this.isRunning = false;
  }

  unref(): void {
    this.isUnref = true;
    this.node.unref();
  }

  private begin(delayMs: number): NodeJS.Timeout {
    const partMs = Math.min(delayMs, TIMER_MAX_MS);
    this.leftMs = delayMs - partMs;
    const node = NODE_TIMERS.setTimeout(this.onPart, partMs);
    if (this.isUnref) node.unref();
    return node;
  }

  private readonly onPart = (): void => {
    if (this.leftMs > 0) {
      this.node = this.begin(this.leftMs);
      return;
    }
    if (this.periodMs === undefined) this.stop();
    else this.node = this.begin(this.periodMs);
    this.callback();
  };
}

/** Calls back once, after `delayMs`. */
export function startTimer(callback: () => void, delayMs: number): Timer {
  return new PartedTimer(callback, delayMs, undefined);
}

/** Calls back after each `periodMs`, until it is stopped. */
export function startInterval(callback: () => void, periodMs: number): Timer {
  return new PartedTimer(callback, periodMs, periodMs);
}

/** Resolves after `delayMs`. */
export function sleep(delayMs: number): Promise<void> {
  return new Promise((resolve) => void startTimer(resolve, delayMs));
}
