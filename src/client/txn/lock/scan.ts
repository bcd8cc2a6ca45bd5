/** Reads the locks of a range page by page, in key order, through all of its regions. */
import { compareBytes, nextKey } from "../../../base/index.js";
import { fromBigInt } from "../../../format/pb/index.js";
import type { WireRange } from "../../key_mode.js";
import type { Backoffer } from "../../region/backoff.js";
import type { CachedRegion } from "../../region/cache.js";
import { RELOAD } from "../../region/request.js";
import type { TxnClientContext } from "../context.js";
import { errorOf } from "../key_error.js";
import { type LockView, lockView } from "./view.js";

/** The maximum number of locks in one page. */
const SCAN_LIMIT = 256;

export interface LockPage {
  /** Keys are in request form. */
  readonly locks: readonly LockView[];
  /** Whether this is the last page of the region's part of the range. */
  readonly endsRegion: boolean;
}

/**
 * Yields the locks of transactions that began at or before `maxTs`. Each page shows the state at
 * the time of its request. Throws ClientError.
 */
export async function* lockPages(context: TxnClientContext, range: WireRange, maxTs: bigint): AsyncGenerator<LockPage> {
  let { start } = range;
  let op = context.newOp();
  for (;;) {
    const region = await context.parts.locator.locate(start, op);
    const isLast = region.endKey.length === 0 || reaches(region.endKey, range.end);
    const page = { start, end: isLast ? range.end : region.endKey };
    const locks = await scanPage(context, region, page, maxTs, op);
    if (locks === RELOAD) continue;
    const last = locks.at(-1);
    const next = last !== undefined && locks.length >= SCAN_LIMIT ? nextKey(last.key) : undefined;
    const endsRegion = next === undefined || reaches(next, page.end);
    yield { locks, endsRegion };
    if (endsRegion && isLast) return;
    start = endsRegion ? region.endKey : next;
    op = context.newOp();
  }
}

/** Returns whether a key is at or after the end of a range; an empty end is never reached. */
function reaches(key: Uint8Array, end: Uint8Array): boolean {
  return end.length > 0 && compareBytes(key, end) >= 0;
}

async function scanPage(
  { parts }: TxnClientContext,
  region: CachedRegion,
  { start, end }: WireRange,
  maxTs: bigint,
  op: Backoffer,
): Promise<LockView[] | typeof RELOAD> {
  const maxVersion = fromBigInt(maxTs);
  const body = { maxVersion, startKey: start, endKey: end, limit: SCAN_LIMIT };
  const scanned = await parts.sender.send(region, "ScanLock", body, op);
  if (scanned === RELOAD) return RELOAD;
  const { error } = scanned;
  if (error === null) return scanned.locks.map(lockView);
  if (error.locked === null) throw errorOf(error, maxTs, parts.mode);
  // The lock exists only in the store's memory: it will soon be written or removed.
  await op.wait("maxTsNotSynced", "a lock that is not stored yet");
  return RELOAD;
}
