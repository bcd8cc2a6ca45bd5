/** What the callers of a crowd have seen, and their keys. */

/** Most calls write one of these keys, so their retries meet in a lane. */
export const HOT_KEYS = ["ride0", "ride0", "ride0", "ride1"];
/** Members read these keys without a lock while another client writes them. The first is in another Region. */
export const READ_KEYS = ["a-ride", "ride2"];
/** Calls insert and delete it. */
export const SLOT_KEY = "ride3";
export const EXPIRING_KEY = "ride4";
export const RIDE_KEYS = [...new Set([...HOT_KEYS, ...READ_KEYS, SLOT_KEY, EXPIRING_KEY])];

/** By key; undefined stands for no value. */
export type Values = Map<string, string | undefined>;

export interface Attempt {
  /** It writes only this value, which is unique in a run. If it writes at all, it puts the value at least once. */
  readonly value: string;
  readonly isMember: boolean;
  readonly reads: Values;
  readonly writes: Values;
}

export interface Ride {
  readonly label: string;
  readonly isSerializable: boolean;
  /** The newest commit that was acknowledged when the call began. */
  readonly floorTs: bigint;
  readonly attempts: Attempt[];
  /** "threw": the caller has got its function's error. "duplicate": it has got KeyExists. */
  outcome: "returned" | "threw" | "duplicate" | "failed" | "unknown";
  /** Set if the function has called commit() itself. */
  commitTs?: bigint | undefined;
}
