/** The peer of a region that takes over its neighbour, by its log or by a snapshot. */
import { assert } from "../../../base/index.js";
import { coversRange, type Region } from "../../../format/region/index.js";
import type { PeerContext, PeerTable } from "../peer/context.js";
import type { Peer } from "../peer/peer.js";
import type { ExecResult } from "../types/messages.js";

/** Takes over keys and sizes of the source, whose peer here has stopped. */
export function takeOver(
  peer: Peer,
  ctx: PeerContext,
  { region, source }: Extract<ExecResult, { readonly kind: "commitMerge" }>,
): void {
  const ended = ctx.peers.get(source.id);
  assert(ended?.merge.isEnding === true, "the source has stopped before it is merged");
  ctx.meta.removeSpans(source.id);
  ctx.meta.setSpans(peer.regionId, [region]);
  peer.split.onMerged(ended.split);
  ctx.router.notify(source.id, { kind: "merged" });
  ctx.logger.info("region is merged", { region_id: peer.regionId, source_id: source.id });
}

/** Most merges in a row that a store may have missed. A guess; it only has to end. */
const MERGES_MAX = 64;

/**
 * Whether a snapshot of `region` may replace the peer of another region that holds some of its keys:
 * that one was merged into `region`, perhaps by way of others, and the snapshot is from after that.
 */
export function isReplaceable(
  region: Region,
  sourceId: number,
  peers: Pick<PeerTable, "get">,
  mergesMax = MERGES_MAX,
): boolean {
  const source = peers.get(sourceId);
  if (source?.isActive !== true || source.snapshot.incoming !== undefined || mergesMax === 0) return false;
  if (region.version <= source.region.version) return false;
  const { prepared, takenBy } = source.merge;
  const target = takenBy ?? prepared?.target;
  if (target === undefined) return false;
  if (takenBy === undefined && !coversRange(region, source.region)) return false;
  return target.id === region.id || isReplaceable(region, target.id, peers, mergesMax - 1);
}

/**
 * Destroys the peers of regions that a snapshot of this one replaces. They must be gone before its
 * data is written: each sends "sourceGone". The snapshot's states are durable by now, so after a crash
 * no entry of the old log can ask for these peers.
 */
export function replaceSources(peer: Peer, ctx: PeerContext, sourceIds: Set<number>): void {
  for (const sourceId of sourceIds) {
    if (ctx.peers.get(sourceId) === undefined) {
      sourceIds.delete(sourceId);
      continue;
    }
    ctx.meta.replacedBy.set(sourceId, peer.regionId);
    ctx.router.notify(sourceId, { kind: "superseded" });
  }
}
