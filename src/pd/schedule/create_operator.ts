/** Builds the operators that checkers, schedulers and people ask for. PURE. */
import { err, ok } from "../../base/index.js";
import { boundariesIn } from "../../format/codec/index.js";
import { PEER_ROLE, type PeerInfo } from "../../format/region/index.js";
import { inJointState, isLearner, type RegionInfo, storePeer } from "../core/index.js";
import { type BuildOptions, type Built, buildOperator } from "./builder.js";
import type { TargetPeer } from "./builder_diff.js";
import { lastResort, pickLeader } from "./builder_leader.js";
import type { FilterContext } from "./filters.js";
import type { StepPeer } from "./joint_steps.js";
import { Operator, type OperatorKind } from "./operator.js";
import type { OpStep } from "./steps.js";

/** What a region needs that is stuck between two configurations; no label denies it. */
export const LEAVE_JOINT_STATE = "leave-joint-state";

/** The options that every function here takes besides its own arguments. */
export type OperatorInfo = Pick<BuildOptions, "desc" | "kind" | "isUrgent" | "endsBeforeCopy" | "details" | "leader">;

function targetOf(peers: readonly PeerInfo[]): TargetPeer[] {
  return peers.map((peer) => ({
    storeId: peer.storeId,
    role: isLearner(peer) ? "learner" : "voter",
  }));
}

/** Adds a peer on a store that has none. */
export function addPeerOperator(
  context: FilterContext,
  region: RegionInfo,
  peer: TargetPeer,
  info: OperatorInfo,
): Built {
  if (storePeer(region.meta, peer.storeId) !== undefined) {
    return err(`the region has a peer on store ${peer.storeId} already`);
  }
  const target = [...targetOf(region.meta.peers), peer];
  return buildOperator(context, region, { ...info, target });
}

/** Removes the peer on a store. */
export function removePeerOperator(
  context: FilterContext,
  region: RegionInfo,
  storeId: number,
  info: OperatorInfo,
): Built {
  if (storePeer(region.meta, storeId) === undefined) {
    return err(`the region has no peer on store ${storeId}`);
  }
  const target = targetOf(region.meta.peers).filter((peer) => peer.storeId !== storeId);
  return buildOperator(context, region, { ...info, target });
}

/** Moves the peer on `from` to `to`; there it votes if it did before, or with `asVoter`. */
export function movePeerOperator(
  context: FilterContext,
  region: RegionInfo,
  from: number,
  to: number,
  info: OperatorInfo,
  asVoter = false,
): Built {
  const old = storePeer(region.meta, from);
  if (old === undefined) return err(`the region has no peer on store ${from}`);
  if (storePeer(region.meta, to) !== undefined) {
    return err(`the region has a peer on store ${to} already`);
  }
  const rest = targetOf(region.meta.peers).filter((peer) => peer.storeId !== from);
  const role = isLearner(old) && !asVoter ? "learner" : "voter";
  const target = [...rest, { storeId: to, role } as const];
  return buildOperator(context, region, { ...info, target });
}

/** Makes the replica on a store a voter or a learner. */
export function changeRoleOperator(
  context: FilterContext,
  region: RegionInfo,
  storeId: number,
  role: TargetPeer["role"],
  info: OperatorInfo,
): Built {
  const target = targetOf(region.meta.peers).map((peer) => (peer.storeId === storeId ? { ...peer, role } : peer));
  return buildOperator(context, region, { ...info, target });
}

/** Makes the learners on `promoted` voters, in the same step in which the peers on `removed` cease to vote. */
export function changeVotersOperator(
  context: FilterContext,
  region: RegionInfo,
  promoted: readonly number[],
  removed: readonly number[],
  info: OperatorInfo,
): Built {
  const target = targetOf(region.meta.peers)
    .filter(({ storeId }) => !removed.includes(storeId))
    .map((peer): TargetPeer => (promoted.includes(peer.storeId) ? { ...peer, role: "voter" } : peer));
  return buildOperator(context, region, { ...info, target, isOnlyWay: true });
}

/** Moves the leader to the voter on a store. */
export function transferLeaderOperator(
  context: FilterContext,
  region: RegionInfo,
  to: number,
  info: OperatorInfo,
): Built {
  if (region.leader?.storeId === to) return err(`store ${to} leads the region already`);
  const target = targetOf(region.meta.peers);
  return buildOperator(context, region, { ...info, target, leader: to });
}

/**
 * Moves the region to exactly these stores, led by `leader` if it is given; all vote but `learners`.
 */
export function moveRegionOperator(
  context: FilterContext,
  region: RegionInfo,
  storeIds: readonly number[],
  leader: number | undefined,
  info: OperatorInfo,
  learners: readonly number[] = [],
): Built {
  const target = storeIds.map((storeId) => {
    return { storeId, role: learners.includes(storeId) ? "learner" : "voter" } as const;
  });
  return buildOperator(context, region, { ...info, target, leader });
}

/** Leaves a joint state that no operator works on. A leader that would be demoted moves first. */
export function leaveJointOperator(context: FilterContext, region: RegionInfo): Built {
  const { leader, meta } = region;
  if (leader === undefined) return err("the region has no leader");
  if (!inJointState(meta.peers)) return err("the region is not in a joint state");
  const inRole = (role: number): StepPeer[] =>
    meta.peers.filter((peer) => peer.role === role).map(({ storeId, id }) => ({ storeId, peerId: id }));
  const [promote, demote] = [inRole(PEER_ROLE.incomingVoter), inRole(PEER_ROLE.demotingVoter)];
  const steps: OpStep[] = [];
  const kinds: OperatorKind[] = ["replica"];
  if (demote.some(({ peerId }) => peerId === leader.id)) {
    const target = meta.peers.map(({ storeId, role }) => ({
      storeId,
      role: role === PEER_ROLE.voter || role === PEER_ROLE.incomingVoter ? "voter" : "learner",
    })) satisfies TargetPeer[];
    const fit = pickLeader(context, region, target, promote);
    const to = fit ?? lastResort(context, region, target);
    if (to === undefined) return err("no store can lead the region");
    const step = { kind: "transfer_leader", from: leader.storeId, to } as const;
    steps.push(fit === undefined ? { ...step, isLastResort: true } : step);
    kinds.push("leader");
  }
  steps.push({ kind: "change_peer_v2_leave", promote, demote });
  const brief = "leave joint state";
  const made = { desc: LEAVE_JOINT_STATE, brief, kinds, steps, isUrgent: true };
  return ok(new Operator(region, made, context.cluster.nowMs()));
}

/**
 * Splits the region at `wanted` (region keys inside it), or into halves by size if there are none.
 */
export function splitRegionOperator(
  context: FilterContext,
  region: RegionInfo,
  wanted: readonly Uint8Array[],
  info: { readonly desc: string; readonly kind: "admin" | "split" },
): Built {
  if (region.leader === undefined) return err("the region has no leader");
  if (inJointState(region.meta.peers)) return err("the region is in a joint state");
  const keys = boundariesIn(region.meta, wanted);
  // The store would refuse, and the operator would keep repairs from the region until its time is up.
  if (keys.length === 0 && wanted.length > 0)
    return err("a split drops what follows an encoded key, and the region already starts at that key");
  const { startKey, endKey } = region.meta;
  const steps: OpStep[] = [{ kind: "split_region", startKey, endKey, keys }];
  const kinds: OperatorKind[] = [...new Set([info.kind, "split"] as const)];
  const brief = keys.length === 0 ? "split: by size" : `split: at ${keys.length} keys`;
  return ok(new Operator(region, { desc: info.desc, brief, kinds, steps }, context.cluster.nowMs()));
}
