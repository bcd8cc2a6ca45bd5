/** Which points in time one generation of a continuous backup can restore, and whether all its files are sound. */

import { ToolError } from "../../../base/index.js";
import { IN_TIDB_TEXT } from "../continuous/rules/base_state.js";
import { fetchedAhead } from "../log/ahead.js";
import type { SegmentHead } from "../log/segment.js";
import { type BaseMark, type LogTarget, orDamage } from "../log/target.js";
import { NewerBackupError, readManifest, verifiedBackup } from "../snapshot/manifest.js";

/** Each point in time from the first to the last can be restored. */
export interface RestorableSpan {
  readonly firstTs: bigint;
  readonly lastTs: bigint;
  readonly bases: number;
  /** Why it ends before the log does. */
  readonly end: string | undefined;
}

export interface Survey {
  readonly spans: readonly RestorableSpan[];
  /** Files that are missing or damaged. */
  readonly problems: readonly string[];
}

/** For each segment that cannot serve, what is wrong with it. */
type Faults = ReadonlyMap<number, string>;

export const GAP_TEXT =
  "the log lacks changes after it: a range delete, a bulk load or raw keys of API V1 have bypassed it " +
  `${IN_TIDB_TEXT}, ` +
  "or the backup was down for longer than it holds GC back";

/** Returns the timestamp to which a segment can roll a base forward: possibly before its end, or none. */
export function reachOf(mark: BaseMark, head: SegmentHead): bigint | undefined {
  if (!mark.isWhole) return undefined;
  return head.wholeSinceTs <= mark.fromTs ? head.toTs : head.breakTs;
}

/** Returns the error of a segment that is not the successor of `previousId`. */
export function notFollowing(target: LogTarget, head: SegmentHead, previousId: string): ToolError | undefined {
  if (head.previousId === previousId) return undefined;
  return new ToolError(`${target.pathOf(head.number)} does not follow the segment before it`);
}

/** Finds the segments that are damaged, or do not follow the one before them. */
async function damagedSegments(target: LogTarget, numbers: readonly number[]): Promise<Faults> {
  const damaged = new Map<number, string>();
  const read = async (number: number) => {
    const reading = target.reading(number, async (head, reader) => {
      for await (const _ of reader.blocks());
      return head;
    });
    return { number, head: await orDamage(reading) };
  };
  let last: SegmentHead | undefined;
  for await (const { head, number } of fetchedAhead(numbers, read)) {
    if (head instanceof ToolError) {
      damaged.set(number, head.message);
      continue;
    }
    const error = last?.number === number - 1 ? notFollowing(target, head, last.id) : undefined;
    if (error !== undefined) damaged.set(number, error.message);
    last = head;
  }
  return damaged;
}

/** Finds the first segment of each hole from `marks` on. A mark is written after its first segment. */
export async function missingSegments(
  target: LogTarget,
  marks: readonly BaseMark[],
  numbers: readonly number[],
): Promise<Faults> {
  const present = new Set(numbers);
  const firsts = marks.map(({ number }) => number);
  const firstNeeded = Math.min(...firsts);
  const ends = numbers.slice(0, -1).filter((it) => it >= firstNeeded && !present.has(it + 1));
  const faults = new Map<number, string>();
  for (const number of [...firsts, ...ends.map((it) => it + 1)]) {
    // In some services, a listing lags behind the objects.
    let next = number;
    while (!present.has(next) && (await target.has(next))) next++;
    if (!present.has(next) && (next === number || next < (numbers.at(-1) ?? 0)))
      faults.set(next, target.missing(next).message);
  }
  return faults;
}

/** Returns the span of one base, by a search among the heads of the segments from its first on. */
async function spanOf(target: LogTarget, mark: BaseMark, lastNumber: number, faults: Faults): Promise<RestorableSpan> {
  const fault = [...faults.keys()].reduce(
    (least, number) => (number >= mark.number ? Math.min(least, number) : least),
    Number.POSITIVE_INFINITY,
  );
  let [low, high] = [mark.number, Math.min(fault - 1, lastNumber)];
  let [lastTs, end] = [mark.fromTs, mark.isWhole ? faults.get(fault) : GAP_TEXT];
  const stray = low <= high && notFollowing(target, await target.head(low), mark.previousId);
  if (stray) [high, end] = [0, stray.message];
  let breakTs: bigint | undefined;
  for (let at = high; low <= high; at = Math.floor((low + high) / 2)) {
    const head = await target.head(at);
    if (reachOf(mark, head) === head.toTs) [lastTs, low] = [head.toTs, at + 1];
    else [breakTs, end, high] = [reachOf(mark, head), GAP_TEXT, at - 1];
  }
  lastTs = breakTs ?? lastTs;
  const { firstTs, snapshotTs } = mark;
  const times = lastTs < firstTs ? { firstTs: snapshotTs, lastTs: snapshotTs } : { firstTs, lastTs };
  return { ...times, bases: 1, end };
}

async function numbersFor(target: LogTarget, marks: readonly BaseMark[]): Promise<number[]> {
  return target.numbers(marks.length === 0 ? 0 : Math.min(...marks.map((it) => it.number)) - 1);
}

/** Without `readsAll`, it goes by the names of the files and by a few heads. */
export async function survey(target: LogTarget, readsAll: boolean): Promise<Survey> {
  const { marks, problems: ofMarks } = await target.listBases();
  const numbers = await (readsAll ? target.numbers() : numbersFor(target, marks));
  const faults = new Map([
    ...(readsAll ? await damagedSegments(target, numbers) : []),
    ...(await missingSegments(target, marks, numbers)),
  ]);
  const problems = [...ofMarks, ...faults.values()];
  const spans: RestorableSpan[] = [];
  const add = async (mark: BaseMark): Promise<void> => {
    const lack = await target.lackOf(mark);
    const [base, last] = [target.bases.below(mark.name), spans.at(-1)];
    if (lack !== undefined) {
      // A restore falls back from a damaged base to an older one, but not from one of a newer format.
      const isNewer = (await orDamage(readManifest(base))) instanceof NewerBackupError;
      if (isNewer && last !== undefined) {
        const lastTs = last.lastTs < mark.firstTs ? last.lastTs : mark.firstTs - 1n;
        spans[spans.length - 1] = { ...last, lastTs, end: lack };
      }
      throw new ToolError(lack);
    }
    if (readsAll) await verifiedBackup(base);
    if (last === undefined || last.lastTs < mark.firstTs)
      spans.push(await spanOf(target, mark, numbers.at(-1) ?? 0, faults));
    else spans[spans.length - 1] = { ...last, bases: last.bases + 1 };
  };
  for (const mark of marks) {
    const outcome = await orDamage(add(mark));
    if (outcome instanceof ToolError) problems.push(outcome.message);
  }
  return { spans, problems };
}

/** Returns the end of the last span of `survey`, and looks only at the files that it needs. */
export async function newestRestorable(target: LogTarget, marks: readonly BaseMark[]): Promise<bigint | undefined> {
  for (const mark of marks.toReversed()) {
    if ((await target.lackOf(mark)) !== undefined) continue;
    const numbers = await numbersFor(target, [mark]);
    const faults = await missingSegments(target, [mark], numbers);
    const span = await orDamage(spanOf(target, mark, numbers.at(-1) ?? 0, faults));
    return span instanceof ToolError ? mark.snapshotTs : span.lastTs;
  }
  return undefined;
}
