/**
 * Host checker: a replica moves between the stores of its host (../hosts.ts), and one `rutile start` keeps no
 * learner beside another replica. It precedes the other checkers of replicas, which would give it a vote. PURE.
 */
import type { PeerInfo } from "../../../format/region/index.js";
import { isCaughtUp, learners, type RegionInfo } from "../../core/index.js";
import { movePeerOperator, removePeerOperator } from "../create_operator.js";
import { sharesHost } from "../hosts.js";
import type { Operator } from "../operator.js";
import { checkStore } from "../steps.js";
import { type CheckContext, reported } from "./context.js";
import { storeOnSameHost } from "./replica_strategy.js";
import { lossOf } from "./rule.js";

const NAME = "host_checker";

/** Returns the operator that the region needs within one of its hosts, if any. */
export function checkHosts(context: CheckContext, region: RegionInfo): Operator | undefined {
  return removeSurplus(context, region) ?? replaceLost(context, region);
}

/** Such a learner is left when a move within its host has ended halfway. */
function removeSurplus(context: CheckContext, region: RegionInfo): Operator | undefined {
  const { cluster } = context;
  const surplus = learners(region.meta).filter((peer) => {
    const others = region.meta.peers.filter((other) => other !== peer).map(({ storeId }) => storeId);
    return sharesHost(cluster, region.meta, others, peer.storeId);
  });
  const isIll = ({ id, storeId }: PeerInfo): boolean =>
    !isCaughtUp(region, id) || checkStore(cluster, storeId) !== undefined;
  const old = surplus.find(isIll) ?? surplus.at(-1);
  if (old === undefined) return undefined;
  const info = { desc: "remove-orphan-learner", kind: "replica" } as const;
  return reported(context, region, NAME, removePeerOperator(context, region, old.storeId, info));
}

function replaceLost(context: CheckContext, region: RegionInfo): Operator | undefined {
  for (const peer of region.meta.peers) {
    const loss = lossOf({ context, region }, peer);
    const to = loss && storeOnSameHost(context, region, peer.storeId).storeId;
    if (to === undefined) continue;
    const info = { desc: `replace-${loss}-replica`, kind: "replica", isUrgent: true } as const;
    return reported(context, region, NAME, movePeerOperator(context, region, peer.storeId, to, info));
  }
  return undefined;
}
