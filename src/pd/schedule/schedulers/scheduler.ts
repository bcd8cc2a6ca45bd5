/** The interface of schedulers, and what the coordinator passes to them. PURE. */
import type { JsonObject } from "../../../base/index.js";
import { inJointState, isHealthy, type RegionInfo } from "../../core/index.js";
import type { FilterContext } from "../filters.js";
import type { HotRegions } from "../hot_regions.js";
import type { Influence } from "../influence.js";
import type { LeaderStop } from "../leader_stops.js";
import type { ScheduleMetrics } from "../metrics.js";
import type { Operator, OperatorKind } from "../operator.js";
import type { OperatorController } from "../operator_controller.js";

export interface ScheduleContext extends FilterContext {
  readonly operators: OperatorController;
  readonly metrics: ScheduleMetrics;
  readonly hot: HotRegions;
}

export interface Scheduler extends LeaderStop {
  /** PD's name: "balance-leader-scheduler". */
  readonly name: string;
  readonly kind: OperatorKind;
  /** Its settings under PD's names, as the API shows and storage keeps them; absent: it has none. */
  settings?(): JsonObject;
  /** Applies settings, all or none; returns what is wrong with them. */
  configure?(given: JsonObject): string | undefined;
  /** Returns operators; none when there is nothing to do. */
  schedule(context: ScheduleContext, influence: Influence): Operator[];
}

/** Regions tried for one store and role. Source: pd randomRegionMaxRetry. */
export const SAMPLE_REGIONS = 10;

/** Returns whether a region is settled and not hot: balance-hot-region places the leaders of hot ones by their load. */
export function isIdle(context: ScheduleContext, region: RegionInfo): boolean {
  const { cluster, hot } = context;
  const { hotRegionCacheHitsThreshold: degree } = cluster.config;
  return !hot.isHot(region.meta.id, degree, cluster.nowMs()) && isSettled(context, region);
}

/** Returns whether a region may be touched for balance: led, healthy, no operator on it, not split a moment ago. */
export function isSettled({ cluster, operators, splits }: ScheduleContext, region: RegionInfo): boolean {
  return (
    !splits.has(region.meta.id, cluster.nowMs()) &&
    region.leader !== undefined &&
    operators.get(region.meta.id) === undefined &&
    isHealthy(region) &&
    !inJointState(region.meta.peers)
  );
}
