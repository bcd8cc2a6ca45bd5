/** Which moments a continuous backup can restore, and whether all its files are sound. */
import { ToolError } from "../../base/index.js";
import type { SegmentHead } from "../log/segment.js";
import { type BaseMark, isDamage, type LogTarget } from "../log/target.js";
import { verifiedBackup } from "../snapshot/manifest.js";

/** Each moment from the first to the last can be restored. */
export interface MomentSpan {
  readonly firstTs: bigint;
  readonly lastTs: bigint;
  readonly bases: number;
  /** Why it ends before the log does. */
  readonly end: string | undefined;
}

export interface Survey {
  readonly spans: readonly MomentSpan[];
  /** Files that are missing or damaged. */
  readonly problems: readonly string[];
}

export const GAP_TEXT =
  "the log lacks changes after it: a range delete, a bulk load or raw keys of API V1 have bypassed it, " +
  "or the backup was away for longer than it holds GC back";

/** Returns up to where a segment carries a base on. It may be less than its end, or nothing. */
export function reachOf(mark: BaseMark, head: SegmentHead): bigint | undefined {
  if (!mark.isWhole) return undefined;
  return head.wholeSinceTs <= mark.fromTs ? head.toTs : head.breakTs;
}

/** Returns what is wrong with each segment that is damaged, or does not follow the one before it. */
async function damagedSegments(
  target: LogTarget,
  numbers: readonly number[],
): Promise<Map<number, string>> {
  const damaged = new Map<number, string>();
  let last: SegmentHead | undefined;
  for (const number of numbers) {
    try {
      last = await target.reading(number, async (head, reader) => {
        if (last?.number === number - 1) checkFollows(target, head, last.id);
        for await (const _ of reader.blocks());
        return head;
      });
    } catch (error) {
      if (!isDamage(error)) throw error;
      damaged.set(number, error.message);
    }
  }
  return damaged;
}

export function checkFollows(target: LogTarget, head: SegmentHead, previousId: string): void {
  if (head.previousId === previousId) return;
  throw new ToolError(`${target.pathOf(head.number)} does not follow the segment before it`);
}

/** Returns the span of one base, by a search among the heads of the segments from its first to `lastNumber`. */
async function spanOf(target: LogTarget, mark: BaseMark, lastNumber: number): Promise<MomentSpan> {
  let [lastTs, isBroken] = [mark.fromTs, !mark.isWhole];
  let breakTs: bigint | undefined;
  for (
    let [low, high] = [mark.number, lastNumber], at = high;
    low <= high;
    at = Math.floor((low + high) / 2)
  ) {
    const head = await target.head(at);
    if (reachOf(mark, head) === head.toTs) [lastTs, low] = [head.toTs, at + 1];
    else [breakTs, isBroken, high] = [reachOf(mark, head), true, at - 1];
  }
  lastTs = breakTs ?? lastTs;
  const { firstTs, snapshotTs } = mark;
  const moments =
    lastTs < firstTs ? { firstTs: snapshotTs, lastTs: snapshotTs } : { firstTs, lastTs };
  return { ...moments, bases: 1, end: isBroken ? GAP_TEXT : undefined };
}

/** Without `readsAll`, it goes by the names of the files and by a few heads. */
export async function survey(target: LogTarget, readsAll: boolean): Promise<Survey> {
  const { marks, problems: ofMarks } = await target.listBases();
  const numbers = await target.numbers();
  const faults = readsAll ? await damagedSegments(target, numbers) : new Map<number, string>();
  // A mark is written after its first segment.
  const wanted = [...new Set([...numbers, ...marks.map(({ number }) => number)])].sort(
    (a, b) => a - b,
  );
  const present = new Set(numbers);
  const firstNeeded = Math.min(...marks.map(({ number }) => number));
  for (const [at, number] of wanted.entries()) {
    const lacking = present.has(number) ? [] : [number];
    if ((wanted[at + 1] ?? number + 1) !== number + 1 && number >= firstNeeded)
      lacking.push(number + 1);
    for (const missing of lacking) faults.set(missing, `${target.pathOf(missing)} is missing`);
  }
  const problems = [...ofMarks, ...faults.values()];
  const spans: MomentSpan[] = [];
  for (const mark of marks) {
    try {
      if (readsAll) await verifiedBackup(target.bases.below(mark.name));
      const last = spans.at(-1);
      if (last !== undefined && last.lastTs >= mark.firstTs) {
        spans[spans.length - 1] = { ...last, bases: last.bases + 1 };
        continue;
      }
      const fault = Math.min(...[...faults.keys()].filter((number) => number >= mark.number));
      const span = await spanOf(target, mark, Math.min(fault - 1, numbers.at(-1) ?? 0));
      spans.push({ ...span, end: span.end ?? faults.get(fault) });
    } catch (error) {
      if (!isDamage(error)) throw error;
      problems.push(error.message);
    }
  }
  return { spans, problems };
}
