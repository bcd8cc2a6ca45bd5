/**
 * Scores by which stores are balanced. PURE. Sizes of regions in MiB, of disks in GiB.
 * Source: pd pkg/core/store.go regionScoreV2.
 */
import { GIB, MIB } from "../../base/index.js";
import type { StoreStatus } from "./store_info.js";

/** Weight of a full disk against an empty one. Source: pd regionScoreV2, K. */
const SPACE_WEIGHT = 256;
/** Base of the term that keeps regions away from a store without space. Source: pd, M. */
const LOW_SPACE_WEIGHT = 10 ** 10;
/** Space in GiB below which a store is low on space, however large its disk. Source: pd, F. */
const FREE_MIN_GIB = 50;

/** How much a store should hold compared with others: 2 = twice as much, 0 = nothing. */
export interface StoreWeight {
  readonly leader: number;
  readonly region: number;
}

export const EQUAL_WEIGHT: StoreWeight = { leader: 1, region: 1 };
/** A store of weight 0 counts as this much. Source: pd minWeight. */
const WEIGHT_MIN = 1e-6;

/**
 * Returns the score of a store that leads `leaders` regions; operators will change them by `delta`.
 */
export function leaderScore(leaders: number, delta: number, weight = 1): number {
  return (leaders + delta) / Math.max(WEIGHT_MIN, weight);
}

/**
 * Returns the score of a store that holds `sizeMiB` of regions; operators will change them by
 * `deltaMiB`. It grows with the size, faster the fuller the disk is. Without statistics: the size.
 */
export function regionScore(
  stats: StoreStatus | undefined,
  sizeMiB: number,
  deltaMiB: number,
  lowSpaceRatio: number,
  weight = 1,
): number {
  return scoreOf(stats, sizeMiB, deltaMiB, lowSpaceRatio) / Math.max(WEIGHT_MIN, weight);
}

function scoreOf(stats: StoreStatus | undefined, sizeMiB: number, deltaMiB: number, lowSpaceRatio: number): number {
  const size = sizeMiB + deltaMiB < 0 ? sizeMiB : sizeMiB + deltaMiB;
  const capacity = Number(stats?.capacity ?? 0n) / GIB;
  const available = availableAfter(stats, sizeMiB, deltaMiB);
  if (capacity < 1 || available >= capacity) return size;
  const free = Math.max(FREE_MIN_GIB, capacity * (1 - lowSpaceRatio));
  if (available > free) {
    const fullness = Math.log(capacity) - Math.log(available - free + 1);
    return (1 + (SPACE_WEIGHT * fullness) / (capacity - available + free - 1)) * size;
  }
  const lack = (free - available) / free;
  return (1 + (SPACE_WEIGHT * Math.log(capacity)) / capacity) * size + LOW_SPACE_WEIGHT * lack;
}

/**
 * Returns the free GiB after a change by `deltaMiB`, at the store's own ratio of disk space to size. PD ignores one
 * that at least halves or doubles the used space, so a large region would move back and forth. Here a decrease always
 * counts. The ratio of a nearly empty store says nothing about a large increase.
 */
function availableAfter(stats: StoreStatus | undefined, sizeMiB: number, deltaMiB: number): number {
  const available = Number(stats?.available ?? 0n) / GIB;
  const used = Number(stats?.usedSize ?? 0n) / GIB;
  const ratio = sizeMiB > 0 && deltaMiB < sizeMiB ? used / sizeMiB : MIB / GIB;
  return Math.max(0, available - Math.max(-used, deltaMiB * ratio));
}
