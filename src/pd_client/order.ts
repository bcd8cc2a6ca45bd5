/** PD's orders to region leaders as plain values. */
import type { metapb, pdpb } from "../format/pb/index.js";
import { epochFromPb, idFromPb, type PeerInfo, type RegionOrder, regionFromPb } from "../format/region/index.js";
import { peerInfo } from "./convert.js";

/**
 * Returns PD's order, without the parts that this version does not support; undefined if there is
 * none. Throws MalformedWire as regionFromPb.
 */
export function regionOrder(response: pdpb.RegionHeartbeatResponse): RegionOrder | undefined {
  const regionId = idFromPb(response.regionId);
  if (regionId === 0) return undefined;
  const { changePeer, changePeerV2, regionEpoch, splitRegion, targetPeer } = response;
  const order = {
    regionId,
    ...epochFromPb(regionEpoch),
    targetPeer: targetPeer === null ? undefined : peerInfo(targetPeer),
  };
  if (changePeerV2 !== null) return { ...order, changePeers: changesOf(changePeerV2.changes) };
  if (changePeer !== null) return { ...order, changePeers: changesOf([changePeer]) };
  if (response.transferLeader !== null) {
    return { ...order, transferLeader: targetsOf(response.transferLeader) };
  }
  if (response.merge?.target != null) {
    return { ...order, merge: { target: regionFromPb(response.merge.target) } };
  }
  if (splitRegion !== null) {
    // Keys are copies: the order outlives the message.
    return { ...order, splitRegion: { keys: splitRegion.keys.map((key) => new Uint8Array(key)) } };
  }
  return order;
}

type Changes = NonNullable<RegionOrder["changePeers"]>;

function changesOf(changes: readonly pdpb.ChangePeer[]): Changes {
  return changes.flatMap(({ changeType: type, peer }) => {
    if (peer === null || (type !== 0 && type !== 1 && type !== 2)) return [];
    return [{ type, peer: peerInfo(peer) }];
  });
}

function targetsOf({ peer, peers }: pdpb.TransferLeader): PeerInfo[] {
  const all: (metapb.Peer | null)[] = [peer, ...peers];
  return all.filter((target) => target !== null).map(peerInfo);
}
