/**
 * Keeps the keys of queues and locks out of a program's ranges. They lie among its own keys, and a record may lie
 * between any two jobs, so each key is judged by itself: by its shape, and then by its value.
 */
import { equalBytes, keyInRange, nextKey } from "../../base/index.js";
import { mayBeInternalKey, queueSectionOf } from "../../format/codec/index.js";
import type { KeyMode, WireRange } from "../key_mode.js";
import { ALL_LOCKS, isLockKey, isSurelyOfQueue } from "../records/recognize.js";
import { RELOAD } from "../region/request.js";
import type { Page, PagePair, ReadPage, ScanDeps } from "../region/scan.js";

/** Takes a key as requests carry it. Without a value, the key's shape decides. */
export type IsHidden = (key: Uint8Array, value: Uint8Array | undefined) => boolean;

const SHOWN = Symbol("with internal keys");
/** The pages that pass over hidden keys grow to this size. */
const PASSED_KEYS_MAX = 8192;

/** Returns a range in which a scan or count also finds the keys of queues. */
export function withJobs<R extends object>(range: R): R {
  return { [SHOWN]: true, ...range };
}

/** Returns which keys of a range belong to locks, unless the range has nothing else. */
export function locksIn({ start, end }: WireRange, mode: KeyMode): (key: Uint8Array) => boolean {
  const locks = mode.range(ALL_LOCKS.start, ALL_LOCKS.end);
  const isAmong = (key: Uint8Array): boolean => keyInRange(key, locks.start, locks.end);
  const isAimed = isAmong(start) && (isAmong(end) || equalBytes(end, locks.end));
  return (key) => !isAimed && isAmong(key) && isLockKey(mode.fromWire(key));
}

/** Returns which keys a call with these options passes over; undefined if none. A range of one key names that key. */
export function hiddenIn(range: WireRange, mode: KeyMode, options: object): IsHidden | undefined {
  if (mode.hidesInternalKeys !== true || SHOWN in options) return undefined;
  if (range.end.length === range.start.length + 1 && equalBytes(range.end, nextKey(range.start))) return undefined;
  return (key, value) => mayBeInternalKey(key) && (isSurelyOfQueue(key, value) || locksIn(range, mode)(key));
}

/**
 * Returns the dependencies of one scan, whose pages lack the hidden keys. A page without the shape of such a key costs
 * no further request. `depsOf` reads pairs at one timestamp; `asked` reads at the same, and may sum them.
 */
export function withoutHidden(
  depsOf: (keyOnly: boolean) => ScanDeps,
  keyOnly: boolean,
  isHidden: IsHidden | undefined,
  asked = depsOf(keyOnly),
): ScanDeps {
  if (isHidden === undefined) return asked;
  /** Above 0 while the scan is among hidden keys. Then its pages have values, and are not bound by a small limit. */
  let passing = 0;
  const readPage: ReadPage = async (region, range, limit, op) => {
    let page = await (passing > 0 ? depsOf(false) : asked).readPage(region, range, Math.max(limit, passing), op);
    if (page !== RELOAD && keyOnly && passing === 0 && page.pairs.some(hasQueueShape))
      page = await depsOf(false).readPage(region, range, limit, op);
    if (page === RELOAD) return page;
    const pairs = page.pairs.filter(({ key, value }) => !isHidden(key, value));
    passing = Math.min(2 * (page.pairs.length - pairs.length), PASSED_KEYS_MAX);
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
