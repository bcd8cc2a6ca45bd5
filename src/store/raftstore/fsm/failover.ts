/**
 * What a peer does when another store goes or comes back: a follower leaves a leader whose lease is surely
 * over, a leader steps down when others can replace it, and two candidates agree which of them goes on.
 * src/store/raftstore/liveness/README.md has the reasons.
 */
import { type Message, Role } from "../../raft/index.js";
import { abandonOrphans } from "../peer/answer.js";
import type { PeerContext } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import { stepAside } from "./step_aside.js";

/** Called when a store of the peer's region has gone, has become alive, has restarted, or can relieve this one. */
export function onNeighbourChanged(peer: Peer, ctx: PeerContext, storeId: number): void {
  if (!peer.isActive || peer.isHibernating || peer.recovery.isFrozen) return;
  const { rawNode } = peer;
  const isGone = ctx.liveness.isGone(storeId);
  if (rawNode.role === Role.Leader) {
    if (isGone) onFollowerGone(peer, ctx, storeId);
    stepAside(peer, ctx);
  } else if (peer.leaseTerms.hasLapsed) leaveLeader(peer);
  // The store may have been the candidate that this peer waits for, or bring the vote that it lacks.
  else if (rawNode.role === Role.PreCandidate || (isGone && rawNode.leader === 0 && !rawNode.isElecting))
    rawNode.hurry();
}

/** Called at each tick, because a leader's last message may arrive after its store has gone. */
export function leaveLapsedLeader(peer: Peer, ctx: PeerContext): void {
  if (peer.leaseTerms.hasLapsed && !ctx.notices.has(peer.regionId)) leaveLeader(peer);
}

/** Called before Raft gets a request for a pre-vote. Returns whether it should get it. */
export function admitsPreVote(peer: Peer, ctx: PeerContext, request: Message, storeId: number): boolean {
  // With a context it is a question (missed_commit.ts), and no campaign.
  if (request.context.length > 0) return true;
  if (peer.leaseTerms.hasLapsed || peer.leaseTerms.isResignation(request)) leaveLeader(peer);
  // A rival on a store that is not alive cannot win, whatever its log.
  return !ctx.liveness.isAlive(storeId) || !peer.rawNode.defiesRival(request);
}

/**
 * Returns whether a peer would help to replace a lost leader as soon as it ever will. After a restart it refuses votes
 * until it has heard its leader and that leader's store.
 */
export function isReadyToVote({ isHibernating, leaseTerms, rawNode }: Peer): boolean {
  return leaseTerms.watchesLeader || isHibernating || !rawNode.refusesFirstVotes;
}

function onFollowerGone(peer: Peer, ctx: PeerContext, storeId: number): void {
  const storeOf = (id: number): number => peer.addressOf(id)?.storeId ?? 0;
  if (peer.rawNode.isQuorum((id) => ctx.liveness.isGone(storeOf(id)))) {
    leaveLeader(peer);
    // They may have a new leader already, to which the clients should go.
    abandonOrphans(peer);
  } else if (storeOf(peer.rawNode.leadTransferee) === storeId) peer.rawNode.abortTransfer();
}

function leaveLeader(peer: Peer): void {
  peer.leaseTerms.forgetLeader();
  peer.rawNode.forgetLeader();
  peer.rawNode.hurry();
}
