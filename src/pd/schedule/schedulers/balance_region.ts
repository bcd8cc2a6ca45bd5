/**
 * balance-region: moves replicas from the store with the highest score to one with a lower one,
 * never to a place where the region is less isolated, or where its load is too much (hot_loads.ts). PURE.
 * Source: pd pkg/schedule/schedulers/balance_region.go, utils.go (tolerance).
 *
 * Beyond PD: an empty region counts as 1 MiB, and a large region of `open()` is halved if nothing else can move.
 */
import {
  balanceSize,
  isLeaving,
  type RegionInfo,
  type RegionRole,
  regionScore,
  type StoreInfo,
} from "../../core/index.js";
import { splitRegionOperator } from "../create_operator.js";
import { regionSource, regionTarget, scatterTarget } from "../filters.js";
import { FLOWS } from "../hot_regions.js";
import { isHalvable } from "../open_regions.js";
import type { Operator } from "../operator.js";
import { fitsConstraints, isReplicated } from "../replica_constraints.js";
import { USUAL_REGION_MAX_MIB } from "../room.js";
import { isOwedElsewhere, type SpaceRound, shouldMove } from "../space.js";
import { HotLoads } from "./hot_loads.js";
import { isSettled, SAMPLE_REGIONS, type ScheduleContext, type Scheduler } from "./scheduler.js";

const NAME = "balance-region-scheduler";
/** Tolerance grows with the regions of the fullest store. Source: pd adjustRatio. */
const TOLERANCE_PER_REGION = 0.005;
/** Source: pd minTolerantSizeRatio. */
const TOLERANCE_MIN = 1;
/** The order in which a store's regions are tried. */
const ROLES: readonly RegionRole[] = ["pending", "follower", "leader", "learner"];
/** A region counts as empty up to this size, MiB; in larger clusters empty ones are left alone. */
const EMPTY_MIB = 1n;
const FEW_REGIONS = 100;

interface RegionRound extends SpaceRound {
  readonly context: ScheduleContext;
}

function toleranceOf({ cluster }: ScheduleContext, stores: readonly StoreInfo[]): number {
  const { basic, config } = cluster;
  const most = Math.max(0, ...stores.map(({ meta }) => basic.storeLoad(meta.id).regionCount));
  const auto = Math.max(TOLERANCE_MIN, most * TOLERANCE_PER_REGION);
  return Math.min(basic.averageRegionSizeMiB, USUAL_REGION_MAX_MIB) * (config.tolerantSizeRatio || auto);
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

/** Returns whether moves and splits have taken effect, and no limit keeps a store from taking a region. */
function isAtRest(context: ScheduleContext): boolean {
  const { cluster, operators, splits } = context;
  return (
    (["region", "replica", "split"] as const).every((kind) => operators.count(kind) === 0) &&
    splits.leaders(cluster.basic, cluster.nowMs()).size === 0 &&
    cluster.basic.getStores().every((store) => regionTarget(context, store) === scatterTarget(context, store))
  );
}

/** Halves the smallest large region of which a part should move. It comes last, as splits make commits dearer. */
function splitForSpace(context: ScheduleContext, source: StoreInfo): Operator | undefined {
  const { cluster } = context;
  if (!isAtRest(context)) return undefined;
  const [region] = ROLES.flatMap((role) =>
    cluster.basic.sampleRegions(source.meta.id, role, cluster.prng, SAMPLE_REGIONS),
  )
    .filter((it) => isHalvable(context, it))
    .filter((it) => mayMove(context, it, "leader") && isOwedElsewhere(context, it, [source]))
    .sort((a, b) => balanceSize(a) - balanceSize(b));
  const built = region && splitRegionOperator(context, region, [], { desc: "split-for-space", kind: "split" });
  return built?.ok ? built.value : undefined;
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
    const stuck: StoreInfo[] = [];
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
      stuck.push(source);
    }
    let split: Operator | undefined;
    for (const source of stuck) split ??= splitForSpace(context, source);
    metrics.scheduler(NAME, split === undefined ? "no-replacement" : "new-operator");
    return split === undefined ? [] : [split];
  },
};
