/** Decides which files of a continuous backup are not needed within the retention period. Pure. */
import type { FoundGeneration } from "../../log/generations.js";
import type { BaseMark } from "../../log/target.js";
import { msBetween, type Timing } from "./base_times.js";
import { TAKEOVER_MS } from "./position.js";

/** Returns the oldest base that the points in time within the retention need. Undefined: all are needed. */
export function oldestNeeded(marks: readonly BaseMark[], nowTs: bigint, { retentionMs }: Timing): BaseMark | undefined {
  return marks.findLast(({ firstTs }) => msBetween(firstTs, nowTs) >= retentionMs);
}

/**
 * Returns the first segment to keep. An older version numbered from 1 again after a loss, so a later base may
 * need a lower number.
 */
export function firstKeptSegment(kept: readonly Pick<BaseMark, "number">[], headNumber: number): number {
  return Math.min(headNumber, ...kept.map(({ number }) => number));
}

type Found = Pick<FoundGeneration, "isBranch" | "number" | "startTs">;

/**
 * Returns the other generations that may be deleted if `isOver` holds for their end. Only the newest generation that is
 * not a branch removes others, so a copy never prunes an original that writes.
 */
export function replacedGenerations<G extends Found>(
  generations: readonly G[],
  ownNumber: number,
  nowTs: bigint,
  timing: Timing,
): readonly G[] {
  const line = generations.filter(({ isBranch }) => !isBranch);
  if (line.at(-1)?.number !== ownNumber) return [];
  const settled = line.findLast(({ startTs }) => isOver(startTs, nowTs, timing));
  return generations.filter(({ isBranch, number, startTs }) =>
    isBranch ? isOver(startTs, nowTs, timing) : number < (settled?.number ?? 0),
  );
}

/** Returns whether a timestamp of another generation is old enough to be pruned. */
export function isOver(ts: bigint, nowTs: bigint, { retentionMs }: Timing): boolean {
  return msBetween(ts, nowTs) >= Math.max(retentionMs, TAKEOVER_MS);
}
