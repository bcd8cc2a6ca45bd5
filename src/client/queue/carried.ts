/**
 * Converts the keys of queues for an undo or an import. Claims and leases belong to workers that do not know of the
 * restored data. So an active job is restored as a waiting one, and leases are dropped. The tool pauses the queue
 * while it writes the jobs.
 */
import type { KeyRange } from "../../base/index.js";
import { arrayPrefixRange, decodeArrayKey, type KeyPart, queueSectionOf } from "../../format/codec/index.js";
import { type QueuePlace, queuePlaceOf, queueRecordOf } from "../records/recognize.js";
import { decodeJob, encodeJob, encodeLease, encodeTimer, QueueLayout } from "./layout.js";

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

/** The job's place is deterministic and unique. */
function waitingKeyOfActive({ queue, rest: [worker, claim] }: QueuePlace): Uint8Array {
  return new QueueLayout(queue).key("waiting", 0, `${worker}r${Number(claim).toString(36).padStart(7, "0")}`);
}

/** Returns the key that carried() gives to the job of an active key; undefined for any other key. */
export function requeuedKey(key: Uint8Array): Uint8Array | undefined {
  const place = queuePlaceOf(decodeArrayKey(key) ?? []);
  return place?.section === "active" ? waitingKeyOfActive(place) : undefined;
}

/** Classifies a pair; undefined if it is neither a lease nor a job that waits or runs. */
export function carried(key: Uint8Array, value: Uint8Array): CarriedJob | "lease" | undefined {
  const place = queueRecordOf(key, value);
  if (place?.section === "lease") return "lease";
  if (place?.section !== "waiting" && place?.section !== "active") return undefined;
  const job = decodeJob(value, () => "");
  const [id, queue] = [job.id, arrayPrefixRange(place.queue)];
  if (place.section === "waiting") return { id, queue, key, value };
  // The attempt that the claim counted is undone.
  const attempts = Math.max(0, job.attempts - 1);
  return { id, queue, key: waitingKeyOfActive(place), value: encodeJob({ ...job, attempts }) };
}

/**
 * Adds the timers of the jobs among the changes. The tools write stored timers like any other pair, but a worker
 * deletes a timer that is due before its job has arrived.
 */
export function withTimers<C extends { readonly key: Uint8Array; readonly value: Uint8Array | undefined }>(
  changes: readonly C[],
): readonly C[] {
  const timers = changes.flatMap((change) => {
    const { key, value } = change;
    const place = value && queueSectionOf(key) === "waiting" ? queueRecordOf(key, value) : undefined;
    if (value === undefined || place === undefined) return [];
    const job = decodeJob(value, () => "");
    const timer = job.priority && new QueueLayout(place.queue).timerOf(key, job);
    return timer ? [{ ...change, key: timer, value: encodeTimer(job) }] : [];
  });
  return timers.length === 0 ? changes : [...changes, ...timers];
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
