/** Carries out the orders of an unsafe recovery; src/pd/recovery/README.md says what they are for. */
import { coversRange, type Region } from "../../../format/region/index.js";
import type { PeerContext } from "../peer/context.js";
import { destroyWhenApplied } from "../peer/destroy.js";
import type { Peer } from "../peer/peer.js";
import { putInitialStates } from "../types/local_state.js";
import type { RecoveryOrder } from "../types/messages.js";
import { tailOf } from "./tail.js";

export function onRecoveryOrder(peer: Peer, ctx: PeerContext, order: RecoveryOrder): void {
  peer.recovery.onOrderReceived();
  if (!peer.isActive) return;
  if (order.kind === "freeze") {
    ctx.logger.warn("peer is frozen for unsafe recovery", { region_id: peer.regionId });
    peer.recovery.freeze();
    return;
  }
  // After a restart the peer may have moved on from what PD knows.
  if (!peer.recovery.isFrozen) return;
  if (order.kind === "commit") {
    peer.rawNode.takeCommitted([], tailOf(peer, ctx.peers).commitIndex);
  } else if (peer.isCaughtUp && order.heirs.every((heir) => coversRange(peer.region, heir))) {
    peer.recovery.replaceBy(order.heirs);
    destroyWhenApplied(peer, ctx, undefined);
  }
}

/** Creates a region without data, unless another has some of its keys here. */
export function createEmpty(ctx: PeerContext, region: Region): void {
  const { meta, peers, port, snapshots } = ctx;
  if (meta.overlapping(region, undefined).length > 0) return;
  snapshots.destroyRange(region.startKey, region.endKey, () => {
    const batch = port.engine.newWriteBatch();
    putInitialStates(batch, region);
    port.write(batch.bytes(), true, () => peers.createRecovered(ctx, region));
  });
  meta.setSpans(region.id, [region]);
}
