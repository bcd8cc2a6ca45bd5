/** Where replicas and leaders may be, by placement rules or by `replication.*`. PURE. */
import type { PeerInfo } from "../../format/region/index.js";
import { distinctScore, type Id, type RegionInfo, type StoreInfo, storeIds, storePeer, voters } from "../core/index.js";
import { breaksIsolation, type FilterContext } from "./filters.js";
import { hostAdmitsMove, isBarredFromRest } from "./hosts.js";
import { fitRegion, isPlaced, type ReplicaRule, ruleAllows, rulesFor } from "./placement.js";

/** What the stores of some replicas must be like. */
export interface ReplicaConstraints {
  readonly locationLabels: readonly string[];
  readonly isolationLevel: string;
  /** Returns whether a store may hold such a replica at all. */
  allows(store: StoreInfo): boolean;
}

export function constraintsOfRule(rule: ReplicaRule): ReplicaConstraints {
  const { isolationLevel, locationLabels } = rule;
  return { isolationLevel, locationLabels, allows: (store) => ruleAllows(rule, store) };
}

/**
 * Returns the place of the replica on a store, and the replicas beside it that count for isolation;
 * undefined if no rule wants it.
 */
export function constraintsBeside(
  context: FilterContext,
  region: RegionInfo,
  storeId: Id,
): { readonly place: ReplicaConstraints; readonly others: readonly PeerInfo[] } | undefined {
  const { fits } = fitRegion(context, region, rulesFor(context.cluster, region.meta));
  const own = fits.find(({ peers }) => peers.some((peer) => peer.storeId === storeId));
  const others = own?.peers.filter((peer) => peer.storeId !== storeId) ?? [];
  return own && { place: constraintsOfRule(own.rule), others };
}

/**
 * Returns whether the replica on `from` may move to `to` for balance: `to` holds none, and the region
 * is placed as well there.
 */
export function fitsConstraints(context: FilterContext, region: RegionInfo, from: StoreInfo, to: StoreInfo): boolean {
  if (storePeer(region.meta, to.meta.id) !== undefined || context.arrivals.leaveNoRoom(to, region)) return false;
  const move = { from: from.meta.id, to: to.meta.id };
  if (!hostAdmitsMove(context.cluster, region.meta, storeIds(region.meta), move)) return false;
  const found = constraintsBeside(context, region, from.meta.id);
  if (found === undefined || !found.place.allows(to)) return false;
  const { place } = found;
  const others = found.others.flatMap(({ storeId }) => context.cluster.basic.getStore(storeId) ?? []);
  if (breaksIsolation(place, others, to)) return false;
  const labels = place.locationLabels;
  return distinctScore(labels, others, to) >= distinctScore(labels, others, from);
}

/**
 * Returns how welcome the region's leader is on a store: 0 where the rules want it, 1 where a voter
 * belongs but another store should lead, 2 where none may lead.
 */
export function leaderRank({ cluster }: FilterContext, region: RegionInfo, store: StoreInfo): 0 | 1 | 2 {
  const rules = rulesFor(cluster, region.meta);
  const wants = (role: string): boolean => rules.some((rule) => rule.role === role && ruleAllows(rule, store));
  if (wants("leader")) return 0;
  if (!wants("voter")) return 2;
  return rules.some(({ role }) => role === "leader") ? 1 : 0;
}

/** Returns how many voters a region should have. */
export function wantedVoters({ cluster }: FilterContext, { meta }: RegionInfo): number {
  const rules = rulesFor(cluster, meta);
  return rules.reduce((sum, { count, role }) => sum + (role === "learner" ? 0 : count), 0);
}

/** Returns whether `replication.avoid-two-voters` lets the region's next voters come only as a pair. */
export function isHeldAtOneVoter(context: FilterContext, region: RegionInfo): boolean {
  if (!context.cluster.config.avoidTwoVoters) return false;
  return voters(region.meta).length === 1 && wantedVoters(context, region) >= 3;
}

/** Returns whether a region has all its replicas, or all that its hosts allow, in their roles, and none too many. */
export function isReplicated(context: FilterContext, region: RegionInfo): boolean {
  const { cluster } = context;
  // With two learners, it waits for their votes.
  if (isHeldAtOneVoter(context, region)) return region.meta.peers.length < 3 && isBarredFromRest(cluster, region.meta);
  const fit = fitRegion(context, region, rulesFor(cluster, region.meta));
  if (isPlaced(fit)) return true;
  const hasRoles = fit.orphans.length === 0 && fit.fits.every(({ misplaced }) => misplaced.length === 0);
  return hasRoles && isBarredFromRest(cluster, region.meta);
}
