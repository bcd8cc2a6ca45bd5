/**
 * Limits on how long somebody else may stay silent. While this process stalls, it neither sends nor
 * reads, so the silence is its own fault and must not count against the other side. These limits
 * therefore run in steps, each with a timer of its own: a stall of any length uses up one step.
 */
import { realTimers } from "./real_timers.js";
import { startTimer, type Timer } from "./timer.js";

/** The number of steps in a limit. */
export const AWAKE_STEPS = 8;

/** Calls back once, after this process has been running for `delayMs`. */
export function startAwakeTimer(callback: () => void, delayMs: number): Pick<Timer, "stop"> {
  let stepsLeft = AWAKE_STEPS;
  const onStep = (): void => {
    if (--stepsLeft === 0) callback();
    else timer = startTimer(onStep, delayMs / AWAKE_STEPS);
  };
  let timer = startTimer(onStep, delayMs / AWAKE_STEPS);
  return { stop: () => timer.stop() };
}

/**
 * The same limit for many items, with one timer for all. An item expires at most one step later
 * than its limit, and never earlier.
 */
export class AwakeTimeouts<T> {
  /** The step at which each item expires. Insertion order is the order of expiry. */
  private readonly due = new Map<T, number>();
  private step = 0;
  private cancelTimer: (() => void) | undefined;

  /** `onExpired` may start the item again. */
  constructor(
    private readonly timeoutMs: number,
    private readonly onExpired: (item: T) => void,
    private readonly timers = realTimers,
  ) {}

  /** Starts the limit of an item that has none running. */
  start(item: T): void {
    // The step that is under way has partly passed, so it does not count.
    this.due.set(item, this.step + AWAKE_STEPS + (this.cancelTimer === undefined ? 0 : 1));
    this.arm();
  }

  cancel(item: T): void {
    this.due.delete(item);
  }

  cancelAll(): void {
    this.due.clear();
    this.cancelTimer?.();
    this.cancelTimer = undefined;
  }

  private arm(): void {
    this.cancelTimer ??= this.timers.after(this.timeoutMs / AWAKE_STEPS, () => this.onStep());
  }

  private onStep(): void {
    this.cancelTimer = undefined;
    this.step++;
    for (const [item, step] of this.due) {
      if (step > this.step) break;
      this.due.delete(item);
      this.onExpired(item);
    }
    if (this.due.size > 0) this.arm();
  }
}
