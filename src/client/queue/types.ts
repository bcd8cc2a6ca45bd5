/** What the users of a queue give and get. */
import type { Transaction } from "../txn/transaction.js";
import type { OperationOptions } from "../types.js";

/** A transaction in any view. */
type AnyTransaction = Pick<Transaction, "commit" | "startTs">;

export interface AddOptions extends OperationOptions {
  /** A transaction of the same client, in any view. The job exists only if it commits. */
  readonly txn?: AnyTransaction;
  /**
   * How long the job waits before it may run, ms. With `txn`, this counts from the start of that transaction.
   * @default 0
   */
  readonly delayMs?: number;
}

export interface WorkOptions {
  /**
   * How many jobs the worker runs at once.
   * @default 1
   */
  readonly concurrency?: number;
  /**
   * How often a job may run before it is listed as failed. A run whose worker has died counts.
   * @default 5
   */
  readonly attempts?: number;
  /**
   * The wait after a job's first error, ms. It doubles with each further attempt.
   * @default 1000
   */
  readonly backoffMs?: number;
  /**
   * The longest such wait, ms.
   * @default one hour
   */
  readonly backoffMaxMs?: number;
  /**
   * How long the worker may be silent before others take its jobs, ms. It renews this lease by itself.
   * @default 30000
   */
  readonly leaseMs?: number;
  /** Closes the worker. */
  readonly signal?: AbortSignal;
}

/** One run of a job. */
export interface Job<V = Uint8Array> {
  /** What add() has returned; the same in each run. */
  readonly id: string;
  readonly value: V;
  /** 1 in the first run. */
  readonly attempt: number;
  /** Fires when the worker could not renew its lease in time, or has stopped without waiting for this run. */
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
  /** Takes no further jobs, and waits for those that run. */
  close(): Promise<void>;
}

export interface FailedJob<V = Uint8Array> {
  readonly id: string;
  /** Undefined if the view cannot decode `bytes`. */
  readonly value: V | undefined;
  readonly bytes: Uint8Array;
  readonly attempts: number;
  /** The message of the last error. */
  readonly error: string;
}

export interface FailedOptions extends OperationOptions {
  /**
   * The most jobs to return.
   * @default 100
   */
  readonly limit?: number;
  /** Goes on behind the job with this id. */
  readonly after?: string | undefined;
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
