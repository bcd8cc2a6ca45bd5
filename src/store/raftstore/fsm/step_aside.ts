/**
 * A leader on a sick store passes its Region to a voter on a store that is better off. It needs no PD for that, and
 * safety does not depend on it, because the transfer goes through Raft. The reasons are in liveness/ailments.ts.
 */
import { ProgressState, Role } from "../../raft/index.js";
import type { PeerContext } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import { checkTransfer, proposeOwnAdmin } from "./propose.js";

/** Called when the store begins to step aside, and at each tick: a transfer may fail, or a sick store be elected. */
export function stepAside(peer: Peer, ctx: PeerContext): void {
  const { rawNode, region, regionId } = peer;
  if (!ctx.liveness.isSteppingAside || rawNode.role !== Role.Leader || rawNode.leadTransferee !== 0) return;
  // Notices limit how many Regions move at once. A flashback forbids transfers.
  if (ctx.notices.has(regionId) || region.isInFlashback === true) return;
  // A transfer that gets no answer blocks writes for an election timeout, so the target must be replicating.
  const { progress } = rawNode.status();
  const successors = region.peers.filter(
    ({ id, storeId }) =>
      ctx.liveness.canRelieve(storeId) &&
      progress.some((follower) => follower.id === id && follower.state === ProgressState.Replicate) &&
      checkTransfer(peer, ctx, id) === undefined,
  );
  // This spreads the leaders, and lets the next attempt try another successor.
  const successor = successors[(regionId + peer.time.ticks) % successors.length];
  if (successor !== undefined) proposeOwnAdmin(peer, ctx, { kind: "transferLeader", peer: successor });
}
