/** How far the copying of Regions to further replicas has come. It advances by whole Regions. PURE. */
import { MIB, roundedSize } from "../../base/index.js";
import type { RegionInfo } from "../core/index.js";

type SizedRegion = Pick<RegionInfo, "meta" | "downPeers" | "pendingPeers" | "stats">;

export class CopyProgress {
  /** The first observation of the current copy, from which its rate is measured. */
  private first: { readonly atMs: number; readonly copiedMiB: number } | undefined;

  /** `stores` are those that run and stay. Returns a sentence, or undefined if they lack nothing. */
  observe(
    regions: readonly SizedRegion[],
    stores: ReadonlySet<number>,
    replicasMax: number,
    nowMs: number,
  ): string | undefined {
    const wanted = Math.min(replicasMax, stores.size);
    let [copiedMiB, leftMiB] = [0, 0];
    for (const { downPeers, meta, pendingPeers, stats } of regions) {
      const sizeMiB = Number(stats.approximateSizeMiB);
      const behind = [...pendingPeers, ...downPeers.map(({ peer }) => peer)].map(({ id }) => id);
      const current = meta.peers.filter(
        ({ id, storeId }) => stores.has(storeId) && !behind.includes(id),
      );
      const have = Math.min(current.length, wanted);
      copiedMiB += sizeMiB * Math.max(0, have - 1);
      leftMiB += sizeMiB * (wanted - have);
    }
    if (leftMiB === 0 || copiedMiB < (this.first?.copiedMiB ?? 0)) this.first = undefined;
    if (leftMiB === 0) return undefined;
    this.first ??= { atMs: nowMs, copiedMiB };
    const text = `${roundedSize(copiedMiB * MIB)} of about ${roundedSize((copiedMiB + leftMiB) * MIB)} are copied`;
    const gainedMiB = copiedMiB - this.first.copiedMiB;
    if (gainedMiB === 0) return `${text}; ask again for the time left.`;
    const seconds = Math.ceil(((nowMs - this.first.atMs) * leftMiB) / gainedMiB / 1000);
    return `${text}, about ${seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`} left.`;
  }
}
