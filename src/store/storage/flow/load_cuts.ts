/** Finds the keys at which a split would divide a Region's load, from a sample of its calls. Pure. */
import { compareBytes, lowerBound } from "../../../base/index.js";
import type { LoadCut } from "../../../format/region/index.js";

export const CALL_KINDS = ["read", "commit"] as const;
export type CallKind = (typeof CALL_KINDS)[number];

/** A call that was drawn, with its lowest and highest key in the form of Region boundaries. */
export interface CallSample {
  readonly kind: CallKind;
  readonly first: Uint8Array;
  readonly last: Uint8Array;
  /** What it stands for, per second. */
  readonly calls: number;
  readonly load: number;
  /** Whether it is from the second half of the time. */
  readonly isLate: boolean;
}

export interface CutLimits {
  /** split.split-balance-score */
  readonly balanceScore: number;
  /** split.split-contained-score */
  readonly containedScore: number;
}

/** So many commits a second may always span a cut: they are too few to queue behind each other's locks. */
const FEW_PER_SECOND = 10;
/** Sums of the same weights in two orders differ by less. */
const ROUNDING = 1e-3;
/** The load is divided into so many parts, and each offers its best cut. Halves, thirds and quarters are among them. */
const PARTS = 24;

/** Returns a function that sums up the weights of the samples whose `end` lies before a key. */
function sumBefore(
  samples: readonly CallSample[],
  end: "first" | "last",
  weight: "calls" | "load",
): { readonly total: number; at(key: Uint8Array): number } {
  const sorted = samples.toSorted((a, b) => compareBytes(a[end], b[end]));
  const sums = [0];
  for (const sample of sorted) sums.push((sums.at(-1) as number) + sample[weight]);
  return {
    total: sums.at(-1) as number,
    at: (key) => sums[lowerBound(sorted, (sample) => compareBytes(sample[end], key) < 0)] as number,
  };
}

/** Returns a function that tells how much of the weight spans a key, as a multiple of what may. */
function spanning(
  samples: readonly CallSample[],
  weight: "calls" | "load",
  allowed: (total: number) => number,
): (key: Uint8Array) => number {
  const [begun, ended] = [sumBefore(samples, "first", weight), sumBefore(samples, "last", weight)];
  const most = Math.max(allowed(begun.total), ROUNDING);
  return (key) => (begun.at(key) - ended.at(key)) / most;
}

/**
 * Returns ascending cuts that little of the load and few of the commits span. Each divides the load in both halves of
 * the time. So a load that moves, such as that of ascending keys, has none: it would leave each new Region behind.
 */
export function cutsOf(samples: readonly CallSample[], limits: CutLimits): LoadCut[] {
  const some = (isWanted: (sample: CallSample) => boolean) => samples.filter(isWanted);
  const { containedScore } = limits;
  const commits = some((it) => it.kind === "commit");
  const measures = [
    spanning(samples, "load", (total) => total * containedScore),
    spanning(commits, "calls", (total) => Math.max(FEW_PER_SECOND, total * containedScore)),
  ];
  const halves = [false, true].map((isLate) =>
    sumBefore(
      some((it) => it.isLate === isLate),
      "first",
      "load",
    ),
  );
  const whole = sumBefore(samples, "first", "load");
  const best = new Map<number, LoadCut & { readonly cost: number }>();
  for (const { first: key } of samples) {
    const divides = halves.every(({ at, total }) => Math.abs((2 * at(key)) / total - 1) <= limits.balanceScore);
    const spanned = Math.max(...measures.map((share) => share(key)));
    const share = whole.at(key) / whole.total;
    if (!divides || spanned > 1 || share === 0) continue;
    const part = Math.round(share * PARTS);
    const cost = spanned + Math.abs(share - part / PARTS);
    if (cost < (best.get(part)?.cost ?? Infinity)) best.set(part, { key, share, cost });
  }
  return [...best.values()].sort((a, b) => a.share - b.share).map(({ key, share }) => ({ key, share }));
}
