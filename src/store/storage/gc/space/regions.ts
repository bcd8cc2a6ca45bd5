/** Finds the regions in which samples of table files lie. Pure. */
import { compareBytes, keyInRange } from "../../../../base/index.js";
import type { TableSample } from "../../../../engine/index.js";
import { isDataKey, originKey } from "../../../../format/codec/index.js";
import type { ReadDelegate } from "../../../raftstore/index.js";

/** Sums up a measure of the samples by region. Samples that count for no region's size are left out. */
export function sumByRegion(
  peers: readonly ReadDelegate[],
  samples: readonly TableSample[],
  measure: "sizeBytes" | "rawBytes",
): Map<ReadDelegate, number> {
  const sums = new Map<ReadDelegate, number>();
  const data = samples
    .filter(({ cf, key }) => (cf === "default" || cf === "write") && isDataKey(key))
    .sort((a, b) => compareBytes(a.key, b.key));
  if (data.length === 0) return sums;
  const ordered = [...peers].sort((a, b) => compareBytes(a.region.startKey, b.region.startKey));
  let at = 0;
  for (const sample of data) {
    const key = originKey(sample.key);
    const beginsBefore = (peer: ReadDelegate | undefined): boolean =>
      peer !== undefined && compareBytes(peer.region.startKey, key) <= 0;
    while (beginsBefore(ordered[at + 1])) at++;
    const peer = ordered[at];
    if (peer === undefined || !keyInRange(key, peer.region.startKey, peer.region.endKey)) continue;
    sums.set(peer, (sums.get(peer) ?? 0) + sample[measure]);
  }
  return sums;
}
