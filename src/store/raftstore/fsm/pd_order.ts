/**
 * Turns PD's orders into messages to the peer concerned. Pure. An order is valid only for its
 * epoch: the peer's own checks refuse an outdated one.
 * Source: tikv raftstore/store/worker/pd.rs schedule_heartbeat_receiver.
 */
import type { PeerInfo, Region, RegionOrder } from "../../../format/region/index.js";
import type { AdminCommand, AdminResult, Done } from "../types/commands.js";
import type { PeerMsg } from "../types/messages.js";

/** A message that carries out an order. */
export type OrderMsg = Extract<PeerMsg, { readonly kind: "admin" | "splitRegion" }>;

/**
 * Returns the message that carries out `order` at the leader; undefined when there is nothing to
 * do. `done` gets the outcome.
 */
export function messageOfOrder(
  order: RegionOrder,
  leader: { readonly region: Region; readonly self: PeerInfo },
  done: Done<AdminResult>,
): OrderMsg | undefined {
  const { regionId, confVer, version } = order;
  if (order.splitRegion !== undefined) {
    const splitKeys = order.splitRegion.keys;
    return { kind: "splitRegion", request: { confVer, version, splitKeys, reason: "pd", done } };
  }
  const command = commandOf(order, leader);
  if (command === undefined) return undefined;
  const { id, storeId } = leader.self;
  // If PD believes that another peer leads, the check of the peer id refuses the command.
  const peerId = order.targetPeer?.id ?? id;
  const header = { regionId, confVer, version, peerId, storeId, term: 0n };
  return { kind: "admin", request: { header, command, done } };
}

function commandOf(
  order: RegionOrder,
  { region, self }: { readonly region: Region; readonly self: PeerInfo },
): AdminCommand | undefined {
  if (order.changePeers !== undefined) return { kind: "changePeer", changes: order.changePeers };
  if (order.merge !== undefined) {
    return { kind: "prepareMerge", target: order.merge.target, minIndex: 0 };
  }
  const candidates = order.transferLeader ?? [];
  const known = (peer: PeerInfo): boolean =>
    peer.id !== self.id && region.peers.some((member) => member.id === peer.id && member.role !== 1);
  const peer = candidates.find(known) ?? candidates[0];
  return peer === undefined ? undefined : { kind: "transferLeader", peer };
}
