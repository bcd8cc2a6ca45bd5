/** The keys of the workload of sums. */

/** The first is the hot one. */
export const SUMS = ["sum0", "sum1", "sum2", "sum3", "sum4"] as const;
export const HOT = SUMS[0];
/** It sometimes holds a value that is no number. */
export const MIXED = SUMS[3];
/** It gets TTLs. */
export const EXPIRING = SUMS[4];
/** The prefix of the keys that are inserted. They lie above the sums. */
export const EVENTS = "tally";

export const SUM_SPLIT_KEYS = [...SUMS.slice(1), EVENTS];
