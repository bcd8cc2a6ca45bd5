/** How far the copying of Regions to further replicas has come. PURE. */
import { MIB, roundedSize } from "../../base/index.js";
import type { RegionInfo } from "../core/index.js";

type SizedRegion = Pick<RegionInfo, "meta" | "downPeers" | "pendingPeers" | "stats">;

/** The snapshots that a store is receiving or holds. */
export interface Incoming {
  readonly incomingBytes?: number | undefined;
  /** The part of them that it has written into its engine. */
  readonly appliedBytes?: number | undefined;
}

/** A byte is transferred, and then applied. */
const STAGES = ["transfer", "apply"] as const;
type Stage = (typeof STAGES)[number];

interface Observation extends Readonly<Record<Stage, number>> {
  readonly atMs: number;
}

/** How many times as long applying takes as the transfer, until both were seen alone. That of a local network. */
const APPLY_COST_GUESS = 2;

/** Counts the MiB of both stages as so many MiB of the whole work. */
function weighed({ apply, transfer }: Record<Stage, number>, applyCost: number): number {
  return (transfer + applyCost * apply) / (1 + applyCost);
}

/** The rate of one copy. Its observations count the MiB that have passed each stage. */
class CopyRate {
  private last: Observation;
  /** Sums over the intervals in which only one stage has advanced. */
  private readonly alone = { transfer: { ms: 0, mib: 0 }, apply: { ms: 0, mib: 0 } };

  constructor(
    private readonly first: Observation,
    readonly wholeMiB: number,
  ) {
    this.last = first;
  }

  /** Returns the time until `totalMiB` have passed both stages; undefined without progress so far. */
  leftMs(now: Observation, totalMiB: number): number | undefined {
    const { alone, first, last } = this;
    const [stage, other] = STAGES.filter((each) => now[each] > last[each]);
    if (stage !== undefined && other === undefined) {
      alone[stage].ms += now.atMs - last.atMs;
      alone[stage].mib += now[stage] - last[stage];
    }
    this.last = now;
    const seenCost = alone.apply.ms / alone.apply.mib / (alone.transfer.ms / alone.transfer.mib);
    const cost = Number.isFinite(seenCost) ? seenCost : APPLY_COST_GUESS;
    const gainedMiB = weighed(now, cost) - weighed(first, cost);
    if (gainedMiB <= 0) return undefined;
    return ((now.atMs - first.atMs) * (totalMiB - weighed(now, cost))) / gainedMiB;
  }
}

export class CopyProgress {
  private rate: CopyRate | undefined;

  /** `stores` are those that run and stay. Returns a sentence, or undefined if they lack nothing. */
  observe(
    regions: readonly SizedRegion[],
    stores: ReadonlyMap<number, Incoming | undefined>,
    replicasMax: number,
    nowMs: number,
  ): string | undefined {
    const wanted = Math.min(replicasMax, stores.size);
    let [wholeMiB, missingMiB, pendingMiB] = [0, 0, 0];
    for (const { downPeers, meta, pendingPeers, stats } of regions) {
      const sizeMiB = Number(stats.approximateSizeMiB);
      const behind = [...pendingPeers, ...downPeers.map(({ peer }) => peer)].map(({ id }) => id);
      const current = meta.peers.filter(({ id, storeId }) => stores.has(storeId) && !behind.includes(id));
      const have = Math.min(current.length, wanted);
      wholeMiB += sizeMiB * Math.max(0, have - 1);
      missingMiB += sizeMiB * (wanted - have);
      pendingMiB += sizeMiB * Math.min(pendingPeers.length, wanted - have);
    }
    if (missingMiB === 0 || wholeMiB < (this.rate?.wholeMiB ?? 0)) this.rate = undefined;
    if (missingMiB === 0) return undefined;
    // Snapshots are not compressed, so they can be larger than their Regions.
    const sumOf = (field: keyof Incoming): number =>
      [...stores.values()].reduce((sum, it) => sum + (it?.[field] ?? 0) / MIB, 0);
    const scale = Math.min(1, pendingMiB / Math.max(1, sumOf("incomingBytes")));
    const now = {
      atMs: nowMs,
      transfer: wholeMiB + scale * sumOf("incomingBytes"),
      apply: wholeMiB + scale * sumOf("appliedBytes"),
    };
    const [copiedMiB, totalMiB] = [Math.floor(weighed(now, APPLY_COST_GUESS)), wholeMiB + missingMiB];
    const text = `${roundedSize(copiedMiB * MIB)} of about ${roundedSize(totalMiB * MIB)} are copied`;
    this.rate ??= new CopyRate(now, wholeMiB);
    const leftMs = this.rate.leftMs(now, totalMiB);
    if (leftMs === undefined) return `${text}; ask again for the time left.`;
    const seconds = Math.max(1, Math.round(leftMs / 1000));
    return `${text}, about ${seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`} left.`;
  }
}
