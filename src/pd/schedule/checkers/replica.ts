/**
 * Replica checker: each region has max-replicas voters, on live stores that stay, as far apart as
 * the location labels allow. Checks in the order of urgency: a peer on a dead store, one on a store
 * that is being removed, too few peers, too many, a better place. PURE.
 * Source: pd pkg/schedule/checker/replica_checker.go.
 */
import { isLeaving, type RegionInfo, silenceMs, storeIds, voters } from "../../core/index.js";
import { regionStores } from "../cluster.js";
import { addPeerOperator, movePeerOperator, removePeerOperator } from "../create_operator.js";
import type { Operator } from "../operator.js";
import { type CheckContext, reported, stuck } from "./context.js";
import { betterStore, storeToAdd, storeToRemove } from "./replica_strategy.js";

const NAME = "replica_checker";

type Status = "down" | "offline";

/** Returns the operator that the region needs most, if it needs one and one is possible. */
export function checkReplicas(context: CheckContext, region: RegionInfo): Operator | undefined {
  const { metrics } = context;
  metrics.checker(NAME, "check");
  const { config } = context.cluster;
  if (config.enableRemoveDownReplica) {
    const lost = downPeerStore(context, region);
    if (lost !== undefined) return fixPeer(context, region, lost, "down");
  }
  if (config.enableReplaceOfflineReplica) {
    const leaving = leavingStore(context, region);
    if (leaving !== undefined) return fixPeer(context, region, leaving, "offline");
  }
  if (region.meta.peers.length < config.maxReplicas) {
    return config.enableMakeUpReplica ? makeUp(context, region) : undefined;
  }
  if (voters(region.meta).length > config.maxReplicas) {
    return config.enableRemoveExtraReplica ? removeExtra(context, region) : undefined;
  }
  return config.enableLocationReplacement ? improveLocation(context, region) : undefined;
}

/**
 * Judges by how long the store has been silent, not the peer: a peer alone may come back any time.
 */
function downPeerStore({ cluster }: CheckContext, region: RegionInfo): number | undefined {
  for (const { peer } of region.downPeers) {
    const store = cluster.basic.getStore(peer.storeId);
    if (store === undefined) continue;
    const silentMs = silenceMs(store, cluster.nowMs());
    if (silentMs > cluster.config.maxStoreDownTimeMs) return peer.storeId;
  }
  return undefined;
}

function leavingStore({ cluster }: CheckContext, { leader, meta }: RegionInfo): number | undefined {
  const leaving = storeIds(meta).filter((storeId) => {
    const store = cluster.basic.getStore(storeId);
    return store !== undefined && isLeaving(store.meta);
  });
  if (voters(meta).length <= cluster.config.maxReplicas) return leaving[0];
  // An extra replica is not replaced. The leader's goes last, because no store that leaves may take over.
  return leaving.find((storeId) => storeId !== leader?.storeId) ?? leaving[0];
}

function fixPeer(
  context: CheckContext,
  region: RegionInfo,
  storeId: number,
  status: Status,
): Operator | undefined {
  const { maxReplicas } = context.cluster.config;
  const info = { kind: "replica", isUrgent: true } as const;
  if (voters(region.meta).length > maxReplicas) {
    const desc = `remove-extra-${status}-replica`;
    return reported(
      context,
      region,
      NAME,
      removePeerOperator(context, region, storeId, { desc, ...info }),
    );
  }
  const others = regionStores(context.cluster, region).filter(({ meta }) => meta.id !== storeId);
  const choice = storeToAdd(context, region, others);
  if (choice.storeId === undefined) {
    return stuck(
      context,
      region,
      NAME,
      `no-store-${status}`,
      `replace-${status}: ${choice.reason}`,
    );
  }
  const desc = `replace-${status}-replica`;
  const to = choice.storeId;
  const built = movePeerOperator(context, region, storeId, to, { desc, ...info }, true);
  return reported(context, region, NAME, built);
}

function makeUp(context: CheckContext, region: RegionInfo): Operator | undefined {
  const choice = storeToAdd(context, region, regionStores(context.cluster, region));
  if (choice.storeId === undefined) {
    return stuck(context, region, NAME, "no-target-store", `make-up: ${choice.reason}`);
  }
  const peer = { storeId: choice.storeId, role: "voter" } as const;
  const info = { desc: "make-up-replica", kind: "replica", isUrgent: true } as const;
  return reported(context, region, NAME, addPeerOperator(context, region, peer, info));
}

function removeExtra(context: CheckContext, region: RegionInfo): Operator | undefined {
  const old = storeToRemove(context, region, regionStores(context.cluster, region));
  if (old === undefined) {
    return stuck(
      context,
      region,
      NAME,
      "no-worst-peer",
      "remove-extra: no store may lose a replica",
    );
  }
  const info = { desc: "remove-extra-replica", kind: "replica" } as const;
  return reported(context, region, NAME, removePeerOperator(context, region, old.meta.id, info));
}

/** Moves the replica that adds least to isolation, if another store adds more. */
function improveLocation(context: CheckContext, region: RegionInfo): Operator | undefined {
  const better = betterStore(context, region, regionStores(context.cluster, region));
  if (better === undefined) {
    context.metrics.checker(NAME, "not-better");
    return undefined;
  }
  const info = { desc: "move-to-better-location", kind: "replica" } as const;
  return reported(
    context,
    region,
    NAME,
    movePeerOperator(context, region, better.from, better.to, info),
  );
}
