/**
 * The interface of a run's workload: the clients' operations and the final check of their history.
 */

/**
 * Runs events until `isDone`, checked every tenth of a virtual second; false: not within `maxUs`.
 */
export type RunUntil = (maxUs: number, isDone: () => boolean) => Promise<boolean>;

export interface WorkloadCounts {
  readonly acknowledged: number;
  readonly acknowledgedHottest: number;
  /** Operations with an unknown outcome. */
  readonly open: number;
  /** Stale reads that replicas have answered. */
  readonly staleReads: number;
  /** The changes that readers of the feed have accepted, and the ends of subscriptions by reason. */
  readonly feed?: Readonly<Record<string, number>>;
}

export interface Workload {
  readonly clients: number;
  start(): void;
  /** Finishes the pending operations and begins no others. */
  stop(): void;
  readonly isIdle: boolean;
  /** Reads every key once more in the healed cluster, to reveal lost writes. */
  readEverything(runUntil: RunUntil): Promise<void>;
  /** Throws CheckFailed if no order of the operations explains the history. */
  check(): void;
  /** The same after a disaster that has lost data: only what happened after the recovery counts. */
  checkAfterLoss?(): void;
  counts(): WorkloadCounts;
}
