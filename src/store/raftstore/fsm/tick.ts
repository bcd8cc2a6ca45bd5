/**
 * The periodic work of a peer: Raft's tick and repeated read index requests; at longer intervals,
 * log compaction, the check of the region's size, and the check whether the peer is still a member.
 * Source: tikv raftstore/store/fsm/peer.rs on_tick.
 */

import { unreachable } from "../../../base/index.js";
import { PEER_ROLE } from "../../../format/region/index.js";
import { Role } from "../../raft/index.js";
import { checkMerge } from "../merge/source.js";
import { answerOrphans } from "../peer/answer.js";
import type { PeerContext } from "../peer/context.js";
import { startDestroy } from "../peer/destroy.js";
import type { Peer } from "../peer/peer.js";
import { retryReads } from "../peer/reads.js";
import { askMembers } from "../peer/send.js";
import { compactIndexOf } from "../workers/raftlog_gc.js";
import { leaveLapsedLeader } from "./failover.js";
import { askEndorsers } from "./missed_commit.js";
import { proposeOwnAdmin } from "./propose.js";
import { stepAside } from "./step_aside.js";

/** Called every raft-base-tick-interval. */
export function onTick(peer: Peer, ctx: PeerContext): void {
  peer.time.onTickReceived();
  if (!peer.isActive || peer.isHibernating || peer.recovery.isFrozen) return;
  peer.time.advance();
  peer.hibernation.onTick(peer.rawNode.lastIndex);
  peer.rawNode.tick();
  leaveLapsedLeader(peer, ctx);
  stepAside(peer, ctx);
  askEndorsers(peer, ctx);
  retryReads(peer);
  const { options } = ctx;
  answerOrphans(peer, options.raftElectionTimeoutTicks);
  if (isDue(peer, ctx, options.raftLogGcTickIntervalMs)) compactLog(peer, ctx);
  if (isDue(peer, ctx, options.mergeCheckTickIntervalMs)) checkMerge(peer, ctx);
  if (isDue(peer, ctx, options.splitRegionCheckTickIntervalMs)) checkSplit(peer, ctx);
  if (isDue(peer, ctx, options.peerStaleStateCheckIntervalMs)) checkStale(peer, ctx);
  if (peer.lifecycle.isMarked && peer.isCaughtUp) startDestroy(peer, ctx);
}

/**
 * Whether work with a period of `intervalMs` is due at this tick. The region id spreads regions
 * over the period.
 */
function isDue(peer: Peer, { options }: PeerContext, intervalMs: number): boolean {
  if (intervalMs === 0) return false;
  const period = Math.max(1, Math.round(intervalMs / options.raftBaseTickIntervalMs));
  return (peer.time.ticks + peer.regionId) % period === 0;
}

function leads(peer: Peer): boolean {
  const { rawNode, storage } = peer;
  return rawNode.role === Role.Leader && storage.appliedTerm === rawNode.term;
}

function compactLog(peer: Peer, ctx: PeerContext): void {
  // The target of a merge needs the log.
  if (!leads(peer) || peer.isMerging) return;
  const { progress, firstIndex, lastIndex, persisted } = peer.rawNode.status();
  ctx.metrics.logLag.observe(lastIndex - Math.min(lastIndex, ...progress.map(({ match }) => match)));
  const index = compactIndexOf(
    {
      firstIndex,
      lastIndex,
      appliedIndex: peer.applied,
      persistedIndex: persisted,
      matched: progress.map(({ match }) => match),
      sizeBytes: peer.logBytes,
      oversize: Math.max(1, peer.split.counted.sizeBytes / ctx.options.regionMaxSizeBytes),
      skippedTicks: peer.time.skippedGcTicks,
    },
    ctx.options,
  );
  peer.time.onGcTick(index !== undefined);
  if (index === undefined) return;
  const term = peer.rawNode.termAt(index);
  if (term === undefined) return;
  proposeOwnAdmin(peer, ctx, { kind: "compactLog", index, term });
}

function checkSplit(peer: Peer, ctx: PeerContext): void {
  if (!leads(peer) || !peer.split.onTick()) return;
  ctx.splitCheck.check(peer.region, peer.split.counted, peer.split.basis, peer.split.isMostlyDead);
}

function checkStale(peer: Peer, ctx: PeerContext): void {
  const { rawNode, storage, self, region, stale } = peer;
  const state = stale.onTick(peer.time.pollMs, {
    isLeader: rawNode.role === Role.Leader,
    hasLeader: peer.leaderContact.takeHeard(),
    isInitialized: storage.isInitialized,
    isLearner: self.role === PEER_ROLE.learner,
  });
  switch (state) {
    case "valid":
      break;
    case "toValidate":
      ctx.pdTasks.validatePeer(region, self);
      // PD forgets a region that was merged, so only its members can tell. A voter with data has asked them.
      if (self.role === PEER_ROLE.learner || !storage.isInitialized) askMembers(peer, ctx);
      break;
    case "leaderMissing":
      askMembers(peer, ctx);
      break;
    default:
      unreachable(state);
  }
}
