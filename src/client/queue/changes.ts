/** A program's changes to a queue: add, cancel, retry and discard jobs, and clear the queue. */

import { mapKey } from "../arguments.js";
import { OutsideWrites } from "../txn/retry/outside_writes.js";
import { innerOf, type Transaction } from "../txn/transaction.js";
import type { KvPair, OperationOptions } from "../types.js";
import { AddGroups } from "./add_groups.js";
import { JobFinder, type JobName, type Located, LockingFinder } from "./finder.js";
import { BATCH_MAX, type CallScope, type Jobs, KEYED_RETRIES } from "./jobs.js";
import { lastPartOf, msOf, type SectionRange, STAMP_DIGITS, type StoredJob } from "./layout.js";
import { RoundWrites } from "./round_writes.js";
import { claimsIn, firstIn, leasesAndTimersIn } from "./sections.js";
import type { JobState } from "./types.js";

/** A larger job has a transaction of its own, so that its size cannot fail the adds beside it. */
const GROUPED_BYTES_MAX = 4096;
/** The most jobs that one transaction of clear() or discardAll() reads and deletes. */
const CLEARED_MAX = 256;

export interface NewJob {
  readonly bytes: Uint8Array;
  readonly delayMs: number;
  readonly atMs: number | undefined;
  readonly key: string | undefined;
  readonly replaces: boolean;
  readonly priority: number | undefined;
}

/** The id and the place of a new job. Jobs that are due at the same time start in the order of their places. */
type Slot = readonly [id: string, place: string];

type BatchOf = (txn: Transaction, after: Uint8Array | undefined) => Promise<KvPair[]>;

/** Returns whether the add of a job may share a commit with others. */
export function isGrouped({ bytes, delayMs, key }: NewJob, { operation }: CallScope): boolean {
  return key === undefined && delayMs === 0 && Object.keys(operation).length === 0 && bytes.length <= GROUPED_BYTES_MAX;
}

/** The id and the keys of a new job begin with the timestamp of its add. */
function isKeyOfAny(ids: string | readonly string[], key: Uint8Array): boolean {
  const stamp = lastPartOf(key).slice(0, STAMP_DIGITS);
  return [ids].flat().some((id) => id.slice(0, STAMP_DIGITS) === stamp);
}

const ADD = { call: "add() of a queue", keys: () => [], hasChosen: isKeyOfAny };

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
    const { atMs, bytes, key, priority } = job;
    const isStampable = (atMs ?? priority) === undefined;
    const add = (txn: Transaction): Promise<string> => this.#enqueue(txn, job, scope);
    if (given !== undefined && key === undefined) return add(given);
    if (isGrouped(job, scope))
      return this.#noted(this.#groups.run(add, { id: "", attempts: 0, priority, bytes }, isStampable));
    if (key === undefined) {
      const addAtStart = (txn: Transaction): Promise<string> => {
        innerOf(txn).followOnlyStart();
        return add(txn);
      };
      const stampable = { values: [bytes], delayMs: job.delayMs };
      const transact = (): Promise<string> => this.#jobs.transact(addAtStart, operation);
      return this.#noted(this.#groups.alone(transact, operation, isStampable ? stampable : undefined));
    }
    return this.addMany([job], scope).then(([id]) => id as string);
  }

  /** Adds jobs in one commit, with the results that add() would give for one after the other. */
  addMany(all: readonly NewJob[], scope: CallScope): Promise<string[]> {
    const { operation, txn: given } = scope;
    const jobs = this.#jobs;
    const byKey = new Map<string, number[]>();
    for (const [at, { key }] of all.entries())
      if (key !== undefined && byKey.get(key)?.push(at) === undefined) byKey.set(key, [at]);
    const pointers = [...byKey.keys()].map((key) => jobs.layout.key("job-key", key));
    const addAll = async (txn: Transaction): Promise<string[]> => {
      const slots = all.map((job) => this.#newSlot(txn, job));
      const ids: string[] = [];
      const addAt = async (at: number): Promise<void> => {
        ids[at] = await this.#addOnce(txn, all[at] as NewJob, scope, slots[at] as Slot);
      };
      const addInTurn = async (positions: readonly number[]): Promise<void> => {
        for (const at of positions) await addAt(at);
      };
      const addKeyed = async (): Promise<void> => {
        // One call, so that two transactions do not lock the same keys in different orders.
        if (pointers.length > 1) await given?.lockKeys(pointers, operation);
        const groups = [...byKey.values()];
        for (let at = 0; at < groups.length; at += BATCH_MAX)
          await Promise.all(groups.slice(at, at + BATCH_MAX).map(addInTurn));
      };
      await Promise.all([...all.map(({ key }, at) => key === undefined && addAt(at)), addKeyed()]);
      return ids;
    };
    const latched = (): Promise<string[]> => jobs.latched(pointers, scope, addAll);
    if (given !== undefined) return pointers.length > 0 ? latched() : addAll(given);
    if (pointers.length > 0) return this.#groups.many(latched, operation);
    return this.#noted(this.#groups.many(() => jobs.transact(addAll, operation), operation));
  }

  /** For adds without a key, whose commit may be that of a group, or of no transaction. */
  #noted<T extends string | string[]>(adding: Promise<T>): Promise<T> {
    return OutsideWrites.note<T>(this.#jobs.context, adding, ADD);
  }

  /** Deletes a job that waits, and returns whether there was one. */
  cancel(name: JobName, scope: CallScope): Promise<boolean> {
    const jobs = this.#jobs;
    const latch = "key" in name ? jobs.layout.key("job-key", name.key) : jobs.layout.key("failed", name.id);
    return jobs.latched([latch], scope, async (txn) => {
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
      const { bytes, key, priority, schedule, scheduledMs } = job;
      const isTaken = key !== undefined && (await new JobFinder(this.#jobs, txn).holderOf(key));
      const again = {
        id,
        attempts: 0,
        key: isTaken ? undefined : key,
        priority,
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

  /** Deletes the jobs in one state, a batch in each transaction, and returns their number. */
  async discardAll(state: JobState, operation: OperationOptions): Promise<number> {
    const { layout } = this.#jobs;
    // Workers and programs keep adding to the active and the waiting jobs, so the first snapshot limits the call.
    if (state === "active") {
      let first: Set<string> | undefined;
      return this.#clearAll(async (txn) => {
        const claims = await claimsIn(txn, layout);
        first ??= new Set(claims.map(({ key }) => mapKey(key)));
        return claims.filter(({ key }) => first?.has(mapKey(key))).slice(0, CLEARED_MAX);
      }, operation);
    }
    let beganMs: number | undefined;
    const batchOf: BatchOf = (txn, after) => {
      beganMs ??= msOf(txn.startTs);
      const range = layout.rangeOf(state, state === "waiting" ? beganMs : msOf(txn.startTs));
      return firstIn(txn, range, CLEARED_MAX, { after });
    };
    // The pointer of a failed job's key may name an imported copy of that job.
    const count = await this.#clearAll(batchOf, operation, state !== "failed");
    if (state !== "waiting" || count < CLEARED_MAX) return count;
    // A job that got its rank between two batches has moved behind them.
    return count + (await this.#clearAll((txn) => batchOf(txn, undefined), operation));
  }

  /** Deletes the schedules, and then the jobs with their pointers and timers, a batch in each transaction. */
  async clear(operation: OperationOptions): Promise<void> {
    const { layout } = this.#jobs;
    const { failed, schedules, waiting } = layout;
    const batchIn =
      (section: SectionRange): BatchOf =>
      (txn, after) =>
        firstIn(txn, section, CLEARED_MAX, { after });
    for (const section of [schedules, waiting, failed]) await this.#clearAll(batchIn(section), operation);
    // Workers have moved jobs meanwhile, in both directions. So the last batch takes all states from one snapshot.
    const rest: BatchOf = async (txn) => {
      const others = leasesAndTimersIn(txn, layout, Infinity, CLEARED_MAX).then(async ({ leases, timers }) => [
        ...(await claimsIn(txn, layout, leases)),
        ...timers,
      ]);
      const idle = [waiting, failed].map((section) => firstIn(txn, section, CLEARED_MAX));
      return (await Promise.all([others, ...idle])).flat().slice(0, CLEARED_MAX);
    };
    await this.#clearAll(rest, operation);
  }

  /** Deletes batches until one is not full. Returns the number of their pairs. */
  async #clearAll(batchOf: BatchOf, operation: OperationOptions, freesKeys = true): Promise<number> {
    const jobs = this.#jobs;
    const clearBatch = async (txn: Transaction, after: Uint8Array | undefined): Promise<Uint8Array[]> => {
      const batch = await batchOf(txn, after);
      const keys = batch.map(({ key }) => key);
      const cleared = batch.map(({ value }) => jobs.decode(txn, value));
      await Promise.all(cleared.map((job, i) => jobs.remove(txn, keys[i] as Uint8Array, job)));
      if (freesKeys) for (const job of await jobs.withOwnKeys(txn, cleared)) await jobs.freeKey(txn, job);
      return keys;
    };
    let [count, keys]: [number, Uint8Array[]] = [0, []];
    do {
      const after = keys.at(-1);
      keys = await jobs.transact((txn) => clearBatch(txn, after), { retry: KEYED_RETRIES, ...operation });
      count += keys.length;
    } while (keys.length === CLEARED_MAX);
    return count;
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

  #newSlot(txn: Transaction, { priority }: NewJob): Slot {
    return [this.#jobs.newId(txn, priority), this.#jobs.newId(txn)];
  }

  /** The key of the job, if it has one, must be latched. */
  async #addOnce(txn: Transaction, job: NewJob, scope: CallScope, slot: Slot): Promise<string> {
    const { key } = job;
    if (key !== undefined) {
      const finder = new LockingFinder(this.#jobs, txn, scope);
      // A running job that is replaced continues, and only loses its key.
      const holder = await (job.replaces ? finder.take({ key }) : finder.find({ key }));
      if (holder !== undefined && !job.replaces) return holder.job.id;
    }
    return this.#enqueue(txn, job, scope, slot);
  }

  async #enqueue(txn: Transaction, given: NewJob, scope: CallScope, slot = this.#newSlot(txn, given)): Promise<string> {
    const [{ atMs, bytes, delayMs, key, priority }, [id, place]] = [given, slot];
    const job = { id, attempts: 0, key, priority, atMs, bytes };
    const dueMs = Math.max(this.#jobs.dueAfter(txn, delayMs), Math.ceil(atMs ?? 0));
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
      void this.#jobs.remove(writes, key, job);
      void this.#jobs.enqueue(writes, job, this.#jobs.dueAfter({ startTs: nowTs }, delayMs));
    });
  }
}
