/**
 * Whose wall clock is wrong. Pure.
 *
 * Timestamps follow the clock of the leading PD and never go back, so a clock that is ahead lets keys expire
 * for good. The voters' median counts as right. Of two in the middle it is the earlier, which does less harm.
 */

/** Far more than a message takes, and than clocks differ that are kept in time. */
const CLOCK_GAP_MAX_MS = 10_000;

/** Returns how far `ms` is ahead of the voters' clocks, or behind them if negative; 0 if it is near. */
export function clockGapMs(ms: number, ofVoters: readonly number[]): number {
  const sorted = [...ofVoters].sort((a, b) => a - b);
  const gapMs = ms - (sorted[(sorted.length - 1) >> 1] ?? ms);
  return Math.abs(gapMs) > CLOCK_GAP_MAX_MS ? gapMs : 0;
}
