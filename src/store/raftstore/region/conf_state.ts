/**
 * Derives the Raft configuration from the peers of a region. Source: tikv raftstore/store/util.rs.
 */
import { unreachable } from "../../../base/index.js";
import { PEER_ROLE, type PeerInfo, type Region } from "../../../format/region/index.js";
import type { ConfState } from "../../raft/index.js";

/**
 * Returns the Raft configuration of a region. In a joint state an IncomingVoter votes only in the
 * new half and a DemotingVoter only in the old half; the latter becomes a learner when the joint
 * state is left, which takes an explicit command.
 */
export function confStateOf(region: Region): ConfState {
  const voters: number[] = [];
  const learners: number[] = [];
  const votersOutgoing: number[] = [];
  const learnersNext: number[] = [];
  const joint = region.peers.some(isJoint);
  for (const { id, role } of region.peers) {
    switch (role) {
      case PEER_ROLE.voter:
        voters.push(id);
        if (joint) votersOutgoing.push(id);
        break;
      case PEER_ROLE.learner:
        learners.push(id);
        break;
      case PEER_ROLE.incomingVoter:
        voters.push(id);
        break;
      case PEER_ROLE.demotingVoter:
        votersOutgoing.push(id);
        learnersNext.push(id);
        break;
      default:
        unreachable(role);
    }
  }
  for (const list of [voters, learners, votersOutgoing, learnersNext]) list.sort((a, b) => a - b);
  return { voters, learners, votersOutgoing, learnersNext, autoLeave: false };
}

/** Returns whether the peer has a role that exists only in a joint state. */
export function isJoint(peer: PeerInfo): boolean {
  return peer.role === PEER_ROLE.incomingVoter || peer.role === PEER_ROLE.demotingVoter;
}
