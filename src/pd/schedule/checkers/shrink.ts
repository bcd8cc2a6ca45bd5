/**
 * Shrink checker: empties a store that leaves without a replacement. A replica goes to another store
 * where there is one, and is dropped where there is none. The same rules say beforehand whether a store
 * may leave in this way. PURE.
 */
import { EMPTY_BYTES, isMajority } from "../../../base/index.js";
import { hasMajority, type PeerInfo } from "../../../format/region/index.js";
import {
  type Id,
  isCaughtUp,
  isLearner,
  isLeaving,
  learners,
  type RegionInfo,
  storePeer,
  voters,
} from "../../core/index.js";
import { changeVotersOperator, movePeerOperator } from "../create_operator.js";
import type { FilterContext } from "../filters.js";
import type { Operator } from "../operator.js";
import { wantedVoters } from "../replica_constraints.js";
import { checkHeard, isHeardAfter } from "../steps.js";
import { type CheckContext, reported, stuck } from "./context.js";
import { needsOf, standbys, storeForNeeds } from "./needs.js";
import { storeOnSameHost } from "./replica_strategy.js";

const NAME = "shrink_checker";
const RECOVER =
  "If they are permanently lost, run `rutile ctl host recover` on a host of `rutile start`, " +
  "or `rutile ctl unsafe remove-failed-stores`";

type IsAlive = (storeId: Id) => boolean;

/** What becomes of a replica. A wait ends by itself; a refusal needs a person. */
type Fate =
  | { readonly kind: "move"; readonly to: Id }
  /** The learners on `heirs`, one at most, vote in its place. */
  | { readonly kind: "drop"; readonly heirs: readonly Id[] }
  | { readonly kind: "wait" | "refuse"; readonly reason: string };

/** Names the stores with their addresses, because operators know hosts by those. */
function storesText({ cluster }: FilterContext, peers: readonly PeerInfo[]): string {
  const named = peers.map(({ storeId }) => {
    const address = cluster.basic.getStore(storeId)?.meta.address;
    return address ? `${storeId} (${address})` : storeId;
  });
  return `store${peers.length === 1 ? "" : "s"} ${named.join(", ")}`;
}

/** Returns why a region can change nothing, not even its replicas; undefined if it can. */
function outage(context: FilterContext, region: RegionInfo, isAlive: IsAlive): string | undefined {
  if (hasMajority(region.meta, { has: isAlive })) return undefined;
  const all = voters(region.meta);
  const dead = storesText(
    context,
    all.filter(({ storeId }) => !isAlive(storeId)),
  );
  const hasCopy = all.some(({ id, storeId }) => isAlive(storeId) && isCaughtUp(region, id));
  const what = hasCopy ? "has no majority without" : "has its only up-to-date copy on";
  return `${what} the dead ${dead}: start the dead stores. ${RECOVER}`;
}

/** `fellows` are stores that will leave too, although they are not marked yet. */
function fateOf(
  context: FilterContext,
  region: RegionInfo,
  peer: PeerInfo,
  isAlive: IsAlive,
  fellows: readonly Id[] = [],
): Fate {
  const mayTake: IsAlive = (id) => isAlive(id) && !fellows.includes(id);
  const lost = outage(context, region, isAlive);
  if (lost !== undefined) return { kind: "refuse", reason: lost };
  // Before an heir: a host that only gives up one of its stores keeps its vote.
  const near = storeOnSameHost(context, region, peer.storeId, mayTake);
  if (near.storeId !== undefined) return { kind: "move", to: near.storeId };
  if (near.isPassing) return { kind: "wait", reason: near.reason };
  const stays = ({ storeId }: PeerInfo): boolean => {
    const store = context.cluster.basic.getStore(storeId);
    return store !== undefined && !isLeaving(store.meta) && mayTake(storeId);
  };
  const others = region.meta.peers.filter((other) => other !== peer);
  const rest = others.filter((other) => !isLearner(other));
  const all = needsOf(context, region, others);
  const needs = isLearner(peer) ? all : all.filter(({ votes }) => votes);
  const isMissed = !isLearner(peer) && rest.length < wantedVoters(context, region);
  const heir = isMissed ? heirAmong(context, region, standbys(needs).filter(stays)) : undefined;
  if (heir !== undefined) return heir;
  const choice = storeForNeeds(context, region, needs, mayTake);
  if (choice?.storeId !== undefined) return { kind: "move", to: choice.storeId };
  if (choice?.isPassing === true) return { kind: "wait", reason: choice.reason };
  if (isLearner(peer)) return { kind: "drop", heirs: [] };
  if (rest.length > 0) return dropBeside(context, region, rest, isAlive);
  const reason =
    "would lose its only up-to-date copy, because no other store can take it: start or add a " +
    "store that has room and that the placement rules allow";
  // Even a learner that a rule wants as such is better than none.
  return heirAmong(context, region, learners(region.meta).filter(stays)) ?? { kind: "refuse", reason };
}

function heirAmong(context: FilterContext, region: RegionInfo, candidates: readonly PeerInfo[]): Fate | undefined {
  if (candidates.length === 0) return undefined;
  const heir = candidates.find(({ id }) => isCaughtUp(region, id));
  return heir === undefined
    ? { kind: "wait", reason: `the learner on ${storesText(context, candidates)} must catch up` }
    : { kind: "drop", heirs: [heir.storeId] };
}

function dropBeside(context: FilterContext, region: RegionInfo, rest: readonly PeerInfo[], isAlive: IsAlive): Fate {
  if (isMajority(rest, ({ id, storeId }) => isAlive(storeId) && isCaughtUp(region, id)))
    return { kind: "drop", heirs: [] };
  if (isMajority(rest, ({ storeId }) => isAlive(storeId)))
    return { kind: "wait", reason: "the voters that stay must catch up" };
  const dead = storesText(
    context,
    rest.filter(({ storeId }) => !isAlive(storeId)),
  );
  const reason = `would have no live majority: start the dead ${dead}, or remove the dead stores first`;
  return { kind: "refuse", reason };
}

/** Returns why a store cannot leave without a replacement, and what to do; undefined if it can. */
export function shrinkProblem(
  context: FilterContext,
  storeId: Id,
  isAlive: IsAlive,
  fellows: readonly Id[],
): string | undefined {
  let problem: string | undefined;
  context.cluster.basic.tree.scan(EMPTY_BYTES, EMPTY_BYTES, (region) => {
    const peer = storePeer(region.meta, storeId);
    const fate = peer && fateOf(context, region, peer, isAlive, fellows);
    if (fate?.kind === "refuse") problem = `Region ${region.meta.id} ${fate.reason}`;
    return problem === undefined;
  });
  return problem;
}

/** Returns the replicas of a region on stores that leave without a replacement. */
export function shrinkingPeers({ cluster }: FilterContext, { meta }: RegionInfo): PeerInfo[] {
  return meta.peers.filter(({ storeId }) => cluster.basic.shrinking.has(storeId));
}

/** Returns the operator for the first of `peers` that can go now. */
export function checkShrink(
  context: CheckContext,
  region: RegionInfo,
  peers: readonly PeerInfo[],
): Operator | undefined {
  context.metrics.checker(NAME, "check");
  const isAlive: IsAlive = (id) => checkHeard(context.cluster, id) === undefined;
  for (const peer of peers) {
    const operator = carryOut(context, region, peer, fateOf(context, region, peer, isAlive));
    if (operator !== undefined) return operator;
  }
  return undefined;
}

function carryOut(context: CheckContext, region: RegionInfo, peer: PeerInfo, fate: Fate): Operator | undefined {
  const info = { kind: "replica", isUrgent: true } as const;
  if (fate.kind === "move") {
    const named = { desc: "replace-offline-replica", ...info };
    const built = movePeerOperator(context, region, peer.storeId, fate.to, named);
    return reported(context, region, NAME, built);
  }
  if (fate.kind !== "drop") return stuck(context, region, NAME, fate.kind, fate.reason);
  if (!isLearner(peer) && !isSureWithout(context, region, peer, fate.heirs)) {
    const reason = "a voter is dropped after the next heartbeats of the stores that stay";
    return stuck(context, region, NAME, "wait-heartbeat", reason);
  }
  const named = { desc: "drop-offline-replica", ...info };
  const built = changeVotersOperator(context, region, fate.heirs, [peer.storeId], named);
  return reported(context, region, NAME, built);
}

/**
 * A store that has died looks alive for 20 s, as do all stores to a PD that has just begun to lead. So a
 * majority of the voters that stay must have been heard since this PD has known of the removal.
 */
function isSureWithout(
  { cluster }: FilterContext,
  { meta }: RegionInfo,
  peer: PeerInfo,
  heirs: readonly Id[],
): boolean {
  const sinceMs = cluster.basic.shrinking.get(peer.storeId) as number;
  const next = meta.peers.filter((other) => other !== peer && (!isLearner(other) || heirs.includes(other.storeId)));
  return isMajority(next, ({ storeId }) => isHeardAfter(cluster, storeId, sinceMs));
}
