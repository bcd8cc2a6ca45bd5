/** The keys of the workload of sums. */

export const SUMS = ["sum0", "sum1", "sum2", "sum3", "sum4"] as const;
/** It sometimes holds a value that is no number. */
export const MIXED = SUMS[3];
/** It gets TTLs. */
export const EXPIRING = SUMS[4];
/** The prefix of the keys that are inserted. They lie above the sums. */
export const EVENTS = "tally";

export const SUM_SPLIT_KEYS = [...SUMS.slice(1), EVENTS];

/** A short run has too few calls for the cases of a cold key. So in some seeds the special keys are the hot ones. */
export function hotKey(seed: bigint): (typeof SUMS)[number] {
  return [SUMS[0], EXPIRING, EXPIRING, EXPIRING, MIXED, MIXED][Number(seed % 13n)] ?? SUMS[0];
}
