/** The public types of queues. */
import type { Transaction } from "../txn/transaction.js";
import type { OperationOptions } from "../types.js";

/** A transaction in any view. */
type AnyTransaction = Pick<Transaction, "commit" | "startTs">;

export interface CancelOptions extends OperationOptions {
  /** A transaction of the same client, in any view. The call has its effect only if that commits. */
  readonly txn?: AnyTransaction | undefined;
}

export interface AddOptions extends CancelOptions {
  /**
   * How long the job waits before it may run, ms. With `txn`, this counts from the commit.
   * @default 0
   */
  readonly delayMs?: number | undefined;
  /** In place of `delayMs`: when the job may run, by PD's clock. */
  readonly at?: Date | number | undefined;
  /** While a job with this key waits or runs, the call adds nothing. */
  readonly key?: string | undefined;
  /**
   * Takes the key from the job that has it. If that waits, it is deleted; if it runs, it goes on.
   * @default false
   */
  readonly replace?: boolean | undefined;
}

/** A job's id, or an object with its id or its key. */
export type JobRef = string | { readonly id: string } | { readonly key: string };

export interface ScheduleTimes {
  /** Five fields such as "0 3 * * *", or six with the seconds first. */
  readonly cron: string;
  /**
   * A name such as "Europe/Berlin".
   * @default "UTC"
   */
  readonly timeZone?: string | undefined;
  /** The key of its jobs. While a job with that key waits or runs, times are skipped. */
  readonly key?: string | undefined;
}

export interface Schedule<V = Uint8Array> extends ScheduleTimes {
  readonly timeZone: string;
  readonly name: string;
  /** Undefined if the view cannot decode `bytes`. */
  readonly value: V | undefined;
  readonly bytes: Uint8Array;
  /** The first time that has no job yet. It lies in the past while the queue has no worker. */
  readonly nextAt: Date | undefined;
}

export interface WorkOptions {
  /**
   * How many jobs the worker runs at once.
   * @default 1
   */
  readonly concurrency?: number | undefined;
  /**
   * How often a job may run before it is listed as failed. A run whose worker has died counts.
   * @default 5
   */
  readonly attempts?: number | undefined;
  /**
   * The wait after a job's first error, ms. It doubles with each further attempt.
   * @default 1000
   */
  readonly backoffMs?: number | undefined;
  /**
   * The longest such wait, ms.
   * @default one hour
   */
  readonly backoffMaxMs?: number | undefined;
  /**
   * How long the worker may be silent before others take its jobs, ms. It renews this lease by itself.
   * @default 30000
   */
  readonly leaseMs?: number | undefined;
  /**
   * After so long, a run fails: its signal aborts, it counts as an attempt, and another job takes its slot.
   * @default no limit
   */
  readonly jobTimeoutMs?: number | undefined;
  /** Closes the worker. */
  readonly signal?: AbortSignal | undefined;
}

/** Where a job came from. */
export interface JobOrigin {
  /** The option of add(). */
  readonly key?: string;
  /** The schedule that has added it, and for which time; after a pause, the first that was missed. */
  readonly schedule?: { readonly name: string; readonly at: Date };
}

/** One run of a job. */
export interface Job<V = Uint8Array> extends JobOrigin {
  /** What add() has returned; the same in each run. */
  readonly id: string;
  readonly value: V;
  /** 1 in the first run. */
  readonly attempt: number;
  /** Fires at `jobTimeoutMs`, when the worker could not renew its lease in time, and when a close waits no longer. */
  readonly signal: AbortSignal;
  /**
   * Ends the job with the commit of `txn`, so that the writes of `txn` happen once however often the job runs.
   * Throws JobLost if this run no longer has the job.
   */
  finish(txn: AnyTransaction): Promise<void>;
}

/** The job is done when this returns, or when its promise resolves. */
export type JobHandler<V = Uint8Array> = (job: Job<V>) => unknown;

export interface QueueWorker extends AsyncDisposable {
  /** Resolves when the worker has closed. Rejects if it cannot go on, as on stores that have no watches. */
  readonly closed: Promise<void>;
  /** Takes no further jobs, waits for those that run, and then at most closeTimeoutMs for the store. */
  close(): Promise<void>;
}

/** What is stored of a job. */
interface JobRecord<V> extends JobOrigin {
  readonly id: string;
  /** Undefined if the view cannot decode `bytes`. */
  readonly value: V | undefined;
  readonly bytes: Uint8Array;
  /** The runs that have begun. */
  readonly attempts: number;
  /** The message of the last error, followed by those of its causes. */
  readonly error?: string;
  /** Such as "TypeError". Missing, as `stack` is, unless an Error was thrown. */
  readonly errorName?: string;
  /** Of the last error and of its causes. */
  readonly stack?: string;
}

export interface FailedJob<V = Uint8Array> extends JobRecord<V> {
  readonly error: string;
}

export type JobState = keyof QueueCounts;

export interface ListedJob<V = Uint8Array> extends JobRecord<V> {
  readonly state: JobState;
  /** Of a job that waits or is delayed. */
  readonly dueAt?: Date;
}

export interface FailedOptions extends OperationOptions {
  /**
   * The most jobs to return.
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
   * The most jobs to count in each state.
   * @default all
   */
  readonly limit?: number | undefined;
}

export interface QueueCounts {
  /** Jobs that may run, and that no worker has taken. */
  readonly waiting: number;
  /** Jobs whose delay or back-off has not ended. */
  readonly delayed: number;
  /** Jobs that a worker has taken; also those of a dead worker, until another one puts them back. */
  readonly active: number;
  readonly failed: number;
}
