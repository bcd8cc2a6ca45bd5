/**
 * Converts the keys of queues for an undo or an import. Claims and leases belong to workers that do not know of the
 * restored data. So an active job is restored as a waiting one, and leases are dropped. The tool pauses the queue
 * while it writes the jobs.
 */
import type { KeyRange } from "../../base/index.js";
import { arrayPrefixRange, type KeyPart } from "../../format/codec/index.js";
import { queueRecordOf } from "../records/recognize.js";
import { decodeJob, encodeJob, encodeLease, QueueLayout } from "./layout.js";

/** A job that waits or runs. A failed one is a pair like any other. */
export interface CarriedJob {
  /** Begins with the stamp of the transaction that has added it. */
  readonly id: string;
  /** All keys of its queue. */
  readonly queue: KeyRange;
  /** The pair that stores it as a waiting job. */
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Classifies a pair; undefined if it is neither a lease nor a job that waits or runs. */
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
  });
  if (section === "waiting") return waiting(Number(first), `${last}`, value);
  // The attempt that the claim counted is undone. The job's place is deterministic and unique.
  const place = `${first}r${Number(last).toString(36).padStart(7, "0")}`;
  return waiting(0, place, encodeJob({ ...job, attempts: Math.max(0, job.attempts - 1) }));
}

/** A change of a pause. Its transaction must also delete `notification`. */
export interface PauseChange {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
  readonly notification: Uint8Array;
}

/** Returns the change that makes the pause `stamp` of a queue last until `untilMs`, or without a time ends it. */
export function pauseChange(name: readonly KeyPart[], stamp: string, untilMs: number | undefined): PauseChange {
  const layout = new QueueLayout(name);
  const key = layout.key("lease", stamp);
  if (untilMs === undefined) return { key, value: undefined, notification: layout.resumeKey() };
  const value = encodeLease({ worker: stamp, untilMs, firstClaim: 0, process: undefined, isPause: true });
  return { key, value, notification: layout.pauseKey(stamp) };
}
