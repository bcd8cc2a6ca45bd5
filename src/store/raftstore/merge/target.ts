/**
 * The peer of a region, the target, that takes over its neighbour, the source. Each key of a store belongs to one
 * region, so the source's peer here must end before the target uses its range. That happens in one of two ways:
 *
 * - By the log: the source has applied its log and stopped (source.ts), and the target keeps its data (`takeOver`).
 * - By a snapshot from after the merge: the target never applies CommitMerge, and the source may lag. So the source is
 *   destroyed, and the snapshot supplies the data (`isReplaceable`, `replaceSources`).
 *
 * This assumes that splits and merges raise versions, so that of two regions with a common key, the one with the higher
 * version is the later owner.
 */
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
  // The range changes owner in one synchronous step. If it were free in between, a delayed snapshot of another region
  // could be accepted for it and overwrite the data.
  ctx.meta.removeSpans(source.id);
  ctx.meta.setSpans(peer.regionId, [region]);
  peer.split.onMerged(ended.split);
  // The source deletes its log only now that CommitMerge is written. After a crash before that write, the source must
  // start again and reach PrepareMerge, because the target will wait for it again.
  ctx.router.notify(source.id, { kind: "merged" });
  ctx.logger.info("region is merged", { region_id: peer.regionId, source_id: source.id });
}

/** Bounds the chain of merges that is followed. It can be a cycle: two regions may each name the other as target. */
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
  // A peer that is being destroyed or applies its own snapshot may still change the range. Refusing is safe: the
  // snapshot is dropped, and the leader sends another.
  if (source?.isActive !== true || source.snapshot.incoming !== undefined || mergesMax === 0) return false;
  // CommitMerge raises the version above the source's, so this would be a snapshot from before the merge.
  if (region.version <= source.region.version) return false;
  const { prepared, takenBy } = source.merge;
  const target = takenBy ?? prepared?.target;
  if (target === undefined) return false;
  // `takenBy` is another store's report that the merge has happened. A merge that is only prepared may have been rolled
  // back, and the source may since have split and still own some keys. So the snapshot must cover them all.
  if (takenBy === undefined && !coversRange(region, source.region)) return false;
  return target.id === region.id || isReplaceable(region, target.id, peers, mergesMax - 1);
}

/**
 * Destroys the peers of regions that a snapshot of this one replaces. The snapshot's data is written only after each
 * has sent "sourceGone": otherwise a source could apply an old write over it, or delete it along with its own data.
 *
 * The snapshot's states must be durable before this call. Otherwise the target could restart with its old log after a
 * crash, reach CommitMerge, and find its source destroyed.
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
