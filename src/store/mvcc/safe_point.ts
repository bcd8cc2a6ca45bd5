/**
 * Refuses what GC makes impossible: below the safe point of a snapshot, versions that were visible
 * may be gone. Readers at a timestamp (point_getter.ts, kernel/points.ts, scanner/scanner.ts) and
 * the commands that begin transactions check this first.
 */
import type { GcTooEarly } from "./lock_check.js";
import type { MvccSnapshot } from "./snapshot.js";

/** Returns the error if the data at `ts` may be incomplete; undefined = it is complete. */
export function belowSafePoint({ gcSafePoint }: Pick<MvccSnapshot, "gcSafePoint">, ts: bigint): GcTooEarly | undefined {
  // At 0 nothing was ever committed, so nothing is missing.
  if (ts >= gcSafePoint || ts === 0n) return undefined;
  return { kind: "gcTooEarly", startTs: ts, gcSafePoint };
}
