/** How far the copying of Regions to further replicas has come. PURE. */
import { MIB, roundedSize } from "../../base/index.js";
import type { RegionInfo } from "../core/index.js";

type SizedRegion = Pick<RegionInfo, "meta" | "downPeers" | "pendingPeers" | "stats">;

/** A byte that has arrived counts only in part, because it has yet to be written into the engine. */
const TRANSFER_SHARE = 2 / 3;

export class CopyProgress {
  /** The first observation of the current copy, from which its rate is measured. */
  private first:
    | { readonly atMs: number; readonly wholeMiB: number; readonly copiedMiB: number }
    | undefined;

  /**
   * `stores` are those that run and stay, with the bytes of their incoming snapshots. Returns a sentence, or undefined
   * if they lack nothing.
   */
  observe(
    regions: readonly SizedRegion[],
    stores: ReadonlyMap<number, number>,
    replicasMax: number,
    nowMs: number,
  ): string | undefined {
    const wanted = Math.min(replicasMax, stores.size);
    let [wholeMiB, missingMiB, pendingMiB] = [0, 0, 0];
    for (const { downPeers, meta, pendingPeers, stats } of regions) {
      const sizeMiB = Number(stats.approximateSizeMiB);
      const behind = [...pendingPeers, ...downPeers.map(({ peer }) => peer)].map(({ id }) => id);
      const current = meta.peers.filter(
        ({ id, storeId }) => stores.has(storeId) && !behind.includes(id),
      );
      const have = Math.min(current.length, wanted);
      wholeMiB += sizeMiB * Math.max(0, have - 1);
      missingMiB += sizeMiB * (wanted - have);
      pendingMiB += sizeMiB * Math.min(pendingPeers.length, wanted - have);
    }
    if (missingMiB === 0 || wholeMiB < (this.first?.wholeMiB ?? 0)) this.first = undefined;
    if (missingMiB === 0) return undefined;
    // Snapshots are not compressed, so they can be larger than their Regions.
    const incomingMiB = Math.min(
      pendingMiB,
      [...stores.values()].reduce((sum, bytes) => sum + bytes / MIB, 0),
    );
    const partMiB = Math.floor(TRANSFER_SHARE * incomingMiB);
    const [copiedMiB, leftMiB] = [wholeMiB + partMiB, missingMiB - partMiB];
    this.first ??= { atMs: nowMs, wholeMiB, copiedMiB };
    const text = `${roundedSize(copiedMiB * MIB)} of about ${roundedSize((copiedMiB + leftMiB) * MIB)} are copied`;
    const gainedMiB = copiedMiB - this.first.copiedMiB;
    if (gainedMiB <= 0) return `${text}; ask again for the time left.`;
    const seconds = Math.ceil(((nowMs - this.first.atMs) * leftMiB) / gainedMiB / 1000);
    return `${text}, about ${seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`} left.`;
  }
}
