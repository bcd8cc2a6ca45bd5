/**
 * Compares how full stores are, for moves, splits and merges by size. PURE.
 *
 * Beyond PD: stores whose disks look alike are compared only by what they hold. Free space is measured at different
 * moments; on nearly full disks, and with several stores on one disk, that noise would move regions back and forth.
 */
import { type RegionInfo, regionScore, type StoreInfo, type StoreStatus } from "../core/index.js";
import { type FilterContext, scatterTarget } from "./filters.js";
import { Influence } from "./influence.js";
import { fitsConstraints } from "./replica_constraints.js";
import { USUAL_REGION_MAX_MIB } from "./room.js";

/** Stores that differ by less than twice this share of the fuller one are not worth a split. */
const EVEN_SHARE = 0.1;
/**
 * Operators under way count this many times as much as what a store holds. Source: pd influenceAmp.
 */
const INFLUENCE_AMP = 5;
/** Disks whose free shares differ by less look alike. */
const LIKE_SHARE = 0.05;

export interface SpaceRound {
  readonly context: FilterContext;
  readonly influence: Influence;
  readonly toleranceMiB: number;
}

/** Returns whether two disks differ by no more than `share` of the larger one. */
function looksAlike(a: StoreInfo, b: StoreInfo, share: number): boolean {
  if (a.stats === undefined || b.stats === undefined) return true;
  const [one, two] = [Number(a.stats.capacity), Number(b.stats.capacity)];
  const apart = Math.abs(Number(a.stats.available) - Number(b.stats.available));
  return Math.max(Math.abs(one - two), apart) <= Math.max(one, two) * share;
}

function scoreOf(
  { context, influence, toleranceMiB }: SpaceRound,
  store: StoreInfo,
  stats: StoreStatus | undefined,
  toleranceSign: -1 | 1,
): number {
  const { basic, config } = context.cluster;
  const { balanceSizeMiB } = basic.storeLoad(store.meta.id);
  const amplified = Math.abs(influence.of(store.meta.id).regionSizeMiB) * INFLUENCE_AMP;
  const delta = toleranceSign * (amplified + toleranceMiB);
  const { region } = basic.storeWeight(store.meta.id);
  return regionScore(stats, balanceSizeMiB, delta, config.lowSpaceRatio, region);
}

/**
 * Returns whether the target still has less than the source after all that is under way, and after `movedMiB` more.
 * Then each move brings the two closer, so moves come to an end. Source: pd getTolerantResource.
 */
export function shouldMove(whole: SpaceRound, source: StoreInfo, target: StoreInfo, movedMiB = 0): boolean {
  const round = { ...whole, toleranceMiB: Math.max(whole.toleranceMiB, movedMiB) };
  const isFuller = (from: StoreInfo, to: StoreInfo): boolean =>
    scoreOf(round, from, from.stats, -1) > scoreOf(round, to, to.stats, 1);
  if (!looksAlike(source, target, LIKE_SHARE)) return isFuller(source, target);
  // The Region would come back as soon as the disks differ a little more.
  if (!looksAlike(source, target, LIKE_SHARE / 2) && isFuller(target, source)) return false;
  return scoreOf(round, source, undefined, -1) > scoreOf(round, target, undefined, 1);
}

/**
 * Returns whether one of `holders` is so much fuller than a store that could take its replica, that smaller regions
 * are needed. A `margin` below 1 asks whether that is nearly so.
 */
export function isOwedElsewhere(
  context: FilterContext,
  region: RegionInfo,
  holders: readonly StoreInfo[],
  margin = 1,
): boolean {
  const { basic } = context.cluster;
  const targets = basic.getStores().filter((store) => scatterTarget(context, store) === undefined);
  return holders.some((source) => {
    const evenMiB = Math.max(USUAL_REGION_MAX_MIB, basic.storeLoad(source.meta.id).balanceSizeMiB * EVEN_SHARE);
    const round = { context, influence: new Influence(), toleranceMiB: evenMiB * margin };
    return targets.some((to) => shouldMove(round, source, to) && fitsConstraints(context, region, source, to));
  });
}
