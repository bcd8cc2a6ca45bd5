/**
 * Carries the keys of queues into another time or store, for an undo or an import. A claim and a lease belong to a
 * worker that knows nothing of that. So a job that ran comes back as a waiting one, and leases stay behind.
 */
import { type KeyRange, latin1 } from "../../base/index.js";
import { arrayPrefixRange, decodeArrayKey } from "../../codec/index.js";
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
  readonly bell: Uint8Array;
}

/** Keys of this shape may be a program's own, so the value must agree. Its first bytes rule out nearly all pairs. */
const JOB = /^\{"id":"([0-9a-f]{24})","attempts":/;
const LEASE = /^\{"untilMs":\d+,"firstClaim":\d+\}$/;
const HEAD_BYTES = 64;
const OPENING_BRACE = 0x7b;
const WORKER = /^[0-9a-f]{16}$/;

/** Returns what a pair is to a queue; undefined if it is neither a lease nor a job that waits or runs. */
export function carried(key: Uint8Array, value: Uint8Array): CarriedJob | "lease" | undefined {
  if (value[0] !== OPENING_BRACE) return undefined;
  const head = latin1(value.subarray(0, HEAD_BYTES));
  const id = JOB.exec(head)?.[1];
  if (id === undefined && !LEASE.test(head)) return undefined;
  const parts = decodeArrayKey(key) ?? [];
  const [section, first, last] = parts.slice(-3);
  if (id === undefined) return first === "lease" && WORKER.test(`${last}`) ? "lease" : undefined;
  const name = parts.slice(0, -3);
  if (name.length === 0) return undefined;
  const layout = new QueueLayout(name);
  const waiting = (dueMs: number, place: string, job: Uint8Array): CarriedJob => ({
    id,
    queue: arrayPrefixRange(name),
    key: layout.key("waiting", dueMs, place),
    value: job,
    bell: layout.key("bell", dueMs, place),
  });
  if (section === "waiting" && typeof first === "number" && typeof last === "string")
    return waiting(first, last, value);
  if (section !== "active" || !WORKER.test(`${first}`) || typeof last !== "number")
    return undefined;
  // The claim has counted a run that no longer counts. Its place is the same each time, and that of no other job.
  const job = decodeJob(value, () => id);
  const place = `${first}r${last.toString(36).padStart(7, "0")}`;
  return waiting(0, place, encodeJob({ ...job, attempts: Math.max(0, job.attempts - 1) }));
}
