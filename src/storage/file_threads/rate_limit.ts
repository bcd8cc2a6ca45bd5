/** Keeps the bytes of several jobs together below a rate. */
import type { Clock, Timers } from "../../base/index.js";

/** A waiting job looks this often whether it must end. It is also how much unused time counts later. */
const STEP_MS = 100;

export class RateLimit {
  /** When the bytes that were granted so far are paid for. */
  private paidMs = Number.NEGATIVE_INFINITY;

  /** A rate of 0 is no limit. */
  constructor(
    private readonly bytesPerSecond: number,
    private readonly deps: { readonly clock: Clock; readonly timers: Timers },
  ) {}

  /** Resolves when so many bytes may pass, or as soon as `isOver`. */
  async take(bytes: number, isOver: () => boolean): Promise<void> {
    if (this.bytesPerSecond === 0) return;
    const { clock, timers } = this.deps;
    const fromMs = Math.max(this.paidMs, clock.monotonicMs() - STEP_MS);
    const costMs = (1000 * bytes) / this.bytesPerSecond;
    const untilMs = fromMs + costMs;
    this.paidMs = untilMs;
    while (clock.monotonicMs() < untilMs) {
      if (isOver()) {
        this.paidMs -= costMs;
        return;
      }
      const waitMs = Math.min(STEP_MS, untilMs - clock.monotonicMs());
      await new Promise<void>((resolve) => void timers.after(waitMs, resolve));
    }
  }
}
