/**
 * Carries the keys of queues into another time or store, for an undo or an import. A claim and a lease belong to a
 * worker that knows nothing of that. So a job that ran comes back as a waiting one, and leases stay behind.
 */
import type { KeyRange } from "../../base/index.js";
import { arrayPrefixRange } from "../../format/codec/index.js";
import { queueRecordOf } from "../records/recognize.js";
import { decodeJob, encodeJob, QueueLayout } from "./layout.js";

/** A job that waits or runs. A failed one is a pair like any other. */
export interface CarriedJob {
  /** Begins with the stamp of the transaction that has added it. */
  readonly id: string;
  /** All keys of its queue. */
  readonly queue: KeyRange;
  /** The pair by which it waits. */
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Open workers find the job only if this key is deleted, with that pair or after it. */
  readonly notification: Uint8Array;
}

/** Returns what a pair is to a queue; undefined if it is neither a lease nor a job that waits or runs. */
export function carried(key: Uint8Array, value: Uint8Array): CarriedJob | "lease" | undefined {
  const { queue: name = [], rest: [first, last] = [], section } = queueRecordOf(key, value) ?? {};
  if (section === "lease") return section;
  if (section !== "waiting" && section !== "active") return undefined;
  const job = decodeJob(value, () => "");
  const layout = new QueueLayout(name);
  const waiting = (dueMs: number, place: string, stored: Uint8Array): CarriedJob => ({
    id: job.id,
    queue: arrayPrefixRange(name),
    key: layout.key("waiting", dueMs, place),
    value: stored,
    notification: layout.key("bell", dueMs, place),
  });
  if (section === "waiting") return waiting(Number(first), `${last}`, value);
  // The claim has counted a run that no longer counts. Its place is the same each time, and that of no other job.
  const place = `${first}r${Number(last).toString(36).padStart(7, "0")}`;
  return waiting(0, place, encodeJob({ ...job, attempts: Math.max(0, job.attempts - 1) }));
}
