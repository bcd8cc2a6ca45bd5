/**
 * Proposes commands: first the checks of their header in TiKV's order, then those of the current
 * state (leader transfer, disk, size, pending change of epoch), then the proposal. Every command is
 * answered exactly once.
 * Source: tikv raftstore/store/fsm/peer.rs pre_propose_raft_command, propose_raft_command.
 */

import { assert, concatBytes, EMPTY_BYTES, err, ok } from "../../../base/index.js";
import { BatchIndex } from "../../../engine/index.js";
import {
  diskFull,
  epochNotMatch,
  notLeader,
  type PeerInfo,
  proposalInMergingMode,
  type RegionError,
  raftEntryTooLarge,
  refusal,
  STALE,
  serverIsBusy,
} from "../../../format/region/index.js";
import { encodeConfChange, ProgressState, type Proposed } from "../../raft/index.js";
import {
  closingContext,
  commandHeader,
  confChange,
  contextOf,
  type EncodedHeader,
  encodeAdmin,
  encodeHeader,
  PROPOSAL_CONTEXT,
  ProposedWrites,
} from "../log/cmd_codec.js";
import { checkMergeCommand, withMinIndex } from "../merge/propose.js";
import { checkCommand, stepError } from "../peer/command_check.js";
import type { PeerContext } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import { WritePace } from "../peer/write_pace.js";
import { type EpochCommand, isEpochStale } from "../region/epoch.js";
import { checkFlashback, type RequestHeader } from "../region/request_check.js";
import type { AdminCommand, AdminRequest, AdminResult, Done, WriteCommand } from "../types/commands.js";
import type { Proposal, ProposalDone } from "../types/messages.js";
import { checkAppliedTerm, checkConfChange, checkSplit, type LeaderView } from "./propose_admin.js";

/**
 * Most proposals per peer that wait for their entries; Raft's limit of uncommitted bytes bounds
 * their size.
 */
const PROPOSALS_MAX = 65_536;

/** Adds a write to the next entry; proposes the entry first if it is full. */
export function addWrite(peer: Peer, ctx: PeerContext, command: WriteCommand): void {
  const { data } = command;
  if (!peer.writes.hasRoom(data.length)) proposeWrites(peer, ctx);
  peer.writes.add(command);
}

/** Proposes the writes that have arrived as one entry. */
export function proposeWrites(peer: Peer, ctx: PeerContext): void {
  if (peer.writes.isEmpty) return;
  const accepted: WriteCommand[] = [];
  for (const command of peer.writes.take()) {
    // The disk may have filled up since a joint write was checked, and no part may be refused alone.
    const problem = command.isJoint ? undefined : checkWrite(peer, ctx, command);
    if (problem !== undefined) command.done(err(problem));
    else if (peer.barrier.conflicts("normal", peer.rawNode.term)) {
      hold(peer, "normal", command.header, command.done);
    } else accepted.push(command);
  }
  const isFlashback = ({ header }: WriteCommand): boolean => header.inFlashback === true;
  if (!accepted.some(isFlashback)) {
    proposeEntry(peer, ctx, accepted);
    return;
  }
  const others = accepted.filter((command) => !isFlashback(command));
  proposeEntry(peer, ctx, others);
  proposeEntry(peer, ctx, accepted.filter(isFlashback), true);
}

function headerOf({ rawNode, region, self, writes }: Peer, inFlashback: boolean): EncodedHeader {
  const header = commandHeader(region, self, rawNode.term);
  if (inFlashback) return encodeHeader({ ...header, inFlashback });
  const { head } = writes;
  // The role of `self` changes only with the epoch.
  if (head?.header.term === header.term && !isEpochStale(head.header, header)) return head;
  writes.head = encodeHeader(header);
  return writes.head;
}

/** Proposes writes as one entry. */
function proposeEntry(peer: Peer, ctx: PeerContext, accepted: readonly WriteCommand[], inFlashback = false): void {
  if (accepted.length === 0) return;
  const parts = accepted.map(({ data }) => data);
  const writeIds: Uint8Array[] = [];
  const closedIds: Uint8Array[] = [];
  for (const command of accepted) {
    if (command.header.writeIds !== undefined) writeIds.push(command.header.writeIds);
    if (command.header.closesWrite !== undefined) closedIds.push(command.header.closesWrite);
  }
  // Now, because this poll may propose further entries before its Ready.
  for (const id of closedIds) ctx.writeMemory.close(id);
  ctx.metrics.proposals.all += accepted.length;
  ctx.metrics.proposals.normal++;
  if (accepted.length > 1) ctx.metrics.proposals.batch += accepted.length;
  const done: ProposalDone = (result) => {
    for (const command of accepted) command.done(result);
  };
  const ids = writeIds.length === 0 ? EMPTY_BYTES : concatBytes(...writeIds);
  const write = new ProposedWrites(headerOf(peer, inFlashback), parts, ids);
  const context = closingContext(closedIds);
  const proposed = peer.rawNode.propose(write, context);
  const batchIndex = BatchIndex.join(accepted.map(({ batchIndex, data }) => batchIndex ?? BatchIndex.of(data)));
  const onCommitted = committedHook(peer, accepted);
  const index = onProposed(peer, proposed, write.length + context.length, done, { write, batchIndex, onCommitted });
  assert(index !== undefined || !accepted.some(({ isJoint }) => isJoint), "Raft takes all parts of a joint write");
  if (index === undefined) return;
  peer.pace ??= new WritePace();
  peer.pace.onProposed(index, peer.time.pollMs);
  for (const command of accepted) command.onProposed?.();
}

/**
 * Returns the callback for the commit of these writes; undefined if none wants one, or if the entry
 * might still be refused. A leader that has applied an entry of its term knows every earlier change
 * of epoch, so its entries will not be refused.
 */
function committedHook({ rawNode, storage }: Peer, accepted: readonly WriteCommand[]): (() => void) | undefined {
  if (storage.appliedTerm !== rawNode.term) return undefined;
  if (!accepted.some((command) => command.onCommitted !== undefined)) return undefined;
  return () => {
    for (const command of accepted) command.onCommitted?.();
  };
}

export function checkWrite(peer: Peer, ctx: PeerContext, command: WriteCommand): RegionError | undefined {
  const { header, data, frees } = command;
  const problem = checkCommand(peer, ctx, header, "normal", "leader") ?? checkFlashback(header, peer.region);
  if (problem !== undefined) return problem;
  if (peer.merge.prepared !== undefined) return proposalInMergingMode(peer.regionId);
  // The clients of other writes in the same command send them again.
  if (header.writeIds !== undefined && ctx.writeMemory.isAnyClosed(header.writeIds)) return STALE;
  if (ctx.disk.refuses(frees)) return diskFull(ctx.storeId, ctx.disk.reason?.());
  const fullStoreId = frees ? undefined : fullStoreOfQuorum(peer, ctx);
  if (fullStoreId !== undefined) return diskFull(fullStoreId, NO_QUORUM_WITH_ROOM);
  if (data.length > ctx.options.raftEntryMaxSizeBytes) {
    return raftEntryTooLarge(peer.region.id, data.length);
  }
  return peer.proposals.length >= PROPOSALS_MAX ? serverIsBusy("too many proposals") : undefined;
}

const NO_QUORUM_WITH_ROOM = "the store has no room for writes, and the Region has no majority without it";

/**
 * Returns a full store without which a write cannot commit. A follower takes entries until its disk fails, so the
 * leader must keep that store's reserve: without the store, the Region would serve neither reads nor the deletes that
 * make room.
 */
function fullStoreOfQuorum(peer: Peer, { liveness }: PeerContext): number | undefined {
  const { fullStoreIds } = liveness;
  if (fullStoreIds.length === 0) return undefined;
  const storeOf = (id: number): number => peer.addressOf(id)?.storeId ?? 0;
  const hasRoom = (id: number): boolean => !fullStoreIds.includes(storeOf(id)) && !liveness.isGone(storeOf(id));
  if (peer.rawNode.isQuorum(hasRoom)) return undefined;
  return peer.region.peers.find(({ storeId }) => fullStoreIds.includes(storeId))?.storeId;
}

/** Holds a command until the conflicting change of epoch is applied. */
function hold<T>(peer: Peer, kind: EpochCommand, header: RequestHeader, done: Done<T>): void {
  const taken = peer.barrier.hold(kind, (outcome) => {
    const changed = checkFlashback(header, peer.region) ?? epochNotMatch(header, peer.region);
    done(err(outcome === "staleCommand" ? STALE : changed));
  });
  if (!taken) done(err(serverIsBusy("too many commands wait for a change of epoch")));
}

/**
 * Queues a proposal under its log position and returns its index, or answers why Raft refused it.
 */
function onProposed(
  peer: Peer,
  proposed: Proposed,
  sizeBytes: number,
  done: ProposalDone,
  { batchIndex, onCommitted, write }: Pick<Proposal, "batchIndex" | "onCommitted" | "write"> = {},
): number | undefined {
  if (proposed.ok && proposed.value !== null) {
    const { index, term } = proposed.value;
    peer.proposals.push({ index, term, write, batchIndex, onCommitted, done });
    return index;
  }
  if (proposed.ok) done(err(notLeader(peer)));
  else if (proposed.error === "EntryTooLarge") done(err(raftEntryTooLarge(peer.region.id, sizeBytes)));
  else done(err(stepError(peer, proposed.error)));
  return undefined;
}

const ADMIN_PROPOSAL = {
  changePeer: "conf_change",
  split: "normal",
  prepareFlashback: "normal",
  finishFlashback: "normal",
  prepareMerge: "normal",
  commitMerge: "normal",
  rollbackMerge: "normal",
  compactLog: "normal",
  transferLeader: "transfer_leader",
} as const;

/** Commands before which storage writes what it holds in memory for the region's version or term. */
const GIVES_UP: ReadonlySet<AdminCommand["kind"]> = new Set([
  "split",
  "transferLeader",
  "prepareFlashback",
  "prepareMerge",
  "commitMerge",
]);

/** Nobody waits for a mark: one that cannot be proposed is dropped. */
export function proposeMark(peer: Peer, ctx: PeerContext, note: Uint8Array): void {
  if (!peer.isLeader || peer.isMerging || ctx.peers.isStopped || ctx.disk.refuses(false)) return;
  peer.rawNode.propose(EMPTY_BYTES, Uint8Array.of(PROPOSAL_CONTEXT.Mark, ...note));
}

/** Proposes an admin command, or begins a transfer. */
export function proposeAdmin(peer: Peer, ctx: PeerContext, request: AdminRequest): void {
  const { header, command, done } = request;
  const { kind } = command;
  // Propose the waiting writes first, so that storage knows what they replace and does not hand it
  // over again. A pessimistic lock written after the prewrite of its transaction would undo the
  // prewrite.
  proposeWrites(peer, ctx);
  if (peer.isLeader && GIVES_UP.has(kind)) {
    const last = ctx.storage.beforeHandover(peer);
    if (last !== undefined) addWrite(peer, ctx, last);
    proposeWrites(peer, ctx);
  }
  const problem = checkCommand(peer, ctx, header, kind, "leader") ?? checkAdminTiming(peer, ctx, command);
  if (problem !== undefined) {
    done(err(problem));
    return;
  }
  const { term } = peer.rawNode;
  if (peer.barrier.conflicts(kind, term)) {
    hold(peer, kind, header, done);
    return;
  }
  ctx.metrics.proposals.all++;
  ctx.metrics.proposals[ADMIN_PROPOSAL[kind]]++;
  if (command.kind === "transferLeader") {
    transferLeader(peer, ctx, command.peer, done);
    return;
  }
  const logged = commandHeader(peer.region, peer.self, term);
  let index: number | undefined;
  if (command.kind === "changePeer") {
    const change = confChange(logged, command.changes);
    index = onProposed(peer, peer.rawNode.proposeConfChange(change), encodeConfChange(change).length, done);
  } else {
    const [data, context] = [encodeAdmin(logged, withMinIndex(peer, ctx, command)), contextOf(command)];
    index = onProposed(peer, peer.rawNode.propose(data, context), data.length + context.length, done);
  }
  if (index !== undefined) peer.barrier.onProposed(kind, term, index);
}

/** Proposes a command of the leader itself. Nobody waits for its outcome: the next tick repeats it if need be. */
export function proposeOwnAdmin(peer: Peer, ctx: PeerContext, command: AdminCommand): void {
  const { region, peerId, self } = peer;
  const { id: regionId, confVer, version } = region;
  const header = { regionId, confVer, version, peerId, storeId: self.storeId, term: 0n };
  proposeAdmin(peer, ctx, { header, command, done: () => {} });
}

/** Checks an admin command against the current state of this leader. */
function checkAdminTiming(peer: Peer, ctx: PeerContext, command: AdminCommand): RegionError | undefined {
  // What a flashback needs of the region must not change before it is finished.
  if (command.kind !== "compactLog" && !isFlashbackCommand(command)) {
    const refused = checkFlashback({}, peer.region);
    if (refused !== undefined) return refused;
  }
  if (command.kind === "transferLeader") return undefined;
  if (peer.merge.prepared !== undefined && command.kind !== "rollbackMerge") {
    return proposalInMergingMode(peer.regionId);
  }
  if (ctx.disk.refuses(true)) return diskFull(ctx.storeId, ctx.disk.reason?.());
  const view = leaderView(peer, ctx);
  switch (command.kind) {
    case "changePeer":
      return checkConfChange(view, command.changes);
    case "split":
      return checkSplit(view, command.parts, command.rightDerive);
    case "prepareFlashback":
    case "finishFlashback":
      return undefined;
    case "prepareMerge":
    case "commitMerge":
      return checkAppliedTerm(view) ?? checkMergeCommand(peer, ctx, command);
    default:
      return checkAppliedTerm(view);
  }
}

function isFlashbackCommand({ kind }: Pick<AdminCommand, "kind">): boolean {
  return kind === "prepareFlashback" || kind === "finishFlashback";
}

function leaderView(peer: Peer, { options }: PeerContext): LeaderView {
  const { pendingConfIndex, progress } = peer.rawNode.status();
  const match = new Map(progress.map(({ id, match }) => [id, match]));
  const { storage, region, self } = peer;
  return {
    region,
    self,
    term: peer.rawNode.term,
    appliedTerm: storage.appliedTerm,
    appliedIndex: storage.applyState.appliedIndex,
    pendingConfIndex,
    truncatedIndex: storage.applyState.truncatedIndex,
    match: (id) => match.get(id) ?? 0,
    silentMs: (id) => (match.has(id) ? peer.silentMs(id) : undefined),
    slowAfterMs: 4 * options.raftElectionTimeoutTicks * options.raftBaseTickIntervalMs,
  };
}

/** Starts a leader transfer if the target can take over soon. */
function transferLeader(peer: Peer, ctx: PeerContext, target: PeerInfo, done: Done<AdminResult>): void {
  const problem = checkTransfer(peer, ctx, target.id);
  if (problem !== undefined) {
    done(err(refusal(problem)));
    return;
  }
  peer.rawNode.transferLeader(target.id);
  done(ok({ regions: [peer.region] }));
}

/** Returns why this leader does not transfer to a peer now, or undefined. */
export function checkTransfer(peer: Peer, ctx: PeerContext, to: number): string | undefined {
  const { progress, config, lastIndex, pendingConfIndex } = peer.rawNode.status();
  const target = progress.find(({ id }) => id === to);
  if (target === undefined || !config.voters.includes(to)) return `peer ${to} is not a voter`;
  const storeId = peer.addressOf(to)?.storeId ?? 0;
  // A store that stops or is sick cannot wait for the end of a snapshot. The successor sends another.
  const isUrgent = ctx.peers.isLeaving || ctx.liveness.canRelieve(storeId);
  if (!isUrgent && progress.some(({ state }) => state === ProgressState.Snapshot)) {
    return "a peer is receiving a snapshot";
  }
  if (peer.pendingPeers().some(({ id }) => id === to)) {
    return `peer ${to} needs a snapshot, or has not applied it yet`;
  }
  // The leader takes no writes while it waits for the target, and PD repeats its order.
  const { raftBaseTickIntervalMs, raftElectionTimeoutTicks } = ctx.options;
  if (peer.silentMs(to) > raftElectionTimeoutTicks * raftBaseTickIntervalMs) {
    return `peer ${to} has been silent for an election time-out`;
  }
  if (ctx.liveness.isGone(storeId)) return `the store of peer ${to} is gone`;
  // A PD that does not know of the ailment may order this. A store that stops takes any successor.
  if (!isUrgent && ctx.liveness.isSicker(storeId)) return `the store of peer ${to} cannot do a leader's work`;
  if (pendingConfIndex > target.match && to !== peer.peerId) {
    return `peer ${to} has not got the last conf change`;
  }
  const lag = lastIndex - target.match;
  return lag > ctx.options.leaderTransferMaxLogLag ? `peer ${to} is ${lag} entries behind` : undefined;
}
