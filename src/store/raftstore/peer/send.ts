/** Sends the messages of a peer: adds their addresses and the region's id and epoch. */

import type { PeerInfo } from "../../../format/region/index.js";
import { type Message, MessageType, newMessage } from "../../raft/index.js";
import { markApplying } from "../snapshot/applying.js";
import { EXTRA_MESSAGE, emptyMessage, type RaftMessage } from "../wire/message.js";
import type { PeerContext } from "./context.js";
import type { Peer } from "./peer.js";

/** Whether the receiving store may create a peer for this message; see create.ts. */
export function mayCreatePeer({ type, commit }: Message): boolean {
  return (
    type === MessageType.RequestVote ||
    type === MessageType.RequestPreVote ||
    (type === MessageType.Heartbeat && commit === 0)
  );
}

/** Returns a message from this peer without content; the caller adds that. */
export function messageBase(peer: Peer, toPeer: PeerInfo): RaftMessage {
  const { region, regionId, self } = peer;
  return emptyMessage({ regionId, fromPeer: self, toPeer, epoch: region });
}

/** Asks the other members whether this peer still is one. */
export function askMembers(peer: Peer, ctx: PeerContext): void {
  for (const other of peer.stale.recipients(peer.knownMembers(), peer.peerId)) {
    ctx.transport.send({ ...messageBase(peer, other), extra: EXTRA_MESSAGE.CheckStalePeer });
  }
}

/** Tells the leader that this peer's snapshot is applied, without waiting for its next heartbeat. */
export function sendApplied(peer: Peer, ctx: PeerContext): void {
  const { leader, term } = peer.rawNode;
  if (peer.addressOf(leader) === undefined) return;
  // Without a context, the answer confirms no heartbeat round.
  const answer = { ...newMessage(MessageType.HeartbeatResponse, leader), from: peer.peerId, term };
  sendMessages(peer, ctx, [answer]);
}

/** Queues messages; reports a peer that cannot be reached to Raft immediately. */
export function sendMessages(peer: Peer, ctx: PeerContext, messages: readonly Message[]): void {
  for (const message of messages) {
    const toPeer = peer.addressOf(message.to);
    ctx.metrics.ready.message++;
    const sent = toPeer !== undefined && sendOne(peer, ctx, toPeer, message);
    if (sent) continue;
    peer.rawNode.reportUnreachable(message.to);
    if (message.type === MessageType.Snapshot) peer.rawNode.reportSnapshot(message.to, true);
  }
}

function sendOne(peer: Peer, ctx: PeerContext, toPeer: PeerInfo, message: Message): boolean {
  const { region } = peer;
  if (peer.snapshot.incoming !== undefined || ctx.peers.isLeaving) markApplying(message);
  ctx.txnGuard.onSend(message);
  peer.leaseTerms.onSend(message, toPeer.storeId, ctx);
  const range = mayCreatePeer(message) ? { startKey: region.startKey, endKey: region.endKey } : undefined;
  const raftMessage = { ...messageBase(peer, toPeer), message, ...range };
  if (ctx.transport.send(raftMessage) === "full") return false;
  ctx.metrics.sent[message.type] = (ctx.metrics.sent[message.type] ?? 0) + 1;
  return true;
}
