/** The large regions of `open()`, whose stores leave the smaller splits to PD. PURE. */
import { MIB } from "../../base/index.js";
import { isTidbBoundary } from "../../format/codec/index.js";
import { balanceSize, type RegionInfo, type StoreInfo, storeIds } from "../core/index.js";
import { type FilterContext, scatterTarget } from "./filters.js";

/** The default of coprocessor.region-max-size. PD splits no smaller region for its size. */
export const USUAL_REGION_MAX_MIB = 384;
/** A merge stays below this share of each limit that would split its result. */
export const MERGE_MARGIN = 0.75;

/** Returns how large a region of `open()` gets before its store splits it; 0 for any other region. */
export function openRegionMaxMiB({ cluster }: FilterContext, { meta }: RegionInfo): number {
  // A store that this PD has never heard has no say.
  const sizes = storeIds(meta).flatMap((id) => {
    const stats = cluster.basic.getStore(id)?.stats;
    return stats === undefined ? [] : (stats.openRegionMaxMiB ?? 0);
  });
  return sizes.length === 0 || isTidbBoundary(meta.startKey) ? 0 : Math.min(...sizes);
}

/** Returns whether PD may halve a region for its size. */
export function isHalvable(context: FilterContext, region: RegionInfo, sizeMiB = balanceSize(region)): boolean {
  const isLarge = sizeMiB > USUAL_REGION_MAX_MIB;
  return isLarge && context.cluster.config.enableTikvSplitRegion && openRegionMaxMiB(context, region) > 0;
}

/**
 * Returns whether a store lacks the space for a snapshot's file and its data. What `isLowSpace` leaves free is enough
 * only for a region of the usual size. This passes, because such a region is halved (`isTooLarge`).
 */
export function lacksRoom(
  context: FilterContext,
  store: StoreInfo,
  region: RegionInfo,
  sizeMiB = balanceSize(region),
): boolean {
  return Number(store.stats?.available ?? Infinity) < 2 * sizeMiB * MIB && isHalvable(context, region, sizeMiB);
}

/** Returns whether a store could take a replica of the region but for its size. */
export function isTooLarge(context: FilterContext, region: RegionInfo, sizeMiB = balanceSize(region)): boolean {
  if (sizeMiB <= USUAL_REGION_MAX_MIB) return false;
  const holders = storeIds(region.meta);
  const others = context.cluster.basic.getStores().filter(({ meta }) => !holders.includes(meta.id));
  return others.some((to) => lacksRoom(context, to, region, sizeMiB) && scatterTarget(context, to) === undefined);
}

/** Returns whether two regions of `open()` together stay well below a split; undefined for other regions. */
export function fitsOpenSize(context: FilterContext, one: RegionInfo, other: RegionInfo): boolean | undefined {
  const maxMiB = Math.min(openRegionMaxMiB(context, one), openRegionMaxMiB(context, other));
  const sumMiB = balanceSize(one) + balanceSize(other);
  if (maxMiB === 0) return undefined;
  const fitsStores = sumMiB <= USUAL_REGION_MAX_MIB || !isTooLarge(context, other, sumMiB / MERGE_MARGIN);
  return sumMiB <= maxMiB * MERGE_MARGIN && fitsStores;
}
