/**
 * `rutile ctl undo`: reverts ranges to a point in time. It compares that state with the present one, and writes the
 * differences by ordinary calls. So it can be repeated, and a second run writes only what is left. Locks stay as they
 * are, jobs have rules of their own (undo_jobs.ts), and the indexes of collections follow their records.
 */

import { createHash } from "node:crypto";
import { EMPTY_BYTES, equalBytes, MIB, rethrowAssertion, ToolError, toHex } from "../../../base/index.js";
import { retry } from "../../../base/timers/index.js";
import { GcTooEarlyError, type Snapshot } from "../../../client/index.js";
import {
  type BulkWrites,
  type CarriedJob,
  type ClientConfig,
  collectionsOf,
  connectTool,
  finishRemoval,
  logFeedOf,
  scanWithExpiry,
  sectionOf,
  withTimers,
} from "../../../client/internal.js";
import { SECTION } from "../../../format/codec/index.js";
import { BACKUP_SERVICE_ID, isOfFamily } from "../../../format/region/index.js";
import type { GcBarrier } from "../../../pd_client/index.js";
import {
  checkInHistory,
  checkTransactional,
  deletionOf,
  ImportQueue,
  type KeyChange,
  type PausedOutcome,
  patiently,
  pointInTimeText,
  QueuePauses,
  type RangeSet,
  reportProblems,
  secondsOfTs,
  snapshotAt,
  type Writer,
  withClient,
} from "../../import_export/index.js";
import type { Session } from "../snapshot/backup.js";
import type { Part } from "../snapshot/manifest.js";
import {
  type Access,
  accessTo,
  bulkOf,
  changingPart,
  configOf,
  finishCollections,
  readingPart,
} from "../snapshot/parts.js";
import { joined, namedChange, namedPair, pastPairs } from "./past.js";
import type { RestorePoint } from "./point.js";
import { checkMode } from "./restore.js";
import type { KeySelection } from "./selection.js";
import { withoutDropped } from "./undo_drops.js";
import { JobTally, type PairSource, putQueuesBack, queueOfSchedule, roleOf, takeJobsAway } from "./undo_jobs.js";

const PAGE = 1024;
const EXAMPLES_MAX = 10;
/** For this long after an undo starts, GC keeps its target time, and the same command resumes it. */
const RESUME_SECONDS = 3600n;
/**
 * For this long after an undo ends, GC keeps the state before it, however long the undo took. Later, an undo is
 * reverted without --from within gc.life-time, or from the store's own continuous backup.
 */
const UNDO_SECONDS = 600;
const BARRIERS = "rutile-undo-";
/** The default interval of a log is 5 s. */
const LOG_PACE = { pauseMs: 1000, triesMax: 15 };
/** The range is in use, and a larger transaction would meet more conflicts. */
const KEYS_AT_ONCE = 256;

export interface UndoOrder extends KeySelection {
  readonly isTxn: boolean;
  /** Undefined: the newest point in time of the backup. */
  readonly at: bigint | undefined;
  /** Returns the restore point from a backup. Without it, the cluster's old versions are used. */
  readonly from: ((at: bigint | undefined) => Promise<RestorePoint>) | undefined;
  /** The point in time and the backup as the user has spelled them: an age means another point in time at each run. */
  readonly spelling: string;
  /** The flags that have selected the keys. They may select other ranges at the next run. */
  readonly collection?: { readonly name: string; readonly equal: readonly string[] } | undefined;
  /** Without it nothing is written. */
  readonly isConfirmed: boolean;
  readonly note: (text: string) => void;
  /**
   * Called before the first write, with the point in time to go back to and the one that undoes this undo, if any does.
   */
  readonly onBegin: (at: bigint, before: bigint | undefined) => void;
}

export type UndoAction = "restore" | "change" | "delete";

export interface Undone {
  readonly at: bigint;
  readonly before: bigint;
  /** Whether the same order with the point in time `before` undoes it. */
  readonly isReversible: boolean;
  /** The waiting and active jobs, at the target time and before the undo. `counts` excludes them. */
  readonly jobs: { readonly past: number; readonly present: number };
  /** Whether either state has a record of a collection among the keys. */
  readonly hasRecords: boolean;
  readonly counts: Readonly<Record<UndoAction, number>>;
  readonly examples: readonly { readonly action: UndoAction; readonly key: Uint8Array }[];
}

type Differences = Pick<Undone, "counts" | "examples" | "hasRecords" | "jobs">;
type Written = Differences & { readonly unfit: readonly Error[] };

/** The two states that an undo compares. */
interface Sides {
  readonly past: PairSource;
  readonly present: PairSource;
  /** Reads the current state again, at a newer timestamp. */
  readonly readAnew: () => Promise<PairSource>;
  readonly collections: {
    readonly bulk: BulkWrites;
    finishRemoval(name: string): Promise<void>;
    finish(): Promise<readonly Error[]>;
  };
}

export function pairSourceOf(snapshot: Snapshot): PairSource {
  return async function* (keys) {
    for await (const pair of keys.read((range) => scanWithExpiry(snapshot, range, PAGE))) yield namedChange(pair);
  };
}

/** Runs `work` with a function that opens a snapshot, by default the latest. Raw keys have no other. */
function reading<T>(
  access: Access,
  part: Part,
  work: (open: (at?: bigint) => Promise<PairSource>) => Promise<T>,
): Promise<T> {
  if (part.kind === "raw") {
    return readingPart(access, part, { at: undefined, leaveOut: () => {} }, (reader) => {
      const pairs: PairSource = async function* (keys) {
        for await (const batch of keys.read((range) => reader.read(range))) yield* batch.map(namedPair);
      };
      return work(async () => pairs);
    });
  }
  return withClient(configOf(access, part), (client) => work(async (at) => pairSourceOf(await snapshotAt(client, at))));
}

/** A base keeps expiries in whole seconds. */
function isSame(a: KeyChange, b: KeyChange): boolean {
  const haveSameEnd = secondsOfTs(a.expiresTs) === secondsOfTs(b.expiresTs);
  return haveSameEnd && a.value !== undefined && b.value !== undefined && equalBytes(a.value, b.value);
}

/**
 * Jobs are not compared, but only tallied. `onChange` gets each difference, the deletion of each present job, and each
 * past schedule. `onPastJob` gets each past job.
 */
async function compare(
  { collection, isConfirmed, isTxn, keys }: UndoOrder,
  { collections, past, present }: Sides,
  nowTs: bigint,
  onChange: (change: KeyChange) => Promise<void>,
  onPastJob?: (job: CarriedJob) => void,
): Promise<Differences & { readonly jobSpan: RangeSet | undefined }> {
  const counts = { restore: 0, change: 0, delete: 0 };
  const examples: Undone["examples"][number][] = [];
  const pastJobs = new JobTally(keys);
  let presentJobs = 0;
  let hasRecords = false;
  const isPartial = collection !== undefined && collection.equal.length > 0;
  const onDropped = isConfirmed ? collections.finishRemoval : undefined;
  const [older, newer] = isTxn ? [withoutDropped(past), withoutDropped(present, onDropped)] : [past, present];
  for await (const [then, now] of joined(older(keys), newer(keys))) {
    const [was, is] = isTxn ? [then && roleOf(then), now && roleOf(now)] : [];
    if (typeof was === "object") {
      pastJobs.add(was);
      onPastJob?.(was);
    }
    if (typeof is === "object" && now !== undefined) {
      presentJobs++;
      await onChange(deletionOf(now.key));
    }
    if ((was ?? is) !== undefined) continue;
    const wanted = then !== undefined && (then.expiresTs === 0n || then.expiresTs > nowTs) ? then : undefined;
    const key = (wanted ?? now)?.key;
    hasRecords ||= key !== undefined && sectionOf(key)?.section === SECTION.record;
    if (key === undefined || (isTxn && collections.bulk.isDerived(key, wanted?.value, now?.value, isPartial))) continue;
    if (wanted && now && isSame(wanted, now)) {
      if (isTxn && queueOfSchedule(wanted) !== undefined) await onChange(wanted);
      continue;
    }
    let action: UndoAction = now === undefined ? "restore" : "change";
    if (wanted === undefined) action = "delete";
    counts[action]++;
    if (examples.length < EXAMPLES_MAX) examples.push({ action, key });
    await onChange(wanted ?? deletionOf(key));
  }
  const jobs = { past: pastJobs.count, present: presentJobs };
  return { counts, examples, hasRecords, jobs, jobSpan: pastJobs.span };
}

async function writeDifferences(
  order: UndoOrder,
  sides: Sides,
  nowTs: bigint,
  writer: Writer<KeyChange>,
  pauses: QueuePauses,
  progress: Session["progress"],
): Promise<Written> {
  const { count, isQuiet, present } = order.isTxn
    ? await takeJobsAway(order.keys, nowTs, sides.present, sides.readAnew, writer)
    : { count: 0, isQuiet: true, present: sides.present };
  if (!isQuiet) order.note("new jobs or schedules keep arriving, and the undo may overwrite what jobs write meanwhile");
  const queue = new ImportQueue(writer);
  const written = { pairs: 0, bytes: 0, checksum: 0n };
  const schedules: KeyChange[] = [];
  const onChange = async (change: KeyChange): Promise<void> => {
    written.pairs++;
    written.bytes += change.key.length + (change.value?.length ?? 0);
    progress.show(written, () => undefined);
    if (order.isTxn && queueOfSchedule(change) !== undefined) schedules.push(change);
    else await queue.put(change);
  };
  const { jobSpan, ...found } = await compare(order, { ...sides, present }, nowTs, onChange, (job) => pauses.add(job));
  await queue.end();
  const unfit = await sides.collections.finish();
  for (const schedule of schedules) pauses.add(schedule);
  await pauses.begin();
  await putQueuesBack(schedules, jobSpan && sides.past(jobSpan), writer);
  return { ...found, jobs: { ...found.jobs, present: count }, unfit };
}

/** Returns how the ids of this command's barriers begin. The two points in time follow. */
function barrierPrefix({ collection, isTxn, keys, keyspace, spelling }: UndoOrder): string {
  const bounds = collection
    ? [[collection.name, ...collection.equal]]
    : keys.ranges.flatMap(({ end, start }) => [toHex(start), toHex(end)]);
  const command = JSON.stringify([isTxn, keyspace, ...bounds, spelling]);
  return `${BARRIERS}${createHash("sha256").update(command).digest("hex").slice(0, 16)}-`;
}

/** The target of an undo. */
interface UndoTarget {
  readonly at: bigint;
  /** Undefined: the cluster's old versions serve. */
  readonly point: RestorePoint | undefined;
  /** The point in time before the first write of an interrupted run. */
  readonly before: bigint | undefined;
}

async function targetOf(order: UndoOrder, barriers: readonly GcBarrier[]): Promise<UndoTarget> {
  const prefix = barrierPrefix(order);
  const begun = barriers.find(({ id }) => id.startsWith(prefix));
  const [begunAt, before] = begun?.id.slice(prefix.length).split("-").map(BigInt) ?? [];
  if (begunAt !== undefined) order.note(`resuming the interrupted undo to ${pointInTimeText(begunAt)}`);
  const at = begunAt ?? order.at;
  // The point in time before an undo is one of this cluster, which the backup may never get.
  const undoesUndo = barriers.some(({ id }) => id.startsWith(BARRIERS) && id.endsWith(`-${at}`));
  const isKept = order.isTxn && (undoesUndo || (begun !== undefined && begun.ts === at));
  if (order.from === undefined || isKept) return { at: at ?? 0n, point: undefined, before };
  const point = await order.from(at);
  return { at: BigInt(point.manifest.timestamp), point, before };
}

/**
 * A store assigns prefetched timestamps to raw writes, so those of an undo could precede the point in time that reverts
 * it. Starting a watch makes each store of the range fetch new timestamps. It is the watch of a log, which no
 * range deletion ends.
 */
export async function renewStamps(config: ClientConfig, { ranges }: RangeSet): Promise<void> {
  const client = await connectTool(config);
  const feed = logFeedOf(client, () => EMPTY_BYTES);
  await Promise.all(ranges.map((range) => feed.watch(range, undefined, MIB).ready)).finally(() => client.close());
}

/**
 * Returns whether the backup of the order holds a point in time that has just passed, as the cluster's own log soon
 * does.
 */
async function getsLogged({ from }: UndoOrder, ts: bigint): Promise<boolean> {
  if (from === undefined) return false;
  const isTooEarly = (error: unknown): boolean => error instanceof ToolError;
  return (await retry(LOG_PACE, () => from(ts), isTooEarly).catch(rethrowAssertion)) !== undefined;
}

export async function undo(order: UndoOrder, { config, pd, progress }: Session): Promise<Undone> {
  const { isTxn } = order;
  const access = await accessTo(pd, config);
  if (isTxn) checkTransactional(access.mode, "pass --no-txn and --from");
  const part: Part = {
    kind: isTxn ? "txn" : "raw",
    cf: "",
    keyspace: access.mode === "V2" ? order.keyspace : "",
  };
  const { barriers } = await patiently(() => pd.getGcState());
  const { at, point, ...target } = await targetOf(order, barriers);
  if (point === undefined) await checkInHistory(pd, at, "specify a backup with --from");
  else checkMode(access, point.manifest);
  for (const text of point?.notes ?? []) order.note(text);
  const nowTs = await patiently(() => pd.getTimestamps(1));
  const before = target.before ?? nowTs;
  // Only API V2 has a log of raw keys.
  const isLogged =
    access.mode === "V2" &&
    point?.log !== undefined &&
    isOfFamily(await patiently(() => pd.clusterId()), BigInt(point.manifest.clusterId)) &&
    barriers.some(({ id }) => id === BACKUP_SERVICE_ID);
  const keepsBefore = async ({ examples }: Differences): Promise<boolean> => {
    // The log of an idle cluster would not get there in time.
    const hasWritten = examples.length > 0 || target.before !== undefined;
    if (!isTxn) return isLogged && hasWritten && getsLogged(order, before);
    const id = `${BARRIERS}done-${before}`;
    return (await patiently(() => pd.updateServiceGcSafePoint(id, UNDO_SECONDS, before))) <= before;
  };
  const apply = async (sides: Sides): Promise<Undone> => {
    if (!order.isConfirmed) {
      const { counts, examples, hasRecords, jobs } = await compare(order, sides, nowTs, async () => {});
      return { at, before, counts, examples, hasRecords, jobs, isReversible: isTxn || isLogged };
    }
    const barrier = `${barrierPrefix(order)}${at}-${before}`;
    await patiently(() => pd.setGcBarrier(barrier, point === undefined ? at : before, RESUME_SECONDS));
    if (!isTxn && isLogged) await renewStamps(configOf(access, part), order.keys);
    order.onBegin(at, isTxn || isLogged ? before : undefined);
    const write = (bulk: Writer<KeyChange>): Promise<PausedOutcome<Written>> => {
      const writer = { ...bulk, most: { ...bulk.most, pairs: KEYS_AT_ONCE } };
      const timestamp = (): Promise<bigint> => patiently(() => pd.getTimestamps(1));
      const plan = { command: barrier, writer, timestamp, advice: "run the same command again" };
      return QueuePauses.outcomeOf(plan, (pauses) => writeDifferences(order, sides, nowTs, writer, pauses, progress));
    };
    const { lapse, result } = await changingPart(access, part, write, async (_, changes) => withTimers(changes));
    const { unfit, ...found } = result;
    // The barrier stays, so that the same command goes back to the same point in time.
    reportProblems(lapse ? [...unfit, lapse] : unfit, order.note);
    const isReversible = await keepsBefore(found);
    await patiently(() => pd.deleteGcBarrier(barrier));
    return { at, before, isReversible, ...found };
  };
  try {
    return await reading(access, part, async (open) =>
      apply({
        past: point === undefined ? await open(at) : (keys) => pastPairs(point, part, keys),
        present: await open(nowTs),
        readAnew: open,
        collections: {
          bulk: bulkOf(access, part),
          finishRemoval: (name) =>
            withClient(configOf(access, part), (client) => finishRemoval(collectionsOf(client), name)),
          finish: () => finishCollections(access),
        },
      }),
    );
  } catch (error) {
    if (!(error instanceof GcTooEarlyError) || point !== undefined) throw error;
    const oldest = `the oldest point in time in the cluster is ${pointInTimeText(error.gcSafePoint)}`;
    throw new ToolError(`GC has passed ${pointInTimeText(at)}, and ${oldest}; specify a continuous backup with --from`);
  }
}
