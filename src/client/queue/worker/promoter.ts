/**
 * Gives their ranks to the jobs with a priority whose delay or backoff has ended. Such a job waits under its due time,
 * where workers of older versions find it, and so behind the whole backlog. Its timer tells this worker of it.
 *
 * Promotions only change the order. They have transactions of their own, so that their conflicts fail no round.
 */
import { equalBytes } from "../../../base/index.js";
import { isQueuePair } from "../../records/recognize.js";
import { WriteConflictError } from "../../txn/errors.js";
import type { Transaction } from "../../txn/transaction.js";
import type { KvPair } from "../../types.js";
import { BATCH_MAX, type Jobs } from "../jobs.js";
import { lastPartOf, msOf } from "../layout.js";
import { RoundWrites } from "../round_writes.js";
import { firstIn } from "../sections.js";
import type { JobSelector } from "./job_selector.js";
import { SideTasks } from "./side_tasks.js";

/** A timer, and the keys on which its promotion can conflict with a program. */
interface Promotion {
  readonly timer: Uint8Array;
  readonly written: readonly (Uint8Array | undefined)[];
}

export class Promoter {
  /** Whether run() must precede the next round. */
  isNeeded = false;
  readonly #jobs: Jobs;
  readonly #selector: JobSelector;
  readonly #signal: AbortSignal;
  /** The promotions that queue for a key, by timer. */
  readonly #sideTasks: SideTasks;
  #hasDeferred = false;

  constructor(jobs: Jobs, selector: JobSelector, signal: AbortSignal, wake: () => void) {
    this.#jobs = jobs;
    this.#selector = selector;
    this.#signal = signal;
    this.#sideTasks = new SideTasks(jobs.context, signal, () => {
      selector.notify(jobs.layout.ranked.start);
      wake();
    });
  }

  /** How many due timers a scan must read to find one that no side task has. */
  get timersToRead(): number {
    return this.#sideTasks.size + 1;
  }

  /**
   * Takes the due timers of a scan for work, and returns whether that round must leave its claims to the next one. It
   * never says so twice in a row, so that a stream of timers cannot keep the worker from its jobs.
   */
  onScan(timers: readonly KvPair[]): boolean {
    this.isNeeded = timers.some(({ key }) => !this.#sideTasks.has(key));
    this.#hasDeferred = this.isNeeded && !this.#hasDeferred;
    return this.#hasDeferred;
  }

  /** Promotes one batch. The job on which that conflicts goes to a side task. */
  async run(): Promise<void> {
    const jobs = this.#jobs;
    const tried: Promotion[] = [];
    const promoteBatch = async (txn: Transaction): Promise<boolean> => {
      const due = await firstIn(txn, jobs.layout.timersBy(msOf(txn.startTs)), BATCH_MAX + this.timersToRead);
      const timers = due.map(({ key }) => key).filter((key) => !this.#sideTasks.has(key));
      await this.#promote(txn, timers.slice(0, BATCH_MAX), tried);
      return tried.length < timers.length;
    };
    this.isNeeded = false;
    try {
      this.isNeeded = await jobs.transact(promoteBatch, { retry: 0, signal: this.#signal });
    } catch (error) {
      if (!(error instanceof WriteConflictError)) throw error;
      const { timer } = tried.find(({ written }) => written.some((key) => key && equalBytes(key, error.key))) ?? {};
      const isSetAside =
        timer &&
        this.#sideTasks.start(timer, (options) => jobs.transact((txn) => this.#promote(txn, [timer]), options));
      if (!isSetAside) throw error;
    } finally {
      // The watch reports the new ranks only later.
      this.#selector.notify(jobs.layout.ranked.start);
    }
  }

  /** A timer outlives its job if that was claimed without a rank, or deleted by an older version. */
  async #promote(txn: Transaction, timers: readonly Uint8Array[], tried: Promotion[] = []): Promise<void> {
    const jobs = this.#jobs;
    const { context, layout } = jobs;
    const keys = timers.map((timer) => layout.waitingKeyOf(timer));
    const stored = (await txn.batchGet(keys)).map((value, i) =>
      value && isQueuePair(keys[i] as Uint8Array, value) ? jobs.decode(txn, value) : undefined,
    );
    const found = stored.filter((job) => job !== undefined);
    const checked = await jobs.withOwnKeys(txn, found);
    const writes = new RoundWrites(txn, layout, context);
    for (const [i, timer] of timers.entries()) {
      const [waiting, job] = [keys[i] as Uint8Array, stored[i] && checked[found.indexOf(stored[i])]];
      if (!writes.admits(job)) return;
      tried.push({ timer, written: [timer, waiting, job && jobs.pointerKeyOf(job)] });
      writes.delete(timer);
      if (job?.priority === undefined) continue;
      writes.delete(waiting);
      await jobs.enqueue(writes, job, layout.dueMsOf(waiting), lastPartOf(waiting));
    }
  }
}
