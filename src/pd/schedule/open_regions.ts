/** The large regions of `open()`, whose stores leave the smaller splits to PD. PURE. */
import { isTidbBoundary } from "../../format/codec/index.js";
import { balanceSize, type Id, isRemoved, type RegionInfo, type StoreInfo, storeIds } from "../core/index.js";
import { type FilterContext, scatterTarget } from "./filters.js";
import { lacksRoom, USUAL_REGION_MAX_MIB } from "./room.js";

/** A merge stays below this share of each limit that would split its result. */
export const MERGE_MARGIN = 0.75;

/** Returns how large a region of `open()` gets before one of these stores splits it; 0 for any other region. */
export function openRegionMaxMiB(
  { cluster }: FilterContext,
  { meta }: RegionInfo,
  stores: readonly Id[] = storeIds(meta),
): number {
  const sizes = stores.map((id) => cluster.basic.getStore(id)?.stats?.openRegionMaxMiB ?? 0);
  return isTidbBoundary(meta.startKey) ? 0 : Math.min(...sizes);
}

/** Returns whether PD may halve a region for its size. Its leader has let it grow, whatever the other stores say. */
export function isHalvable(context: FilterContext, region: RegionInfo): boolean {
  if (balanceSize(region) <= USUAL_REGION_MAX_MIB || !context.cluster.config.enableTikvSplitRegion) return false;
  return openRegionMaxMiB(context, region, [region.leader?.storeId ?? 0]) > 0;
}

/** Returns whether a region should be halved, because a store that still takes replicas lacks room for it. */
export function isTooLarge(context: FilterContext, region: RegionInfo): boolean {
  if (!isHalvable(context, region)) return false;
  // A store that holds the region needs a snapshot too if it falls behind.
  const stores = context.cluster.basic.getStores();
  return stores.some((to) => lacksRoom(to, balanceSize(region)) && scatterTarget(context, to) === undefined);
}

/**
 * Returns whether two regions of `open()` together stay well below a split; undefined for other regions. Every store
 * needs room for the result, in whatever state it is now, or a change of that state would undo the merge.
 */
export function fitsOpenSize(context: FilterContext, one: RegionInfo, other: RegionInfo): boolean | undefined {
  const maxMiB = Math.min(openRegionMaxMiB(context, one), openRegionMaxMiB(context, other));
  if (maxMiB === 0) return undefined;
  const sumMiB = balanceSize(one) + balanceSize(other);
  const isTight = (store: StoreInfo): boolean => !isRemoved(store.meta) && lacksRoom(store, sumMiB / MERGE_MARGIN);
  const hasRoom = sumMiB <= USUAL_REGION_MAX_MIB || !context.cluster.basic.getStores().some(isTight);
  return hasRoom && sumMiB <= maxMiB * MERGE_MARGIN;
}
