/**
 * Limits how many calls the client of one connection may cancel: a burst, and a number per second.
 * It guards against rapid reset (CVE-2023-44487) in place of the limit of Node's HTTP/2 library, which
 * cuts the connection with all its calls (see `raiseResetLimit`). Pure.
 */

/** Half of that library's default, which also counts resets that cross an answer. */
const BURST_MAX = 500;
const RATE_MAX_PER_SECOND = 33;

export class ResetBudget {
  private readonly burst: number;
  private readonly ratePerSecond: number;
  private left: number;
  private refilledMs: number;

  constructor(burst: number, ratePerSecond: number, nowMs: number) {
    this.burst = Math.min(burst, BURST_MAX);
    this.ratePerSecond = Math.min(ratePerSecond, RATE_MAX_PER_SECOND);
    this.left = this.burst;
    this.refilledMs = nowMs;
  }

  /** Takes one reset; returns whether it was within the budget. */
  take(nowMs: number): boolean {
    const refill = ((nowMs - this.refilledMs) / 1000) * this.ratePerSecond;
    this.left = Math.min(this.burst, this.left + refill) - 1;
    this.refilledMs = nowMs;
    return this.left >= 0;
  }
}
