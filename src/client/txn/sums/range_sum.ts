/**
 * Counts or checksums a range in the stores. If a store returns pairs instead of a sum, the client adds them up. TiKV
 * always does, and Rutile does after a lock or among the keys of queues.
 */
import { pairHash } from "../../../base/os/index.js";
import { toBigInt } from "../../../format/pb/index.js";
import type { WireRange } from "../../key_mode.js";
import { addPairs } from "../../pairs/checksum.js";
import type { RawChecksum } from "../../pairs/types.js";
import type { Backoffer } from "../../region/backoff.js";
import { type IsHidden, withoutHidden } from "../../region/hidden_keys.js";
import { RELOAD } from "../../region/request.js";
import { type ReadPage, scanPages } from "../../region/scan.js";
import type { SnapshotReader } from "../snapshot_reader.js";

const FIRST_PAGE_KEYS = 1024;
const PAGE_KEYS = 8192;

export interface RangeSum extends RawChecksum {
  readonly isEstimate: boolean;
  /** One of the keys, if a store has named any. */
  readonly someKey: Uint8Array | undefined;
}

/** Sums the first `limit` pairs. A count reads no values, and an estimate only a sample of each Region. */
export async function sumRange(
  reader: Pick<SnapshotReader, "scanDeps">,
  kind: "count" | "checksum" | "estimate",
  range: WireRange,
  limit: number,
  op: Backoffer,
  isHidden?: IsHidden,
): Promise<RangeSum> {
  const keyOnly = kind === "count";
  const isWhole = range.omits === undefined;
  const needs = {
    needSum: isWhole && kind !== "checksum",
    needChecksum: isWhole && kind === "checksum",
    needEstimate: kind === "estimate",
  };
  const depsOf = (only: boolean, asked = {}) => reader.scanDeps(only, false, () => op.fork(), asked);
  const deps = withoutHidden(depsOf, keyOnly, isHidden, depsOf(keyOnly, needs));
  const total = { checksum: 0n, totalKvs: 0n, totalBytes: 0n, isEstimate: false };
  let someKey: Uint8Array | undefined;
  let sampleKeys = FIRST_PAGE_KEYS;
  const readPage: ReadPage = async (region, part, most, pageOp) => {
    const page = await deps.readPage(region, part, needs.needEstimate ? Math.min(most, sampleKeys) : most, pageOp);
    if (page === RELOAD) return page;
    // A sample grows only while it is too small for its Region.
    sampleKeys = page.lastKey === undefined ? FIRST_PAGE_KEYS : 2 * sampleKeys;
    if (page.sum === undefined) return page;
    total.checksum ^= toBigInt(page.sum.checksum);
    total.totalKvs += toBigInt(page.sum.totalKvs);
    total.totalBytes += toBigInt(page.sum.totalBytes);
    total.isEstimate ||= page.sum.isEstimate;
    if (page.sum.firstKey.length > 0) someKey ??= page.sum.firstKey;
    return page;
  };
  const plan = { range, limit, keyOnly, pageSize: keyOnly ? PAGE_KEYS : FIRST_PAGE_KEYS, pageSizeMax: PAGE_KEYS };
  for await (const pairs of scanPages(plan, { ...deps, readPage }, false)) {
    if (keyOnly) total.totalKvs += BigInt(pairs.length);
    else addPairs(total, pairs, pairHash);
  }
  return { ...total, someKey };
}
