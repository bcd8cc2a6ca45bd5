/** Sums up the delays between writes and their events. */
import { hashOf, type Report } from "../harness.js";

/** The hash is that of the number of events, which all series of a row must agree on. */
export function delayReport(name: string, series: string, delaysMs: readonly number[]): Report {
  const sorted = Float64Array.from(delaysMs).sort();
  const at = (share: number): number => sorted[Math.floor(share * (sorted.length - 1))] ?? 0;
  const hash = hashOf(Buffer.from(`${sorted.length}`));
  const figures = { median: at(0.5), p99: at(0.99), samples: sorted.length };
  return { name, params: {}, series, unit: "ms", better: "lower", ...figures, hash };
}
