/** Timestamps as people read them. */
import { LOGICAL_BITS } from "../../base/index.js";

/** Returns the time of a timestamp in ISO 8601; undefined for 0 and for none. */
export function timeOf(ts: bigint): string | undefined {
  const date = new Date(Number(ts >> LOGICAL_BITS));
  return ts === 0n || Number.isNaN(date.getTime()) ? undefined : date.toISOString();
}

/** Returns a point in time for a message. The number is exact, and the time only to the millisecond. */
export function pointInTimeText(ts: bigint): string {
  return `${ts} (${timeOf(ts) ?? "no time"})`;
}
