/**
 * How the peers of an idle region agree to hibernate, and what wakes them. The leader asks; a follower
 * that has applied the same log answers and sleeps; the leader sleeps once all have answered.
 *
 * Safety does not depend on any of this: to Raft, a peer without ticks is one with a slow clock. It
 * refuses votes for longer, and a leader's lease ends by the clock.
 * Source: tikv raftstore/store/hibernate_state.rs, fsm/peer.rs on_raft_base_tick.
 */

import { MIB } from "../../../base/index.js";
import type { PeerInfo } from "../../../format/region/index.js";
import { Role } from "../../raft/index.js";
import type { PeerContext } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import { messageBase } from "../peer/send.js";
import type { PeerMsg } from "../types/messages.js";
import type { ReplicationOptions } from "../types/options.js";
import { EXTRA_MESSAGE, type ExtraMessageKind, type RaftMessage } from "../wire/message.js";
import { COMPACTED_ENTRIES_MIN } from "../workers/raftlog_gc.js";

/** In place of a log index: the follower does not sleep. */
const AWAKE = 0;
/** The only replica of a region sleeps on a log below this size, because a compaction would cost a synced write. */
const SOLE_LOG_BYTES_MAX = MIB;

/** Returns the peers that this one exchanges heartbeats with. */
function partnersOf({ isLeader, leader, peerId, region }: Peer): readonly PeerInfo[] {
  return region.peers.filter(({ id }) => (isLeader ? id !== peerId : id === leader?.id));
}

/** Returns after how many ticks without a message a follower counts as silent. */
function silenceTicks(options: ReplicationOptions): number {
  return Math.max(options.raftHeartbeatTicks + 1, Math.ceil(options.raftElectionTimeoutTicks / 2));
}

/** Returns how long a leader is idle before it asks. Without followers, waking is cheap. */
function idleTicksMin({ region }: Peer, options: ReplicationOptions): number {
  return (region.peers.length === 1 ? 1 : 2) * options.raftElectionTimeoutTicks;
}

function needsCompaction({ logBytes, region }: Peer, entries: number, options: ReplicationOptions): boolean {
  if (options.raftLogGcTickIntervalMs === 0 || entries < COMPACTED_ENTRIES_MIN) return false;
  const entriesMax = Math.min(options.raftLogGcThreshold, options.raftLogGcCountLimit);
  const bytesMax = Math.min(SOLE_LOG_BYTES_MAX, options.raftLogGcSizeLimitBytes);
  return region.peers.length > 1 || entries >= entriesMax || logBytes >= bytesMax;
}

/**
 * Returns how long a peer sleeps. Beats say that a store lives, not that a peer there does: so the
 * leader asks again at intervals, and a follower that is not asked wakes.
 */
function sleepTicks({ isLeader, regionId }: Peer, options: ReplicationOptions): number {
  const period = Math.ceil(options.peerStaleStateCheckIntervalMs / options.raftBaseTickIntervalMs);
  const ticks = Math.max(period, options.raftElectionTimeoutTicks);
  return isLeader ? ticks + (regionId % ticks) : 3 * ticks;
}

/** Whether nothing of this peer waits for a tick, and the loss of a partner's store would wake it. */
function isAtRest(peer: Peer, { liveness }: PeerContext): boolean {
  return (
    peer.dataReady &&
    peer.applied === peer.rawNode.lastIndex &&
    peer.storage.appliedTerm === peer.rawNode.term &&
    !peer.rawNode.hasReady() &&
    peer.ready.unpersisted.length + peer.reads.length + peer.reads.arrived.length === 0 &&
    peer.writes.isEmpty &&
    !peer.lifecycle.isMarked &&
    peer.merge.takenBy === undefined &&
    !peer.isHandingOver &&
    peer.region.isInFlashback !== true &&
    partnersOf(peer).every(({ storeId }) => liveness.isAlive(storeId))
  );
}

/** Whether this peer leads a region in which nothing is left to do. */
function leadsAtRest(peer: Peer, ctx: PeerContext): boolean {
  const { options } = ctx;
  if (peer.rawNode.role !== Role.Leader || !isAtRest(peer, ctx)) return false;
  const { config, firstIndex, lastIndex, leadTransferee, progress, readsWaiting } = peer.rawNode.status();
  const silenceMs = silenceTicks(options) * options.raftBaseTickIntervalMs;
  return (
    config.votersOutgoing.length === 0 &&
    leadTransferee === 0 &&
    readsWaiting === 0 &&
    progress.every(({ id, match }) => match === lastIndex && peer.silentMs(id) < silenceMs) &&
    !needsCompaction(peer, lastIndex - firstIndex, options) &&
    (options.splitRegionCheckTickIntervalMs === 0 || peer.split.isChecked)
  );
}

function sendToPartners(peer: Peer, ctx: PeerContext, extra: ExtraMessageKind, index: number): void {
  for (const partner of partnersOf(peer)) {
    ctx.transport.send({ ...messageBase(peer, partner), extra, extraIndex: index });
  }
}

/**
 * Takes the next step towards sleep. Called last in a peer's poll, so that no heartbeat or answer of
 * the poll follows the request and wakes its receiver.
 */
export function maybeHibernate(peer: Peer, ctx: PeerContext): void {
  const { options } = ctx;
  if (!options.hibernateRegions) return;
  const { hibernation: state } = peer;
  if (state.askedIndex !== undefined) answerLeader(peer, ctx, state.askedIndex);
  if (!peer.isLeader || peer.isHibernating) return;
  if (state.idleTicks >= idleTicksMin(peer, options) && leadsAtRest(peer, ctx)) {
    // Without all answers, it asks again after an election timeout.
    state.idleTicks = options.raftElectionTimeoutTicks;
    state.undecided = new Set(partnersOf(peer).map(({ id }) => id));
    sendToPartners(peer, ctx, EXTRA_MESSAGE.HibernateRequest, peer.applied);
  }
  if (state.undecided?.size !== 0) return;
  state.undecided = undefined;
  if (leadsAtRest(peer, ctx)) ctx.hibernated.add(peer, sleepTicks(peer, options));
}

function answerLeader(peer: Peer, ctx: PeerContext, index: number): void {
  const { options } = ctx;
  peer.hibernation.askedIndex = undefined;
  const isIdle = peer.hibernation.idleTicks > silenceTicks(options);
  const follows = !peer.isLeader && peer.leader !== undefined;
  if (!isIdle || !follows || index !== peer.applied || !isAtRest(peer, ctx)) return;
  sendToPartners(peer, ctx, EXTRA_MESSAGE.HibernateResponse, index);
  ctx.hibernated.add(peer, sleepTicks(peer, options));
}

export function onHibernateRequest(peer: Peer, { extraIndex, fromPeer }: RaftMessage): void {
  if (fromPeer.id !== peer.rawNode.leader) return;
  peer.leaderContact.onHeard(peer.time.ticks);
  peer.hibernation.askedIndex = extraIndex;
}

export function onHibernateResponse(peer: Peer, { extraIndex, fromPeer }: RaftMessage): void {
  if (extraIndex === peer.applied) peer.hibernation.undecided?.delete(fromPeer.id);
  else peer.hibernation.undecided = undefined;
}

/** Wakes a hibernating peer before it handles a message, unless the message gives it nothing to do. */
export function wakeFor(peer: Peer, ctx: PeerContext, message: PeerMsg): void {
  if (message.kind === "tick" || message.kind === "unreachable") return;
  // Only a leader checks the size of its region.
  if ((message.kind === "deleted" || message.kind === "splitLimits") && !peer.isLeader) return;
  if (message.kind === "neighbour" && !peer.isLeader && message.storeId !== peer.leader?.storeId) return;
  ctx.hibernated.remove(peer);
  ctx.peers.onAwake(peer);
  if (peer.isLeader) {
    peer.followers.forgetSilence(peer.time.pollMs);
    peer.hibernation.idleTicks = message.kind === "alarm" ? idleTicksMin(peer, ctx.options) : 0;
    return;
  }
  if (message.kind === "raftMessage" && message.message.fromPeer.id === peer.leader?.id) return;
  sendToPartners(peer, ctx, EXTRA_MESSAGE.HibernateResponse, AWAKE);
}
