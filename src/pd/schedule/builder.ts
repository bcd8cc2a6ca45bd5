/**
 * Builds the steps from the peers of a region to its target peers, in an order that is safe at
 * every stage. Several changes of voters go through a joint state by default: new peers join as
 * learners, one joint step promotes and demotes, and demoted peers are removed last. The leader
 * moves before its peer is demoted or removed. PURE.
 * Source: pd pkg/schedule/operator/builder.go; joint consensus: raft dissertation 4.3.
 */
import { assert, err, ok, type Result } from "../../base/index.js";
import { PEER_ROLE } from "../../format/region/index.js";
import { inJointState, isLearner, type RegionInfo } from "../core/index.js";
import { type PeersDiff, peersDiff, type TargetPeer } from "./builder_diff.js";
import { canLead, lastThatStays, pickLeader } from "./builder_leader.js";
import type { FilterContext } from "./filters.js";
import type { StepPeer } from "./joint_steps.js";
import { Operator, type OperatorKind } from "./operator.js";
import type { OpStep } from "./steps.js";

export interface BuildOptions {
  readonly desc: string;
  readonly kind: OperatorKind;
  readonly target: readonly TargetPeer[];
  /** Store that should lead; without it the leader stays if it can. */
  readonly leader?: number | undefined;
  readonly isUrgent?: boolean;
  /**
   * There is no other way to the target: all voters change in one step even where `enable-joint-consensus`
   * is off, and the leader goes to a store that is drained or slow if no other one is left.
   */
  readonly isOnlyWay?: boolean;
  /** The operator only adds a learner, and ends before that has its data. */
  readonly endsBeforeCopy?: true;
  readonly details?: Readonly<Record<string, string>>;
}

/** An operator, or why none could be built. */
export type Built = Result<Operator, string>;

/** What the builder has planned so far. */
export interface BuildState {
  readonly steps: OpStep[];
  readonly kinds: Set<OperatorKind>;
  leader: number;
}

/** Returns the operator, or why there is none. Peer ids are taken for peers that are added. */
export function buildOperator(context: FilterContext, region: RegionInfo, options: BuildOptions): Built {
  const { leader, meta } = region;
  if (leader === undefined) return err("the region has no leader");
  if (inJointState(meta.peers)) return err("the region is in a joint state");
  if (!options.target.some(({ role }) => role === "voter")) return err("no voter is left");
  const diff = peersDiff(context.cluster, region, options.target);
  if (!diff.ok) return diff;
  const wanted = options.leader;
  if (wanted !== undefined && !canLead(context, region, options.target, wanted)) {
    return err(`store ${wanted} cannot lead the region`);
  }
  const state: BuildState = { steps: [], kinds: new Set(), leader: leader.storeId };
  const isJoint =
    options.isOnlyWay === true || (context.cluster.config.enableJointConsensus && needsJoint(diff.value, options));
  const problem = isJoint
    ? jointSteps(context, region, diff.value, options, state)
    : simpleSteps(context, region, diff.value, options, state);
  if (problem !== undefined) return err(problem);
  if (state.steps.length === 0) return err("nothing to do");
  const { desc, kind } = options;
  const kinds = [...new Set([kind, ...state.kinds])];
  const isUrgent = options.isUrgent ?? false;
  const brief = briefOf(diff.value, leader.storeId, state.leader);
  const made = { desc, brief, kinds, steps: state.steps, isUrgent };
  return ok(new Operator(region, made, context.cluster.nowMs(), options.details));
}

/**
 * A single change needs no joint state, except from two voters to one: it would need both votes.
 */
function needsJoint({ add, remove, promote, demote }: PeersDiff, options: BuildOptions): boolean {
  const isSingle = add.length + remove.length + promote.length <= 1 && demote.length === 0;
  const leavesOne = remove.length === 1 && options.target.length === 1;
  return !isSingle || leavesOne;
}

function stepPeers(peers: readonly { storeId: number; id: number }[]): StepPeer[] {
  return peers.map(({ storeId, id }) => ({ storeId, peerId: id }));
}

/** Appends a transfer to `to`, unless it leads already. */
function transfer(state: BuildState, to: number): void {
  if (state.leader === to) return;
  state.steps.push({ kind: "transfer_leader", from: state.leader, to });
  state.kinds.add("leader");
  state.leader = to;
}

function jointSteps(
  context: FilterContext,
  region: RegionInfo,
  diff: PeersDiff,
  options: BuildOptions,
  state: BuildState,
): string | undefined {
  for (const peer of diff.add) {
    state.steps.push({ kind: "add_learner", storeId: peer.storeId, peerId: peer.id });
    state.kinds.add("region");
  }
  const added = diff.add.filter((peer) => !isLearner(peer));
  const promote = stepPeers([...diff.promote, ...added]);
  const demote = stepPeers([...diff.demote, ...diff.remove.filter((peer) => !isLearner(peer))]);
  const target =
    options.leader ??
    pickLeader(context, region, options.target, promote) ??
    (options.isOnlyWay ? lastThatStays(context, region, options.target) : undefined);
  if (target === undefined) return "no store can lead the region";
  const votedBefore = region.meta.peers.some((peer) => peer.storeId === target && peer.role === PEER_ROLE.voter);
  const oldLeads = !demote.some(({ storeId }) => storeId === state.leader);
  const enterAndLeave = (between?: number): void => {
    if (promote.length + demote.length === 0) {
      if (between !== undefined) transfer(state, between);
      return;
    }
    state.steps.push({ kind: "change_peer_v2_enter", promote, demote });
    if (between !== undefined) transfer(state, between);
    // A single change is applied at once, without a joint state to leave.
    if (promote.length + demote.length > 1) {
      state.steps.push({ kind: "change_peer_v2_leave", promote, demote });
    }
  };
  if (votedBefore) {
    transfer(state, target);
    enterAndLeave();
  } else if (oldLeads) {
    enterAndLeave();
    transfer(state, target);
  } else {
    if (promote.length + demote.length === 1) return "the only voter cannot be demoted";
    enterAndLeave(target);
  }
  for (const peer of diff.remove) removePeer(context, state, peer);
  return undefined;
}

function removePeer(
  { cluster }: FilterContext,
  state: BuildState,
  { storeId, id }: { storeId: number; id: number },
): void {
  assert(storeId !== state.leader, "the leader moves before its peer is removed");
  const seenMs = cluster.basic.getStore(storeId)?.seenMs ?? cluster.nowMs();
  const isDownStore = cluster.nowMs() - seenMs > cluster.config.maxStoreDownTimeMs;
  state.steps.push({ kind: "remove_peer", storeId, peerId: id, isDownStore });
  state.kinds.add("region");
}

/** Without joint states: one change after another, each added voter before a removed one. */
function simpleSteps(
  context: FilterContext,
  region: RegionInfo,
  diff: PeersDiff,
  options: BuildOptions,
  state: BuildState,
): string | undefined {
  if (diff.demote.length > 0) return "voters can be demoted in a joint state only";
  const promote = stepPeers([...diff.promote, ...diff.add.filter((peer) => !isLearner(peer))]);
  const target = options.leader ?? pickLeader(context, region, options.target, promote);
  if (target === undefined) return "no store can lead the region";
  const removals = [...diff.remove];
  const removeNext = (): void => {
    const peer = removals.shift();
    if (peer === undefined) return;
    if (peer.storeId === state.leader) transfer(state, target);
    removePeer(context, state, peer);
  };
  for (const peer of diff.promote) {
    state.steps.push({ kind: "promote_learner", storeId: peer.storeId, peerId: peer.id });
    state.kinds.add("region");
  }
  for (const peer of diff.add) {
    const step = { storeId: peer.storeId, peerId: peer.id };
    state.steps.push({ kind: "add_learner", ...step, ...(options.endsBeforeCopy && { endsBeforeCopy: true }) });
    if (!isLearner(peer)) state.steps.push({ kind: "promote_learner", ...step });
    state.kinds.add("region");
    removeNext();
  }
  while (removals.length > 0) removeNext();
  transfer(state, target);
  return undefined;
}

function storesText(peers: readonly { storeId: number }[]): string {
  return `[${peers.map(({ storeId }) => storeId).join(" ")}]`;
}

/** Describes the change, for display. Source: pd builder.go brief. */
function briefOf({ add, remove, promote, demote }: PeersDiff, from: number, to: number): string {
  if (add.length > 0 && remove.length > 0) {
    return `mv peer: store ${storesText(remove)} to ${storesText(add)}`;
  }
  if (add.length > 0) return `add peer: store ${storesText(add)}`;
  if (remove.length > 0) return `rm peer: store ${storesText(remove)}`;
  if (promote.length > 0) return `promote peer: store ${storesText(promote)}`;
  if (demote.length > 0) return `demote peer: store ${storesText(demote)}`;
  return `transfer leader: store ${from} to ${to}`;
}
