/**
 * The peer of a region that is merged into its neighbour: it asks its target on this store to take
 * the region over, or the group to roll the merge back; and it ends when the target is ready.
 * Source: tikv raftstore/store/fsm/peer.rs on_check_merge, on_catch_up_logs_for_merge.
 *
 *   PrepareMerge applied → checkMerge, at ticks ─▶ CommitMerge proposed by the target's leader
 *   CommitMerge committed → the target's delegate waits ─▶ "catchUp" → this peer applies its log and
 *   stops ─▶ CommitMerge applied, with this peer's tombstone ─▶ "merged" → its log is deleted
 */
import { assert, majorityOf } from "../../../base/index.js";
import { PEER_ROLE, type PeerInfo, type Region } from "../../../format/region/index.js";
import type { Entry } from "../../raft/index.js";
import type { PeerContext } from "../peer/context.js";
import { destroyWhenApplied, stopServing } from "../peer/destroy.js";
import type { Peer } from "../peer/peer.js";
import { askMembers, messageBase } from "../peer/send.js";
import { isEpochStale } from "../region/epoch.js";
import type { AdminCommand } from "../types/commands.js";
import { type MergeState, PEER_STATE, readRegionLocalState } from "../types/local_state.js";
import type { Overlapping } from "../types/messages.js";
import { EXTRA_MESSAGE } from "../wire/message.js";

/**
 * The merge's target on this store, compared with what the merge was prepared for. "passed": it has
 * changed since or has left this store, so CommitMerge takes no effect here any more.
 */
type TargetHere = "behind" | "asExpected" | "passed";

/** Goes on with a prepared merge; called at ticks of merge-check-tick-interval. */
export function checkMerge(peer: Peer, ctx: PeerContext): void {
  const { prepared, takenBy } = peer.merge;
  // The target has found this peer already.
  if (ctx.meta.catchUps.has(peer.regionId)) return;
  if (takenBy !== undefined) {
    checkTaken(peer, ctx, takenBy);
    return;
  }
  if (prepared === undefined) return;
  const here = targetHere(ctx, prepared.target);
  if (here === "asExpected") askTarget(peer, ctx, prepared);
  else if (here === "passed") wantRollback(peer, ctx, prepared);
}

function targetHere(ctx: PeerContext, target: Region): TargetHere {
  const local = ctx.peers.get(target.id);
  if (local?.storage.isInitialized) {
    if (isEpochStale(target, local.region)) return "passed";
    return isEpochStale(local.region, target) ? "behind" : "asExpected";
  }
  // A split that this store has not applied yet may still create it.
  const state = readRegionLocalState(ctx.port.engine, target.id);
  if (state?.state !== PEER_STATE.Tombstone) return "behind";
  const idOf = ({ peers }: Region): number => peers.find(({ storeId }) => storeId === ctx.storeId)?.id ?? 0;
  return idOf(state.region) >= idOf(target) ? "passed" : "behind";
}

/** Proposes CommitMerge if the target's leader is on this store. */
function askTarget(peer: Peer, ctx: PeerContext, merge: MergeState): void {
  const { commit, minIndex, target } = merge;
  const local = ctx.peers.get(target.id);
  if (local?.isLeader !== true) return;
  const entries = entriesOf(peer, minIndex, commit);
  const command: AdminCommand = { kind: "commitMerge", source: peer.region, commit, entries };
  const { id: regionId, confVer, version } = target;
  const { peerId, self } = local;
  const header = { regionId, confVer, version, peerId, storeId: self.storeId, term: 0n };
  ctx.router.notify(regionId, { kind: "admin", request: { header, command, done: () => {} } });
}

/** Returns the entries of `[from, to]`, which every replica has kept since the merge was prepared. */
function entriesOf({ rawNode }: Peer, from: number, to: number): readonly Entry[] {
  const entries = rawNode.entries(from, to + 1);
  assert(entries !== undefined, "the log is not compacted while a merge is prepared");
  return entries;
}

/** Votes to roll back a merge that cannot happen; the leader does so once a quorum has voted. */
function wantRollback(peer: Peer, ctx: PeerContext, { commit, target }: MergeState): void {
  const { leader, merge, region, self } = peer;
  if (self.role === PEER_ROLE.learner || leader === undefined) return;
  if (!peer.isLeader) {
    const extra = EXTRA_MESSAGE.WantRollbackMerge;
    ctx.transport.send({ ...messageBase(peer, leader), extra, extraIndex: commit });
    return;
  }
  merge.addRollbackVote(self.id, commit);
  const voters = region.peers.filter(({ role }) => role !== PEER_ROLE.learner).map(idOfPeer);
  const votes = merge.countRollbackVotes(voters);
  if (votes < majorityOf(voters.length)) return;
  if (votes < voters.length && !isSurelyUnmerged(peer, ctx, target)) return;
  ctx.logger.info("merge is rolled back", { region_id: peer.regionId, target_id: target.id });
  const { id: regionId, confVer, version } = region;
  const header = { regionId, confVer, version, peerId: self.id, storeId: ctx.storeId, term: 0n };
  const command = { kind: "rollbackMerge", commit } as const;
  ctx.router.notify(regionId, { kind: "admin", request: { header, command, done: () => {} } });
}

function idOfPeer({ id }: PeerInfo): number {
  return id;
}

/**
 * Whether the target has changed without the merge. A target that reached its epoch by a snapshot
 * does not know: the merge may be in the part of the log that it skipped. It is known if the target
 * here has followed the log since before, or by the version, which a merge raises above the source's.
 */
function isSurelyUnmerged({ region }: Peer, ctx: PeerContext, target: Region): boolean {
  const local = ctx.peers.get(target.id);
  if (local?.isActive !== true) return false;
  return local.region.version <= region.version || !isEpochStale(target, local.merge.followedFrom);
}

/**
 * Accepts another store's report that `target` has taken over this region. The target here may
 * still need this peer: it waits for the target's log or snapshot, unless that has come already.
 */
export function checkTaken(peer: Peer, ctx: PeerContext, target: Region): void {
  peer.merge.takenBy = target;
  if (ctx.meta.catchUps.has(peer.regionId) || targetHere(ctx, target) !== "passed") return;
  ctx.logger.info("peer is left over from a merge", { region_id: peer.regionId });
  destroyWhenApplied(peer, ctx, undefined);
}

/**
 * Handles that a newer region owns keys of this one. This one was split, which it will learn from its
 * log, or merged: then nobody is left to send it the log, but other stores know. If it was merged into
 * a region that is yet to be created here, from a snapshot, it is in the way.
 */
export function onOverlapped(peer: Peer, ctx: PeerContext, by: Overlapping): void {
  if (!peer.isActive || !peer.storage.isInitialized || by.version <= peer.region.version) return;
  const { takenBy } = peer.merge;
  if (takenBy?.id === by.id) {
    const isHere = ctx.peers.get(by.id)?.storage.isInitialized === true;
    if (isHere || ctx.meta.creates.isSplitting(by.id) || by.version <= takenBy.version) return;
    // From now on no split creates it as it was before the merge.
    ctx.meta.noteTaken(takenBy);
    destroyWhenApplied(peer, ctx, undefined);
    return;
  }
  if (peer.isLeaderless(ctx.options)) askMembers(peer, ctx);
}

/**
 * Takes the entries that the target has found committed; called when it waits for this peer. While
 * a snapshot is being applied, the request waits.
 */
export function onCatchUp(peer: Peer, ctx: PeerContext): void {
  const request = ctx.meta.catchUps.get(peer.regionId);
  if (request === undefined || !peer.isActive || peer.snapshot.incoming !== undefined) return;
  peer.rawNode.takeCommitted(request.entries, request.commit);
  endIfCaughtUp(peer, ctx);
}

/** Stops this peer if its target waits and PrepareMerge is applied. */
export function endIfCaughtUp(peer: Peer, ctx: PeerContext): void {
  const request = ctx.meta.catchUps.get(peer.regionId);
  if (request === undefined || !peer.isActive || peer.applied < request.commit) return;
  const { prepared } = peer.merge;
  assert(
    prepared?.commit === request.commit && prepared.target.id === request.targetId,
    "a merge that was committed is not rolled back",
  );
  peer.merge.isEnding = true;
  stopServing(peer, ctx);
}
