/**
 * Merge checker: a small region goes into a neighbour, the smaller of those that fit. PURE.
 * Source: pd pkg/schedule/checker/merge_checker.go.
 *
 * Beyond PD: a neighbour that has an operator, or whose stores cannot take the region now, is passed
 * over, so that the other one gets a chance.
 */
import { MINUTE_MS, rethrowAssertion, toHex } from "../../../base/index.js";
import { decodeBytesAt, keyspaceBytesOf } from "../../../format/codec/index.js";
import { isHealthy, isRemoving, type RegionInfo, storePeer } from "../../core/index.js";
import type { ScheduleConfig } from "../config.js";
import { regionTarget } from "../filters.js";
import type { HotRegions } from "../hot_regions.js";
import { keptApart, MERGE_LABEL, neighboursOf } from "../merge/borders.js";
import { mergeRegionsOperator } from "../merge/create.js";
import type { SplitTimes } from "../merge/split_times.js";
import { fitsOpenSize } from "../open_regions.js";
import type { Operator } from "../operator.js";
import type { OperatorController } from "../operator_controller.js";
import { isReplicated } from "../replica_constraints.js";
import { USUAL_REGION_MAX_MIB } from "../room.js";
import type { CheckContext } from "./context.js";

const NAME = "merge_checker";
/** Keys that a region may have for each MiB. Source: pd GetMaxMergeRegionKeys. */
const KEYS_PER_MIB = 10_000;
/** The defaults of stores: what they split, and the size of the parts. */
const REGION_MAX = { size: USUAL_REGION_MAX_MIB, keys: 3_840_000 };
const REGION_SPLIT = { size: 256, keys: 2_560_000 };
/** A target is at most so many times as large as stores let regions grow. Source: pd. */
const TARGET_TIMES = 4;

const TABLE = 0x74; // "t"
/** "t" and the id. */
const TABLE_BYTES = 9;

export interface MergeContext extends CheckContext {
  readonly operators: OperatorController;
  readonly hot: HotRegions;
  readonly splitTimes: SplitTimes;
}

/** Why a region does not merge: PD's name for the metric, and words for people. */
interface Obstacle {
  readonly event: string;
  readonly reason: string;
}

interface Size {
  readonly size: number;
  readonly keys: number;
}

const sizeOf = ({ stats }: RegionInfo): Size => {
  return { size: Number(stats.approximateSizeMiB), keys: Number(stats.approximateKeys) };
};

function mostToMerge({ maxMergeRegionKeys, maxMergeRegionSizeMiB }: ScheduleConfig): Size {
  const keys = maxMergeRegionKeys || maxMergeRegionSizeMiB * KEYS_PER_MIB;
  return { size: maxMergeRegionSizeMiB, keys };
}

/** Returns whether a region is small enough to merge. */
export function isUndersized(region: RegionInfo, config: ScheduleConfig): boolean {
  const [{ size, keys }, most] = [sizeOf(region), mostToMerge(config)];
  return size <= most.size && keys <= most.keys;
}

/**
 * Returns what keeps a region from any merge for now: it has to rest and be well. For a merge that may copy it, it must
 * also be quiet and have all its replicas.
 */
export function unfit(context: MergeContext, region: RegionInfo, isInPlace = false): Obstacle | undefined {
  const { cluster, hot, operators, splitTimes } = context;
  const { id } = region.meta;
  const nowMs = cluster.nowMs();
  const { hotRegionCacheHitsThreshold: degree, splitMergeIntervalMs } = cluster.config;
  const restMs = splitTimes.restMs(id, nowMs, splitMergeIntervalMs);
  if (restMs > 0) {
    const minutes = Math.ceil(restMs / MINUTE_MS);
    const reason = `rests for ${minutes} min after a split or PD's start (split-merge-interval)`;
    return { event: "recently-split", reason };
  }
  if (region.leader === undefined) return { event: "no-leader", reason: "has no leader" };
  if (!isHealthy(region) || region.pendingPeers.length > 0) {
    return { event: "special-peer", reason: "has replicas that are down or lag behind" };
  }
  if (!isInPlace && hot.isHot(id, degree, nowMs)) {
    return { event: "hot-region", reason: "is a read or write hotspot" };
  }
  const label = [MERGE_LABEL, "schedule"].find((key) => cluster.placement.label(region.meta, key) === "deny");
  if (label !== undefined) {
    return { event: "disallow-merge", reason: `has the label ${label}=deny` };
  }
  const running = operators.get(id);
  if (running !== undefined) {
    return { event: "already-have", reason: `has an operator: ${running.desc}` };
  }
  return isInPlace || isReplicated(context, region)
    ? undefined
    : { event: "abnormal-replica", reason: "has too few or too many replicas" };
}

/** Returns why the source cannot get replicas on the stores of the target. */
function storeProblem(context: MergeContext, source: RegionInfo, target: RegionInfo) {
  for (const { storeId } of target.meta.peers) {
    if (storePeer(source.meta, storeId) !== undefined) continue;
    const store = context.cluster.basic.getStore(storeId);
    const why = store === undefined || isRemoving(store.meta) ? "offline" : regionTarget(context, store);
    if (why !== undefined) return `is on store ${storeId}, which takes no region: ${why}`;
  }
  return undefined;
}

/**
 * Returns whether what comes out is so large that stores would split it again, and leave a part that
 * would merge again.
 */
function splitsAgain(source: RegionInfo, target: RegionInfo, most: Size): boolean {
  const [one, other] = [sizeOf(source), sizeOf(target)];
  return (["size", "keys"] as const).some((unit) => {
    const whole = one[unit] + other[unit];
    const rest = whole % REGION_SPLIT[unit];
    return whole >= REGION_MAX[unit] && rest > 0 && rest <= most[unit];
  });
}

/** Returns what keeps the target apart from the source, to follow its name. */
export function whyApart({ cluster }: MergeContext, source: RegionInfo, target: RegionInfo): string | undefined {
  return (
    keptApart(cluster, source.meta, target.meta) ??
    (!cluster.config.enableCrossTableMerge && tableOf(source.meta.startKey) !== tableOf(target.meta.startKey)
      ? "belongs to another table, and enable-cross-table-merge is off"
      : undefined)
  );
}

function unfitTarget(context: MergeContext, source: RegionInfo, target: RegionInfo): Obstacle | undefined {
  const { cluster } = context;
  const general = unfit(context, target);
  if (general !== undefined) return { ...general, event: `adj-${general.event}` };
  const apart = whyApart(context, source, target);
  if (apart !== undefined) return { event: "adj-disallow-merge", reason: apart };
  const store = storeProblem(context, source, target);
  if (store !== undefined) return { event: "adj-abnormal-peerstore", reason: store };
  const isLarge = sizeOf(target).size > REGION_MAX.size * TARGET_TIMES;
  if (isLarge) return { event: "target-too-large", reason: "is too large" };
  const fits = fitsOpenSize(context, source, target) ?? !splitsAgain(source, target, mostToMerge(cluster.config));
  return fits ? undefined : { event: "split-size-after-merge", reason: "is so large that both would be split again" };
}

/** Returns the operator that merges the region into a neighbour, if it is small and one fits. */
export function checkMerge(context: MergeContext, region: RegionInfo): Operator | undefined {
  const { cluster, metrics } = context;
  const isOff = cluster.config.mergeScheduleLimit === 0 || cluster.config.maxMergeRegionSizeMiB === 0;
  if (isOff || !isUndersized(region, cluster.config)) return undefined;
  const near = neighboursOf(cluster, region);
  if (near.length === 0) return undefined;
  metrics.checker(NAME, "check");
  const stuck = ({ event, reason }: Obstacle): undefined => {
    metrics.checker(NAME, event);
    context.explain(region, NAME, reason);
  };
  const own = unfit(context, region);
  if (own !== undefined) return stuck({ ...own, reason: `small, but it ${own.reason}` });
  if (!context.operators.allows("merge")) {
    return stuck({ event: "exceed-limit", reason: "merge-schedule-limit is reached" });
  }
  const fits: RegionInfo[] = [];
  const reasons: string[] = [];
  for (const target of near) {
    const obstacle = unfitTarget(context, region, target);
    if (obstacle === undefined) fits.push(target);
    else {
      metrics.checker(NAME, obstacle.event);
      reasons.push(`region ${target.meta.id} ${obstacle.reason}`);
    }
  }
  const [target] = fits.sort((a, b) => sizeOf(a).size - sizeOf(b).size);
  if (target === undefined) {
    return stuck({ event: "no-target", reason: `small, but ${reasons.join("; ")}` });
  }
  const info = { desc: "merge-region", kind: "merge" } as const;
  const built = mergeRegionsOperator(context, region, target, info);
  if (!built.ok) return stuck({ event: "create-operator-fail", reason: built.error });
  metrics.checker(NAME, "new-operator");
  return built.value;
}

/**
 * Returns what the keys of one table of TiDB have in common, as text; "" for a key of no table.
 * Source: pd pkg/codec/codec.go TableID.
 */
function tableOf(regionKey: Uint8Array): string {
  let key: Uint8Array;
  try {
    key = decodeBytesAt(regionKey).value;
  } catch (error) {
    rethrowAssertion(error);
    // Raw keys without a keyspace are not encoded.
    return "";
  }
  const at = keyspaceBytesOf(key);
  const isTable = key[at] === TABLE && key.length >= at + TABLE_BYTES;
  return isTable ? toHex(key.subarray(0, at + TABLE_BYTES)) : "";
}
