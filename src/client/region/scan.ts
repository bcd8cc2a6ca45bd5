/** Scans over any number of regions, one page at a time, as async generators. */

import { compareBytes, keyInRange, nextKey } from "../../base/index.js";
import type { kvrpcpb } from "../../format/pb/index.js";
import { toBigInt } from "../../format/pb/index.js";
import type { WireRange } from "../key_mode.js";
import { ABOVE_ALL_KEYS, RESPONSE_BYTES } from "../options/client.js";
import type { Backoffer } from "./backoff.js";
import type { CachedRegion } from "./cache.js";
import { type EncodedPairs, encodedPairsOf } from "./encoded_pairs.js";
import { earlierEnd, type RegionLocator } from "./locator.js";
import { RELOAD } from "./request.js";

export interface ScanPlan {
  readonly range: WireRange;
  readonly limit: number;
  readonly pageSize: number;
  /** With it, each page is twice as long as the one before, up to this size. */
  readonly pageSizeMax?: number;
  readonly keyOnly: boolean;
}

/** Returns the plan to read all of a range. */
export function exportPlan(range: WireRange, pageSize: number): ScanPlan {
  return { range, limit: Infinity, pageSize, keyOnly: false };
}

/** What one request read. */
export interface Page {
  readonly pairs: readonly PagePair[];
  /** The last key that was read, if the range may hold more; undefined: it was read to its end. */
  readonly lastKey: Uint8Array | undefined;
  /** Whether the store ended the page because of its size in bytes. */
  readonly isCut?: boolean;
  /** Replaces `pairs` if the store has summed the pairs instead of sending them. */
  readonly sum?: kvrpcpb.ScanSum;
  /** Replaces `pairs` if the scan asked for undecoded pairs and the store supports that. */
  readonly encoded?: EncodedPairs;
}

export type PagePair = Pick<kvrpcpb.KvPair, "key" | "value"> & Partial<Pick<kvrpcpb.KvPair, "commitTs" | "expiresTs">>;

/** Reads a page from one region, which contains the range. It asks the store to end the page at RESPONSE_BYTES. */
export type ReadPage = (
  region: CachedRegion,
  range: WireRange,
  limit: number,
  op: Backoffer,
) => Promise<Page | typeof RELOAD>;

export interface ScanDeps {
  readonly locator: RegionLocator;
  /** Returns the retry budget of one page. */
  readonly newOp: () => Backoffer;
  readonly readPage: ReadPage;
}

export function isEmptyRange({ end, start }: WireRange): boolean {
  return end.length > 0 && compareBytes(start, end) >= 0;
}

/** A step of a generator costs more than reading a pair, so the layers of a scan pass on whole pages. */
export type ScanPages = AsyncGenerator<readonly PagePair[], void>;

export async function* pairsOf<P>(pages: AsyncIterable<readonly P[]>): AsyncGenerator<P, void> {
  for await (const page of pages) yield* page;
}

/** Yields the pairs of a range from its start, at most `limit`. */
export function scanForward(plan: ScanPlan, deps: ScanDeps): AsyncGenerator<PagePair, void> {
  return pairsOf(pagesForward(plan, deps, pairsIn));
}

/** Yields the pairs of a range in pages. With `reverse`, it starts at the end of the range. */
export function scanPages(plan: ScanPlan, deps: ScanDeps, reverse: boolean): ScanPages {
  return reverse ? pagesBackward(plan, deps) : pagesForward(plan, deps, pairsIn);
}

const pairsIn = (page: Page): Page["pairs"] => page.pairs;

/** Yields what `take` makes of each page, from the start of the range. */
export async function* pagesForward<T>(
  plan: ScanPlan,
  deps: ScanDeps,
  take: (page: Page) => T,
): AsyncGenerator<T, void> {
  const { end } = plan.range;
  let { start } = plan.range;
  let left = plan.limit;
  let size = plan.pageSize;
  let fitting = Infinity;
  let op: Backoffer | undefined;
  while (left > 0 && !isEmptyRange({ start, end })) {
    op ??= deps.newOp();
    const region = await deps.locator.locate(start, op);
    const part = { start, end: earlierEnd(region.endKey, end) };
    const page = await pageOf(part, Math.min(left, size, fitting), region, op, deps);
    if (page === RELOAD) continue;
    op = undefined;
    fitting = pairsThatFit(page);
    yield take(page);
    left -= countOf(page);
    size = Math.min(2 * size, plan.pageSizeMax ?? size);
    if (page.lastKey !== undefined) start = nextKey(page.lastKey);
    else if (part.end.length === 0) return;
    else start = part.end;
  }
}

async function* pagesBackward(plan: ScanPlan, deps: ScanDeps): ScanPages {
  const { start } = plan.range;
  let { end } = plan.range;
  let left = plan.limit;
  let size = plan.pageSize;
  let fitting = Infinity;
  let op: Backoffer | undefined;
  while (left > 0 && !isEmptyRange({ start, end })) {
    op ??= deps.newOp();
    const region = await deps.locator.locateBefore(end, op);
    const after = compareBytes(region.startKey, start) > 0;
    const part = { start: after ? region.startKey : start, end };
    const page = await pageOf(part, Math.min(left, size, fitting), region, op, deps);
    if (page === RELOAD) continue;
    op = undefined;
    fitting = pairsThatFit(page);
    yield page.pairs;
    left -= page.pairs.length;
    size = Math.min(2 * size, plan.pageSizeMax ?? size);
    // No key sorts before the empty key, and as an end it would mean no upper bound.
    if (page.lastKey?.length === 0) return;
    if (page.lastKey !== undefined) end = Uint8Array.from(page.lastKey);
    else if (!after || part.start.length === 0) return;
    else end = part.start;
  }
}

function countOf({ encoded, pairs, sum }: Page): number {
  return sum ? Number(toBigInt(sum.totalKvs)) : (encoded?.count ?? pairs.length);
}

/**
 * Returns how many pairs of the size seen in `page` fit in a page. A store that cuts pages by size reads a few values
 * ahead, which a higher limit would waste. TiKV cuts no pages; without this limit, each of its pages would be as large
 * as the first.
 */
function pairsThatFit(page: Page): number {
  if (page.isCut === true) return Math.max(1, countOf(page));
  let bytes = page.sum ? Number(toBigInt(page.sum.totalBytes)) : (page.encoded?.bytes.length ?? 0);
  for (const { key, value } of page.pairs) bytes += key.length + value.length;
  return bytes === 0 ? Infinity : Math.max(1, Math.floor((countOf(page) * RESPONSE_BYTES) / bytes));
}

/**
 * Reads a page of at most `limit` pairs. Throws Protocol if a store returns a key outside the range.
 */
async function pageOf(
  range: WireRange,
  limit: number,
  region: CachedRegion,
  op: Backoffer,
  deps: ScanDeps,
): Promise<Page | typeof RELOAD> {
  const page = await deps.readPage(region, range, limit, op);
  if (page === RELOAD) return RELOAD;
  const { encoded, pairs } = page;
  for (const { key } of pairs) checkInRange(key, range, op);
  if (encoded === undefined) return page;
  checkInRange(encoded.firstKey, range, op);
  checkInRange(encoded.lastKey, range, op);
  return page;
}

function checkInRange(key: Uint8Array, { end, start }: WireRange, op: Backoffer): void {
  if (!keyInRange(key, start, end)) throw op.error("RUTILE:Client:Protocol", "a scan returned a key outside its range");
}

export function encodedPage({ encodedPairs, isCut }: kvrpcpb.ScanResponse, limit: number): Page {
  const encoded = encodedPairsOf(encodedPairs);
  return { pairs: [], encoded, lastKey: isCut || encoded.count >= limit ? encoded.lastKey : undefined };
}

export function summedPage(sum: kvrpcpb.ScanSum): Page {
  return { pairs: [], sum, lastKey: sum.lastKey.length > 0 ? sum.lastKey : undefined };
}

/** Returns the last key of a full page, undefined if the page is not full. `isCut`: full by its bytes. */
export function lastOfFull(keys: readonly Uint8Array[], limit: number, isCut = false): Uint8Array | undefined {
  return isCut || keys.length >= limit ? keys.at(-1) : undefined;
}

/**
 * Returns the start and end key of a request for `range`. In a reverse scan the protocol swaps
 * them: it reads from the exclusive upper end down. An empty upper end would mean "below the first
 * key" there and return nothing.
 */
export function scanBounds(
  { end, start }: WireRange,
  reverse: boolean,
): { readonly startKey: Uint8Array; readonly endKey: Uint8Array } {
  if (!reverse) return { startKey: start, endKey: end };
  return { startKey: end.length === 0 ? ABOVE_ALL_KEYS : end, endKey: start };
}
