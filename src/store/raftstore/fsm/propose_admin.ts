/**
 * Checks of a leader before it proposes a change of peers or a split. Pure. The same rules are
 * checked again when the entry is applied, without the leader's view of its followers.
 * Source: tikv raftstore/store/peer.rs check_conf_change, util.rs
 * check_availability_by_last_heartbeats, fsm/peer.rs validate_split_region.
 */
import { equalBytes, keyInRange } from "../../../base/index.js";
import {
  epochNotMatch,
  keyNotInRegion,
  PEER_ROLE,
  type PeerChange,
  type PeerInfo,
  type Region,
  type RegionError,
  refusal,
} from "../../../format/region/index.js";
import { ConfChangeType, type ConfState, jointCommitted } from "../../raft/index.js";
import { changePeers } from "../apply/exec_conf_change.js";
import { splitRegion } from "../apply/exec_split.js";
import { confStateOf } from "../region/conf_state.js";
import type { SplitPart } from "../types/commands.js";

/** A leader's view of its group. */
export interface LeaderView {
  readonly region: Region;
  readonly self: PeerInfo;
  readonly term: number;
  /** Term of the entry at the applied index. */
  readonly appliedTerm: number;
  readonly appliedIndex: number;
  /** Index of the newest proposed change of peers, or 0. */
  readonly pendingConfIndex: number;
  readonly truncatedIndex: number;
  /** Highest index known to be durable on a peer; 0 for an unknown peer. */
  match(peerId: number): number;
  /** Time since the last message from a peer, ms; undefined for one that is not a member. */
  silentMs(peerId: number): number | undefined;
  /** Silence above which a peer counts as slow: twice the longest election timeout, ms. */
  readonly slowAfterMs: number;
}

/** Returns why the changes are not proposed, or undefined. */
export function checkConfChange(view: LeaderView, changes: readonly PeerChange[]): RegionError | undefined {
  if (view.pendingConfIndex > view.appliedIndex) {
    return refusal("there is a pending conf change, try later");
  }
  const term = checkAppliedTerm(view);
  if (term !== undefined) return term;
  if (changes.length === 0 && roleOf(view) === PEER_ROLE.demotingVoter) {
    return refusal("ignore leave joint command that demoting leader");
  }
  const request = checkChanges(view, changes);
  if (request !== undefined) return request;
  const changed = changePeers(view.region, changes);
  if (!changed.ok) return refusal(changed.error);
  if (changes.length === 0) return undefined;
  return checkSafety(view, changed.value) ?? checkAvailability(view, changed.value);
}

/**
 * Refuses admin commands until the leader has applied an entry of its own term; only then does it
 * know the current epoch.
 */
export function checkAppliedTerm({ appliedTerm, term }: LeaderView): RegionError | undefined {
  if (appliedTerm === term) return undefined;
  return refusal(`peer hasn't applied to current term, applied_term ${appliedTerm}, current term ${term}`);
}

function roleOf({ region, self }: LeaderView): number | undefined {
  return region.peers.find((peer) => peer.id === self.id)?.role;
}

function isVoter({ region }: LeaderView, id: number): boolean {
  return region.peers.some((peer) => peer.id === id && peer.role !== PEER_ROLE.learner);
}

/**
 * Checks the changes themselves: each role fits its change, no peer occurs twice, the leader stays
 * a voter, and a joint change involves a voter.
 */
function checkChanges(view: LeaderView, changes: readonly PeerChange[]): RegionError | undefined {
  const simple = changes.length === 1;
  const seen = new Set<number>();
  let learnersOnly = true;
  for (const { type, peer } of changes) {
    if (!roleFits(type, peer)) return refusal(`invalid conf change request: peer ${peer.id}`);
    if (type === ConfChangeType.RemoveNode && !simple && isVoter(view, peer.id)) {
      return refusal(`invalid conf change request, can not remove voter ${peer.id} directly`);
    }
    if (seen.has(peer.id)) {
      return refusal(`invalid conf change request, have multiple commands for the same peer ${peer.id}`);
    }
    seen.add(peer.id);
    const leaves = type === ConfChangeType.RemoveNode;
    const demotes = simple && type === ConfChangeType.AddLearnerNode;
    if (peer.id === view.self.id && (leaves || demotes)) {
      return refusal("ignore remove leader or demote leader");
    }
    if (isVoter(view, peer.id) || type === ConfChangeType.AddNode) learnersOnly = false;
  }
  // No peer would get a joint role, and peers and PD recognise a joint state only by these roles.
  if (changes.length > 1 && learnersOnly) {
    return refusal("invalid conf change request, multiple changes that only effect learner");
  }
  return undefined;
}

function roleFits(type: PeerChange["type"], peer: PeerInfo): boolean {
  if (type === ConfChangeType.AddNode) return peer.role === PEER_ROLE.voter;
  return type === ConfChangeType.RemoveNode || peer.role === PEER_ROLE.learner;
}

/**
 * A quorum of the new members must have the log up to the first entry still kept, else the group
 * could commit nothing until a snapshot was sent. A group of one voter may still add a new peer as a voter, as in
 * TiKV. But it promotes no learner that lags: PD's knowledge of that can be a minute old.
 */
function checkSafety(view: LeaderView, after: Region): RegionError | undefined {
  const { learners, voters, votersOutgoing } = confStateOf(view.region);
  const promotes = confStateOf(after).voters.some((id) => learners.includes(id));
  if (voters.length === 1 && votersOutgoing.length === 0 && !promotes) return undefined;
  const promoted = committedBy(confStateOf(after), view);
  if (promoted >= view.truncatedIndex) return undefined;
  return refusal(
    `unsafe to perform conf change, truncated index ${view.truncatedIndex}, promoted commit index ${promoted}`,
  );
}

function committedBy({ voters, votersOutgoing }: ConfState, view: LeaderView): number {
  return jointCommitted(voters, votersOutgoing, (id) => view.match(id));
}

/**
 * If live voters outnumber slow ones, this must still hold after the change, counting those that
 * join. A peer that is not a member yet counts as live, as in TiKV: PD adds learners first and
 * promotes them once they have answered.
 */
function checkAvailability(view: LeaderView, after: Region): RegionError | undefined {
  const before = countVoters(view, view.region);
  // An unhealthy group may need this very change to recover.
  if (before.live <= before.slow) return undefined;
  const { live, slow } = countVoters(view, after);
  if (live > slow) return undefined;
  return refusal(
    `ignore conf change command on healthy region, which would leave ${live} live and ${slow} slow voters`,
  );
}

/**
 * Counts the live and slow voters that a region has, or will have after it leaves its joint state.
 */
function countVoters(
  { self, silentMs, slowAfterMs }: LeaderView,
  { peers }: Region,
): { readonly live: number; readonly slow: number } {
  const { incomingVoter, voter } = PEER_ROLE;
  const voters = peers.filter(({ role }) => role === voter || role === incomingVoter);
  const isLive = ({ id }: PeerInfo): boolean => id === self.id || (silentMs(id) ?? 0) <= slowAfterMs;
  const live = voters.filter(isLive).length;
  return { live, slow: voters.length - live };
}

/** Returns why the split is not proposed, or undefined. */
export function checkSplit(
  view: LeaderView,
  parts: readonly SplitPart[],
  rightDerive: boolean,
): RegionError | undefined {
  const term = checkAppliedTerm(view);
  if (term !== undefined) return term;
  const split = splitRegion(view.region, parts, rightDerive);
  return split.ok ? undefined : split.error;
}

/**
 * Returns why `region` cannot be split at `keys`, or undefined: the requester knew another version,
 * or a key is not strictly inside the region.
 */
export function checkSplitKeys(
  region: Region,
  from: { readonly confVer: number; readonly version: number },
  keys: readonly Uint8Array[],
): RegionError | undefined {
  if (from.version !== region.version) return epochNotMatch(from, region);
  for (const key of keys) {
    const inside =
      key.length > 0 && keyInRange(key, region.startKey, region.endKey) && !equalBytes(key, region.startKey);
    if (!inside) return keyNotInRegion(key, region);
  }
  return undefined;
}
