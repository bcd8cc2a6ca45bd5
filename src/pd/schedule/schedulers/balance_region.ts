/**
 * balance-region: moves replicas from the store with the highest score to one with a lower one,
 * never to a place where the region is less isolated, or where its load is too much (hot_loads.ts). PURE.
 * Source: pd pkg/schedule/schedulers/balance_region.go, utils.go (tolerance).
 *
 * Beyond PD: an empty region counts as 1 MiB, and stores whose disks look alike are compared only
 * by what they hold. Free space is measured at different moments; on nearly full disks, and with
 * several stores on one disk, that noise alone would move regions back and forth.
 */
import {
  balanceSize,
  isLeaving,
  type RegionInfo,
  type RegionRole,
  regionScore,
  type StoreInfo,
  type StoreStatus,
} from "../../core/index.js";
import { regionSource, regionTarget } from "../filters.js";
import { FLOWS } from "../hot_regions.js";
import type { Influence } from "../influence.js";
import type { Operator } from "../operator.js";
import { fitsConstraints, isReplicated } from "../replica_constraints.js";
import { HotLoads } from "./hot_loads.js";
import { isSettled, SAMPLE_REGIONS, type ScheduleContext, type Scheduler } from "./scheduler.js";

const NAME = "balance-region-scheduler";
/**
 * Operators under way count this many times as much as what a store holds. Source: pd influenceAmp.
 */
const INFLUENCE_AMP = 5;
/** Tolerance grows with the regions of the fullest store. Source: pd adjustRatio. */
const TOLERANCE_PER_REGION = 0.005;
/** Source: pd minTolerantSizeRatio. */
const TOLERANCE_MIN = 1;
/** Disks whose free shares differ by less look alike. */
const LIKE_SHARE = 0.05;
/** The order in which a store's regions are tried. */
const ROLES: readonly RegionRole[] = ["pending", "follower", "leader", "learner"];
/** A region counts as empty up to this size, MiB; in larger clusters empty ones are left alone. */
const EMPTY_MIB = 1n;
const FEW_REGIONS = 100;

interface RegionRound {
  readonly context: ScheduleContext;
  readonly influence: Influence;
  readonly toleranceMiB: number;
}

function toleranceOf({ cluster }: ScheduleContext, stores: readonly StoreInfo[]): number {
  const { basic, config } = cluster;
  const most = Math.max(0, ...stores.map(({ meta }) => basic.storeLoad(meta.id).regionCount));
  const auto = Math.max(TOLERANCE_MIN, most * TOLERANCE_PER_REGION);
  return basic.averageRegionSizeMiB * (config.tolerantSizeRatio || auto);
}

/** Returns whether two disks differ by no more than `share` of the larger one. */
function looksAlike(a: StoreInfo, b: StoreInfo, share: number): boolean {
  if (a.stats === undefined || b.stats === undefined) return true;
  const [one, two] = [Number(a.stats.capacity), Number(b.stats.capacity)];
  const apart = Math.abs(Number(a.stats.available) - Number(b.stats.available));
  return Math.max(Math.abs(one - two), apart) <= Math.max(one, two) * share;
}

function scoreOf(
  { context, influence, toleranceMiB }: RegionRound,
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
function shouldMove(whole: RegionRound, source: StoreInfo, target: StoreInfo, movedMiB = 0): boolean {
  const round = { ...whole, toleranceMiB: Math.max(whole.toleranceMiB, movedMiB) };
  const isFuller = (from: StoreInfo, to: StoreInfo): boolean =>
    scoreOf(round, from, from.stats, -1) > scoreOf(round, to, to.stats, 1);
  if (!looksAlike(source, target, LIKE_SHARE)) return isFuller(source, target);
  // The Region would come back as soon as the disks differ a little more.
  if (!looksAlike(source, target, LIKE_SHARE / 2) && isFuller(target, source)) return false;
  return scoreOf(round, source, undefined, -1) > scoreOf(round, target, undefined, 1);
}

function mayMove(context: ScheduleContext, region: RegionInfo, role: RegionRole): boolean {
  const { regionCount } = context.cluster.basic;
  const isEmpty = region.stats.approximateSizeMiB <= EMPTY_MIB;
  if (isEmpty && regionCount >= FEW_REGIONS) return false;
  if (!isReplicated(context, region)) return false;
  return role === "pending"
    ? region.downPeers.length === 0 && context.operators.get(region.meta.id) === undefined
    : isSettled(context, region);
}

/** Orders regions so that a target gains load as it gains size. Then few must be copied again for their load. */
function byFit(
  { context, influence }: RegionRound,
  loads: HotLoads,
  regions: readonly RegionInfo[],
  from: StoreInfo,
  to: StoreInfo,
): RegionInfo[] {
  const { basic } = context.cluster;
  const sizeOf = ({ meta }: StoreInfo): number => basic.storeLoad(meta.id).balanceSizeMiB;
  const staying = basic.getStores().filter(({ meta }) => !isLeaving(meta));
  const meanMiB = staying.reduce((sum, store) => sum + sizeOf(store), 0) / staying.length;
  const hasMiB = sizeOf(to) + influence.of(to.meta.id).regionSizeMiB;
  const misfit = (region: RegionInfo): number =>
    loads.misfit(region, from.meta.id, to.meta.id, (hasMiB + balanceSize(region)) / meanMiB);
  return regions.toSorted((a, b) => misfit(a) - misfit(b));
}

function moveOff(
  round: RegionRound,
  loads: HotLoads,
  source: StoreInfo,
  region: RegionInfo,
  targets: readonly StoreInfo[],
): Operator | undefined {
  const { context } = round;
  for (const target of targets) {
    if (!shouldMove(round, source, target, balanceSize(region))) continue;
    if (!fitsConstraints(context, region, source, target)) continue;
    if (!loads.admits(region, source.meta.id, target.meta.id)) continue;
    const built = loads.move(region, source.meta.id, target.meta.id, { desc: "balance-region", kind: "region" });
    if (built.ok) return built.value;
    context.metrics.scheduler(NAME, "create-operator-fail");
  }
  return undefined;
}

export const BALANCE_REGION: Scheduler = {
  name: NAME,
  kind: "region",
  schedule: (context, influence) => {
    const { cluster, metrics } = context;
    metrics.scheduler(NAME, "schedule");
    const stores = cluster.basic.getStores();
    const round = { context, influence, toleranceMiB: toleranceOf(context, stores) };
    const score = ({ meta, stats }: StoreInfo): number => {
      const { balanceSizeMiB } = cluster.basic.storeLoad(meta.id);
      const toCome = influence.of(meta.id).regionSizeMiB;
      const { region } = cluster.basic.storeWeight(meta.id);
      return regionScore(stats, balanceSizeMiB, toCome, cluster.config.lowSpaceRatio, region);
    };
    const scores = new Map(stores.map((store) => [store.meta.id, score(store)]));
    const byScore = (a: StoreInfo, b: StoreInfo): number =>
      (scores.get(a.meta.id) as number) - (scores.get(b.meta.id) as number);
    const targets = stores.filter((store) => regionTarget(context, store) === undefined).sort(byScore);
    const sources = stores.filter((store) => regionSource(context, store) === undefined).sort((a, b) => byScore(b, a));
    let loads: HotLoads | undefined;
    for (const source of sources) {
      const lighter = targets.filter((target) => shouldMove(round, source, target));
      const [lightest] = lighter;
      if (lightest === undefined) continue;
      loads ??= new HotLoads(context, FLOWS);
      for (const role of ROLES) {
        const sample = cluster.basic.sampleRegions(source.meta.id, role, cluster.prng, SAMPLE_REGIONS);
        for (const region of byFit(round, loads, sample, source, lightest)) {
          if (!mayMove(context, region, role)) continue;
          const operator = moveOff(round, loads, source, region, lighter);
          if (operator === undefined) continue;
          metrics.scheduler(NAME, "new-operator");
          return [operator];
        }
      }
    }
    metrics.scheduler(NAME, "no-replacement");
    return [];
  },
};
