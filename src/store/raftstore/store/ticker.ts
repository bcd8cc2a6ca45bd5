/**
 * The tick of a store: calls back at intervals of monotonic time that are never shorter than
 * configured. A late tick delays the next ones; missed ticks are not made up.
 */
import type { Clock, Timers } from "../../../base/index.js";

export class Ticker {
  private readonly intervalMs: number;
  private readonly deps: { readonly clock: Clock; readonly timers: Timers };
  private readonly onTick: () => void;
  private cancel: (() => void) | undefined;
  private lastMs = 0;
  private longestMs = 0;

  constructor(intervalMs: number, deps: { readonly clock: Clock; readonly timers: Timers }, onTick: () => void) {
    this.intervalMs = intervalMs;
    this.deps = deps;
    this.onTick = onTick;
  }

  /** Has no effect while the ticks run. */
  start(): void {
    if (this.cancel !== undefined) return;
    this.lastMs = this.deps.clock.monotonicMs();
    this.arm(this.intervalMs);
  }

  stop(): void {
    this.cancel?.();
    this.cancel = undefined;
  }

  /** Returns the longest time between two ticks since the last call. */
  takeLongestMs(): number {
    const longestMs = this.longestMs;
    this.longestMs = 0;
    return longestMs;
  }

  private arm(delayMs: number): void {
    this.cancel = this.deps.timers.after(delayMs, () => this.fire());
  }

  private fire(): void {
    const nowMs = this.deps.clock.monotonicMs();
    const restMs = this.lastMs + this.intervalMs - nowMs;
    // The event loop's timers can fire a fraction of a millisecond early; ticks must not, because
    // leases rely on them.
    if (restMs > 0) {
      this.arm(Math.max(1, restMs));
      return;
    }
    this.longestMs = Math.max(this.longestMs, nowMs - this.lastMs);
    this.lastMs = nowMs;
    this.arm(this.intervalMs);
    this.onTick();
  }
}
