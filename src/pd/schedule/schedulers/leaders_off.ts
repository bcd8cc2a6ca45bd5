/** Moves leaders off a store, wherever they can go. PURE. Source: pd schedulers/evict_leader.go. */

import { PEER_ROLE } from "../../../format/region/index.js";
import { type Id, inJointState, isDown, isPending, type RegionInfo } from "../../core/index.js";
import { transferLeaderOperator } from "../create_operator.js";
import { leaderTarget } from "../filters.js";
import type { Operator } from "../operator.js";
import { leaderRank } from "../replica_constraints.js";
import { SAMPLE_REGIONS, type ScheduleContext } from "./scheduler.js";

/**
 * Returns the stores that can lead the region instead, fewest leaders first: a peer that lags or is
 * silent would not take over.
 */
function ableFollowers(context: ScheduleContext, region: RegionInfo): Id[] {
  const { basic } = context.cluster;
  const leaders = (storeId: Id): number => basic.storeLoad(storeId).leaderCount;
  return region.meta.peers
    .filter(
      ({ id, role }) =>
        role === PEER_ROLE.voter && id !== region.leader?.id && !isPending(region, id) && !isDown(region, id),
    )
    .flatMap(({ storeId }) => basic.getStore(storeId) ?? [])
    .filter((store) => leaderTarget(context, store) === undefined)
    .map((store) => ({ id: store.meta.id, rank: leaderRank(context, region, store) }))
    .filter(({ rank }) => rank < 2)
    .sort((a, b) => a.rank - b.rank || leaders(a.id) - leaders(b.id) || (a.id < b.id ? -1 : 1))
    .map(({ id }) => id);
}

/** Returns those of `ableFollowers` that have not just failed. */
export function healthyFollowers(context: ScheduleContext, region: RegionInfo): Id[] {
  return ableFollowers(context, region).filter((id) => !context.probation.has(id));
}

/** Returns whether the leader may move now: operators that are not urgent give way. */
export function isFree({ operators }: ScheduleContext, region: RegionInfo): boolean {
  const running = operators.get(region.meta.id);
  const givesWay = running === undefined || (!running.isUrgent && running.kind !== "admin");
  return givesWay && !inJointState(region.meta.peers);
}

/**
 * Returns the store that did not take the region's leader at the last try. It may be cut off from that
 * leader and still reach PD; having few leaders, it would be chosen again and again.
 */
function missedTarget({ operators }: ScheduleContext, region: RegionInfo): Id | undefined {
  const last = operators.finished(region.meta.id);
  const step = last?.status === "timeout" ? last.steps[last.currentStep] : undefined;
  return step?.kind === "transfer_leader" ? step.to : undefined;
}

/** Returns up to `batch` operators that take leaders off a store. */
export function leadersOff(context: ScheduleContext, storeId: Id, name: string, batch: number): Operator[] {
  const { cluster, metrics } = context;
  const made: Operator[] = [];
  const count = Math.max(SAMPLE_REGIONS, batch);
  for (const region of cluster.basic.sampleRegions(storeId, "leader", cluster.prng, count)) {
    if (made.length >= batch) break;
    if (!isFree(context, region)) continue;
    // In a rolling restart all other stores may be on probation, and the leader must go all the same.
    const followers = [...healthyFollowers(context, region), ...ableFollowers(context, region)];
    const missed = missedTarget(context, region);
    const to = followers.find((id) => id !== missed) ?? followers[0];
    if (to === undefined) {
      metrics.scheduler(name, "no-target-store");
      continue;
    }
    const info = { desc: name.replace(/-scheduler$/, ""), kind: "leader", isUrgent: true } as const;
    const built = transferLeaderOperator(context, region, to, info);
    if (built.ok) made.push(built.value);
  }
  metrics.scheduler(name, made.length > 0 ? "new-operator" : "no-leader");
  return made;
}
