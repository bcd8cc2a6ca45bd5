/** The public types of queues. */
import type { AnyTransaction } from "../txn/transaction.js";
import type { OperationOptions } from "../types.js";

export interface CancelOptions extends OperationOptions {
  /** The call takes effect only if this transaction commits. It must be of the same client, in any view. */
  readonly txn?: AnyTransaction | undefined;
}

export interface JobOptions {
  /**
   * How long the job waits before it may run, in ms. With `txn`, the delay is measured from the commit.
   * @default 0
   */
  readonly delayMs?: number | undefined;
  /** The time at which the job may run, according to PD's clock. An alternative to `delayMs`. */
  readonly at?: Date | number | undefined;
  /** While a job with this key is waiting or running, the call adds no job. */
  readonly key?: string | undefined;
  /**
   * Takes over the key from the job that has it. If that job is waiting, it is deleted; if it is running, it continues.
   * @default false
   */
  readonly replace?: boolean | undefined;
  /**
   * An integer from 0 to 100; of the jobs that are due, the highest starts first.
   * @default 0
   */
  readonly priority?: number | undefined;
}

export interface AddOptions extends JobOptions, CancelOptions {}

/** A job for addMany(). */
export interface NewJobEntry<V = Uint8Array> extends JobOptions {
  readonly value: V;
}

/** A job's id, or an object with its id or its key. */
export type JobRef = string | { readonly id: string } | { readonly key: string };

export interface ScheduleTimes {
  /** A cron expression with five fields, such as "0 3 * * *", or with six fields, where the first is the seconds. */
  readonly cron: string;
  /**
   * A time zone name such as "Europe/Berlin".
   * @default "UTC"
   */
  readonly timeZone?: string | undefined;
  /** The key of the schedule's jobs. While a job with this key is waiting or running, occurrences are skipped. */
  readonly key?: string | undefined;
  /**
   * The priority of the schedule's jobs.
   * @default 0
   */
  readonly priority?: number | undefined;
}

export interface Schedule<V = Uint8Array> extends ScheduleTimes {
  readonly timeZone: string;
  readonly name: string;
  /** Undefined if the view cannot decode `bytes`. */
  readonly value: V | undefined;
  readonly bytes: Uint8Array;
  /** The first occurrence for which no job has been added yet. It is in the past while the queue has no worker. */
  readonly nextAt: Date | undefined;
}

export interface WorkOptions {
  /**
   * How many jobs the worker runs at once.
   * @default 1
   */
  readonly concurrency?: number | undefined;
  /**
   * How many times a job may run before it is listed as failed. An attempt counts even if its worker dies.
   * @default 5
   */
  readonly attempts?: number | undefined;
  /**
   * The delay after a job's first error, in ms. The delay doubles with each further attempt.
   * @default 1000
   */
  readonly backoffMs?: number | undefined;
  /**
   * The maximum delay between attempts, in ms.
   * @default one hour
   */
  readonly backoffMaxMs?: number | undefined;
  /**
   * How long the worker may be unresponsive before other workers take over its jobs, in ms. The worker renews this
   * lease automatically.
   * @default 30000
   */
  readonly leaseMs?: number | undefined;
  /**
   * The time after which an attempt fails: the job's signal aborts, the attempt is counted, and another job takes its
   * slot.
   * @default no limit
   */
  readonly jobTimeoutMs?: number | undefined;
  /** Closes the worker. */
  readonly signal?: AbortSignal | undefined;
}

/** Where a job came from. */
export interface JobOrigin {
  /** The `key` option that was passed to add(). */
  readonly key?: string;
  /** The `priority` option, unless it was 0. */
  readonly priority?: number;
  /**
   * The schedule that added the job, and the occurrence for which it was added. After a pause, `at` is the first missed
   * occurrence.
   */
  readonly schedule?: { readonly name: string; readonly at: Date };
}

/** One attempt to run a job. */
export interface Job<V = Uint8Array> extends JobOrigin {
  /** The id that add() returned. It is the same in every attempt. */
  readonly id: string;
  readonly value: V;
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  /**
   * Aborts when `jobTimeoutMs` has elapsed, when the worker could not renew its lease in time, or when close() stops
   * waiting for the job.
   */
  readonly signal: AbortSignal;
  /**
   * Completes the job when `txn` commits, so that the writes of `txn` are applied once, however many times the job
   * runs. Throws JobLost if this attempt no longer owns the job.
   */
  finish(txn: AnyTransaction): Promise<void>;
}

/** The job is complete when the handler returns, or when the promise that it returns resolves. */
export type JobHandler<V = Uint8Array> = (job: Job<V>) => unknown;

export interface QueueWorker extends AsyncDisposable {
  /**
   * Resolves when the worker has closed. Rejects if the worker cannot continue, for example on stores that do not
   * support watches.
   */
  readonly closed: Promise<void>;
  /** Stops taking jobs, waits for the running jobs, and then waits at most closeTimeoutMs for the store. */
  close(): Promise<void>;
}

/** What is stored of a job. */
interface JobRecord<V> extends JobOrigin {
  readonly id: string;
  /** Undefined if the view cannot decode `bytes`. */
  readonly value: V | undefined;
  readonly bytes: Uint8Array;
  /** The number of attempts that have been started. */
  readonly attempts: number;
  /** The message of the last error, followed by the messages of its causes. */
  readonly error?: string;
  /** The name of the error, such as "TypeError". Like `stack`, it is present only if an Error was thrown. */
  readonly errorName?: string;
  /** The stack traces of the last error and of its causes. */
  readonly stack?: string;
}

export interface FailedJob<V = Uint8Array> extends JobRecord<V> {
  readonly error: string;
}

export type JobState = keyof QueueCounts;

export interface ListedJob<V = Uint8Array> extends JobRecord<V> {
  readonly state: JobState;
  /** The time at which a waiting or delayed job is due. */
  readonly dueAt?: Date;
}

export interface FailedOptions extends OperationOptions {
  /**
   * Maximum number of jobs to return.
   * @default 100
   */
  readonly limit?: number | undefined;
  /** Continues after the job with this id. */
  readonly after?: string | undefined;
}

export interface ListOptions extends FailedOptions {
  /** The state of the jobs to return. */
  readonly state: JobState;
}

export interface CountsOptions extends OperationOptions {
  /**
   * Maximum number of jobs to count in each state.
   * @default all
   */
  readonly limit?: number | undefined;
}

export interface QueueCounts {
  /** Jobs that may run, and that no worker has taken. */
  readonly waiting: number;
  /** Jobs whose delay or back-off has not ended. */
  readonly delayed: number;
  /** Jobs that a worker has taken. This includes the jobs of a dead worker, until another worker requeues them. */
  readonly active: number;
  readonly failed: number;
}
