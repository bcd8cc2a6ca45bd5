/**
 * Rejoin checker: neighbours of `open()` that need not be apart merge, also if they are large or hot, because a commit
 * across Regions is dearer. They must be on the same stores, so a merge copies nothing and changes no store's size.
 * Each reason for a split keeps them apart, with a margin, so splits and merges do not undo each other. PURE.
 */
import { isNextRange, onSameStores } from "../../../format/region/index.js";
import { balanceSize, type RegionInfo, storeIds } from "../../core/index.js";
import { SCHEDULE_DEFAULTS } from "../config.js";
import { neighboursOf } from "../merge/borders.js";
import { mergeRegionsOperator } from "../merge/create.js";
import { fitsOpenSize, MERGE_MARGIN, openRegionMaxMiB } from "../open_regions.js";
import type { Operator } from "../operator.js";
import { isOwedElsewhere } from "../space.js";
import { type MergeContext, unfit, whyApart } from "./merge.js";

/** Returns whether the load for which the two were split is still there. */
function isSplitForLoad({ cluster, hot }: MergeContext, source: RegionInfo, target: RegionInfo): boolean {
  const { endKey, startKey } = source.meta;
  const [one, other] = [source, target].map(({ meta }) => hot.keysOf(meta.id, cluster.nowMs()));
  return hot.borders.isNeeded(isNextRange(source.meta, target.meta) ? endKey : startKey, (one ?? 0) + (other ?? 0));
}

/** The target's leader takes over the source's load. If there is some, one event loop must have room for both. */
function hasRoom({ cluster, hot }: MergeContext, source: RegionInfo, target: RegionInfo): boolean {
  if (!hot.isHot(source.meta.id, 1, cluster.nowMs())) return true;
  const leaders = new Set([source, target].map(({ leader }) => leader?.storeId ?? 0));
  const pressures = [...leaders].map((id) => {
    const { meanPressure = Infinity, pressure = Infinity } = cluster.basic.getStore(id)?.stats?.loopLoad ?? {};
    return Math.max(meanPressure, pressure);
  });
  return pressures.reduce((sum, pressure) => sum + pressure) < 1;
}

/** Returns the operator that merges the region into a neighbour, if one fits. */
export function checkRejoin(context: MergeContext, region: RegionInfo): Operator | undefined {
  const { basic, config } = context.cluster;
  const isDefault = (["maxMergeRegionSizeMiB", "maxMergeRegionKeys"] as const).every(
    (key) => config[key] === SCHEDULE_DEFAULTS[key],
  );
  if (!isDefault || openRegionMaxMiB(context, region) === 0 || !context.operators.allows("merge")) return undefined;
  if (unfit(context, region, true) !== undefined) return undefined;
  const [target] = neighboursOf(context.cluster, region)
    .filter((it) => onSameStores(region.meta, it.meta) && fitsOpenSize(context, region, it) === true)
    .filter((it) => (unfit(context, it, true) ?? whyApart(context, region, it)) === undefined)
    .filter((it) => !isSplitForLoad(context, region, it) && hasRoom(context, region, it))
    .sort((a, b) => balanceSize(a) - balanceSize(b));
  if (target === undefined) return undefined;
  const holders = storeIds(region.meta).flatMap((id) => basic.getStore(id) ?? []);
  if (isOwedElsewhere(context, region, holders, MERGE_MARGIN)) return undefined;
  const built = mergeRegionsOperator(context, region, target, { desc: "rejoin-region", kind: "merge" });
  return built.ok ? built.value : undefined;
}
