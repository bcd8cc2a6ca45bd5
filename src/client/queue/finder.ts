/**
 * Finds one job by its id or its key. A pointer only shortens the search: workers of older versions, an undo and an
 * import move and end jobs without updating it. So a key is taken only while its job can be found.
 */

import { BYTES } from "../coding.js";
import { JOB_ID } from "../records/recognize.js";
import { KeyReads } from "../txn/key_reads.js";
import type { ReadView } from "../txn/own_reads.js";
import { innerOf, type Transaction } from "../txn/transaction.js";
import type { CallScope, Jobs } from "./jobs.js";
import {
  addedMsOf,
  decodeJob,
  decodePointer,
  mayHavePriority,
  type Pointer,
  type QueueLayout,
  type SectionRange,
  type StoredJob,
} from "./layout.js";
import { claimsIn, namedValue, pairsIn, valueIn } from "./sections.js";

export type JobName = { readonly id: string } | { readonly key: string };

/** A job, and the key under which it is stored. */
export interface Located {
  readonly section: "waiting" | "active" | "failed";
  readonly key: Uint8Array;
  readonly job: StoredJob;
}

export function located(section: Located["section"], key: Uint8Array, stored: Uint8Array, fallbackId = ""): Located {
  return { section, key, job: decodeJob(stored, () => fallbackId) };
}

export class JobFinder {
  readonly #layout: QueueLayout;
  readonly #txn: KeyReads;

  constructor({ layout }: Pick<Jobs, "layout">, txn: KeyReads) {
    this.#layout = layout;
    this.#txn = txn;
  }

  async any(name: JobName): Promise<Located | undefined> {
    if ("key" in name) return this.holderOf(name.key);
    return (await this.failed(name.id)) ?? (JOB_ID.test(name.id) ? this.living(name.id) : undefined);
  }

  /** Returns the waiting or active job that has a key. */
  async holderOf(key: string): Promise<Located | undefined> {
    const pointer = decodePointer(await namedValue(this.#txn, this.#layout.key("job-key", key)));
    return pointer && (await this.namedBy([pointer])).get(pointer.job);
  }

  /**
   * Returns the jobs that pointers name, by id. One search serves all those that are not where their pointers say. It
   * reads the running jobs and then `ranges`, by default all waiting jobs.
   */
  async namedBy(pointers: readonly Pointer[], ranges?: readonly SectionRange[]): Promise<Map<string, Located>> {
    const keys = pointers.map(({ dueMs, place }) => this.#layout.key("waiting", dueMs, place));
    const values = await this.#txn.batchGet(keys);
    const found = new Map<string, Located>();
    const missing = new Set<string>();
    for (const [i, { job: id }] of pointers.entries()) {
      const pointedAt = values[i] && located("waiting", keys[i] as Uint8Array, values[i]);
      if (pointedAt?.job.id === id) found.set(id, pointedAt);
      else missing.add(id);
    }
    for (const each of await this.#search(missing, ranges)) found.set(each.job.id, each);
    return found;
  }

  async failed(id: string): Promise<Located | undefined> {
    const key = this.#layout.key("failed", id);
    const stored = await valueIn(this.#txn, this.#layout.failed, key);
    return stored && located("failed", key, stored, id);
  }

  /**
   * Returns a waiting or running job by id. It reads all jobs that are due before that one, or all jobs if it does not
   * exist.
   */
  async living(id: string): Promise<Located | undefined> {
    return (await this.#search(new Set([id])))[0];
  }

  /** Returns all jobs that workers have taken. */
  async active(): Promise<Located[]> {
    return (await claimsIn(this.#txn, this.#layout)).map(({ key, value }) => located("active", key, value));
  }

  /** Removes the ids that it finds from `missing`. */
  async #search(missing: Set<string>, ranges?: readonly SectionRange[]): Promise<Located[]> {
    const [first] = missing;
    if (first === undefined) return [];
    const found = (await this.active()).filter(({ job }) => missing.delete(job.id));
    for (const range of ranges ?? this.#rangesFor(first)) {
      if (missing.size === 0) break;
      for await (const { key, value } of pairsIn(this.#txn, range)) {
        const each = located("waiting", key, value);
        if (missing.delete(each.job.id)) found.push(each);
        if (missing.size === 0) break;
      }
    }
    return found;
  }

  /** Returns ranges that cover all waiting jobs, beginning where a job most likely is. */
  #rangesFor(id: string): SectionRange[] {
    const [layout, addedMs] = [this.#layout, addedMsOf(id)];
    // Only a rank, an undo or an import puts a job before the time of its add.
    const later = layout.dueBetween(addedMs, Infinity);
    if (!mayHavePriority(id)) return [later, layout.dueBetween(0, addedMs)];
    return [layout.dueBetween(0, 1), later, layout.dueBetween(1, addedMs)];
  }
}

/** Reads the latest committed state through a caller's transaction, for LockingFinder. */
class LatestReads extends KeyReads {
  readonly #view: ReadView;

  constructor({ context }: Jobs, view: ReadView) {
    super(BYTES, context.parts, () => undefined);
    this.#view = view;
  }

  protected override readView(): ReadView {
    return this.#view;
  }
}

/**
 * Finds a job such that the result is still valid at commit time. A call's own transaction has a fresh snapshot, which
 * is enough. A caller's snapshot may be old, so there it locks the pointer and reads the latest version.
 *
 * Invariant: while its pointer is locked, a job can only go from waiting to running.
 */
export class LockingFinder {
  readonly #jobs: Jobs;
  readonly #txn: Transaction;
  readonly #scope: CallScope;

  constructor(jobs: Jobs, txn: Transaction, scope: CallScope) {
    this.#jobs = jobs;
    this.#txn = txn;
    this.#scope = scope;
  }

  async pointerOf(key: string): Promise<Pointer | undefined> {
    const { operation, txn } = this.#scope;
    const pointer = this.#jobs.layout.key("job-key", key);
    return decodePointer(await (txn?.getForUpdate(pointer, operation) ?? this.#txn.get(pointer)));
  }

  /** Returns a job that waits or runs. */
  async find(name: JobName): Promise<Located | undefined> {
    const { operation, txn } = this.#scope;
    if (txn !== undefined && "key" in name) await txn.lockKeys([this.#jobs.layout.key("job-key", name.key)], operation);
    const present = txn && new LatestReads(this.#jobs, await innerOf(txn).presentView(operation));
    const finder = new JobFinder(this.#jobs, present ?? this.#txn);
    return "key" in name ? finder.holderOf(name.key) : finder.living(name.id);
  }

  /** Like find(), and also deletes the job if it is waiting. */
  async take(name: JobName): Promise<Located | undefined> {
    const [txn, { operation }] = [this.#txn, this.#scope];
    for (;;) {
      const found = await this.find(name);
      if (found?.section !== "waiting") return found;
      // An optimistic delete conflicts with a worker's claim. A pessimistic one would miss that conflict.
      if (txn.isPessimistic) {
        // Lock the pointer first, in the same order as a call by key.
        if ("id" in name && found.job.key !== undefined) await this.pointerOf(found.job.key);
        if ((await txn.getForUpdate(found.key, operation)) === undefined) continue;
      }
      await this.#jobs.remove(txn, found.key, found.job, operation);
      return found;
    }
  }
}
