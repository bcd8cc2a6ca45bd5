/**
 * Keeps the keys of jobs right while a restore or an import writes into a queue that has jobs of its own. A job whose
 * pointer does not name it counts as replaced, and is dropped instead of retried. So neither takes a pointer from a
 * job, and a job keeps its key only if its own transaction writes the pointer.
 */
import { latin1 } from "../../base/index.js";
import { encodeArrayKey, type KeyPart, queueSectionOf } from "../../format/codec/index.js";
import { queueRecordOf } from "../records/recognize.js";
import type { Transaction } from "../txn/transaction.js";
import { JobFinder, type Located } from "./finder.js";
import {
  decodeJob,
  decodePointer,
  encodeJob,
  encodePointer,
  type Pointer,
  QueueLayout,
  type SectionRange,
} from "./layout.js";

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

/** Returns the jobs that pointers name, with one search in each queue. */
async function jobsNamedBy(
  txn: Transaction,
  pointers: readonly (Pointer & Pick<Keyed<Change>, "queue">)[],
  rangesOf?: (layout: QueueLayout) => SectionRange[],
): Promise<Located[]> {
  const found: Located[] = [];
  const queues = new Map<string, (typeof pointers)[number][]>();
  for (const pointer of pointers) {
    const name = latin1(encodeArrayKey(pointer.queue));
    if (queues.get(name)?.push(pointer) === undefined) queues.set(name, [pointer]);
  }
  for (const own of queues.values()) {
    const layout = new QueueLayout(own[0]?.queue ?? []);
    found.push(...(await new JobFinder({ layout }, txn).namedBy(own, rangesOf?.(layout))).values());
  }
  return found;
}

/**
 * Returns by id the stored jobs that keep the keys from the restored ones: a rival of a restored pointer, or the
 * original of a restored job, unless the changes overwrite or delete that job.
 */
async function holdersOf(
  txn: Transaction,
  changes: readonly Change[],
  keyed: readonly Keyed<Change>[],
  stored: readonly (Uint8Array | undefined)[],
): Promise<Set<string | undefined>> {
  const met = keyed.flatMap(({ id, keyless, queue }, i) => {
    const pointer = decodePointer(stored[i]);
    return pointer === undefined
      ? []
      : [{ ...pointer, queue, isOwn: pointer.job === id, isPointer: keyless === undefined }];
  });
  const rivals = await jobsNamedBy(
    txn,
    met.filter(({ isOwn, isPointer }) => isPointer && !isOwn),
  );
  // Usually there is no original, and the restored pointer has merely come first. So this search skips the backlog:
  // only an undo moves a waiting job without its pointer.
  const originals = await jobsNamedBy(
    txn,
    met.filter(({ isOwn }) => isOwn),
    (layout) => [layout.requeued],
  );
  const changed = new Set(changes.map(({ key }) => latin1(key)));
  return new Set([...rivals, ...originals.filter(({ key }) => !changed.has(latin1(key)))].map(({ job }) => job.id));
}

/**
 * Returns the changes, with a pointer for each waiting job whose key is free. The restored pointer is not enough,
 * because programs may take and free the key before the job is written. If another job has the key, the restored job
 * loses it, as in retry(), and the restored pointer is dropped. The job's own original counts as another job, because
 * it frees the key when it ends.
 */
export async function withoutTakenKeys<C extends Change>(
  txn: Transaction,
  changes: readonly C[],
): Promise<readonly C[]> {
  const keyed = changes.flatMap((change) => keyedOf(change, change.value));
  if (keyed.length === 0) return changes;
  const stored = await txn.batchGet(keyed.map(({ pointerKey }) => pointerKey));
  const holders = await holdersOf(txn, changes, keyed, stored);
  const pointers = new Map<string, C>();
  const jobs: C[] = [];
  for (const [i, { change, id, keyless, pointer, pointerKey }] of keyed.entries()) {
    const written = pointers.get(latin1(pointerKey))?.value;
    const held = written ?? stored[i];
    const named = decodePointer(held)?.job;
    // A restored pointer replaces one whose job does not exist, as after an import that has failed. A restored job
    // obeys any pointer, because that may name a job that is yet to come.
    const mayReplace = named === id || (named !== undefined && keyless === undefined && written === undefined);
    const isFree = held === undefined || (mayReplace && !holders.has(named));
    if (isFree) pointers.set(latin1(pointerKey), { ...change, key: pointerKey, value: pointer });
    if (keyless !== undefined) jobs.push(isFree ? change : { ...change, value: keyless() });
  }
  const adjusted = new Set(keyed.map(({ change }) => change));
  return [...changes.filter((change) => !adjusted.has(change)), ...jobs, ...pointers.values()];
}
