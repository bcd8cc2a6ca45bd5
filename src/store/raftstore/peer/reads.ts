/**
 * The reads of a peer: answers them under the leader's lease, else requests a read index and answers
 * them once it is applied. Not here: the queue of waiting reads (read_queue.ts).
 */
import { EMPTY_BYTES, err, ok } from "../../../base/index.js";
import { notLeader, type RegionError, readIndexNotReady, STALE, serverIsBusy } from "../../../format/region/index.js";
import { Role } from "../../raft/index.js";
import { checkEpoch } from "../region/epoch.js";
import type { ReadCommand } from "../types/commands.js";
import { checkCommand, stepError } from "./command_check.js";
import type { PeerContext } from "./context.js";
import type { Peer } from "./peer.js";
import { READS_WAITING_MAX } from "./read_queue.js";

/** Ticks after which a read index request is repeated; 4 ticks, as in TiKV. */
const READ_RETRY_TICKS = 4;

/** Answers this poll's reads, or asks for a read index for them. */
export function askReads(peer: Peer, ctx: PeerContext): void {
  if (peer.reads.arrived.length === 0 || holdsReads(peer, ctx)) return;
  const asked: ReadCommand[] = [];
  for (const command of peer.reads.arrived.splice(0)) {
    const problem = checkRead(peer, ctx, command, asked.length);
    if (problem !== undefined) command.done(err(problem));
    else if (peer.canReadLocally() && command.skipsLease !== true) {
      ctx.metrics.proposals.local_read++;
      command.done(ok({ readIndex: peer.applied, verdict: checkOf(peer, ctx, command) }));
    } else if (command.check === undefined) asked.push(command);
    else askIndex(peer, ctx, [command], checkOf(peer, ctx, command));
  }
  if (asked.length > 0) askIndex(peer, ctx, asked);
}

/**
 * Whether reads wait for the end of a split or of the election after it. That takes a write or two, while a
 * client that is refused backs off and asks PD. Too many reads are refused all the same.
 */
function holdsReads(peer: Peer, ctx: PeerContext): boolean {
  if (!peer.isAboutToLead && !(peer.isLeader && peer.isSplitting)) return false;
  const isServing = peer.isActive && !peer.recovery.isFrozen && !ctx.peers.isStopped;
  return isServing && peer.reads.arrived.length < READS_WAITING_MAX;
}

/** Returns what is sent with a read: its check, or on the leader the verdict on it. */
function checkOf(peer: Peer, ctx: PeerContext, { check = EMPTY_BYTES }: ReadCommand): Uint8Array {
  const leads = peer.rawNode.role === Role.Leader;
  return leads && check.length > 0 ? ctx.storage.judgeRead(check) : check;
}

function askIndex(peer: Peer, ctx: PeerContext, asked: readonly ReadCommand[], check?: Uint8Array): void {
  ctx.metrics.proposals.read_index += asked.length;
  const group = peer.reads.add(asked, peer.time.ticks, check);
  const problem = peer.rawNode.readIndex(group.context);
  if (problem === null) return;
  peer.reads.cancel(group);
  const error = stepError(peer, problem);
  for (const { done } of asked) done(err(error));
}

function checkRead(
  peer: Peer,
  ctx: PeerContext,
  { header, replicaRead }: ReadCommand,
  before: number,
): RegionError | undefined {
  const by = replicaRead ? "replica" : "leader";
  const problem = checkCommand(peer, ctx, header, "normal", by);
  if (problem !== undefined) return problem;
  if (peer.isLeader && peer.isSplitting) {
    return readIndexNotReady(peer.region.id, "can not read index due to split");
  }
  if (peer.isMerging) return readIndexNotReady(peer.region.id, "can not read index due to merge");
  if (!peer.isLeader && peer.leader === undefined) return notLeader(peer);
  return peer.reads.length + before >= READS_WAITING_MAX ? serverIsBusy("too many reads") : undefined;
}

/**
 * Answers the reads whose index is applied. Checks the epoch again, as it may have changed
 * meanwhile.
 */
export function answerReads(peer: Peer): void {
  // A snapshot's index counts as applied once its states are durable, before its data is in the
  // engine.
  if (peer.reads.length === 0 || !peer.dataReady) return;
  for (const { reads, index, verdict } of peer.reads.takeReady(peer.applied)) {
    for (const { header, done } of reads) {
      const problem = checkEpoch("normal", header, peer.region);
      const readIndex = index ?? peer.applied;
      done(problem === undefined ? ok({ readIndex, verdict }) : err(problem));
    }
  }
}

/** Refuses the reads that a former leader has not confirmed. */
export function dropReads(peer: Peer): void {
  for (const { reads } of peer.reads.takeUnconfirmed()) {
    for (const { done } of reads) done(err(STALE));
  }
}

/** Repeats read index requests that got no answer; a message may have been lost. */
export function retryReads(peer: Peer): void {
  for (const group of peer.reads.overdue(peer.time.ticks, READ_RETRY_TICKS)) {
    group.askedTick = peer.time.ticks;
    peer.rawNode.readIndex(group.context);
  }
}
