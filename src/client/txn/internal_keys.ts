/**
 * Hides the keys of queues and locks from a program's range operations. They are interleaved with the program's keys,
 * and a program's record may lie between any two jobs. So each key is tested individually: by its shape, then by its
 * value.
 */
import { equalBytes, keyInRange, nextKey } from "../../base/index.js";
import { mayBeInternalKey, queueSectionOf } from "../../format/codec/index.js";
import type { KeyMode, WireRange } from "../key_mode.js";
import { ALL_LOCKS, isLockKey, isSurelyOfQueue } from "../records/recognize.js";
import { RELOAD } from "../region/request.js";
import type { Page, PagePair, ReadPage, ScanDeps } from "../region/scan.js";

/** Takes a key in request form. Without a value, the key's shape alone decides. */
export type IsHidden = (key: Uint8Array, value: Uint8Array | undefined) => boolean;

const SHOWN = Symbol("with internal keys");
/** While a scan skips hidden keys, its pages grow up to this many keys. */
const SKIPPED_KEYS_MAX = 8192;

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

/**
 * Wraps the dependencies of a scan so that its pages omit hidden keys. A page costs an extra request only if it has no
 * values and one of its keys is shaped like a queue's. `depsOf` reads pairs at one timestamp; `asked` reads at the same
 * timestamp, and may return sums instead.
 */
export function withoutHidden(
  depsOf: (keyOnly: boolean) => ScanDeps,
  keyOnly: boolean,
  isHidden: IsHidden | undefined,
  asked = depsOf(keyOnly),
): ScanDeps {
  if (isHidden === undefined) return asked;
  /** Above 0 while the scan is among hidden keys. Pages are then read with values, and with at least this many keys. */
  let skipping = 0;
  const readPage: ReadPage = async (region, range, limit, op) => {
    let page = await (skipping > 0 ? depsOf(false) : asked).readPage(region, range, Math.max(limit, skipping), op);
    if (page !== RELOAD && keyOnly && skipping === 0 && page.pairs.some(hasQueueShape))
      page = await depsOf(false).readPage(region, range, limit, op);
    if (page === RELOAD) return page;
    const pairs = page.pairs.filter(({ key, value }) => !isHidden(key, value));
    skipping = Math.min(2 * (page.pairs.length - pairs.length), SKIPPED_KEYS_MAX);
    return firstOf(page, pairs, limit);
  };
  return { locator: asked.locator, newOp: asked.newOp, readPage };
}

const hasQueueShape = ({ key }: PagePair): boolean => queueSectionOf(key) !== undefined;

/** Returns `page` with the first `limit` of `pairs` in place of its own. */
function firstOf(page: Page, pairs: readonly PagePair[], limit: number): Page {
  if (pairs.length > limit) return { pairs: pairs.slice(0, limit), lastKey: pairs[limit - 1]?.key };
  return pairs.length === page.pairs.length ? page : { pairs, lastKey: page.lastKey };
}
