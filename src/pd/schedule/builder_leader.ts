/**
 * Chooses the leader of a region after its peers have changed. PURE. Source: pd builder.go
 * allowLeader.
 */
import { isRemoving, type RegionInfo, storePeer } from "../core/index.js";
import type { TargetPeer } from "./builder_diff.js";
import { type FilterContext, leaderTarget } from "./filters.js";
import type { StepPeer } from "./joint_steps.js";
import { leaderRank } from "./replica_constraints.js";
import { checkHeard, checkStore } from "./steps.js";

/** Returns whether a store may lead: it is to hold a voter, and may take leaders. */
export function canLead(
  context: FilterContext,
  region: RegionInfo,
  target: readonly TargetPeer[],
  storeId: number,
): boolean {
  const role = target.find((peer) => peer.storeId === storeId)?.role;
  if (role !== "voter") return false;
  if (region.leader?.storeId === storeId) return true;
  const store = context.cluster.basic.getStore(storeId);
  if (store === undefined || leaderTarget(context, store) !== undefined) return false;
  if (leaderRank(context, region, store) === 2) return false;
  const peer = storePeer(region.meta, storeId);
  return peer === undefined || !region.downPeers.some((down) => down.peer.id === peer.id);
}

/**
 * Returns the best store to lead. It prefers, in this order: a store that is not being removed, one that
 * the placement rules want to lead, the present leader, one that has not just failed, a peer that votes
 * already, one that does not lag, the store with fewest leaders. Undefined if none can lead.
 */
export function pickLeader(
  context: FilterContext,
  region: RegionInfo,
  target: readonly TargetPeer[],
  promoted: readonly StepPeer[],
): number | undefined {
  const { basic } = context.cluster;
  const rank = (storeId: number): number[] => {
    const store = basic.getStore(storeId);
    return [
      store === undefined || isRemoving(store.meta) ? 1 : 0,
      store === undefined ? 2 : leaderRank(context, region, store),
      region.leader?.storeId === storeId ? 0 : 1,
      context.probation.has(storeId) ? 1 : 0,
      promoted.some((peer) => peer.storeId === storeId) ? 1 : 0,
      region.pendingPeers.some((peer) => peer.storeId === storeId) ? 1 : 0,
      basic.storeLoad(storeId).leaderCount,
    ];
  };
  const candidates = target
    .filter(({ storeId }) => canLead(context, region, target, storeId))
    .map(({ storeId }) => ({ storeId, rank: rank(storeId) }))
    .sort((a, b) => compareRanks(a.rank, b.rank) || (a.storeId < b.storeId ? -1 : 1));
  return candidates[0]?.storeId;
}

/**
 * Returns a store that is able to lead although it should not, because it is being removed, drained or
 * busy. A region in a joint state needs one: until it leaves that state, no replica of it can move.
 */
export function lastResort(
  { cluster }: FilterContext,
  region: RegionInfo,
  target: readonly TargetPeer[],
): number | undefined {
  const isAble = ({ role, storeId }: TargetPeer): boolean =>
    role === "voter" &&
    checkHeard(cluster, storeId) === undefined &&
    !region.downPeers.some(({ peer }) => peer.storeId === storeId);
  return target.find(isAble)?.storeId;
}

/** As `lastResort`, among the stores that are not being removed. */
export function lastThatStays(
  context: FilterContext,
  region: RegionInfo,
  target: readonly TargetPeer[],
): number | undefined {
  const staying = target.filter(({ storeId }) => checkStore(context.cluster, storeId) === undefined);
  return lastResort(context, region, staying);
}

function compareRanks(a: readonly number[], b: readonly number[]): number {
  for (const [at, value] of a.entries()) {
    const other = b[at] as number;
    if (value !== other) return value - other;
  }
  return 0;
}
