/** The published face of a queue: checks arguments, and gives values the form of a view. */
import {
  FUNCTION,
  integerFrom,
  KIB,
  MIB,
  numberFrom,
  optionsProblem,
  problemOf,
  TEXT,
  withDefaults,
} from "../../base/index.js";
import { type Coding, type Form, UndecodableError } from "../coding.js";
import { invalidArgument } from "../errors.js";
import { CALL_KINDS } from "../option_kinds.js";
import { isGiven } from "../option_rules.js";
import { innerOf, type Transaction } from "../txn/transaction.js";
import type { BytesLike, KeyLike, OperationOptions } from "../types.js";
import { AddGroups } from "./add_groups.js";
import { dueAfter, type Jobs } from "./jobs.js";
import { decodeJob, lastPartOf, msOf } from "./layout.js";
import type { Queues } from "./queues.js";
import type { WorkPlan } from "./rounds.js";
import type {
  AddOptions,
  FailedJob,
  FailedOptions,
  JobHandler,
  QueueCounts,
  QueueWorker,
  WorkOptions,
} from "./types.js";

/** A whole batch of such jobs still fits into a transaction. */
const JOB_BYTES_MAX = MIB;
/** A larger job has a transaction of its own, so that its size cannot fail the adds beside it. */
const GROUPED_BYTES_MAX = 4 * KIB;
const FAILED_LIMIT_DEFAULT = 100;
const HOUR_MS = 3_600_000;
const WORK_DEFAULTS: WorkPlan = {
  concurrency: 1,
  attempts: 5,
  backoffMs: 1000,
  backoffMaxMs: HOUR_MS,
  leaseMs: 30_000,
};

const DELAY = numberFrom(0, Number.MAX_SAFE_INTEGER);
const OPERATION_KINDS = { timeoutMs: CALL_KINDS.timeoutMs, signal: CALL_KINDS.signal };
/** Jobs.join() checks the transaction. */
const ADD_KINDS = { delayMs: DELAY, txn: CALL_KINDS.prefix, ...OPERATION_KINDS };
const FAILED_KINDS = { limit: CALL_KINDS.limit, after: TEXT, ...OPERATION_KINDS };
const WORK_KINDS = {
  concurrency: integerFrom(1, 10_000),
  attempts: numberFrom(1),
  backoffMs: DELAY,
  backoffMaxMs: DELAY,
  leaseMs: numberFrom(100, 24 * HOUR_MS),
  signal: CALL_KINDS.signal,
};

/** The coding of any view. */
interface ValueCoding extends Pick<Coding<Form>, "value"> {
  bytes(what: string, given: unknown): Uint8Array;
}

function refuse(problem: string | undefined): void {
  if (problem !== undefined) throw invalidArgument(problem);
}

/** Jobs with values of type `V`, each of which runs at least once. */
export class Queue<V = Uint8Array> {
  readonly #queues: Queues;
  readonly #jobs: Jobs;
  readonly #groups: AddGroups;
  readonly #coding: ValueCoding;

  /** Not for applications: queue() of a client returns queues. */
  constructor(queues: Queues, name: KeyLike, coding: ValueCoding) {
    this.#queues = queues;
    this.#jobs = queues.jobsOf(name);
    this.#groups = new AddGroups(this.#jobs);
    this.#coding = coding;
  }

  /** Adds a job, and returns its id. After CommitUndetermined the job may or may not exist. */
  async add(
    value: V extends Uint8Array ? BytesLike : V,
    options: AddOptions = {},
  ): Promise<string> {
    refuse(optionsProblem("options", options, ADD_KINDS));
    const { delayMs, txn: given, ...operation } = options;
    const jobs = this.#jobs;
    const bytes = this.#coding.bytes("the job", value);
    if (bytes.length > JOB_BYTES_MAX) {
      refuse(
        `the job has ${bytes.length} bytes, more than ${JOB_BYTES_MAX}; store the data under a key, and add that key`,
      );
    }
    const add = async (txn: Transaction): Promise<string> => {
      const id = jobs.newId(txn);
      await jobs.enqueue(txn, { id, attempts: 0, bytes }, dueAfter(txn, delayMs ?? 0), operation);
      return id;
    };
    if (isGiven(given)) return add(jobs.join(given));
    if (bytes.length <= GROUPED_BYTES_MAX && !Object.values(options).some(isGiven))
      return this.#groups.run(add, jobs.layout.bytesToStore({ bytes }));
    this.#groups.seal();
    return jobs.transact((txn) => {
      innerOf(txn).followOnlyStart();
      return add(txn);
    }, operation);
  }

  /** Starts a worker, which keeps the process alive until it is closed. A job whose handler throws runs again. */
  work(handler: JobHandler<V>, options: WorkOptions = {}): QueueWorker {
    refuse(
      problemOf("the handler", handler, FUNCTION) ?? optionsProblem("options", options, WORK_KINDS),
    );
    const { signal, ...plan } = withDefaults(WORK_DEFAULTS, options);
    const setup = {
      jobs: this.#jobs,
      plan,
      decode: this.#coding.value,
      handler: handler as JobHandler<unknown>,
    };
    return this.#queues.startWorker(setup, signal);
  }

  /** Counts the jobs at one moment, by reading their keys. */
  async counts(options: OperationOptions = {}): Promise<QueueCounts> {
    refuse(optionsProblem("options", options, OPERATION_KINDS));
    const { layout } = this.#jobs;
    return this.#jobs.transact(async (txn) => {
      const future = layout.key("waiting", msOf(txn.startTs) + 1);
      const waiting = await txn.count({ start: layout.waiting.start, end: future });
      const delayed = await txn.count({ start: future, end: layout.waiting.end });
      let active = 0;
      for (const lease of await this.#jobs.leases(txn))
        active += await txn.count(layout.claimsOf(lease));
      return { waiting, delayed, active, failed: await txn.count(layout.failed) };
    }, options);
  }

  /** Returns jobs that have used up their attempts or could not be decoded, in the order of their ids. */
  async failed(options: FailedOptions = {}): Promise<FailedJob<V>[]> {
    refuse(optionsProblem("options", options, FAILED_KINDS));
    const { after, limit, ...operation } = options;
    const { layout } = this.#jobs;
    const page = { after: layout.key("failed", after ?? ""), limit: limit ?? FAILED_LIMIT_DEFAULT };
    const pairs = await this.#jobs.transact(
      (txn) => txn.scan(layout.failed, page).toArray(),
      operation,
    );
    return pairs.map(({ key, value }) => {
      const { attempts, bytes, error = "", id } = decodeJob(value, () => lastPartOf(key));
      return { id, value: this.#valueOf(bytes, key), bytes, attempts, error };
    });
  }

  /** Lets a failed job run again, with all its attempts. Returns false if no failed job has this id. */
  retry(id: string, options: OperationOptions = {}): Promise<boolean> {
    return this.#takeFailed(id, options, (txn, stored) => {
      const { bytes } = this.#jobs.decode(txn, stored);
      return this.#jobs.enqueue(txn, { id, attempts: 0, bytes }, dueAfter(txn, 0));
    });
  }

  /** Deletes a failed job. Returns false if no failed job has this id. */
  discard(id: string, options: OperationOptions = {}): Promise<boolean> {
    return this.#takeFailed(id, options);
  }

  async #takeFailed(
    id: string,
    options: OperationOptions,
    use?: (txn: Transaction, stored: Uint8Array) => Promise<void>,
  ): Promise<boolean> {
    refuse(
      problemOf("the job's id", id, TEXT) ?? optionsProblem("options", options, OPERATION_KINDS),
    );
    const key = this.#jobs.layout.key("failed", id);
    return this.#jobs.transact(async (txn) => {
      const stored = await txn.get(key);
      if (stored === undefined) return false;
      await txn.delete(key);
      await use?.(txn, stored);
      return true;
    }, options);
  }

  #valueOf(bytes: Uint8Array, key: Uint8Array): V | undefined {
    const { mode } = this.#jobs.context.parts;
    try {
      return this.#coding.value(bytes, mode.toWire(key), mode) as V;
    } catch (error) {
      if (error instanceof UndecodableError) return undefined;
      throw error;
    }
  }
}
