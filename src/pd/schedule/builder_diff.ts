/** The difference between the peers of a region and its target peers. PURE. */
import { err, ok, type Result } from "../../base/index.js";
import { PEER_ROLE, type PeerInfo } from "../../format/region/index.js";
import { isLearner, type RegionInfo, storePeer } from "../core/index.js";
import type { ScheduleCluster } from "./cluster.js";
import { checkStore } from "./steps.js";

/** A peer that the region should have; if its store holds one already, that one stays. */
export interface TargetPeer {
  readonly storeId: number;
  readonly role: "voter" | "learner";
}

/** Peers by what happens to them, each list by ascending store id. `add` has new ids. */
export interface PeersDiff {
  readonly add: readonly PeerInfo[];
  readonly remove: readonly PeerInfo[];
  readonly promote: readonly PeerInfo[];
  readonly demote: readonly PeerInfo[];
}

function byStore(a: { storeId: number }, b: { storeId: number }): number {
  return a.storeId < b.storeId ? -1 : 1;
}

/**
 * Returns the difference; an error if the target names a store twice, a store cannot take a peer,
 * or no id is available for a new one.
 */
export function peersDiff(
  cluster: ScheduleCluster,
  { meta }: RegionInfo,
  target: readonly TargetPeer[],
): Result<PeersDiff, string> {
  const add: PeerInfo[] = [];
  const [promote, demote]: [PeerInfo[], PeerInfo[]] = [[], []];
  const wanted = new Set<number>();
  for (const { storeId, role } of [...target].sort(byStore)) {
    if (wanted.has(storeId)) return err(`store ${storeId} is in the target twice`);
    wanted.add(storeId);
    const peer = storePeer(meta, storeId);
    if (peer === undefined) {
      const unfit = checkStore(cluster, storeId);
      if (unfit !== undefined) return err(unfit);
      const id = cluster.allocId();
      if (id === undefined) return err("no peer id is available yet");
      add.push({ id, storeId, role: PEER_ROLE[role] });
    } else if (role === "voter" && isLearner(peer)) promote.push(peer);
    else if (role === "learner" && !isLearner(peer)) demote.push(peer);
  }
  const remove = meta.peers.filter((peer) => !wanted.has(peer.storeId)).sort(byStore);
  return ok({ add, remove, promote, demote });
}
