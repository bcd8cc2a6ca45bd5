/**
 * Single-voter checker, for `replication.avoid-two-voters`: a region goes from one voter to three in one
 * step. Two voters stop when either store does, so they are weaker than one. New replicas stay learners
 * until two of them have caught up. It takes the place of the other checkers of replicas, and never
 * moves the voter. PURE.
 */
import type { PeerInfo } from "../../../format/region/index.js";
import { type Id, isCaughtUp, isLeaving, learners, type RegionInfo } from "../../core/index.js";
import { addPeerOperator, changeVotersOperator, removePeerOperator } from "../create_operator.js";
import type { Operator } from "../operator.js";
import { checkHeard, checkStore, isHeardAfter } from "../steps.js";
import { type CheckContext, reported, stuck } from "./context.js";
import { type Need, needsOf, standbys, storeForNeeds } from "./needs.js";
import { storeOnSameHost } from "./replica_strategy.js";

const NAME = "lone_voter_checker";
/** Regions that wait for heartbeats of stores; further ones begin their wait later. */
const WAITS_MAX = 10_000;

interface Wait {
  /** The learners that had caught up at `sinceMs`. */
  readonly peerIds: string;
  readonly sinceMs: number;
}

export class SingleVoterChecker {
  private readonly waits = new Map<Id, Wait>();

  constructor(private readonly context: CheckContext) {}

  /** Returns the operator that a region needs most, for which `isHeldAtOneVoter` holds. */
  check(region: RegionInfo): Operator | undefined {
    const { context } = this;
    context.metrics.checker(NAME, "check");
    const needs = needsOf(context, region, region.meta.peers);
    const ready = standbys(needs).filter(
      ({ id, storeId }) => isCaughtUp(region, id) && checkStore(context.cluster, storeId) === undefined,
    );
    if (ready.length >= 2) return this.promote(region, ready);
    this.forget(region.meta.id);
    return removeUseless(context, region, needs) ?? addLearner(context, region, needs);
  }

  /**
   * A store that has died looks alive for 20 s. So both must be heard after both learners have caught
   * up, or a third host that joins just after the second has died would be needed for every write.
   */
  private promote(region: RegionInfo, ready: readonly PeerInfo[]): Operator | undefined {
    const { context } = this;
    const sinceMs = this.readySinceMs(region.meta.id, ready.map(({ id }) => id).join());
    const pair = ready
      .map(({ storeId }) => storeId)
      .filter((storeId) => isHeardAfter(context.cluster, storeId, sinceMs))
      .slice(0, 2);
    if (pair.length < 2) {
      const reason = "two learners become voters after the next heartbeats of their stores";
      return stuck(context, region, NAME, "wait-heartbeat", reason);
    }
    const info = { desc: "promote-two-learners", kind: "replica", isUrgent: true } as const;
    return reported(context, region, NAME, changeVotersOperator(context, region, pair, [], info));
  }

  private readySinceMs(regionId: Id, peerIds: string): number {
    const known = this.waits.get(regionId);
    if (known?.peerIds === peerIds) return known.sinceMs;
    const sinceMs = this.context.cluster.nowMs();
    if (this.waits.size < WAITS_MAX) this.waits.set(regionId, { peerIds, sinceMs });
    return sinceMs;
  }

  /** Ends the wait of a region that is no longer held at one voter. */
  forget(regionId: Id): void {
    this.waits.delete(regionId);
  }
}

/**
 * Removes a learner that nothing wants, or whose store leaves. One on a silent store may be the only
 * other copy, and its host may just be restarting: it goes only to make room for a store that can take it.
 */
function removeUseless(context: CheckContext, region: RegionInfo, needs: readonly Need[]): Operator | undefined {
  const { cluster } = context;
  const isUseless = (peer: PeerInfo): boolean => {
    const store = cluster.basic.getStore(peer.storeId);
    const need = needs.find(({ peers }) => peers.includes(peer));
    if (store === undefined || need === undefined) return true;
    if (isLeaving(store.meta)) {
      // The host checker moves it as soon as the limits allow.
      const near = storeOnSameHost(context, region, peer.storeId);
      return near.storeId !== undefined || !near.isPassing;
    }
    if (need.peers.length < need.count || checkHeard(cluster, peer.storeId) === undefined) return false;
    const peers = need.peers.filter((other) => other !== peer);
    const without = { ...need, count: need.peers.length, peers };
    return storeForNeeds(context, region, [without])?.storeId !== undefined;
  };
  const old = learners(region.meta).find(isUseless);
  if (old === undefined) return undefined;
  const info = { desc: "remove-orphan-learner", kind: "replica" } as const;
  return reported(context, region, NAME, removePeerOperator(context, region, old.storeId, info));
}

function addLearner(context: CheckContext, region: RegionInfo, needs: readonly Need[]): Operator | undefined {
  const choice = context.cluster.config.enableMakeUpReplica ? storeForNeeds(context, region, needs) : undefined;
  if (choice?.storeId === undefined) {
    const why = choice?.reason ?? "a learner lags behind, or its store is silent";
    const reason = `one voter until two learners have caught up (avoid-two-voters): ${why}`;
    return stuck(context, region, NAME, "no-target-store", reason);
  }
  const peer = { storeId: choice.storeId, role: "learner" } as const;
  // A region has one operator at a time. If this one waited for the copy, the second learner's could not begin.
  const info = { desc: "make-up-learner", kind: "replica", isUrgent: true, endsBeforeCopy: true } as const;
  return reported(context, region, NAME, addPeerOperator(context, region, peer, info));
}
