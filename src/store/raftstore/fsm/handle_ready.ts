/**
 * Handles a peer's Readies in a poll round: sends messages, writes entries and states, hands
 * committed entries to the delegate; and continues when the writes are durable. The required order
 * is described in log/ready.ts and raft/raw_node.ts.
 * Source: tikv raftstore/store/peer.rs handle_raft_ready_append, on_persist_ready.
 */

import { assert } from "../../../base/index.js";
import { type Entry, type Ready, Role } from "../../raft/index.js";
import { hasContext, PROPOSAL_CONTEXT } from "../log/cmd_codec.js";
import { noteBeforeSnapshot } from "../log/leftovers.js";
import { takePersisted, unpersistedOf } from "../log/ready.js";
import { replaceSources } from "../merge/target.js";
import type { PeerContext } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import { dropReads } from "../peer/reads.js";
import { sendMessages } from "../peer/send.js";
import type { ApplyTask, Proposal } from "../types/messages.js";
import { entriesAhead } from "./apply_ahead.js";

/** Handles all Readies of a peer, or leaves them to Raft while too many writes are under way. */
export function handleReady(peer: Peer, ctx: PeerContext): void {
  const { rawNode } = peer;
  while (peer.isActive && rawNode.hasReady()) {
    if (ctx.writer.isFull) {
      ctx.metrics.ready.pendingRegion++;
      ctx.writer.waitForRoom(peer.regionId);
      break;
    }
    handleOne(peer, ctx, rawNode.ready());
  }
  if (peer.isActive) applyAhead(peer, ctx);
  renewLease(peer, ctx);
  const changed = peer.publish();
  if (peer.noteServing() || changed) ctx.peers.onViewChanged(peer);
}

function handleOne(peer: Peer, ctx: PeerContext, ready: Ready): void {
  peer.ready.onReady(ready);
  if (ready.softState !== null) onRoleChanged(peer, ctx);
  peer.barrier.enterTerm(peer.rawNode.term);
  // Before the messages are sent: a heartbeat round that they start counts from the start of this
  // poll.
  renewLease(peer, ctx);
  sendMessages(peer, ctx, ready.messages);
  persist(peer, ctx, ready);
  if (ready.committed.length > 0) applyCommitted(peer, ctx, ready.committed);
  for (const { context, index } of ready.readStates) peer.reads.onConfirmed(context, index);
}

/** Handles a change of leader or role; the old leader will not answer pending reads any more. */
function onRoleChanged(peer: Peer, ctx: PeerContext): void {
  dropReads(peer);
  peer.pace = undefined;
  if (peer.rawNode.role === Role.Leader) {
    peer.followers.onElected(peer.rawNode.lastIndex, peer.time.pollMs);
    peer.leaseTerms.forgetLeader();
  } else dropGenerated(peer, ctx);
  peer.lease.expire();
  ctx.heartbeats.regionChanged(peer.regionId);
}

/** Releases the engine snapshots of generated snapshots that were not sent. */
function dropGenerated({ regionId, storage }: Peer, ctx: PeerContext): void {
  for (const { metadata } of storage.dropGenerated()) {
    const { index, term } = metadata;
    ctx.snapshots.release({ regionId, index, term });
  }
}

function persist(peer: Peer, ctx: PeerContext, ready: Ready): void {
  const part = unpersistedOf(ready, peer.ready.hardState);
  if (part.write === undefined && peer.ready.unpersisted.length === 0) {
    sendMessages(peer, ctx, part.messages);
    peer.rawNode.onPersisted(part.number);
    return;
  }
  peer.ready.unpersisted.push(part);
  if (part.write === undefined) return;
  const { snapshot, entries } = part.write;
  if (entries.length > 0) ctx.metrics.ready.append++;
  // Not only when they are applied: this peer may lead before that.
  for (const entry of entries) {
    if (hasContext(entry, PROPOSAL_CONTEXT.ClosesWrites)) {
      ctx.writeMemory.close(entry.context.subarray(1));
    }
  }
  if (snapshot !== null) {
    assert(peer.isCaughtUp, "a snapshot is written after everything handed out is applied");
    ctx.metrics.ready.snapshot++;
    if (peer.storage.isInitialized) noteBeforeSnapshot(ctx.port, peer.region);
  }
  const row = peer.storage.writeRow(part.write, peer.snapshot.incoming?.region);
  ctx.writer.addReady(row, peer.incarnation, part.number);
}

/** Hands committed entries to the delegate. */
function applyCommitted(peer: Peer, ctx: PeerContext, entries: readonly Entry[]): void {
  ctx.metrics.ready.commit++;
  const task = taskOf(peer, entries, false);
  notifyCommitted(task.proposals, entries);
  ctx.apply.send(peer.regionId, { kind: "apply", task });
}

/**
 * Hands entries to the delegate that are not durable yet, if it may have any. Their proposals get no
 * `onCommitted`, which would acknowledge them.
 */
function applyAhead(peer: Peer, ctx: PeerContext): void {
  const entries = entriesAhead(peer, ctx);
  if (entries.length === 0) return;
  peer.rawNode.onHandedOutAhead(entries);
  ctx.metrics.appliedAhead.value += entries.length;
  ctx.apply.send(peer.regionId, { kind: "apply", task: taskOf(peer, entries, true) });
}

/** Returns the task that applies the next entries, with the proposals whose outcome they decide. */
function taskOf(peer: Peer, entries: readonly Entry[], compacts: boolean): ApplyTask {
  const { index, term } = entries[entries.length - 1] as Entry;
  assert(peer.snapshot.incoming === undefined, "no entry is applied while a snapshot replaces the data");
  for (const entry of entries) {
    peer.ready.onHandedOut(entry);
    if (hasContext(entry, PROPOSAL_CONTEXT.PrepareMerge)) peer.merge.preparedIndex = entry.index;
  }
  const proposals = peer.proposals.takeUpTo(term, index);
  return {
    regionId: peer.regionId,
    entries,
    proposals,
    commitIndex: index,
    commitTerm: term,
    compacts,
  };
}

/**
 * Calls `onCommitted` of the proposals that these entries belong to; the others lost their place in
 * the log.
 */
function notifyCommitted(proposals: readonly Proposal[], entries: readonly Entry[]): void {
  const first = (entries[0] as Entry).index;
  for (const { index, term, onCommitted } of proposals) {
    if (onCommitted !== undefined && entries[index - first]?.term === term) onCommitted();
  }
}

/**
 * Notes the heartbeat rounds that were sent and confirmed. The lease is not renewed while it must
 * not be used.
 */
function renewLease(peer: Peer, ctx: PeerContext): void {
  const { rawNode, lease } = peer;
  if (rawNode.role !== Role.Leader) return;
  lease.onRound(rawNode.round, peer.time.pollLeaseTimeMs);
  if (rawNode.confirmedRound <= lease.confirmedRound) return;
  const backers = rawNode.confirmers.flatMap((id) => {
    const member = peer.addressOf(id);
    return member === undefined ? [] : [ctx.liveness.neighbour(member.storeId)];
  });
  const mayRenew = !peer.isHandingOver && !rawNode.leaseSuspect;
  const areKnown = backers.length === rawNode.confirmers.length;
  lease.onConfirmed(rawNode.confirmedRound, mayRenew && areKnown, backers);
}

/**
 * Continues when the writes of the Readies up to `written` are durable: sends the messages that
 * waited for them and notifies Raft.
 */
export function onPersisted(peer: Peer, ctx: PeerContext, written: number, omittedTo: number): void {
  const durable = takePersisted(peer.ready.unpersisted, written);
  const last = durable[durable.length - 1];
  if (last === undefined) return;
  for (const { write, messages } of durable) {
    if (write !== undefined) {
      peer.storage.onPersisted(write.entries, write.snapshot, omittedTo);
      if (write.snapshot !== null) startApplyingSnapshot(peer, ctx);
    }
    sendMessages(peer, ctx, messages);
  }
  peer.rawNode.onPersisted(last.number);
}

/**
 * Starts to replace the region's data by the snapshot's, now that the snapshot's states are
 * durable.
 */
function startApplyingSnapshot(peer: Peer, ctx: PeerContext): void {
  const { incoming } = peer.snapshot;
  assert(incoming !== undefined, "a stored snapshot was accepted before");
  const { startKey, endKey } = peer.region;
  ctx.logGc.forget(peer.regionId);
  if (peer.storage.isInitialized) incoming.replaced.push({ startKey, endKey });
  replaceSources(peer, ctx, incoming.sourceIds);
  applyIfFree(peer, ctx);
}

/** Notes that the peer of a merged region is gone; a snapshot may have waited for that. */
export function onSourceGone(peer: Peer, ctx: PeerContext, sourceId: number): void {
  if (peer.snapshot.incoming?.sourceIds.delete(sourceId) === true) applyIfFree(peer, ctx);
}

/** Applies the accepted snapshot once no other region's peer writes to its keys. */
function applyIfFree(peer: Peer, ctx: PeerContext): void {
  const { incoming } = peer.snapshot;
  if (incoming === undefined || incoming.sourceIds.size > 0) return;
  const { key, region, replaced } = incoming;
  peer.setRegion(region);
  peer.merge.onSnapshot(region);
  ctx.peers.onViewChanged(peer);
  ctx.snapshots.apply({ key, region, replaced }, (result) => {
    ctx.router.notify(peer.regionId, { kind: "snapshotApplied", result });
  });
}
