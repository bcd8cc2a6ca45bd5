/** A program's changes to a queue: add, cancel, retry and discard a job, and clear the queue. */

import { innerOf, type Transaction } from "../txn/transaction.js";
import type { KvPair, OperationOptions } from "../types.js";
import { AddGroups } from "./add_groups.js";
import { JobFinder, type JobName, type Located, LockingFinder } from "./finder.js";
import { type CallScope, type Jobs, KEYED_RETRIES } from "./jobs.js";
import { msOf, type SectionRange, type StoredJob } from "./layout.js";
import { RoundWrites } from "./round_writes.js";
import { claimsIn, firstIn } from "./sections.js";

/** A larger job has a transaction of its own, so that its size cannot fail the adds beside it. */
const GROUPED_BYTES_MAX = 4096;
/** The most jobs that one transaction of clear() reads and deletes. */
const CLEARED_MAX = 256;

export interface NewJob {
  readonly bytes: Uint8Array;
  readonly delayMs: number;
  readonly atMs: number | undefined;
  readonly key: string | undefined;
  readonly replaces: boolean;
}

/** Returns whether the add of a job may share a commit with others. */
export function isGrouped({ bytes, delayMs, key }: NewJob, { operation }: CallScope): boolean {
  return key === undefined && delayMs === 0 && Object.keys(operation).length === 0 && bytes.length <= GROUPED_BYTES_MAX;
}

export class JobChanges {
  readonly #jobs: Jobs;
  readonly #groups: AddGroups;

  constructor(jobs: Jobs) {
    this.#jobs = jobs;
    this.#groups = new AddGroups(jobs);
  }

  /** Returns the id of the new job, or of the existing job with the same key if that is kept. */
  add(job: NewJob, scope: CallScope): Promise<string> {
    const { operation, txn: given } = scope;
    const { bytes, key } = job;
    const add = (txn: Transaction): Promise<string> => this.#enqueue(txn, job, scope);
    if (given !== undefined && key === undefined) return add(given);
    if (isGrouped(job, scope)) return this.#groups.run(add, bytes, job.atMs === undefined);
    if (key === undefined) {
      const addAtStart = (txn: Transaction): Promise<string> => {
        innerOf(txn).followOnlyStart();
        return add(txn);
      };
      const stampable = { values: [bytes], delayMs: job.delayMs };
      const transact = (): Promise<string> => this.#jobs.transact(addAtStart, operation);
      return this.#groups.alone(transact, operation, job.atMs === undefined ? stampable : undefined);
    }
    const addOnce = async (txn: Transaction): Promise<string> => {
      const finder = new LockingFinder(this.#jobs, txn, scope);
      // A running job that is replaced continues, and only loses its key.
      const holder = await (job.replaces ? finder.take({ key }) : finder.find({ key }));
      return holder === undefined || job.replaces ? add(txn) : holder.job.id;
    };
    const latched = (): Promise<string> => this.#jobs.latched(this.#jobs.layout.key("job-key", key), scope, addOnce);
    return given === undefined ? this.#groups.alone(latched, operation) : latched();
  }

  /** Deletes a job that waits, and returns whether there was one. */
  cancel(name: JobName, scope: CallScope): Promise<boolean> {
    const jobs = this.#jobs;
    const latch = "key" in name ? jobs.layout.key("job-key", name.key) : jobs.layout.key("failed", name.id);
    return jobs.latched(latch, scope, async (txn) => {
      const finder = new LockingFinder(jobs, txn, scope);
      const found = await finder.take(name);
      if (found?.section === "active") return false;
      const key = "key" in name ? name.key : found?.job.key;
      const pointer = key === undefined ? undefined : await finder.pointerOf(key);
      // A pointer without a job is left by an older worker that has ended the job.
      if (pointer && (found === undefined || found.job.id === pointer.job)) await jobs.freeKey(txn, { key });
      return found !== undefined;
    });
  }

  /** Requeues a failed job. It gets its key back, unless another job has taken that key meanwhile. */
  retry(id: string, operation: OperationOptions): Promise<boolean> {
    return this.#takeFailed(id, operation, async (txn, { job }) => {
      const { bytes, key, schedule, scheduledMs } = job;
      const isTaken = key !== undefined && (await new JobFinder(this.#jobs, txn).holderOf(key));
      const again = {
        id,
        attempts: 0,
        key: isTaken ? undefined : key,
        schedule,
        scheduledMs,
        bytes,
      };
      await this.#jobs.enqueue(txn, again, this.#jobs.dueAfter(txn, 0));
    });
  }

  discard(id: string, operation: OperationOptions): Promise<boolean> {
    return this.#takeFailed(id, operation);
  }

  /** Deletes the schedules, and then the jobs with their pointers, a batch in each transaction. */
  async clear(operation: OperationOptions): Promise<void> {
    const jobs = this.#jobs;
    const { failed, schedules, waiting } = jobs.layout;
    const batchIn = (section: SectionRange) => (txn: Transaction, after: Uint8Array | undefined) =>
      firstIn(txn, section, CLEARED_MAX, { after });
    for (const section of [schedules, waiting, failed]) await this.#clearAll(batchIn(section), operation);
    // Workers have moved jobs meanwhile, in both directions. So the last batch takes all states from one snapshot.
    const rest = async (txn: Transaction): Promise<KvPair[]> => {
      const idle = [waiting, failed].map((section) => firstIn(txn, section, CLEARED_MAX));
      return (await Promise.all([claimsIn(txn, jobs.layout), ...idle])).flat().slice(0, CLEARED_MAX);
    };
    await this.#clearAll(rest, operation);
  }

  async #clearAll(
    batchOf: (txn: Transaction, after: Uint8Array | undefined) => Promise<KvPair[]>,
    operation: OperationOptions,
  ): Promise<void> {
    const jobs = this.#jobs;
    const clearBatch = async (txn: Transaction, after: Uint8Array | undefined): Promise<Uint8Array | undefined> => {
      const batch = await batchOf(txn, after);
      await txn.batchDelete(batch.map(({ key }) => key));
      const cleared = batch.map(({ value }) => jobs.decode(txn, value));
      for (const job of await jobs.withOwnKeys(txn, cleared)) await jobs.freeKey(txn, job);
      return batch.length === CLEARED_MAX ? batch.at(-1)?.key : undefined;
    };
    let last: Uint8Array | undefined;
    do last = await jobs.transact((txn) => clearBatch(txn, last), { retry: KEYED_RETRIES, ...operation });
    while (last !== undefined);
  }

  #takeFailed(
    id: string,
    operation: OperationOptions,
    use?: (txn: Transaction, found: Located) => Promise<void>,
  ): Promise<boolean> {
    return this.#jobs.transact(async (txn) => {
      const found = await new JobFinder(this.#jobs, txn).failed(id);
      if (found === undefined) return false;
      await txn.delete(found.key);
      await use?.(txn, found);
      return true;
    }, operation);
  }

  async #enqueue(txn: Transaction, given: NewJob, scope: CallScope): Promise<string> {
    const { atMs, bytes, delayMs, key } = given;
    const job = { id: this.#jobs.newId(txn), attempts: 0, key, atMs, bytes };
    const dueMs = Math.max(this.#jobs.dueAfter(txn, delayMs), Math.ceil(atMs ?? 0));
    const place = this.#jobs.newId(txn);
    if (scope.txn !== undefined && delayMs > 0) {
      const key = this.#jobs.layout.key("waiting", dueMs, place);
      this.#delayFromCommit(txn, job, delayMs, key);
    }
    await this.#jobs.enqueue(txn, job, dueMs, place, scope.operation);
    return job.id;
  }

  /**
   * A caller's transaction may last long, and the delay counts from its commit. Until then the job is buffered under
   * `key`.
   */
  #delayFromCommit(txn: Transaction, job: StoredJob, delayMs: number, key: Uint8Array): void {
    const { context, layout } = this.#jobs;
    innerOf(txn).atCommit((nowTs) => {
      const writes = new RoundWrites(txn, layout, context);
      if (!writes.has(key) || msOf(nowTs) === msOf(txn.startTs)) return;
      writes.delete(key);
      void this.#jobs.enqueue(writes, job, this.#jobs.dueAfter({ startTs: nowTs }, delayMs));
    });
  }
}
