/**
 * Removes what the retention no longer needs. rules/retention.ts decides. An interrupted run loses nothing, and files
 * that a user has put at the top of the target stay.
 */
import { type FoundGeneration, removeGeneration } from "../log/generations.js";
import type { SegmentHead } from "../log/segment.js";
import { type LogTarget, tsOfBaseName } from "../log/target.js";
import type { BegunBase } from "./rules/base_state.js";
import type { Timing } from "./rules/base_times.js";
import { firstKeptSegment, isOver, oldestNeeded, replacedGenerations } from "./rules/retention.js";

/** `begun` is the base that has no mark yet. */
export async function pruneOwn(
  files: LogTarget,
  head: SegmentHead,
  begun: BegunBase | undefined,
  timing: Timing,
): Promise<void> {
  const { marks, unfinished } = await files.listBases();
  // A base that begins during the listing has a later name than this segment's end.
  const isLeftOver = (name: string): boolean => name !== begun?.name && tsOfBaseName(name) < head.toTs;
  for (const name of unfinished.filter(isLeftOver)) if (!(await files.hasMark(name))) await files.removeBase(name);
  const needed = oldestNeeded(marks, head.toTs, timing);
  if (needed === undefined || (await files.lackOf(needed)) !== undefined) return;
  const at = marks.indexOf(needed);
  for (const { name } of marks.slice(0, at)) await files.removeBase(name);
  const kept = [...marks.slice(at), ...(begun === undefined ? [] : [begun])];
  await files.removeSegmentsBelow(firstKeptSegment(kept, head.number));
}

/** Call it only while the end of this generation's log can be restored. */
export async function pruneOthers(
  generations: readonly FoundGeneration[],
  ownNumber: number,
  nowTs: bigint,
  timing: Timing,
): Promise<void> {
  for (const other of replacedGenerations(generations, ownNumber, nowTs, timing)) {
    const endTs = (await other.files.end()).head?.toTs ?? other.startTs;
    if (isOver(endTs, nowTs, timing)) await removeGeneration(other);
  }
}
