/** The public API of a queue: validates arguments, and encodes and decodes values as its view does. */

import { FUNCTION, type OptionKinds, TEXT, withDefaults } from "../../base/index.js";
import { ADMISSION } from "../admission.js";
import { type Coding, type Form, UndecodableError } from "../coding.js";
import { isGiven } from "../options/rules.js";
import { JOB_ID } from "../records/recognize.js";
import type { Transaction } from "../txn/transaction.js";
import type { BytesLike, KeyLike, OperationOptions } from "../types.js";
import { isGrouped, JobChanges } from "./changes.js";
import { JobFinder, type Located } from "./finder.js";
import type { CallScope, Jobs } from "./jobs.js";
import { Listing } from "./listing.js";
import {
  check,
  checkedOperation,
  checkSize,
  KINDS,
  NAME,
  STATE,
  TIME_MAX_MS,
  toJobName,
  toNewJob,
  toNewJobs,
  toTimes,
  WORK_DEFAULTS,
} from "./options.js";
import type { Queues } from "./queues.js";
import { Schedules } from "./schedules.js";
import type {
  AddOptions,
  CancelOptions,
  CountsOptions,
  FailedJob,
  FailedOptions,
  JobHandler,
  JobRef,
  JobState,
  ListedJob,
  ListOptions,
  NewJobEntry,
  QueueCounts,
  QueueWorker,
  Schedule,
  ScheduleTimes,
  WorkOptions,
} from "./types.js";
import { originOf } from "./worker/attempts.js";

const PAGE_LIMIT_DEFAULT = 100;

/** The coding of any view. */
interface ValueCoding extends Pick<Coding<Form>, "value"> {
  bytes(what: string, given: unknown): Uint8Array;
}

type Given<V> = V extends Uint8Array ? BytesLike : V;

/** A queue of jobs with values of type `V`. Each job runs at least once. */
export class Queue<V = Uint8Array> {
  readonly #queues: Queues;
  readonly #jobs: Jobs;
  readonly #changes: JobChanges;
  readonly #coding: ValueCoding;

  /** Not for applications: queue() of a client returns queues. */
  constructor(queues: Queues, name: KeyLike, coding: ValueCoding) {
    this.#queues = queues;
    this.#jobs = queues.jobsOf(name);
    this.#changes = new JobChanges(this.#jobs);
    this.#coding = coding;
  }

  /**
   * Adds a job and returns its id. If nothing is added because another job has the same `key`, returns the id of that
   * job. After CommitUndetermined, the job may or may not exist.
   */
  async add(value: Given<V>, options: AddOptions = {}): Promise<string> {
    const scope = this.#scope(options, KINDS.add);
    const bytes = this.#bytesOf(value);
    const job = toNewJob(bytes, options);
    const kind = scope.txn ? "rangeStep" : isGrouped(job, scope) ? "joined" : "transaction";
    return ADMISSION.run(kind, () => this.#changes.add(job, scope), 0, bytes.length);
  }

  /**
   * Adds jobs in one commit, and returns their ids in the same order. Each job has a `value`, and may have the options
   * of add() except `txn`, `timeoutMs` and `signal`. With `txn`, let an error of this call fail the transaction.
   */
  async addMany(jobs: Iterable<NewJobEntry<Given<V>>>, options: CancelOptions = {}): Promise<string[]> {
    const scope = this.#scope(options, KINDS.inTxn);
    const all = toNewJobs(jobs, (value, what) => this.#bytesOf(value, what));
    if (all.length === 0) return [];
    const size = all.reduce((sum, { bytes }) => sum + bytes.length, 0);
    return ADMISSION.run(scope.txn ? "rangeStep" : "transaction", () => this.#changes.addMany(all, scope), 0, size);
  }

  /**
   * Deletes a waiting or delayed job, and returns whether such a job existed. Given an id, the call searches the
   * waiting and delayed jobs.
   */
  async cancel(job: JobRef, options: CancelOptions = {}): Promise<boolean> {
    const [name, scope] = [toJobName(job), this.#scope(options, KINDS.inTxn)];
    const kind = scope.txn ? "rangeStep" : "transaction";
    return ("key" in name || JOB_ID.test(name.id)) && ADMISSION.run(kind, () => this.#changes.cancel(name, scope));
  }

  /** Starts a worker, which keeps the process alive until it is closed. A job is retried if its handler throws. */
  work(handler: JobHandler<V>, options: WorkOptions = {}): QueueWorker {
    check("the handler", handler, FUNCTION);
    checkedOperation(options, KINDS.work);
    const { signal, ...plan } = withDefaults(WORK_DEFAULTS, options);
    const setup = {
      jobs: this.#jobs,
      plan,
      decode: this.#coding.value,
      handler: handler as JobHandler<unknown>,
    };
    return this.#queues.startWorker(setup, signal);
  }

  /**
   * Declares a schedule: the queue's workers add a job with this value at each of the given times. Any number of
   * processes may declare a schedule each time they start. The schedule remains until unschedule() is called.
   */
  async schedule(name: string, times: ScheduleTimes, value: Given<V>, options: OperationOptions = {}): Promise<void> {
    const [checked, bytes] = [toTimes(times), this.#bytesOf(value)];
    return this.#changeSchedule(name, options, (schedules) => schedules.declare(name, checked, bytes));
  }

  /** Removes a schedule, and returns whether it existed. The jobs that the schedule has already added remain. */
  async unschedule(name: string, options: OperationOptions = {}): Promise<boolean> {
    return this.#changeSchedule(name, options, (schedules) => schedules.remove(name));
  }

  /** Returns all schedules, in the order of their names. */
  async schedules(options: OperationOptions = {}): Promise<Schedule<V>[]> {
    const all = await this.#read(options, KINDS.operation, (txn) => new Schedules(this.#jobs, txn).all());
    return all.map(({ nextMs, ...schedule }) => ({
      ...schedule,
      value: this.#valueOf(schedule.bytes),
      nextAt: nextMs === undefined ? undefined : new Date(nextMs),
    }));
  }

  /** Counts the jobs in one snapshot, by reading their keys. */
  async counts(options: CountsOptions = {}): Promise<QueueCounts> {
    return this.#read(options, KINDS.counts, (txn) =>
      new Listing(this.#jobs, txn).counts(Math.floor(options.limit ?? Infinity)),
    );
  }

  /**
   * Returns a page of the jobs in one state. Waiting jobs are ordered by priority and then by due time, delayed jobs
   * by due time, and other jobs by id.
   */
  async list(options: ListOptions): Promise<ListedJob<V>[]> {
    const operation = checkedOperation(options, KINDS.list);
    const { after, limit, state } = options;
    check("state", state, STATE);
    const most = Math.floor(limit ?? PAGE_LIMIT_DEFAULT);
    const page = await ADMISSION.run("transaction", () =>
      this.#jobs.transact((txn) => new Listing(this.#jobs, txn).page(state, after ?? undefined, most), operation),
    );
    return page.map((found) => this.#listed(found, state));
  }

  /**
   * Returns a job in any state. Given a key, the call finds only a job that has not failed. Given an id, it searches
   * the jobs that are waiting.
   */
  async get(job: JobRef, options: OperationOptions = {}): Promise<ListedJob<V> | undefined> {
    const name = toJobName(job);
    return this.#read(options, KINDS.operation, async (txn) => {
      const found = await new JobFinder(this.#jobs, txn).any(name);
      return found && this.#listed(found, new Listing(this.#jobs, txn).stateOf(found));
    });
  }

  /** Returns jobs that have used up their attempts or could not be decoded, in the order of their ids. */
  async failed(options: FailedOptions = {}): Promise<FailedJob<V>[]> {
    checkedOperation(options, KINDS.failed);
    const jobs = await this.list({ ...options, state: "failed" });
    return jobs.map(({ error = "", state: _, ...job }) => ({ ...job, error }));
  }

  /** Runs a failed job again, with its full number of attempts. Returns false if no failed job has this id. */
  async retry(id: string, options: OperationOptions = {}): Promise<boolean> {
    check("the job's id", id, TEXT);
    this.#queues.checkWritable();
    return ADMISSION.run("transaction", () => this.#changes.retry(id, checkedOperation(options, KINDS.operation)));
  }

  /** Deletes a failed job. Returns false if no failed job has this id. */
  async discard(id: string, options: OperationOptions = {}): Promise<boolean> {
    check("the job's id", id, TEXT);
    this.#queues.checkWritable();
    return ADMISSION.run("transaction", () => this.#changes.discard(id, checkedOperation(options, KINDS.operation)));
  }

  /**
   * Deletes all jobs in one state, and returns their number. The call is not atomic, so a job that enters the state
   * meanwhile may remain. The handlers of active jobs continue, and their `job.finish` throws JobLost.
   */
  async discardAll(state: JobState, options: OperationOptions = {}): Promise<number> {
    check("state", state, STATE);
    const { operation } = this.#scope(options, KINDS.operation);
    return ADMISSION.run("transaction", () => this.#changes.discardAll(state, operation));
  }

  /**
   * Deletes the queue's schedules and its jobs in every state. The call is not atomic, so a job that is added or
   * requeued meanwhile may remain. Running handlers continue, and their `job.finish` throws JobLost.
   */
  async clear(options: OperationOptions = {}): Promise<void> {
    const { operation } = this.#scope(options, KINDS.operation);
    return ADMISSION.run("transaction", () => this.#changes.clear(operation));
  }

  #scope(options: CancelOptions, kinds: OptionKinds): CallScope {
    this.#queues.checkWritable();
    const operation = checkedOperation(options, kinds);
    return { txn: isGiven(options.txn) ? this.#jobs.join(options.txn) : undefined, operation };
  }

  #read<T>(options: OperationOptions, kinds: OptionKinds, read: (txn: Transaction) => Promise<T>): Promise<T> {
    return ADMISSION.run("transaction", () => this.#jobs.transact(read, checkedOperation(options, kinds)));
  }

  #changeSchedule<T>(
    name: string,
    options: OperationOptions,
    change: (schedules: Schedules) => Promise<T>,
  ): Promise<T> {
    check("the schedule's name", name, NAME);
    const jobs = this.#jobs;
    const scope = this.#scope(options, KINDS.operation);
    const key = jobs.layout.key("job-schedule", name);
    return ADMISSION.run("transaction", () => jobs.latched([key], scope, (txn) => change(new Schedules(jobs, txn))));
  }

  #bytesOf(value: unknown, what = "the job"): Uint8Array {
    const bytes = this.#coding.bytes(what, value);
    checkSize(what, bytes);
    return bytes;
  }

  #listed({ job, key, section }: Located, state: JobState): ListedJob<V> {
    const { attempts, bytes, error, errorName, id, stack } = job;
    return {
      id,
      state,
      value: this.#valueOf(bytes),
      bytes,
      attempts,
      ...(section === "waiting" && {
        dueAt: new Date(Math.min(this.#jobs.layout.dueMsOf(key), TIME_MAX_MS)),
      }),
      ...(error !== undefined && { error }),
      ...(errorName !== undefined && { errorName }),
      ...(stack !== undefined && { stack }),
      ...originOf(job),
    };
  }

  #valueOf(bytes: Uint8Array): V | undefined {
    const { context, layout } = this.#jobs;
    const { mode } = context.parts;
    try {
      return this.#coding.value(bytes, mode.toWire(layout.waiting.start), mode) as V;
    } catch (error) {
      if (error instanceof UndecodableError) return undefined;
      throw error;
    }
  }
}
