/**
 * Writes to several Regions that have one replica each, atomically. Hot path.
 *
 * The entries of all Regions in a poll round are one synced engine write, and an entry in the log of an only replica is
 * certain to be committed. So it is enough to propose all parts in one round, or none, and to be sure that none will be
 * refused when it is applied.
 */

import { assert, err } from "../../../base/index.js";
import { type RegionError, regionNotFound, STALE, serverIsBusy } from "../../../format/region/index.js";
import { wakeFor } from "../hibernate/agree.js";
import type { PeerContext } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import type { WriteCommand } from "../types/commands.js";
import { decidesAlone } from "./apply_ahead.js";
import { beginPoll, endPoll } from "./peer.js";
import { addWrite, checkWrite, proposeWrites } from "./propose.js";

/** Proposes each list of writes as a whole, or refuses all its parts. Lists share the entries of their Regions. */
export function proposeJointly(lists: readonly (readonly WriteCommand[])[], ctx: PeerContext): void {
  const peers = new Set<Peer>();
  const bytes = lists.flat().reduce((sum, { data }) => sum + data.length, 0);
  for (const commands of lists) {
    const problem = firstProblem(commands, bytes, ctx);
    if (problem !== undefined) {
      for (const { done } of commands) done(err(problem));
      continue;
    }
    for (const command of commands) {
      const peer = ctx.peers.get(command.header.regionId) as Peer;
      if (!peers.has(peer)) beginPoll(peer, ctx);
      if (peer.isHibernating) wakeFor(peer, ctx, { kind: "write", command });
      peers.add(peer);
      addWrite(peer, ctx, command);
    }
  }
  for (const peer of peers) {
    proposeWrites(peer, ctx);
    endPoll(peer, ctx);
    assert(!peer.rawNode.hasReady(), "all parts of a joint write are in the write of this round");
  }
}

/** `bytes` is the most that this round adds to a log. */
function firstProblem(commands: readonly WriteCommand[], bytes: number, ctx: PeerContext): RegionError | undefined {
  if (ctx.writer.isFull) return serverIsBusy("too many log writes are in flight");
  for (const command of commands) {
    const { regionId } = command.header;
    const peer = ctx.peers.get(regionId);
    if (peer === undefined) return regionNotFound(regionId);
    const problem = checkWrite(peer, ctx, command);
    if (problem !== undefined) return problem;
    if (!decidesAlone(peer) || !peer.barrier.isEmpty || peer.isHandingOver) return STALE;
    // The writes that wait in the peer go first, and fill one entry at most.
    if (!peer.rawNode.hasRoomFor(2 * bytes + ctx.options.raftEntryMaxSizeBytes))
      return serverIsBusy("raft log is full");
  }
  return undefined;
}
