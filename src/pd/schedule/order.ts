/**
 * Orders to leaders of regions, as values; the gRPC service makes RegionHeartbeatResponses of them.
 * PURE.
 */
import type { PeerInfo, RegionOrder } from "../../format/region/index.js";
import type { RegionInfo } from "../core/index.js";

/** eraftpb.ConfChangeType. PERSISTED: do not renumber. */
export const CHANGE_TYPE = { addNode: 0, removeNode: 1, addLearnerNode: 2 } as const;

/** What the leader is asked to do: exactly one of the parts. */
export type OrderBody = Pick<RegionOrder, "changePeers" | "transferLeader" | "splitRegion" | "merge">;

/** An order as PD makes it: it always names the leader that gets it. */
export interface AddressedOrder extends RegionOrder {
  readonly targetPeer: PeerInfo;
}

/** Receives orders; the driver sends them on. */
export type OrderSink = (order: AddressedOrder) => void;

/** Returns the order to the leader of `region`; it must have one. */
export function orderFor(region: RegionInfo, leader: PeerInfo, body: OrderBody): AddressedOrder {
  const { id, confVer, version } = region.meta;
  return { regionId: id, confVer, version, targetPeer: leader, ...body };
}
