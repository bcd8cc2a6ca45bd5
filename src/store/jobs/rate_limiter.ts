/** Keeps the bytes of several jobs together below a rate. */
import { assert, type Clock, type Timers } from "../../base/index.js";

/** So much unused time counts later, which keeps the burst after a pause short. */
const BURST_MS = 100;
/** A job that waits in `take` looks this often whether it must end. */
const WATCH_MS = 100;

export class RateLimiter {
  /** When the bytes that were spent so far are paid for. */
  private paidMs = Number.NEGATIVE_INFINITY;

  /** A rate of 0 is no limit. */
  constructor(
    private readonly bytesPerSecond: number,
    private readonly deps: { readonly clock: Clock; readonly timers: Timers },
  ) {
    assert(bytesPerSecond >= 0, "a rate is not negative");
  }

  /** How long a job that pays afterwards must wait before its next step. */
  get waitMs(): number {
    return Math.max(0, Math.floor(this.paidMs - this.deps.clock.monotonicMs()));
  }

  /** Counts bytes that have passed. */
  spend(bytes: number): void {
    const fromMs = Math.max(this.paidMs, this.deps.clock.monotonicMs() - BURST_MS);
    this.paidMs = fromMs + this.costMs(bytes);
  }

  /** Pays in advance: resolves when so many bytes may pass, or as soon as `isOver`. */
  async take(bytes: number, isOver: () => boolean): Promise<void> {
    const { clock, timers } = this.deps;
    this.spend(bytes);
    const untilMs = this.paidMs;
    while (clock.monotonicMs() < untilMs) {
      if (isOver()) {
        this.paidMs -= this.costMs(bytes);
        return;
      }
      const waitMs = Math.min(WATCH_MS, untilMs - clock.monotonicMs());
      await new Promise<void>((resolve) => void timers.after(waitMs, resolve));
    }
  }

  private costMs(bytes: number): number {
    return this.bytesPerSecond === 0 ? 0 : (1000 * bytes) / this.bytesPerSecond;
  }
}
