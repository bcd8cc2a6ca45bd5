/**
 * The queues in a restored range. Workers may be running, so jobs and schedules are written last, under a pause, and
 * only as they were at the restore point: a worker would run a job of the base that the log deletes later.
 */
import { nextKey, toHex } from "../../../base/index.js";
import { queueSectionOf } from "../../../format/codec/index.js";
import {
  ImportQueue,
  type KeyChange,
  type PausedOutcome,
  patiently,
  QueuePauses,
  startsWork,
} from "../../import_export/index.js";
import type { Part } from "../snapshot/manifest.js";
import { type Access, changingPart } from "../snapshot/parts.js";
import { pastPairs } from "./past.js";
import type { RestorePoint } from "./point.js";
import { type KeySelection, selectsPart } from "./selection.js";
import { JobTally, roleOf } from "./undo_jobs.js";

/** Returns true for a selected pair or deletion that the caller must not write. */
export type HoldsBack = (part: Part, change: Pick<KeyChange, "key" | "value">) => boolean;

const isHeld = (key: Uint8Array): boolean => startsWork(key) || queueSectionOf(key) === "lease";

/** Runs `work`, which writes the selection, and then writes what it has held back. A whole cluster has no workers. */
export async function withQueuesLast<T>(
  access: Access,
  point: RestorePoint,
  selection: KeySelection | undefined,
  work: (holdsBack: HoldsBack) => Promise<T>,
): Promise<PausedOutcome<T>> {
  const part: Part = { kind: "txn", cf: "", keyspace: access.mode === "V2" ? (selection?.keyspace ?? "") : "" };
  if (selection === undefined || !selectsPart(point, selection, part)) return { result: await work(() => false) };
  const bounds = selection.keys.ranges.flatMap(({ end, start }) => [toHex(start), toHex(end)]);
  const command = `restore ${bounds.join()}`;
  const timestamp = (): Promise<bigint> => patiently(() => access.pd.getTimestamps(1));
  const advice = "the restore is complete, so check the results of its jobs";
  return changingPart(access, part, (writer) =>
    QueuePauses.outcomeOf({ command, writer, timestamp, advice }, async (pauses) => {
      const held = new JobTally(selection.keys);
      const result = await work(({ kind }, change) => {
        if (kind !== "txn" || !isHeld(change.key)) return false;
        // With --force, the range may still have a job that the log deletes. A lease may be that of a live worker.
        if (change.value === undefined) return !startsWork(change.key);
        pauses.add(change);
        // A copy, because a view would keep a whole block of the backup.
        held.cover({ start: new Uint8Array(change.key), end: nextKey(change.key) });
        return true;
      });
      const { span } = held;
      if (span === undefined) return result;
      await pauses.begin();
      const queue = new ImportQueue(writer);
      for await (const pair of pastPairs(point, part, span)) {
        const role = isHeld(pair.key) ? roleOf(pair) : "stays";
        if (role !== "stays") await queue.put(role ? { key: role.key, value: role.value, expiresTs: 0n } : pair);
      }
      await queue.end();
      return result;
    }),
  );
}
