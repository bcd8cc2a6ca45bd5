/**
 * How a peer follows its delegate: after applied entries it updates its members, splits, log and
 * waiting reads; after an applied snapshot it restarts the delegate.
 * Source: tikv raftstore/store/fsm/peer.rs on_apply_res, on_ready_result.
 */
import { assert, unreachable } from "../../../base/index.js";
import type { PeerInfo, Region } from "../../../format/region/index.js";
import { confChangeOfEntry, Role } from "../../raft/index.js";
import { checkMerge, endIfCaughtUp, onCatchUp } from "../merge/source.js";
import { takeOver } from "../merge/target.js";
import { abandon } from "../peer/answer.js";
import type { PeerContext } from "../peer/context.js";
import { startDestroy } from "../peer/destroy.js";
import type { Peer } from "../peer/peer.js";
import { answerReads } from "../peer/reads.js";
import { sendApplied, sendMessages } from "../peer/send.js";
import { isEpochStale } from "../region/epoch.js";
import type { ApplyRegistration, ApplyRes, ExecResult } from "../types/messages.js";
import type { AppliedSnapshot } from "../types/snapshot.js";
import { retryTakeover, sendTombstone } from "./message.js";

/** Returns the state from which the peer's delegate starts. */
export function registrationOf(peer: Peer): ApplyRegistration {
  const { storage } = peer;
  return {
    regionId: peer.regionId,
    peerId: peer.peerId,
    region: peer.region,
    applyState: storage.applyState,
    appliedTerm: storage.appliedTerm,
    merge: peer.merge.prepared,
  };
}

/** Handles what the delegate has applied and written. */
export function onApplied(peer: Peer, ctx: PeerContext, result: ApplyRes): void {
  if (!peer.isActive || result.peerId !== peer.peerId) return;
  for (const exec of result.results) {
    onExecuted(peer, ctx, exec);
    if (!peer.isActive) return;
  }
  const { appliedIndex } = result.applyState;
  peer.storage.onApplied(result.applyState, result.appliedTerm);
  advanceApplied(peer, ctx);
  peer.barrier.onApplied(appliedIndex);
  peer.split.onApplied(result);
  renewFirstLease(peer);
  retryTakeover(peer);
  answerReads(peer);
  endIfCaughtUp(peer, ctx);
  if (peer.lifecycle.isMarked && peer.isCaughtUp) startDestroy(peer, ctx);
}

/**
 * Tells Raft how far the peer has applied, and drops the entries that nobody needs any more.
 * What was applied ahead counts only once Raft has committed it.
 */
function advanceApplied(peer: Peer, ctx: PeerContext): void {
  const index = Math.min(peer.applied, peer.rawNode.committed);
  peer.rawNode.onApplied(index);
  const { truncatedIndex } = peer.storage.applyState;
  const compacted = Math.min(index, truncatedIndex);
  if (compacted >= peer.storage.log.firstIndex) {
    compactLog(peer, ctx, compacted, peer.storage.term(compacted) as number);
  }
  peer.storage.log.trimCache(cacheLimit(peer, index));
}

/**
 * Returns the index up to which cached entries can go: they are applied, and every active follower
 * has them.
 */
function cacheLimit(peer: Peer, applied: number): number {
  if (peer.rawNode.role !== Role.Leader) return applied;
  return Math.min(applied, peer.rawNode.slowestActiveMatch());
}

/**
 * Starts a heartbeat round when a leader has applied the first entry of its term or a change of peers, so that the
 * answers give it a lease at once.
 */
function renewFirstLease(peer: Peer): void {
  const { rawNode, storage } = peer;
  if (rawNode.role !== Role.Leader || storage.appliedTerm !== rawNode.term) return;
  if (peer.lease.takeRoundWanted()) rawNode.readIndex(peer.reads.unusedContext());
}

function onExecuted(peer: Peer, ctx: PeerContext, exec: ExecResult): void {
  switch (exec.kind) {
    case "changePeer":
      onPeersChanged(peer, ctx, exec);
      break;
    case "split":
      onSplit(peer, ctx, exec);
      break;
    case "flashback":
      onRegionChanged(peer, ctx, exec.region);
      break;
    case "prepareMerge":
      peer.merge.prepared = exec.merge;
      onRegionChanged(peer, ctx, exec.region);
      checkMerge(peer, ctx);
      break;
    case "commitMerge":
      takeOver(peer, ctx, exec);
      onRegionChanged(peer, ctx, exec.region);
      break;
    case "rollbackMerge":
      peer.merge.prepared = undefined;
      onRegionChanged(peer, ctx, exec.region);
      break;
    case "compactLog":
      compactLog(peer, ctx, exec.truncatedIndex, exec.truncatedTerm);
      break;
    default:
      unreachable(exec);
  }
}

function onRegionChanged(peer: Peer, ctx: PeerContext, region: Region): void {
  assert(!isEpochStale(region, peer.region), "the epoch of a peer never goes back");
  peer.setRegion(region);
  ctx.peers.onViewChanged(peer);
  if (peer.rawNode.role === Role.Leader) ctx.heartbeats.regionChanged(peer.regionId);
}

function onPeersChanged(
  peer: Peer,
  ctx: PeerContext,
  exec: Extract<ExecResult, { readonly kind: "changePeer" }>,
): void {
  if (!exec.changed) return;
  const change = confChangeOfEntry(exec.entry);
  assert(change !== undefined, "a membership entry holds a change");
  const before = peer.region.peers;
  const leads = peer.rawNode.role === Role.Leader;
  peer.rawNode.applyConfChange(change);
  peer.setRegion(exec.region);
  // The lease rests on voters from before this change. After one more, a quorum without them could elect a leader.
  peer.lease.revoke(peer.rawNode.round);
  if (leads) notifyRemoved(peer, ctx, before);
  ctx.peers.onViewChanged(peer);
  if (exec.region.peers.some(({ id }) => id === peer.peerId)) {
    ctx.heartbeats.regionChanged(peer.regionId);
  } else {
    ctx.logger.info("peer is removed", { region_id: peer.regionId, peer_id: peer.peerId });
    startDestroy(peer, ctx);
    // A stopped peer handles no further Ready, but the others wait for the commit and for a successor.
    if (leads && !peer.isActive) sendMessages(peer, ctx, peer.rawNode.ready().messages);
  }
}

/**
 * Sends a tombstone to the peers that were removed: Raft sends them nothing more, not even that the
 * removal is committed. A removed voter would learn it when it asks for votes; a learner would keep
 * the region's data and keys for hours.
 */
function notifyRemoved(peer: Peer, ctx: PeerContext, before: readonly PeerInfo[]): void {
  for (const member of before) {
    if (member.id === peer.peerId || peer.region.peers.some(({ id }) => id === member.id)) continue;
    sendTombstone(peer, ctx, member);
  }
}

function onSplit(peer: Peer, ctx: PeerContext, exec: Extract<ExecResult, { readonly kind: "split" }>): void {
  const { derived, regions, notCreated } = exec;
  assert(derived.id === peer.regionId, "one part of a split keeps the region's id");
  assert(derived.version > peer.region.version, "a split raises the version");
  peer.setRegion(derived);
  ctx.meta.setSpans(peer.regionId, [derived]);
  const leads = peer.rawNode.role === Role.Leader;
  const fresh = regions.filter((region) => region !== derived && !notCreated.includes(region.id));
  const created = ctx.peers.createSplitPeers(ctx, fresh, leads);
  peer.split.onSplit(
    regions.length,
    created.map(({ split }) => split),
  );
  ctx.logger.info("region is split", { region_id: peer.regionId, regions: regions.length });
  ctx.peers.onViewChanged(peer);
  if (!leads) return;
  ctx.pdTasks.reportSplit(regions);
  for (const { id } of regions) ctx.heartbeats.regionChanged(id);
}

function compactLog({ regionId, storage }: Peer, ctx: PeerContext, index: number, term: number): void {
  const { firstIndex, storedTo } = storage.log;
  if (index < firstIndex) return;
  storage.log.compact(index, term);
  if (storedTo >= firstIndex) ctx.logGc.gc(regionId, Math.min(index, storedTo) + 1);
  else ctx.logGc.skip(regionId, index + 1);
}

/** Restarts the delegate from a snapshot whose data is now in the engine. */
export function onSnapshotApplied(peer: Peer, ctx: PeerContext, { key }: AppliedSnapshot): void {
  const { incoming } = peer.snapshot;
  assert(incoming?.key.index === key.index, "the accepted snapshot is the one applied");
  peer.snapshot.finish();
  ctx.meta.setSpans(peer.regionId, [peer.region]);
  ctx.meta.creates.releaseMessage(peer.regionId, peer.peerId);
  ctx.snapshots.release(key);
  peer.ready.onSnapshotApplied(key.index);
  peer.split.onReplaced();
  ctx.writeMemory.onSnapshot(peer.region, peer.time.pollMs);
  // The snapshot may contain what this peer proposed when it was leader.
  const covered = peer.proposals.takeUpTo(key.term, key.index);
  abandon(covered, key, "a snapshot came in place of the log");
  const registration = registrationOf(peer);
  ctx.apply.send(peer.regionId, { kind: "registration", registration });
  peer.rawNode.onApplied(key.index);
  sendApplied(peer, ctx);
  retryTakeover(peer);
  ctx.peers.onViewChanged(peer);
  answerReads(peer);
  onCatchUp(peer, ctx);
  if (peer.lifecycle.isMarked) startDestroy(peer, ctx);
}
