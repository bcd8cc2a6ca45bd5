/**
 * Handles messages from other peers: which senders are accepted, what a stale sender is answered,
 * and which snapshots are accepted. Source: tikv raftstore/store/fsm/peer.rs on_raft_message,
 * check_snapshot.
 */

import { unreachable } from "../../../base/index.js";
import type { PeerInfo, Region } from "../../../format/region/index.js";
import { type Message, MessageType, Role, type Snapshot } from "../../raft/index.js";
import { onHibernateRequest, onHibernateResponse } from "../hibernate/agree.js";
import { checkTaken } from "../merge/source.js";
import { isReplaceable } from "../merge/target.js";
import type { PeerContext } from "../peer/context.js";
import { destroyWhenApplied } from "../peer/destroy.js";
import type { DropReason } from "../peer/metrics.js";
import type { Peer } from "../peer/peer.js";
import { judgedContext } from "../peer/read_queue.js";
import { messageBase } from "../peer/send.js";
import { isEpochStale } from "../region/epoch.js";
import { isMarkedApplying, reportsApplying } from "../snapshot/applying.js";
import type { SnapKey } from "../types/snapshot.js";
import { EXTRA_MESSAGE, type RaftMessage } from "../wire/message.js";
import { admitsPreVote } from "./failover.js";
import { onPreVoteResponse } from "./missed_commit.js";

/** Returns whether a message asks for a vote. */
export function asksVote(message: Message | undefined): boolean {
  const type = message?.type;
  return type === MessageType.RequestVote || type === MessageType.RequestPreVote;
}

function hasPeer(region: Region, { id }: PeerInfo): boolean {
  return region.peers.some((peer) => peer.id === id);
}

/** What to do with a message. */
export type Verdict =
  | { readonly kind: "step" }
  | { readonly kind: "drop"; readonly reason: DropReason }
  /** The sender was removed from the region; `getsTombstone`: it is sent one. */
  | { readonly kind: "staleSender"; readonly getsTombstone: boolean }
  /** This peer was removed. */
  | { readonly kind: "removed" }
  /**
   * The message is for a newer peer on this store: destroy this one, then deliver the message
   * again.
   */
  | { readonly kind: "replaced" };

/** Decides what the peer `own` does with a message. Pure. */
export function judgeMessage(
  message: RaftMessage,
  own: { readonly storeId: number; readonly peerId: number; readonly region: Region },
): Verdict {
  const { toPeer, fromPeer, epoch, isTombstone } = message;
  if (toPeer.storeId !== own.storeId) return { kind: "drop", reason: "mismatch_store_id" };
  const ownEpoch = own.region;
  if (isTombstone) {
    const goes = toPeer.id === own.peerId && isEpochStale(ownEpoch, epoch);
    return goes ? { kind: "removed" } : { kind: "drop", reason: "stale_msg" };
  }
  if (isEpochStale(epoch, ownEpoch) && !hasPeer(own.region, fromPeer)) {
    return { kind: "staleSender", getsTombstone: asksVote(message.message) };
  }
  if (toPeer.id < own.peerId) return { kind: "drop", reason: "stale_msg" };
  return toPeer.id > own.peerId ? { kind: "replaced" } : { kind: "step" };
}

/** Handles a message from another peer. */
export function onRaftMessage(peer: Peer, ctx: PeerContext, message: RaftMessage): void {
  if (!peer.isActive || peer.recovery.isFrozen) {
    drop(ctx, "region_tombstone_peer");
    return;
  }
  const own = {
    storeId: ctx.storeId,
    peerId: peer.peerId,
    region: peer.region,
  };
  peer.newerPeers.onHeard(message.epoch);
  const verdict = judgeMessage(message, own);
  switch (verdict.kind) {
    case "drop":
      drop(ctx, verdict.reason);
      return;
    case "staleSender":
      drop(ctx, "mismatch_region_epoch");
      if (verdict.getsTombstone) sendTombstone(peer, ctx, message.fromPeer);
      return;
    case "removed":
      destroyWhenApplied(peer, ctx, undefined);
      return;
    case "replaced":
      destroyWhenApplied(peer, ctx, message);
      return;
    case "step":
      peer.noteSender(message.fromPeer);
      onTaken(peer, ctx, message);
      return;
    default:
      unreachable(verdict);
  }
}

function drop(ctx: PeerContext, reason: DropReason): void {
  ctx.metrics.dropped[reason]++;
}

/** Returns a follower's read index request with this leader's verdict in place of its check. */
function judged(question: Message, ctx: PeerContext): Message {
  const context = judgedContext(question.context, ctx.storage.judgeRead);
  return { ...question, context };
}

/** Notifies a peer that it was removed. */
export function sendTombstone(peer: Peer, ctx: PeerContext, toPeer: PeerInfo): void {
  ctx.transport.send({ ...messageBase(peer, toPeer), isTombstone: true });
}

/** A leader's heartbeat commits no further than this peer has told it that its log is durable. */
function provesLostLog({ rawNode }: Peer, { commit, term, type }: Message): boolean {
  return type === MessageType.Heartbeat && commit > rawNode.lastIndex && term >= rawNode.term;
}

function onTaken(peer: Peer, ctx: PeerContext, message: RaftMessage): void {
  if (message.mergeTarget !== undefined) {
    if (peer.storage.isInitialized) checkTaken(peer, ctx, message.mergeTarget);
    return;
  }
  if (message.extra !== EXTRA_MESSAGE.None) {
    onExtra(peer, ctx, message);
    return;
  }
  const raft = message.message;
  if (raft === undefined) return;
  if (raft.type === MessageType.Snapshot) {
    onSnapshotMessage(peer, ctx, message);
    return;
  }
  if (provesLostLog(peer, raft)) {
    const had = `its replica of region ${peer.regionId} has acknowledged entry ${raft.commit}`;
    ctx.onOldCopy(`${had}, but its log ends at ${peer.rawNode.lastIndex}`);
    return;
  }
  // A quorum may already have applied the split or merge; another leader may then own the keys.
  const leads = peer.rawNode.role === Role.Leader;
  if (raft.type === MessageType.ReadIndex && leads && peer.isHandingOver) return;
  const { storeId } = message.fromPeer;
  if (raft.type === MessageType.RequestPreVote && !admitsPreVote(peer, ctx, raft, storeId)) return;
  const asked = raft.type === MessageType.ReadIndex && leads;
  peer.rawNode.step(asked ? judged(raft, ctx) : raft);
  if (raft.term === peer.rawNode.term) peer.leaseTerms.onStepped(raft, storeId, ctx);
  if (raft.from === peer.rawNode.leader) peer.leaderContact.onHeard(peer.time.ticks);
  if (raft.type === MessageType.RequestPreVoteResponse) onPreVoteResponse(peer, ctx, raft);
  if (raft.type === MessageType.TimeoutNow) holdTakeover(peer, ctx, raft);
  if (!leads || raft.term !== peer.rawNode.term || !reportsApplying(raft)) return;
  peer.followers.noteApplying(raft.from, isMarkedApplying(raft));
  // PD waits until a new replica has its data; the next heartbeat may be a minute away.
  if (peer.takeCaughtUp(raft.from)) ctx.heartbeats.regionChanged(peer.regionId);
}

/**
 * Keeps the leader's order to campaign if Raft has ignored it, which it does while a snapshot or a
 * change of peers is not applied. The leader sends the order once, and refuses writes for an election
 * timeout; after that it has given up.
 */
function holdTakeover(peer: Peer, ctx: PeerContext, message: Message): void {
  if (message.term !== peer.rawNode.term) return;
  const untilTick = peer.time.ticks + ctx.options.raftElectionTimeoutTicks - 1;
  peer.leaderContact.holdTakeover(message, untilTick);
}

/** Repeats a held order to campaign, after this peer has applied more. */
export function retryTakeover(peer: Peer): void {
  const held = peer.leaderContact.takeoverAt(peer.rawNode.term, peer.time.ticks);
  if (held !== undefined && !peer.recovery.isFrozen) peer.rawNode.step(held);
}

function onExtra(peer: Peer, ctx: PeerContext, message: RaftMessage): void {
  switch (message.extra) {
    case EXTRA_MESSAGE.HibernateRequest:
      onHibernateRequest(peer, message);
      return;
    case EXTRA_MESSAGE.HibernateResponse:
      onHibernateResponse(peer, message);
      return;
    case EXTRA_MESSAGE.WantRollbackMerge:
      peer.merge.addRollbackVote(message.fromPeer.id, message.extraIndex ?? 0);
      return;
    case EXTRA_MESSAGE.CheckStalePeerResponse:
      if (message.checkRegion !== undefined) peer.stale.onResponse(peer.region, message.checkRegion);
      return;
    default:
      onCheckStalePeer(peer, ctx, message);
  }
}

function onCheckStalePeer(peer: Peer, ctx: PeerContext, message: RaftMessage): void {
  // A peer without data knows nothing about the region.
  if (!peer.storage.isInitialized) return;
  ctx.transport.send({
    ...messageBase(peer, message.fromPeer),
    extra: EXTRA_MESSAGE.CheckStalePeerResponse,
    checkRegion: peer.region,
  });
}

/**
 * Accepts a snapshot if its data was received and its region overlaps no other region of the store.
 */
function onSnapshotMessage(peer: Peer, ctx: PeerContext, message: RaftMessage): void {
  const raft = message.message as Message;
  const snapshot = raft.snapshot as Snapshot | null;
  if (snapshot === null) return;
  if (peer.snapshot.incoming !== undefined) {
    drop(ctx, "applying_snap");
    return;
  }
  const { index, term } = snapshot.metadata;
  const key = { regionId: peer.regionId, term, index };
  if (index <= peer.rawNode.committed) {
    // The peer already has these entries: Raft replies with its commit index, and the file is not
    // needed.
    peer.rawNode.step(raft);
    ctx.snapshots.release(key);
    return;
  }
  const region = ctx.snapshots.describe(snapshot.data)?.region;
  if (region === undefined || !ctx.snapshots.has(key)) {
    drop(ctx, "stale_msg");
    return;
  }
  if (!hasPeer(region, message.toPeer) || ctx.meta.isBeforeMerge(region)) {
    ctx.snapshots.release(key);
    drop(ctx, "region_no_peer");
    return;
  }
  const others = ctx.meta.overlapping(region, peer.regionId);
  const overlapping = others.filter((id) => !isReplaceable(region, id, ctx.peers));
  if (overlapping.length > 0 || ctx.meta.creates.isSplitting(peer.regionId)) {
    ctx.logger.info("snapshot overlaps", { region_id: peer.regionId, regions: overlapping });
    for (const id of overlapping) ctx.router.notify(id, { kind: "overlapped", by: region });
    ctx.snapshots.release(key);
    drop(ctx, "region_overlap");
    return;
  }
  if (!peer.isCaughtUp) {
    const before = peer.snapshot.hold(message);
    if (before !== undefined) releaseOlder(ctx, before, key);
    return;
  }
  peer.snapshot.accept({ key, region, sourceIds: new Set(others), replaced: [] });
  peer.rawNode.step(raft);
  if (!peer.rawNode.awaitsSnapshot) {
    peer.snapshot.finish();
    ctx.snapshots.release(key);
    return;
  }
  const { startKey, endKey } = peer.region;
  const before = peer.storage.isInitialized ? [{ startKey, endKey }] : [];
  ctx.meta.setSpans(peer.regionId, [...before, region]);
  ctx.peers.onViewChanged(peer);
}

/** Releases the data of a held snapshot that another one replaces. */
function releaseOlder(ctx: PeerContext, { message, regionId }: RaftMessage, newer: SnapKey): void {
  const metadata = message?.snapshot?.metadata;
  if (metadata === undefined) return;
  const { index, term } = metadata;
  if (index !== newer.index || term !== newer.term) ctx.snapshots.release({ regionId, index, term });
}

/** Handles a held snapshot message once the delegate has caught up. */
export function retryHeldSnapshot(peer: Peer, ctx: PeerContext): void {
  if (!peer.isActive || !peer.isCaughtUp) return;
  const held = peer.snapshot.takeHeld();
  if (held !== undefined) onSnapshotMessage(peer, ctx, held);
}
