/**
 * How a peer that stops serving, or is cut off, answers its commands. Pure.
 *
 * Invariant: a command answered with anything but "undetermined" has not happened and will not, so
 * it may be sent again.
 */
import { err } from "../../../base/index.js";
import { cutOff, type RegionError } from "../../../format/region/index.js";
import { Role } from "../../raft/index.js";
import { abandonedAnswer, type LogPosition } from "../apply/pending_commands.js";
import type { CommandResult } from "../types/commands.js";
import type { PeerMsg, Proposal } from "../types/messages.js";
import type { Peer } from "./peer.js";

/**
 * Answers every command that waits in a peer exactly once, with `error`. Proposals that are in the
 * log are the exception: other replicas may have their entries and commit them.
 */
export function answerAll(peer: Peer, error: RegionError): void {
  const result: CommandResult<never> = err(error);
  for (const { done } of peer.writes.take()) done(result);
  for (const { done } of peer.reads.arrived.splice(0)) done(result);
  abandon(peer.proposals.drain(), committedOf(peer), error.message);
  for (const { reads } of peer.reads.drain()) for (const { done } of reads) done(result);
  // Refuse held commands as stale: no new region is known that could be their answer.
  peer.barrier.enterTerm(-1);
}

/**
 * Called at each tick. A leader that has stepped down learns the outcome of its proposals from the
 * log of its successor. One that is cut off never does, and its clients would wait for their own
 * time-outs while another leader could serve them. So it gives its proposals up after a third of an
 * election timeout without a leader, or after two with one whose entries do not arrive.
 */
export function answerOrphans(peer: Peer, electionTicks: number): void {
  const { proposals, rawNode } = peer;
  const isOrphaned = proposals.length > 0 && rawNode.role !== Role.Leader;
  proposals.orphanedTicks = isOrphaned ? proposals.orphanedTicks + 1 : 0;
  if (proposals.orphanedTicks <= electionTicks * (rawNode.leader === 0 ? 1 / 3 : 2)) return;
  abandonOrphans(peer);
}

/** Answers the proposals of a former leader as undetermined. */
export function abandonOrphans(peer: Peer): void {
  const result = err(cutOff(peer.regionId));
  for (const { done } of peer.proposals.drain()) done(result);
  // Commands that are held behind one of these proposals never entered the log.
  peer.barrier.enterTerm(-1);
}

function committedOf({ applied, storage }: Peer): LogPosition {
  return { index: applied, term: storage.appliedTerm };
}

/** Answers proposals whose entries are not applied here, or only as part of a snapshot. */
export function abandon(proposals: readonly Proposal[], committed: LogPosition, why: string): void {
  for (const proposal of proposals) proposal.done(abandonedAnswer(proposal, committed, why));
}

/** Answers the command in a message that no peer will handle. */
export function answerMessage(message: PeerMsg, error: RegionError): void {
  const result: CommandResult<never> = err(error);
  if (message.kind === "write" || message.kind === "read") message.command.done(result);
  else if (message.kind === "admin") message.request.done(result);
  else if (message.kind === "splitRegion") message.request.done(result);
}
