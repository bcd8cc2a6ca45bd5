/** What a program's write makes of the stored records, whichever way it is committed. */
import type { Backoffer } from "../region/backoff.js";
import type { Entry } from "../txn/expiry.js";
import type { RecordChange } from "./layout.js";

/** Most schemas are synchronous. Their calls then copy their arguments and take their turn before they return. */
export type Soon<T> = T | Promise<T>;

export const isPending = <T>(value: Soon<T>): value is Promise<T> => typeof Object(value).then === "function";

/** What a call writes, and returns if that commits. */
export interface Decision<T> {
  readonly changes: readonly RecordChange[];
  readonly result: T;
}

/** Gets the changes of a call, and the stored record of each. It is called for each attempt. */
export type Decide<T> = (
  changes: readonly RecordChange[],
  olds: readonly (Entry | undefined)[],
  op: Backoffer,
) => Soon<Decision<T>>;
