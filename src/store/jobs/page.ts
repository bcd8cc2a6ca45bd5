/** Reads a range portion by portion. No iterator outlives a step, so a step can run again after a miss. */
import { type KeyRange, nextKey } from "../../base/index.js";
import type { CfName, Entries, Snapshot } from "../../engine/index.js";
import type { Portion } from "./portion.js";

export interface Page extends Entries {
  /** What is left of the range; undefined if it has no further entry. */
  readonly rest: KeyRange | undefined;
}

/** Returns the first entries of a range of engine keys. It leaves the caches to the requests. */
export function readPage(
  snapshot: Snapshot,
  cf: CfName,
  { start, end }: KeyRange,
  { items, bytes }: Portion,
  keysOnly = false,
): Page {
  const iter = snapshot.iterate(cf, { lower: start, upper: end, keysOnly, fillCache: false });
  try {
    iter.seekToFirst();
    const { keys, values } = iter.take(items, bytes);
    const last = iter.valid ? keys.at(-1) : undefined;
    return { keys, values, rest: last && { start: nextKey(last), end } };
  } finally {
    iter.close();
  }
}
