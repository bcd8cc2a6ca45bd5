/**
 * The queues in a restored range. Workers may be running, so jobs and schedules are written last, under a pause, and
 * only as they were at the restore point: a worker would run a job of the base that the log deletes later.
 */
import { equalBytes, latin1, nextKey, toHex } from "../../../base/index.js";
import { queueRecordOf, requeuedKey, withFreedKeys, withoutTakenKeys } from "../../../client/internal.js";
import { queueSectionOf } from "../../../format/codec/index.js";
import {
  type AdjustChanges,
  deletionOf,
  ImportQueue,
  type KeyChange,
  type PausedOutcome,
  patiently,
  QueuePauses,
  startsWork,
  type Writer,
} from "../../import_export/index.js";
import type { Part } from "../snapshot/manifest.js";
import { type Access, changingPart } from "../snapshot/parts.js";
import { pastPairs } from "./past.js";
import type { RestorePoint } from "./point.js";
import { type KeySelection, selectsPart } from "./selection.js";
import { JobTally, roleOf } from "./undo_jobs.js";

type Change = Pick<KeyChange, "key" | "value">;
type Requeued = KeyChange & { readonly activeKey: Uint8Array };

/** Sees the selected changes in the order in which they were made. */
export interface QueueFilter {
  /** Returns true for a pair or deletion that the caller must not write. */
  holdsBack(part: Part, change: Change): boolean;
  /** Returns a deletion that the caller must write beside the change. */
  implied(part: Part, change: Change): KeyChange | undefined;
  /** For the transactions that write the log. */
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
  return [...taken, ...(await withoutTakenKeys(txn, changes))];
};

/** Runs `work`, which writes the selection, and then writes what it has held back. A whole cluster has no workers. */
export async function withQueuesLast<T>(
  access: Access,
  point: RestorePoint,
  selection: KeySelection | undefined,
  work: (filter: QueueFilter) => Promise<T>,
): Promise<PausedOutcome<T>> {
  const part: Part = { kind: "txn", cf: "", keyspace: access.mode === "V2" ? (selection?.keyspace ?? "") : "" };
  if (selection === undefined || !selectsPart(point, selection, part)) return { result: await work(NO_FILTER) };
  const bounds = selection.keys.ranges.flatMap(({ end, start }) => [toHex(start), toHex(end)]);
  const command = `restore ${bounds.join()}`;
  const timestamp = (): Promise<bigint> => patiently(() => access.pd.getTimestamps(1));
  const advice = "the restore is complete, so check the results of its jobs";
  const paused = (writer: Writer<KeyChange>): Promise<PausedOutcome<T>> =>
    QueuePauses.outcomeOf({ command, writer, timestamp, advice }, async (pauses) => {
      const held = new JobTally(selection.keys);
      // A program's records with the key of a lease or a pointer. The log deletes no other such key. The backup may
      // have only the deletion of a lease or a pointer, since the log begins before the base's snapshot.
      const records = new Set<string>();
      const result = await work({
        adjust: withFreedKeys,
        holdsBack({ kind }, change) {
          if (kind !== "txn") return false;
          const { key, value } = change;
          if (value === undefined) return mayBeInUse(key) && !records.delete(latin1(key));
          if (!isHeld(change)) {
            if (mayBeInUse(key)) records.add(latin1(key));
            return false;
          }
          pauses.add(change);
          // A copy, because a view would keep a whole block of the backup.
          held.cover({ start: new Uint8Array(key), end: nextKey(key) });
          return true;
        },
        implied({ kind }, { key, value }) {
          if (kind !== "txn" || value !== undefined || !startsWork(key)) return undefined;
          // With --force, the range may have a job that an earlier restore has requeued.
          const requeued = requeuedKey(key);
          return requeued && selection.keys.has(requeued) ? deletionOf(requeued) : undefined;
        },
      });
      const { span } = held;
      if (span === undefined) return result;
      await pauses.begin();
      const queue = new ImportQueue(writer);
      // These follow the pointers, or a running job that was replaced would take the key from its successor.
      const requeued: Requeued[] = [];
      for await (const pair of pastPairs(point, part, span)) {
        const role = isHeld(pair) ? roleOf(pair) : "stays";
        if (role === "stays") continue;
        const change = role ? { key: role.key, value: role.value, expiresTs: 0n } : pair;
        if (equalBytes(change.key, pair.key)) await queue.put(change);
        else requeued.push({ activeKey: new Uint8Array(pair.key), ...change });
      }
      await queue.end();
      for (const job of requeued) await queue.put(job);
      await queue.end();
      return result;
    });
  return changingPart(access, part, paused, asRestored);
}
