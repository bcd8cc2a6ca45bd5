/**
 * Questions about the peers of a region: who votes, who is down, which step of a joint change it
 * is in. PURE. Roles are those of the conf-change protocol; a region in a joint state has incoming
 * and demoting voters. Source: pd pkg/core/peer.go, pkg/core/region.go.
 */
import { PEER_ROLE, type PeerInfo, type Region } from "../../format/region/index.js";
import type { RegionInfo } from "./region_info.js";

export function isLearner(peer: PeerInfo): boolean {
  return peer.role === PEER_ROLE.learner;
}

/** Returns whether the peer votes once the joint change it may be in is over. */
export function isVoterOrIncoming(peer: PeerInfo): boolean {
  return peer.role === PEER_ROLE.voter || peer.role === PEER_ROLE.incomingVoter;
}

/** Returns whether the peer does not vote once the joint change it may be in is over. */
export function isLearnerOrDemoting(peer: PeerInfo): boolean {
  return peer.role === PEER_ROLE.learner || peer.role === PEER_ROLE.demotingVoter;
}

/** Returns whether some peer is between two configurations. */
export function inJointState(peers: readonly PeerInfo[]): boolean {
  return peers.some((peer) => peer.role === PEER_ROLE.incomingVoter || peer.role === PEER_ROLE.demotingVoter);
}

/** Returns the peer of the region on a store, whatever its role. */
export function storePeer(meta: Region, storeId: number): PeerInfo | undefined {
  return meta.peers.find((peer) => peer.storeId === storeId);
}

/** Returns the peer on a store if it votes in the old or the new configuration. */
export function storeVoter(meta: Region, storeId: number): PeerInfo | undefined {
  const peer = storePeer(meta, storeId);
  return peer === undefined || isLearner(peer) ? undefined : peer;
}

/** Returns the peers that vote in the old or the new configuration. */
export function voters(meta: Region): PeerInfo[] {
  return meta.peers.filter((peer) => !isLearner(peer));
}

export function learners(meta: Region): PeerInfo[] {
  return meta.peers.filter(isLearner);
}

/** Returns the stores that hold a peer, in the order of the peers. */
export function storeIds(meta: Region): number[] {
  return meta.peers.map((peer) => peer.storeId);
}

/** Returns whether the leader reported that the peer lags behind (it waits for a snapshot). */
export function isPending(region: Pick<RegionInfo, "pendingPeers">, peerId: number): boolean {
  return region.pendingPeers.some((peer) => peer.id === peerId);
}

/** Returns whether the leader reported that it does not hear from the peer. */
export function isDown(region: Pick<RegionInfo, "downPeers">, peerId: number): boolean {
  return region.downPeers.some(({ peer }) => peer.id === peerId);
}

/** Returns whether the leader has not reported that the peer lags behind or is down. */
export function isCaughtUp(region: RegionInfo, peerId: number): boolean {
  return !isPending(region, peerId) && !isDown(region, peerId);
}

/** Returns whether no peer is down and no voter is pending. Source: pd filter.IsRegionHealthy. */
export function isHealthy(region: RegionInfo): boolean {
  return region.downPeers.length === 0 && region.pendingPeers.every(isLearner);
}
