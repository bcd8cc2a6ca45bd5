/**
 * The waiting jobs that a worker cannot claim, because transactions are cancelling or replacing them. Rounds skip such
 * a job while a side task queues for its gate: the key that those transactions lock first.
 */
import { RecentMap } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import type { Transaction } from "../../txn/transaction.js";
import type { Jobs } from "../jobs.js";
import type { StoredJob } from "../layout.js";
import type { JobSelector } from "./job_selector.js";
import { SIDE_TASKS_MAX, SideTasks } from "./side_tasks.js";

/** The longest time for which a pointer stays locked for a round, while the program's transactions wait. */
const TURN_MAX_MS = 1000;

export class ContendedJobs {
  readonly #jobs: Jobs;
  readonly #selector: JobSelector;
  readonly #signal: AbortSignal;
  readonly #wake: () => void;
  readonly #tasks: SideTasks;
  /** By map key: whether a claim has lost on a gate since the last side task for that gate. */
  readonly #hasLost = new RecentMap<string, boolean>(SIDE_TASKS_MAX);
  /** By map key: the pointers that side tasks have locked. An abort releases the lock. */
  readonly #turns = new Map<string, AbortController>();
  #lastHolderTs = 0n;

  constructor(jobs: Jobs, selector: JobSelector, signal: AbortSignal, wake: () => void) {
    this.#jobs = jobs;
    this.#selector = selector;
    this.#signal = signal;
    this.#wake = wake;
    this.#tasks = new SideTasks(jobs.context, signal, (gate) => this.#resume(gate));
  }

  /** The locks that wait for a round. The round that begins next aborts them at its end. */
  get turns(): readonly AbortController[] {
    return this.#turns.size === 0 ? [] : [...this.#turns.values()].filter(({ signal }) => !signal.aborted);
  }

  /** Returns whether a round must skip a job, and if so hides that job from later scans. */
  skips(waiting: Uint8Array, job: StoredJob): boolean {
    if (this.#tasks.size === 0) return false;
    const gate = this.#jobs.pointerKeyOf(job) ?? waiting;
    if (!this.#tasks.has(gate) || this.#turns.has(mapKey(gate))) return false;
    this.#selector.hide(waiting, gate);
    return true;
  }

  /**
   * Returns whether rounds skip the job from now on. That takes a second loss on its gate, or to the same lock holder
   * (0n: none), since a single loss is the usual race among workers.
   */
  onLostClaim(waiting: Uint8Array, job: StoredJob, holderTs: bigint): boolean {
    const gate = this.#jobs.pointerKeyOf(job) ?? waiting;
    const isRepeated = this.#hasLost.get(mapKey(gate)) || (holderTs !== 0n && holderTs === this.#lastHolderTs);
    this.#hasLost.set(mapKey(gate), !isRepeated);
    this.#lastHolderTs = holderTs;
    if (!isRepeated) return false;
    const queue = async (txn: Transaction): Promise<void> => {
      await txn.lockKeys([gate], { lockWaitMs: Infinity });
      if (gate !== waiting) await this.#holdForRound(gate);
      await txn.rollback();
    };
    this.#tasks.start(gate, (options) => this.#jobs.transact(queue, { pessimistic: true, ...options }));
    return this.skips(waiting, job);
  }

  /** A claim does not write the pointer, so this lock keeps only replacements and cancels away from the job. */
  async #holdForRound(pointer: Uint8Array): Promise<void> {
    const turn = new AbortController();
    this.#turns.set(mapKey(pointer), turn);
    this.#resume(pointer);
    await this.#jobs.context.parts.time.sleep(TURN_MAX_MS, [turn.signal, this.#signal]);
    this.#turns.delete(mapKey(pointer));
  }

  #resume(gate: Uint8Array): void {
    this.#selector.reveal(gate);
    this.#wake();
  }
}
