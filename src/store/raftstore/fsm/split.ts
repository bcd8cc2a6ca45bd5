/** Turns split requests and PD's orders into admin commands of the region. */
import { err } from "../../../base/index.js";
import { boundariesIn } from "../../../format/codec/index.js";
import { notLeader, type RegionOrder, refusal } from "../../../format/region/index.js";
import type { PeerContext } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import type { SplitRequest } from "../types/commands.js";
import type { SplitCheckResult } from "../types/messages.js";
import { messageOfOrder } from "./pd_order.js";
import { proposeAdmin } from "./propose.js";
import { checkSplitKeys } from "./propose_admin.js";

/** Carries out an order from PD at the epoch that PD knew; a refusal is only logged. */
export function onOrder(peer: Peer, ctx: PeerContext, order: RegionOrder): void {
  const message = messageOfOrder(order, peer, (result) => {
    if (result.ok) return;
    const fields = { region_id: peer.regionId, err: result.error.message };
    ctx.logger.info("a command from pd was not executed", fields);
  });
  if (message?.kind === "admin") proposeAdmin(peer, ctx, message.request);
  else if (message !== undefined) onSplitRequest(peer, ctx, message.request);
}

/**
 * Gets split keys or new region ids for a split request, unless it is outdated. The worker asked
 * for them then sends the next message.
 */
export function onSplitRequest(peer: Peer, ctx: PeerContext, request: SplitRequest): void {
  if (!peer.isLeader) {
    request.done(err(notLeader(peer)));
    return;
  }
  const problem = lacksSplitKeys(request)
    ? refusal(`[region ${peer.regionId}] ${peer.peerId} no split key is specified.`)
    : checkSplitKeys(peer.region, request, request.splitKeys);
  if (problem !== undefined) {
    request.done(err(problem));
    return;
  }
  const splitKeys = boundariesIn(peer.region, request.splitKeys);
  if (request.splitKeys.length === 0) ctx.splitCheck.halve(peer.region, request, peer.split.counted);
  else if (splitKeys.length > 0) ctx.pdTasks.askSplit(peer.region, peer.self, { ...request, splitKeys });
  else request.done(err(refusal(`region ${peer.regionId} cannot be split among the versions of its first key`)));
}

/** Whether a client gave no split keys; only PD may let the store choose them. */
function lacksSplitKeys({ reason, splitKeys }: SplitRequest): boolean {
  return reason === "client" && splitKeys.length === 0;
}

/** Handles the result of a size check. */
export function onSplitChecked(peer: Peer, ctx: PeerContext, result: SplitCheckResult): void {
  const { confVer, version } = peer.region;
  const before = peer.split.counted;
  const splitKeys = peer.split.onChecked(result, version);
  // PD merges a region that has shrunk; the next heartbeat of an idle one may be minutes away.
  if (peer.split.counted.sizeBytes < before.sizeBytes) ctx.heartbeats.regionChanged(peer.regionId);
  if (splitKeys.length === 0) return;
  const done: SplitRequest["done"] = (outcome) => {
    if (!outcome.ok) peer.split.onSplitFailed();
  };
  onSplitRequest(peer, ctx, { confVer, version, splitKeys, reason: "size", done });
}
