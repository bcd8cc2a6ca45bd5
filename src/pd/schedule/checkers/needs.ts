/**
 * The replicas that a region should have, by placement rules or by `replication.*`, whatever roles its
 * replicas have now. For the checkers that let learners stand in for voters. PURE.
 */
import { PEER_ROLE, type PeerInfo } from "../../../format/region/index.js";
import { type Id, isLearner, type RegionInfo } from "../../core/index.js";
import type { FilterContext } from "../filters.js";
import { fitRegion, rulesFor } from "../placement.js";
import { constraintsOfRule, type ReplicaConstraints } from "../replica_constraints.js";
import { checkHeard } from "../steps.js";
import { type Choice, storeToAdd } from "./replica_strategy.js";

/** Some replicas in one place, and those that the region has there. */
export interface Need {
  readonly place: ReplicaConstraints;
  readonly count: number;
  readonly votes: boolean;
  readonly peers: readonly PeerInfo[];
}

/** Returns what `peers`, all or some of the region's, supply. Needs of voters come first. */
export function needsOf(context: FilterContext, region: RegionInfo, peers: readonly PeerInfo[]): Need[] {
  const given = rulesFor(context.cluster, region.meta);
  const rules = given.toSorted((a, b) => +(a.role === "learner") - +(b.role === "learner"));
  // A fit prefers replicas that have their role already; here only their places may count.
  const alike = peers.map((peer) => ({ ...peer, role: PEER_ROLE.voter }));
  const { fits } = fitRegion(
    context,
    { ...region, meta: { ...region.meta, peers: alike } },
    rules.map((rule) => ({ ...rule, role: "voter" })),
  );
  return rules.map((rule, at) => ({
    place: constraintsOfRule(rule),
    count: rule.count,
    votes: rule.role !== "learner",
    peers: peers.filter(({ id }) => fits[at]?.peers.some((peer) => peer.id === id)),
  }));
}

/** Returns the learners that are where voters belong. */
export function standbys(needs: readonly Need[]): PeerInfo[] {
  return needs.flatMap(({ peers, votes }) => (votes ? peers.filter(isLearner) : []));
}

/**
 * Returns a store that is heard from, for one more replica of a need that is not met; undefined if all
 * are met. If the stores for such a need hold replicas of another, it is a store for that other one.
 */
export function storeForNeeds(
  context: FilterContext,
  region: RegionInfo,
  needs: readonly Need[],
  isAlive = (id: Id): boolean => checkHeard(context.cluster, id) === undefined,
): Choice | undefined {
  const storesOf = ({ peers }: Need) => peers.flatMap(({ storeId }) => context.cluster.basic.getStore(storeId) ?? []);
  const unmet = needs.filter(({ count, peers }) => peers.length < count);
  const inTheWay = needs.filter(
    (need) =>
      !unmet.includes(need) &&
      unmet.some(({ place }) => storesOf(need).some((store) => place.allows(store))) &&
      unmet.some(({ votes }) => votes === need.votes),
  );
  const choices = [...unmet, ...inTheWay].map((need) =>
    storeToAdd(context, region, storesOf(need), need.place, isAlive),
  );
  return (
    choices.find(({ storeId }) => storeId !== undefined) ??
    choices.find((choice) => choice.storeId === undefined && choice.isPassing) ??
    choices[0]
  );
}
