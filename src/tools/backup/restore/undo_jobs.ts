/**
 * The queues in the range of an undo. Workers keep running meanwhile, and the undo would overwrite what a job writes.
 * So all jobs and schedules are deleted before the other keys are reverted, and those of the target time are restored
 * last, while their queues are paused.
 */
import { compareBytes, type KeyRange, ToolError } from "../../../base/index.js";
import { isRetryable } from "../../../client/index.js";
import { type CarriedJob, carried, isLockKey, queueRecordOf, stampOf } from "../../../client/internal.js";
import { arrayPrefixRange } from "../../../format/codec/index.js";
import { deletionOf, ImportQueue, type KeyChange, type RangeSet, type Writer } from "../../import_export/index.js";
import { joined, type NamedChange } from "./past.js";

/** Reads the pairs of one point in time. */
export type PairSource = (keys: RangeSet) => AsyncIterable<NamedChange>;

/** A worker can claim a job before a pass deletes it. That leaves only a few for the next pass. */
const PASSES_MAX = 100;
/** A new job may be the successor of an old one. After this many passes, a program is taken to keep adding. */
const PASSES_FOR_NEW = 20;

/** Returns undefined for an ordinary pair. Locks and worker leases belong to running processes, and stay. */
export function roleOf({ key, value }: KeyChange): CarriedJob | "stays" | undefined {
  const found = value && carried(key, value);
  return found === "lease" || isLockKey(key) ? "stays" : found;
}

/** Returns all keys of the queue whose schedule a pair is; undefined for any other pair. */
export function queueOfSchedule({ key, value }: KeyChange): KeyRange | undefined {
  const record = value && queueRecordOf(key, value);
  return record?.section === "job-schedule" ? arrayPrefixRange(record.queue) : undefined;
}

/** Adds the deleted schedules to the pairs, so that the undo does not count its own deletions as differences. */
function withSchedules(source: PairSource, deleted: ReadonlyMap<string, NamedChange>): PairSource {
  async function* schedules(keys: RangeSet): AsyncGenerator<NamedChange> {
    yield* [...deleted.values()].filter(({ key }) => keys.has(key)).sort((a, b) => compareBytes(a.key, b.key));
  }
  if (deleted.size === 0) return source;
  return async function* (keys) {
    for await (const [stored, schedule] of joined(source(keys), schedules(keys))) {
      const pair = stored ?? schedule;
      if (pair !== undefined) yield pair;
    }
  };
}

/** The jobs that a pass has met: their number, and the part of its keys that holds their queues. */
export class JobTally {
  count = 0;
  private queues: KeyRange | undefined;

  constructor(private readonly keys: RangeSet) {}

  get span(): RangeSet | undefined {
    return this.queues && this.keys.within(this.queues);
  }

  add({ queue }: CarriedJob): void {
    this.cover(queue);
    this.count++;
  }

  cover(queue: KeyRange): void {
    const { queues = queue } = this;
    const start = compareBytes(queues.start, queue.start) < 0 ? queues.start : queue.start;
    const end = compareBytes(queues.end, queue.end) > 0 ? queues.end : queue.end;
    this.queues = { start, end };
  }
}

/**
 * Deletes the schedules, and the jobs that wait or run, until none is left, or else no job from before `beganTs`.
 * Returns the number of jobs at first, and the snapshot of the last pass, after which no such job can finish.
 */
export async function takeJobsAway(
  keys: RangeSet,
  beganTs: bigint,
  present: PairSource,
  readAnew: () => Promise<PairSource>,
  writer: Writer<KeyChange>,
): Promise<{ readonly count: number; readonly present: PairSource; readonly isQuiet: boolean }> {
  // The next pass finds what a conflict with a worker has left.
  const write = (changes: readonly KeyChange[]): Promise<void> =>
    writer.write(changes).catch((error: unknown) => {
      if (!isRetryable(error)) throw error;
    });
  const first = new JobTally(keys);
  const schedules = new Map<string, NamedChange>();
  for (let [pass, source] = [0, present]; pass < PASSES_MAX; pass++) {
    const queue = new ImportQueue({ ...writer, write });
    let [isLeft, isQuiet] = [false, true];
    for await (const pair of source(first.span ?? keys)) {
      const [job, scheduled] = [roleOf(pair), queueOfSchedule(pair)];
      if (typeof job === "object") {
        if (pass === 0) first.add(job);
        isLeft ||= job.id < stampOf(beganTs);
      } else if (scheduled !== undefined) {
        first.cover(scheduled);
        schedules.set(pair.name, pair);
      } else continue;
      isQuiet = false;
      isLeft ||= pass < PASSES_FOR_NEW;
      await queue.put(deletionOf(pair.key));
    }
    await queue.end();
    if (!isLeft) return { count: first.count, present: withSchedules(source, schedules), isQuiet };
    source = await readAnew();
  }
  throw new ToolError("workers keep moving the jobs in the range; stop them, and run the same command again");
}

/**
 * Requeues the jobs among `pairs`, and restores the schedules. Their queues must be paused. Schedules come last, so
 * that they find the keys of all jobs even if the pause has expired.
 */
export async function putQueuesBack(
  schedules: readonly KeyChange[],
  pairs: AsyncIterable<NamedChange> | undefined,
  writer: Writer<KeyChange>,
): Promise<void> {
  const queue = new ImportQueue(writer);
  for await (const pair of pairs ?? []) {
    const job = roleOf(pair);
    if (typeof job === "object") await queue.put({ key: job.key, value: job.value, expiresTs: 0n });
  }
  await queue.end();
  for (const schedule of schedules) await queue.put(schedule);
  await queue.end();
}
