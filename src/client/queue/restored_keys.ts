/**
 * Keeps the keys of jobs right while a restore or an import writes into a queue that has jobs of its own. A job whose
 * pointer does not name it counts as replaced, and is dropped instead of retried. So neither takes a pointer from a
 * job, and a job keeps its key only if its own transaction writes the pointer.
 */
import { latin1 } from "../../base/index.js";
import { arrayPrefixRange, encodeArrayKey, type KeyPart, queueSectionOf } from "../../format/codec/index.js";
import { queueRecordOf } from "../records/recognize.js";
import { withJobs } from "../txn/internal_keys.js";
import type { Transaction } from "../txn/transaction.js";
import { decodeJob, decodePointer, encodeJob, encodePointer, QueueLayout } from "./layout.js";

interface Change {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

/** A job with a key, or a pointer. */
interface Keyed<C extends Change> {
  readonly change: C;
  readonly queue: readonly KeyPart[];
  readonly id: string | undefined;
  readonly pointerKey: Uint8Array;
  /** The pointer's value. Only that of a waiting job has a true position. */
  readonly pointer: Uint8Array;
  /** The job without its key; undefined for a pointer. */
  readonly keyless: (() => Uint8Array) | undefined;
}

const isOfJob = (section: string | undefined): boolean => section === "waiting" || section === "active";

function keyedOf<C extends Change>(change: C, value: Uint8Array | undefined): Keyed<C>[] {
  const place = value && queueRecordOf(change.key, value);
  if (value === undefined || place === undefined) return [];
  const { queue } = place;
  if (place.section === "job-key")
    return [
      { change, queue, id: decodePointer(value)?.job, pointerKey: change.key, pointer: value, keyless: undefined },
    ];
  const job = isOfJob(place.section) ? decodeJob(value, () => "") : undefined;
  if (job?.key === undefined) return [];
  const pointerKey = new QueueLayout(queue).key("job-key", job.key);
  const pointer = encodePointer({ job: job.id, dueMs: Number(place.rest[0]), place: `${place.rest[1]}` });
  return [{ change, queue, id: job.id, pointerKey, pointer, keyless: () => encodeJob({ ...job, key: undefined }) }];
}

/** Returns the changes, and the deletions of the pointers that name a stored job which they delete. */
export async function withFreedKeys<C extends Change>(txn: Transaction, changes: readonly C[]): Promise<readonly C[]> {
  const deletions = changes.filter(({ key, value }) => value === undefined && isOfJob(queueSectionOf(key)));
  const stored = await txn.batchGet(deletions.map(({ key }) => key));
  const keyed = deletions.flatMap((change, i) => keyedOf(change, stored[i]));
  const pointers = await txn.batchGet(keyed.map(({ pointerKey }) => pointerKey));
  const freed = keyed.filter(({ id }, i) => decodePointer(pointers[i])?.job === id);
  return [...freed.map(({ change, pointerKey }) => ({ ...change, key: pointerKey })), ...changes];
}

/**
 * Returns the stored pointer of each one. If a restored pointer meets one whose job does not exist, as after an import
 * that has failed, the key is free. A restored job obeys any pointer, because that may name one that is yet to come.
 */
async function pointersOf(txn: Transaction, keyed: readonly Keyed<Change>[]): Promise<(Uint8Array | undefined)[]> {
  const stored = await txn.batchGet(keyed.map(({ pointerKey }) => pointerKey));
  const rivals = keyed.flatMap(({ id, keyless, queue }, at) => {
    const pointer = keyless === undefined ? decodePointer(stored[at]) : undefined;
    return pointer === undefined || pointer.job === id ? [] : [{ at, queue, ...pointer }];
  });
  const idOf = (job: Uint8Array | undefined): string | undefined => job && decodeJob(job, () => "").id;
  const pointedAt = await txn.batchGet(
    rivals.map((it) => new QueueLayout(it.queue).key("waiting", it.dueMs, it.place)),
  );
  const sought = rivals.filter(({ job }, i) => idOf(pointedAt[i]) !== job);
  const missing = new Set<string | undefined>(sought.map(({ job }) => job));
  // One search serves all pointers of a queue. JobFinder would read the queue once for each.
  for (const queue of new Map(sought.map((it) => [latin1(encodeArrayKey(it.queue)), it.queue])).values()) {
    for (const section of ["active", "waiting"]) {
      for await (const { value } of txn.scan(withJobs(arrayPrefixRange([...queue, section])))) {
        if (missing.size === 0) break;
        missing.delete(idOf(value));
      }
    }
  }
  const stale = new Set(sought.filter(({ job }) => missing.has(job)).map(({ at }) => at));
  return stored.map((pointer, at) => (stale.has(at) ? undefined : pointer));
}

/**
 * Returns the changes, with a pointer for each waiting job whose key is free or its own. The restored pointer is not
 * enough, because programs may take and free the key before the job is written. If another job has the key, the
 * restored job loses it, as in retry(), and the restored pointer is dropped.
 */
export async function withoutTakenKeys<C extends Change>(
  txn: Transaction,
  changes: readonly C[],
): Promise<readonly C[]> {
  const keyed = changes.flatMap((change) => keyedOf(change, change.value));
  const stored = await pointersOf(txn, keyed);
  const pointers = new Map<string, C>();
  const jobs: C[] = [];
  for (const [i, { change, id, keyless, pointer, pointerKey }] of keyed.entries()) {
    const held = pointers.get(latin1(pointerKey))?.value ?? stored[i];
    const isFree = held === undefined || decodePointer(held)?.job === id;
    if (isFree) pointers.set(latin1(pointerKey), { ...change, key: pointerKey, value: pointer });
    if (keyless !== undefined) jobs.push(isFree ? change : { ...change, value: keyless() });
  }
  const adjusted = new Set(keyed.map(({ change }) => change));
  return [...changes.filter((change) => !adjusted.has(change)), ...jobs, ...pointers.values()];
}
