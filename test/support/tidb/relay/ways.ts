/**
 * How a current TiDB asks for ranges: Region by Region, in pages, or with the tasks for several Regions
 * in one request. Source: tidb pkg/store/copr/coprocessor.go.
 */
import { compareBytes, EMPTY_BYTES, type KeyRange } from "../../../../src/base/index.js";
import type { coprocessor, kvrpcpb } from "../../../../src/format/pb/index.js";

export type Ask = (request: coprocessor.IRequest) => Promise<coprocessor.IResponse>;

/** A response, or the part of one that answers a task. */
export type Part = Pick<coprocessor.IResponse, "data" | "otherError" | "regionError" | "locked">;

/** The ranges that lie in one Region. */
export interface Task {
  readonly context: kvrpcpb.IContext;
  readonly ranges: KeyRange[];
}

/** Returns what lies in `[from, to)` of ranges; an empty bound is open. */
function clipped(ranges: readonly KeyRange[], from: Uint8Array, to: Uint8Array): KeyRange[] {
  return ranges
    .map(({ start, end }) => ({
      start: compareBytes(start, from) < 0 ? from : start,
      end: to.length > 0 && compareBytes(to, end) < 0 ? to : end,
    }))
    .filter(({ start, end }) => compareBytes(start, end) < 0);
}

/**
 * Returns the tasks for Regions that meet at the ascending keys `cuts`, in the order of the scan.
 * `contextOf` gets the number of a Region.
 */
export function tasksOf(
  ranges: readonly KeyRange[],
  cuts: readonly Uint8Array[],
  isDesc: boolean,
  contextOf: (place: number) => kvrpcpb.IContext,
): Task[] {
  const tasks = [EMPTY_BYTES, ...cuts]
    .map((from, i) => ({
      context: contextOf(i),
      ranges: clipped(ranges, from, cuts[i] ?? EMPTY_BYTES),
    }))
    .filter((task) => task.ranges.length > 0);
  return isDesc ? tasks.reverse() : tasks;
}

/** TiDB doubles its pages up to this size. */
const PAGE_MAX = 50_000;

export interface Paging {
  /** Rows of the first page; 0 = no pages. */
  readonly size: number;
  readonly grows: boolean;
  readonly isDesc: boolean;
}

/** Asks for one task page by page: each goes on after the range that the last one names. */
export async function askInPages(
  ask: Ask,
  request: coprocessor.IRequest,
  task: Task,
  { grows, isDesc, size }: Paging,
): Promise<Part[]> {
  const parts: Part[] = [];
  let { ranges } = task;
  for (let pagingSize = size; ranges.length > 0;) {
    const response = await ask({ ...request, context: task.context, ranges, pagingSize });
    parts.push(response);
    if (response.range == null) break;
    const { start, end } = response.range as KeyRange;
    const rest = isDesc ? clipped(ranges, EMPTY_BYTES, start) : clipped(ranges, end, EMPTY_BYTES);
    if (isSameRanges(rest, ranges)) throw new Error("a page names a range that leads no further");
    ranges = rest;
    if (grows) pagingSize = Math.min(PAGE_MAX, 2 * pagingSize);
  }
  return parts;
}

function isSameRanges(a: readonly KeyRange[], b: readonly KeyRange[]): boolean {
  const isSame = ({ start, end }: KeyRange, other: KeyRange): boolean =>
    compareBytes(start, other.start) === 0 && compareBytes(end, other.end) === 0;
  return a.length === b.length && a.every((range, i) => isSame(range, b[i] as KeyRange));
}

/** Asks for the first task, and has the others come with it. Returns the parts in the order of the tasks. */
export async function askBatched(
  ask: Ask,
  request: coprocessor.IRequest,
  [first, ...others]: readonly Task[],
): Promise<Part[]> {
  const tasks = others.map(({ context, ranges }, i) => {
    const { peer = null, regionEpoch = null, regionId = 0 } = context;
    return { peer, regionEpoch, regionId, ranges, taskId: i + 1 };
  });
  const response = await ask({ ...request, ...first, tasks });
  const parts = tasks.map(({ taskId }) => {
    const own = (response.batchResponses ?? []).filter((each) => Number(each.taskId) === taskId);
    if (own.length !== 1) throw new Error(`task ${taskId} has ${own.length} answers`);
    return own[0] as Part;
  });
  return [response, ...parts];
}
