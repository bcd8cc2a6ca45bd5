/**
 * The queues in a restored range. Workers may be running, so a queue is paused from its first restored key until the
 * end: they would run a job that the log deletes later, or remove a lease whose jobs are still to come. The keys are
 * written as they were, so a job that was running is recovered as after a crash of its worker.
 */
import { toHex } from "../../../base/index.js";
import { type KeyChange, type PausedOutcome, patiently, QueuePauses } from "../../import_export/index.js";
import type { Part } from "../snapshot/manifest.js";
import { type Access, changingPart } from "../snapshot/parts.js";
import type { RestorePoint } from "./point.js";
import { type KeySelection, selectsPart } from "./selection.js";

/** Resolves when the changes may be written. */
export type PauseQueues = (part: Part, changes: Iterable<Pick<KeyChange, "key" | "value">>) => Promise<void>;

/** Runs `work`, which writes the selection, and then resumes its queues. A whole cluster has no workers. */
export async function withQueuesPaused<T>(
  access: Access,
  point: RestorePoint,
  selection: KeySelection | undefined,
  work: (pause: PauseQueues) => Promise<T>,
): Promise<PausedOutcome<T>> {
  const part: Part = { kind: "txn", cf: "", keyspace: access.mode === "V2" ? (selection?.keyspace ?? "") : "" };
  if (selection === undefined || !selectsPart(point, selection, part)) return { result: await work(async () => {}) };
  const bounds = selection.keys.ranges.flatMap(({ end, start }) => [toHex(start), toHex(end)]);
  const command = `restore ${bounds.join()}`;
  const timestamp = (): Promise<bigint> => patiently(() => access.pd.getTimestamps(1));
  const advice = "the restore is complete, so check the results of its jobs";
  return changingPart(access, part, (writer) =>
    QueuePauses.outcomeOf({ command, writer, timestamp, advice }, (pauses) =>
      work(async ({ kind }, changes) => {
        if (kind !== "txn") return;
        for (const change of changes) pauses.addQueueOf(change);
        await pauses.begin();
      }),
    ),
  );
}
