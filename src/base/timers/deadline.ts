/**
 * Time-outs for answers that arrive through sockets. When a process has stalled, Node runs the
 * timers that are due before it reads its sockets, so a plain timer reports a missing answer that
 * has been waiting all along. A deadline first lets the process read what has arrived.
 */

import { rethrowAssertion } from "../index.js";
import { firstFulfilled } from "./assertions.js";
import { monotonicMs, NODE_TIMERS, setImmediate } from "./real.js";
import { startTimer, type Timer } from "./timer.js";

/** Time for a few turns of the event loop: HTTP/2 hands an answer over in several steps. */
const GRACE_MIN_MS = 2;
const GRACE_MAX_MS = 500;

/** Returns how much longer to wait for an answer whose time-out was noticed `lateMs` too late. */
export function graceMs(lateMs: number): number {
  return Math.min(Math.max(lateMs, GRACE_MIN_MS), GRACE_MAX_MS);
}

class Deadline implements Timer {
  private timer: Timer;
  private lastTurn: NodeJS.Immediate | undefined;
  private isUnref = false;

  constructor(callback: () => void, delayMs: number) {
    const dueMs = monotonicMs() + delayMs;
    // An immediate runs after the sockets were read, even if the grace has passed in another stall.
    const afterReading = (): void => {
      this.lastTurn = setImmediate(callback);
    };
    this.timer = startTimer(() => {
      this.timer = startTimer(afterReading, graceMs(monotonicMs() - dueMs));
      if (this.isUnref) this.timer.unref();
    }, delayMs);
  }

  stop(): void {
    this.timer.stop();
    NODE_TIMERS.clearImmediate(this.lastTurn);
  }

  unref(): void {
    this.isUnref = true;
    this.timer.unref();
  }
}

/** Calls back once, after `delayMs` and after the process has read what arrived until then. */
export function startDeadline(callback: () => void, delayMs: number): Timer {
  return new Deadline(callback, delayMs);
}

/** Returns what `work` does, whose signal fires at such a deadline. */
export async function withDeadline<T>(delayMs: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const late = new AbortController();
  const deadline = startDeadline(() => late.abort(), delayMs);
  try {
    return await work(late.signal);
  } finally {
    deadline.stop();
  }
}

/** Asks all at once, and returns the first answer before such a deadline. Then the signal ends the others. */
export async function firstWithin<Item, T>(
  delayMs: number,
  items: readonly Item[],
  ask: (item: Item, signal: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  const over = new AbortController();
  const deadline = startDeadline(() => over.abort(), delayMs);
  try {
    return await firstFulfilled(items.map((it) => ask(it, over.signal))).catch(rethrowAssertion);
  } finally {
    deadline.stop();
    over.abort();
  }
}
