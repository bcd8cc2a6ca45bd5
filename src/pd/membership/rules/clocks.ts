/**
 * Detects clock skew. Pure.
 *
 * Timestamps follow the clock of the leading PD and never go back, so a clock that is ahead expires keys irreversibly.
 * The voters' median counts as right. Of two in the middle it is the earlier, which does less harm.
 */

/** Far above message latency, and above the skew of synchronized clocks. */
const CLOCK_GAP_MAX_MS = 10_000;

/** Returns how far `ms` is ahead of the voters' clocks, or behind them if negative; 0 if it is near. */
export function clockGapMs(ms: number, ofVoters: readonly number[]): number {
  const sorted = [...ofVoters].sort((a, b) => a - b);
  const gapMs = ms - (sorted[(sorted.length - 1) >> 1] ?? ms);
  return Math.abs(gapMs) > CLOCK_GAP_MAX_MS ? gapMs : 0;
}
