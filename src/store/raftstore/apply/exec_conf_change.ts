/**
 * Applies a change of peers. A refused change leaves region and epoch unchanged, and the peer does
 * not pass it to Raft. Source: tikv raftstore/store/fsm/apply.rs exec_change_peer_v2.
 *
 * A single change takes effect at once. Several changes enter a joint state of old and new voters,
 * in which the roles IncomingVoter and DemotingVoter say what a peer will become. An empty list of
 * changes leaves the joint state.
 */
import { assert, err, ok, type Result } from "../../../base/index.js";
import { regionStateKey } from "../../../format/codec/index.js";
import { PEER_ROLE, type PeerChange, type PeerInfo, type Region } from "../../../format/region/index.js";
import { ConfChangeType } from "../../raft/index.js";
import type { LoggedAdmin } from "../log/cmd_codec.js";
import { isJoint } from "../region/conf_state.js";
import { encodeRegionLocalState, PEER_STATE } from "../types/local_state.js";
import { type ExecInput, type ExecOutcome, refused } from "./exec.js";

type ChangePeer = Extract<LoggedAdmin, { readonly kind: "changePeer" }>;

/**
 * Applies all of the changes or none. If this peer is removed, its region state becomes Tombstone.
 */
export function execConfChange(input: ExecInput<ChangePeer>): ExecOutcome {
  const { entry, region, states } = input;
  const changed = changePeers(region, input.command.changes);
  if (!changed.ok) return refused(changed.error);
  const after = changed.value;
  const removed = !after.peers.some((peer) => peer.id === input.peerId);
  const state = removed ? PEER_STATE.Tombstone : PEER_STATE.Normal;
  states.put("raft", regionStateKey(region.id), encodeRegionLocalState({ state, region: after }));
  return ok({
    regions: [after],
    region: after,
    removed,
    result: { kind: "changePeer", index: entry.index, changed: true, region: after, entry },
  });
}

/** Returns the region after the changes, or why they do not fit it. Pure. */
export function changePeers(region: Region, changes: readonly PeerChange[]): Result<Region, string> {
  const joint = region.peers.some(isJoint);
  if (changes.length === 0) return joint ? ok(leaveJoint(region)) : err(NOT_JOINT);
  if (joint) return err(STILL_JOINT);
  let peers = region.peers;
  for (const change of changes) {
    const changed = changePeer(peers, change, changes.length > 1);
    if (!changed.ok) return changed;
    peers = changed.value;
  }
  return ok({ ...region, peers, confVer: region.confVer + changes.length });
}

const NOT_JOINT = "can't leave a non-joint config";
const STILL_JOINT = "can't apply confchange because configuration is still in joint state";

function leaveJoint(region: Region): Region {
  const { voter, learner, incomingVoter } = PEER_ROLE;
  const changed = region.peers.filter(isJoint).length;
  assert(changed > 0, "only a joint state is left");
  const peers = region.peers.map((peer) =>
    isJoint(peer) ? { ...peer, role: peer.role === incomingVoter ? voter : learner } : peer,
  );
  return { ...region, peers, confVer: region.confVer + changed };
}

function changePeer(
  peers: readonly PeerInfo[],
  { type, peer }: PeerChange,
  enterJoint: boolean,
): Result<readonly PeerInfo[], string> {
  const found = peers.find((member) => member.storeId === peer.storeId);
  if (type === ConfChangeType.RemoveNode) return removePeer(peers, found, peer, enterJoint);
  const voter = type === ConfChangeType.AddNode;
  if (found === undefined) {
    if (peers.some((member) => member.id === peer.id)) return err(`peer ${peer.id} is on another store`);
    const role = voter && enterJoint ? PEER_ROLE.incomingVoter : roleOf(voter);
    return ok([...peers, { ...peer, role }]);
  }
  if (found.id !== peer.id) {
    return err(`store ${peer.storeId} has peer ${found.id} already, not ${peer.id}`);
  }
  // A joint role here means that an earlier change of the same entry already changed this peer.
  if (isJoint(found) || found.role === roleOf(voter)) {
    return err(`peer ${peer.id} can't be added twice`);
  }
  const joint = voter ? PEER_ROLE.incomingVoter : PEER_ROLE.demotingVoter;
  const role = enterJoint ? joint : roleOf(voter);
  return ok(peers.map((member) => (member === found ? { ...member, role } : member)));
}

function roleOf(voter: boolean): PeerInfo["role"] {
  return voter ? PEER_ROLE.voter : PEER_ROLE.learner;
}

function removePeer(
  peers: readonly PeerInfo[],
  found: PeerInfo | undefined,
  peer: PeerInfo,
  enterJoint: boolean,
): Result<readonly PeerInfo[], string> {
  if (found === undefined) return err(`remove missing peer ${peer.id} of store ${peer.storeId}`);
  if (found.id !== peer.id) {
    return err(`remove unmatched peer: expect peer ${found.id}, got ${peer.id}`);
  }
  if (enterJoint && found.role !== PEER_ROLE.learner) {
    return err(`can't remove voter ${peer.id} directly in a joint change`);
  }
  return ok(peers.filter((member) => member !== found));
}
