/** Scans that pass over some keys of their range. */
import { queueSectionOf } from "../../format/codec/index.js";
import { RELOAD } from "./request.js";
import type { Page, PagePair, ReadPage, ScanDeps } from "./scan.js";

/** Takes a key in request form. Without a value, the key's shape alone decides. */
export type IsHidden = (key: Uint8Array, value: Uint8Array | undefined) => boolean;

/** While a scan skips hidden keys, its pages grow up to this many keys. */
const SKIPPED_KEYS_MAX = 8192;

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
