/**
 * The queues in a restored range, or in a cluster that a forced restore overwrites. The target may have jobs and
 * workers, so jobs and schedules are written last, under a pause, and only as they were at the restore point: a worker
 * would run a job of the base that the log deletes later.
 */
import { equalBytes, latin1, nextKey, type ToolError, toHex } from "../../../base/index.js";
import { queueRecordOf, requeuedKey, withFreedKeys, withoutTakenKeys, withTimers } from "../../../client/internal.js";
import { queueSectionOf } from "../../../format/codec/index.js";
import {
  type AdjustChanges,
  deletionOf,
  ImportQueue,
  type KeyChange,
  type PausedOutcome,
  patiently,
  QueueList,
  QueuePauses,
  RangeSet,
  startsWork,
  type Writer,
} from "../../import_export/index.js";
import { type Part, partName } from "../snapshot/manifest.js";
import { type Access, changingPart } from "../snapshot/parts.js";
import { pastPairs } from "./past.js";
import type { RestorePoint } from "./point.js";
import type { KeySelection } from "./selection.js";
import { JobTally, roleOf } from "./undo_jobs.js";

type Change = Pick<KeyChange, "key" | "value">;
type Requeued = KeyChange & { readonly activeKey: Uint8Array };

/** Sees the selected changes in the order in which they were made. */
export interface QueueFilter {
  /** Returns true for a pair or deletion that the caller must not write. */
  holdsBack(part: Part, change: Change): boolean;
  /** Returns a deletion that the caller must write beside the change. */
  implied(part: Part, change: Change): KeyChange | undefined;
  /** For the transactions that write the log of a "txn" part. */
  readonly adjust?: AdjustChanges;
}

const NO_FILTER: QueueFilter = { holdsBack: () => false, implied: () => undefined };

/** The target may use such a key for a worker or a job that the backup does not know. */
function mayBeInUse(key: Uint8Array): boolean {
  const section = queueSectionOf(key);
  return section === "lease" || section === "job-key";
}

/** A program's key may have the same shape, so the value must match too. */
function isHeld({ key, value }: Change): boolean {
  const hasShape = startsWork(key) || mayBeInUse(key);
  return hasShape && value !== undefined && queueRecordOf(key, value) !== undefined;
}

const isRequeued = (change: Change): change is Requeued => "activeKey" in change;

/**
 * With --force, a job may still run in the target. As in an undo, that attempt loses it, but only in the transaction
 * that requeues it.
 */
const asRestored: AdjustChanges = async (txn, changes) => {
  const taken = changes.flatMap((it) => (isRequeued(it) ? [{ ...it, key: it.activeKey, value: undefined }] : []));
  return withoutTakenKeys(txn, [...taken, ...withTimers(changes)]);
};

/** What was held back of one part. */
class HeldPart {
  readonly queues = new QueueList();
  readonly tally: JobTally;
  /**
   * A program's records with the key of a lease or a pointer. The log deletes no other such key. The backup may have
   * only the deletion of a lease or a pointer, since the log begins before the base's snapshot.
   */
  private readonly records = new Set<string>();

  constructor(
    readonly part: Part,
    keys: RangeSet,
  ) {
    this.tally = new JobTally(keys);
  }

  holdsBack(change: Change): boolean {
    const { key, value } = change;
    if (value === undefined) return mayBeInUse(key) && !this.records.delete(latin1(key));
    if (!isHeld(change)) {
      if (mayBeInUse(key)) this.records.add(latin1(key));
      return false;
    }
    this.queues.add(change);
    // A copy, because a view would keep a whole block of the backup.
    this.tally.cover({ start: new Uint8Array(key), end: nextKey(key) });
    return true;
  }
}

/** Writes the jobs, pointers and schedules among `pairs`. Their queues must be paused. */
async function writeHeld(pairs: AsyncIterable<KeyChange>, writer: Writer<KeyChange>): Promise<void> {
  const queue = new ImportQueue(writer);
  // These follow the pointers, or a running job that was replaced would take the key from its successor.
  const requeued: Requeued[] = [];
  for await (const pair of pairs) {
    const role = isHeld(pair) ? roleOf(pair) : "stays";
    if (role === "stays") continue;
    const change = role ? { key: role.key, value: role.value, expiresTs: 0n } : pair;
    if (equalBytes(change.key, pair.key)) await queue.put(change);
    else requeued.push({ activeKey: new Uint8Array(pair.key), ...change });
  }
  await queue.end();
  for (const job of requeued) await queue.put(job);
  await queue.end();
}

/**
 * Runs `work`, which writes the selection, and then writes what it has held back. An empty cluster has neither jobs
 * nor workers, and gets the queues as they were.
 */
export async function withQueuesLast<T>(
  access: Access,
  point: RestorePoint,
  { force, selection }: { readonly force: boolean; readonly selection?: KeySelection | undefined },
  work: (filter: QueueFilter) => Promise<T>,
): Promise<PausedOutcome<T>> {
  if (selection === undefined && !force) return { result: await work(NO_FILTER) };
  const keys = selection?.keys ?? new RangeSet([{}]);
  const plan = {
    command: `restore ${keys.ranges.flatMap(({ end, start }) => [toHex(start), toHex(end)]).join()}`,
    timestamp: (): Promise<bigint> => patiently(() => access.pd.getTimestamps(1)),
    advice: "the restore is complete, so check the results of its jobs",
  };
  const parts = new Map<string, HeldPart>();
  try {
    const result = await work({
      adjust: withFreedKeys,
      holdsBack(part, change) {
        if (part.kind !== "txn" || queueSectionOf(change.key) === undefined) return false;
        const held = parts.get(partName(part)) ?? new HeldPart(part, keys);
        parts.set(partName(part), held);
        return held.holdsBack(change);
      },
      implied({ kind }, { key, value }) {
        if (kind !== "txn" || value !== undefined || !startsWork(key)) return undefined;
        // With --force, the range may have a job that an earlier restore has requeued.
        const requeued = requeuedKey(key);
        return requeued && keys.has(requeued) ? deletionOf(requeued) : undefined;
      },
    });
    let lapse: ToolError | undefined;
    for (const { part, queues, tally } of parts.values()) {
      const { span } = tally;
      if (span === undefined) continue;
      const paused = (writer: Writer<KeyChange>): Promise<PausedOutcome<void>> =>
        QueuePauses.outcomeOf({ ...plan, queues, writer }, async (pauses) => {
          await pauses.begin();
          await writeHeld(pastPairs(point, part, span), writer);
        });
      const outcome = await changingPart(access, part, paused, asRestored);
      lapse ??= outcome.lapse;
    }
    return { result, lapse };
  } finally {
    for (const { queues } of parts.values()) queues.names.close();
  }
}
