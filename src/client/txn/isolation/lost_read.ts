/** A conflict on something that a serializable transaction has only read, and the advice for it. */

import { equalBytes, keyInRange } from "../../../base/index.js";
import { decodeArrayKey, quoteKey } from "../../../format/codec/index.js";
import { replaceRemedy } from "../../errors.js";
import type { KeyMode, WireRange } from "../../key_mode.js";
import { WriteConflictError } from "../errors.js";
import type { UnlockedReads } from "./read_set.js";

export interface LostRead {
  readonly error: WriteConflictError;
  /** In request form. */
  readonly key: Uint8Array;
  /** The range in which the key lies, unless the transaction has read the key itself. */
  readonly range: WireRange | undefined;
}

/** The keys of an attempt that has ended. */
export interface UsedKeys {
  /** What it has written or locked, or had begun to. */
  readonly written: readonly Uint8Array[];
  /** Its other reads, if it is serializable. */
  readonly reads: UnlockedReads | undefined;
}

/** Returns the read that the error of a commit is about, if any. */
export function lostReadOf(error: unknown, { reads, written }: UsedKeys, mode: KeyMode): LostRead | undefined {
  if (!(error instanceof WriteConflictError) || reads === undefined) return undefined;
  const key = mode.toWire(error.key);
  const isKey = (other: Uint8Array): boolean => equalBytes(key, other);
  if (written.some(isKey)) return undefined;
  if (reads.keys.some(isKey)) return { error, key, range: undefined };
  const range = reads.ranges.find(({ end, start }) => keyInRange(key, start, end));
  return range && { error, key, range };
}

/** Gives an error that the program will get the remedies for its read. */
export function explainLostRead({ error, range }: LostRead, mode: KeyMode): void {
  const what = range ? `scanned the range that begins ${startText(mode.fromWire(range.start))}` : "read this key";
  replaceRemedy(
    error,
    `The transaction has only ${what}. Run it again, or, if others keep writing there, read such data from ` +
      'db.snapshot(txn.startTs), which the commit does not check, or pass isolation: "snapshot".',
  );
}

function startText(start: Uint8Array): string {
  const isAfter = start.at(-1) === 0 && decodeArrayKey(start) === undefined;
  return isAfter ? `after ${quoteKey(start.subarray(0, -1))}` : `at ${quoteKey(start)}`;
}
