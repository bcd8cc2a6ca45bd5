/**
 * The peer of a region that is merged into its neighbour: it asks its target on this store to take
 * the region over, or the group to roll the merge back; and it ends when the target is ready.
 * Source: tikv raftstore/store/fsm/peer.rs on_check_merge, on_catch_up_logs_for_merge.
 *
 *   PrepareMerge applied → checkMerge, at ticks ─▶ CommitMerge proposed by the target's leader
 *   CommitMerge committed → the target's delegate waits ─▶ "catchUp" → this peer applies its log and
 *   stops ─▶ CommitMerge applied, with this peer's tombstone ─▶ "merged" → its log is deleted
 *
 * Two properties are kept here:
 * - A merge is never both committed and rolled back, which would leave two regions serving the same keys. The two
 *   commands are in different logs, so Raft does not order them. But CommitMerge takes effect only at the target's
 *   epoch that PrepareMerge names, and the source rolls back only with proof that the target left that epoch without
 *   it.
 * - This peer exists as long as the target on this store may still apply CommitMerge. Destroying it earlier would
 *   delete data that the target is about to own.
 *
 * Both assume that:
 * - the target's delegate, which applies its log, first checks the epoch of a CommitMerge, and then waits until this
 *   peer has stopped;
 * - at the epoch that PrepareMerge names, both regions have their peers on the same stores, in the same roles;
 * - after PrepareMerge the source applies only RollbackMerge: no write, split, change of membership or compaction.
 *   So no replica is removed from the group, which is the other way in which a peer ends. Nor does one need a new
 *   snapshot (see `entriesOf`), though one that was sent earlier may still arrive;
 * - CommitMerge gives the target a version above those of both regions;
 * - only leaders send snapshots, of what they have applied, and a leader proposes no change of membership and no merge
 *   before it has applied a CommitMerge that precedes it in its log;
 * - a crash loses only the newest writes of the engine. So this peer's tombstone never survives without the state of
 *   the target that justified it, nor CommitMerge without this peer's data. A target that has lost CommitMerge applies
 *   it again, and waits for this peer again.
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
  // The target here is waiting at a committed CommitMerge, so there is nothing left to propose or to roll back.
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
    // isEpochStale(a, b): b has a higher version or conf version. Neither ever falls.
    if (isEpochStale(target, local.region)) return "passed";
    return isEpochStale(local.region, target) ? "behind" : "asExpected";
  }
  // A missing target has not necessarily left: a split that this store has not applied yet may still create it. If it
  // never comes, the keys stay with this peer until a later owner needs them here (`onOverlapped`, target.ts).
  const state = readRegionLocalState(ctx.port.engine, target.id);
  if (state?.state !== PEER_STATE.Tombstone) return "behind";
  const idOf = ({ peers }: Region): number => peers.find(({ storeId }) => storeId === ctx.storeId)?.id ?? 0;
  // Peer ids ascend. A tombstone with a lower id is that of an earlier replica, and the expected one is yet to come.
  // One that was written when the peer applied its own removal does not list it. There the conf version tells: an
  // earlier replica was removed before the expected one was added.
  return idOf(state.region) >= idOf(target) || state.region.confVer > target.confVer ? "passed" : "behind";
}

/** Proposes CommitMerge if the target's leader is on this store. */
function askTarget(peer: Peer, ctx: PeerContext, merge: MergeState): void {
  const { commit, minIndex, target } = merge;
  const local = ctx.peers.get(target.id);
  if (local?.isLeader !== true) return;
  const entries = entriesOf(peer, minIndex, commit);
  const command: AdminCommand = { kind: "commitMerge", source: peer.region, commit, entries };
  // The header has the epoch that PrepareMerge names. So a proposal that is delayed until after a rollback is refused,
  // and so is a duplicate, because the first one raises the version. The next tick repeats a lost one.
  // Term 0 means that the proposal is good in any term.
  const { id: regionId, confVer, version } = target;
  const { peerId, self } = local;
  const header = { regionId, confVer, version, peerId, storeId: self.storeId, term: 0n };
  ctx.router.notify(regionId, { kind: "admin", request: { header, command, done: () => {} } });
}

/**
 * Returns the entries of `[from, to]`, for replicas that lag. The leader has chosen `from` (prepare.ts) so that every
 * replica has all entries before it, and that no log begins after it, by compaction or by a snapshot.
 */
function entriesOf({ rawNode }: Peer, from: number, to: number): readonly Entry[] {
  const entries = rawNode.entries(from, to + 1);
  assert(entries !== undefined, "the log is not compacted while a merge is prepared");
  return entries;
}

/**
 * Votes to roll back a merge that cannot happen here. The leader waits for a majority, as TiKV does, and also for proof
 * that it has happened nowhere. Without that proof the region stays unavailable until the missing voters are back.
 * The leader counts the votes only once its own target has passed, as every replica of the target will in time.
 */
function wantRollback(peer: Peer, ctx: PeerContext, { commit, target }: MergeState): void {
  const { leader, merge, region, self } = peer;
  if (self.role === PEER_ROLE.learner || leader === undefined) return;
  if (!peer.isLeader) {
    const extra = EXTRA_MESSAGE.WantRollbackMerge;
    ctx.transport.send({ ...messageBase(peer, leader), extra, extraIndex: commit });
    return;
  }
  // A vote and a RollbackMerge count only for the PrepareMerge at index `commit`, so late ones harm no later merge.
  merge.addRollbackVote(self.id, commit);
  const voters = region.peers.filter(({ role }) => role !== PEER_ROLE.learner).map(idOfPeer);
  const votes = merge.countRollbackVotes(voters);
  if (votes < majorityOf(voters.length)) return;
  // A majority alone is no proof. A vote only says that the target on that store has changed or is gone, and it may
  // have skipped CommitMerge: by a snapshot, by its removal, or because it was merged away itself.
  // The votes of all are proof. Each of those three needs a leader of the target that has applied CommitMerge. Take the
  // first such leader. No snapshot or change of membership can have followed CommitMerge yet, so it had the entry from
  // its log, and was a voter at the expected epoch. The source peer on its store was then a voter too, and has stopped
  // without voting.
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
 * Whether the target here, which has passed the expected epoch, did so without the merge. Either fact proves it:
 * - Its version is not above the source's. CommitMerge would have raised it above.
 * - It has applied every entry since the expected epoch, skipping none by a snapshot. CommitMerge among them would have
 *   stopped this peer. `followedFrom` is its epoch at its last snapshot or at its start, whichever came later.
 */
function isSurelyUnmerged({ region }: Peer, ctx: PeerContext, target: Region): boolean {
  const local = ctx.peers.get(target.id);
  // A replica that is still without data has the epoch 0, which says nothing about its region.
  if (local?.isActive !== true || !local.storage.isInitialized) return false;
  return local.region.version <= region.version || !isEpochStale(target, local.merge.followedFrom);
}

/**
 * Handles another store's report that `target`, given as it was before the merge, has taken over this region. This peer
 * is destroyed only when the target here has passed that epoch. Until then the target may reach CommitMerge in its log
 * and need this peer's data, so `checkMerge` repeats the check at each tick. If the target has got these keys by a
 * snapshot, they stay: destruction deletes only the keys that no other region on this store owns.
 */
export function checkTaken(peer: Peer, ctx: PeerContext, target: Region): void {
  peer.merge.takenBy = target;
  if (ctx.meta.catchUps.has(peer.regionId) || targetHere(ctx, target) !== "passed") return;
  ctx.logger.info("peer is left over from a merge", { region_id: peer.regionId });
  destroyWhenApplied(peer, ctx, undefined);
}

/**
 * Called when a newer region claims keys of this one. If this one was split, it will learn that from its log. If it was
 * merged, no peer may be left to send the log, so it asks the other stores. If it was merged into a region whose
 * replica this store has not created yet, it destroys itself, because its range blocks that creation.
 */
export function onOverlapped(peer: Peer, ctx: PeerContext, by: Overlapping): void {
  if (!peer.isActive || !peer.storage.isInitialized || by.version <= peer.region.version) return;
  const { takenBy } = peer.merge;
  if (takenBy?.id === by.id) {
    const local = ctx.peers.get(by.id);
    const isHere = local !== undefined && (local.storage.isInitialized || local.snapshot.incoming !== undefined);
    // The target needs this peer if it may run here from a state before the merge: it does already, it has accepted a
    // snapshot since the claim, a split is about to create it, or the claim itself dates from before the merge.
    if (isHere || ctx.meta.creates.isSplitting(by.id) || by.version <= takenBy.version) return;
    // Destruction is asynchronous, so record this first. Otherwise a split or a delayed snapshot could meanwhile create
    // the target as it was before the merge, and it would reach CommitMerge without a source.
    // From here on the store drops such a snapshot, and such a split leaves the target out, for a later snapshot to
    // bring. After a restart the store reads the note from this peer's tombstone.
    ctx.meta.noteTaken(takenBy);
    destroyWhenApplied(peer, ctx, undefined);
    return;
  }
  if (peer.isLeaderless(ctx.options)) askMembers(peer, ctx);
}

/**
 * Appends and commits the entries that CommitMerge carries. That needs no leader: they come from a peer that had
 * applied them, so they replace any conflicting end of this log. The request stays in `catchUps`, so if this peer has
 * not started yet or is applying a snapshot, it is handled by another call afterwards.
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
  // If this peer stopped earlier, nobody would apply its remaining entries, and the target on this store would lack
  // writes that the source has acknowledged.
  if (request === undefined || !peer.isActive || peer.applied < request.commit) return;
  const { prepared } = peer.merge;
  assert(
    prepared?.commit === request.commit && prepared.target.id === request.targetId,
    "a merge that was committed is not rolled back",
  );
  // With this flag, stopping keeps the data and resumes the target, which writes the tombstone (peer/destroy.ts).
  peer.merge.isEnding = true;
  stopServing(peer, ctx);
}
