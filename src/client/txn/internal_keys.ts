/**
 * Hides the keys of queues and locks from a program's range operations. They are interleaved with the program's keys,
 * and a program's record may lie between any two jobs. So each key is tested individually: by its shape, then by its
 * value.
 */
import { equalBytes, keyInRange, nextKey } from "../../base/index.js";
import { mayBeInternalKey } from "../../format/codec/index.js";
import type { KeyMode, WireRange } from "../key_mode.js";
import { ALL_LOCKS, isLockKey, isSurelyOfQueue } from "../records/recognize.js";
import type { IsHidden } from "../region/hidden_keys.js";

const SHOWN = Symbol("with internal keys");

/** Returns a range in which a scan or count also finds the keys of queues. */
export function withJobs<R extends object>(range: R): R {
  return { [SHOWN]: true, ...range };
}

/**
 * Returns a test for the keys of named locks. If the range lies entirely within their prefix, the caller wants them,
 * and the test matches nothing.
 */
export function locksIn({ start, end }: WireRange, mode: KeyMode): (key: Uint8Array) => boolean {
  const locks = mode.range(ALL_LOCKS.start, ALL_LOCKS.end);
  const isAmong = (key: Uint8Array): boolean => keyInRange(key, locks.start, locks.end);
  const isWithinLocks = isAmong(start) && (isAmong(end) || equalBytes(end, locks.end));
  return (key) => !isWithinLocks && isAmong(key) && isLockKey(mode.fromWire(key));
}

/** A range of exactly one key asks for that key, even if it is a job's. */
export function seesJobs({ end, start }: WireRange, mode: KeyMode, options: object): boolean {
  if (mode.hidesInternalKeys !== true || SHOWN in options) return true;
  return end.length === start.length + 1 && equalBytes(end, nextKey(start));
}

/** Returns a test for the keys that a call with these options skips, or undefined if it skips none. */
export function hiddenIn(range: WireRange, mode: KeyMode, options: object): IsHidden | undefined {
  const { omits } = range;
  if (seesJobs(range, mode, options)) return omits;
  return (key, value) =>
    omits?.(key) || (mayBeInternalKey(key) && (isSurelyOfQueue(key, value) || locksIn(range, mode)(key)));
}
