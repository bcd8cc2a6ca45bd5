/**
 * Commits a change of peers whose commit no leader is left to announce. Until then this peer counts
 * votes among the old voters, of which too few may exist. src/store/raftstore/rules.md says why this is safe.
 */

import { PEER_ROLE } from "../../../format/region/index.js";
import { type Entry, EntryType, type Message, MessageType, newMessage, Role } from "../../raft/index.js";
import { hasContext, PROPOSAL_CONTEXT } from "../log/cmd_codec.js";
import type { PeerContext } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import { sendMessages } from "../peer/send.js";

/** Once in each election timeout without a leader, asks the voters to compare their logs with this one. */
export function askEndorsers(peer: Peer, ctx: PeerContext): void {
  const { leaderContact, newerPeers, peerId, rawNode, region, time } = peer;
  if ((time.ticks - leaderContact.lastTick) % ctx.options.raftElectionTimeoutTicks !== 0) return;
  if (missedIndex(peer) === undefined) return;
  // A learner asks too: the change may have made it the only voter that can win.
  const questions = region.peers
    .filter(({ id, role }) => id !== peerId && role !== PEER_ROLE.learner)
    .map(({ id }) => ({
      ...newMessage(MessageType.RequestPreVote, id),
      from: peerId,
      term: rawNode.term + 1,
      index: rawNode.lastIndex,
      logTerm: rawNode.termAt(rawNode.lastIndex) as number,
      context: newerPeers.question(region),
    }));
  sendMessages(peer, ctx, questions);
  addEndorser(peer, ctx, peerId);
}

/** Counts the answer to a pre-vote, if `askEndorsers` has asked for it. */
export function onPreVoteResponse(peer: Peer, ctx: PeerContext, answer: Message): void {
  if (peer.newerPeers.isEndorser(peer.region, answer)) addEndorser(peer, ctx, answer.from);
}

function addEndorser(peer: Peer, ctx: PeerContext, id: number): void {
  const index = peer.newerPeers.addEndorser(peer.region, id) ? missedIndex(peer) : undefined;
  if (index === undefined) return;
  ctx.logger.info("recovered a missed commit", { region_id: peer.regionId, index });
  peer.rawNode.commitWithoutLeader(index);
}

/** Returns the first entry that may be the change which another peer has applied. */
function missedIndex(peer: Peer): number | undefined {
  const { applied, newerPeers, rawNode, region } = peer;
  if (!newerPeers.existFor(region) || rawNode.role === Role.Leader) return undefined;
  if (!peer.dataReady || applied !== rawNode.committed) return undefined;
  return rawNode.entries(applied + 1, rawNode.lastIndex + 1)?.find(mayRaiseConfVer)?.index;
}

function mayRaiseConfVer(entry: Entry): boolean {
  return entry.type !== EntryType.Normal || hasContext(entry, PROPOSAL_CONTEXT.PrepareMerge);
}
