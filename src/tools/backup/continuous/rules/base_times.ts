/** When a continuous backup needs a base, and how soon it may take one. Pure. */
import { GIB, HOUR_MS } from "../../../../base/index.js";
import { tsPhysical } from "../../../../format/codec/index.js";
import type { SegmentHead } from "../../log/segment.js";
import type { BaseMark } from "../../log/target.js";
import type { ContinuousPlan } from "../plan.js";

/** A restore replays at most this many segments, and about this many bytes or twice those of its base. */
const SEGMENTS_MAX = 20_000;
const LOG_BYTES_MIN = GIB;
/** This many bases may follow each other at once within PACE_INTERVALS. Each further one waits four times as long. */
const FREE_BASES = 3;
const PACE_INTERVALS = 4320;

export type Timing = Pick<ContinuousPlan, "intervalMs" | "retentionMs">;

export const msBetween = (from: bigint, to: bigint): number => Number(tsPhysical(to) - tsPhysical(from));

/** Returns whether the log leads from the newest base to its own end. */
export function reachesEnd(marks: readonly BaseMark[], head: SegmentHead): boolean {
  const newest = marks.at(-1);
  return newest?.isWhole === true && newest.fromTs >= head.wholeSinceTs;
}

/** Returns whether the end of the log cannot be restored, or only slowly. */
export function wantsBase(marks: readonly BaseMark[], head: SegmentHead, { retentionMs }: Timing): boolean {
  const newest = marks.at(-1);
  if (newest === undefined || !reachesEnd(marks, head)) return true;
  return (
    head.number - newest.number > SEGMENTS_MAX ||
    head.logBytes - newest.logBytes > Math.max(LOG_BYTES_MIN, 2 * newest.bytes) ||
    msBetween(newest.firstTs, head.toTs) > retentionMs
  );
}

/** Returns how long the next base must wait, so that constant unlogged writes do not cause constant bases. */
export function pauseMs(marks: readonly BaseMark[], head: SegmentHead, { intervalMs }: Timing): number {
  const ageOf = ({ firstTs }: BaseMark): number => msBetween(firstTs, head.toTs);
  const recent = marks.filter((mark) => ageOf(mark) < PACE_INTERVALS * intervalMs);
  const newest = recent.at(-1);
  if (newest === undefined || recent.length < FREE_BASES) return 0;
  const wholeMs = Math.min(HOUR_MS, intervalMs * 4 ** (recent.length - FREE_BASES));
  return Math.max(0, wholeMs - ageOf(newest));
}
