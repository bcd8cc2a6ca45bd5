/**
 * The waiting jobs that a worker cannot claim, because transactions are cancelling or replacing them. Rounds skip such
 * a job while a side task queues for its gate: the key that those transactions lock first.
 */
import { RecentMap } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import type { PessimisticLocks } from "../../txn/pessimistic/locks.js";
import { lockThenBegin } from "../../txn/retry/locked_start.js";
import type { OperationOptions } from "../../types.js";
import type { Jobs } from "../jobs.js";
import type { StoredJob } from "../layout.js";
import type { JobSelector } from "./job_selector.js";
import { SIDE_TASKS_MAX, SideTasks } from "./side_tasks.js";

/** The longest time for which a pointer stays locked for a round, while the program's transactions wait. */
const TURN_MAX_MS = 1000;

interface WaitingJob {
  /** The key under which the job waits. */
  readonly waiting: Uint8Array;
  readonly job: StoredJob;
}

export class ContendedJobs {
  readonly #jobs: Jobs;
  readonly #selector: JobSelector;
  readonly #signal: AbortSignal;
  readonly #wake: () => void;
  readonly #tasks: SideTasks;
  /** By map key: whether a claim has conflicted on a gate since the last side task for that gate. */
  readonly #hasConflicted = new RecentMap<string, boolean>(SIDE_TASKS_MAX);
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

  /** The pointer locks that are being held for the next round. That round aborts them when it ends. */
  get turns(): readonly AbortController[] {
    return this.#turns.size === 0 ? [] : [...this.#turns.values()].filter(({ signal }) => !signal.aborted);
  }

  /** Returns whether a round must skip a job, and if so hides that job from later scans. */
  skips(candidate: WaitingJob): boolean {
    if (this.#tasks.size === 0) return false;
    const gate = this.#gateOf(candidate);
    if (!this.#tasks.has(gate) || this.#turns.has(mapKey(gate))) return false;
    this.#selector.hide(candidate.waiting, gate);
    return true;
  }

  /**
   * Returns whether rounds skip the job `lost`, whose claim has conflicted, from now on. That requires a second
   * conflict on its gate, or with the same lock holder (0n if none), because a single conflict is the usual race among
   * workers.
   *
   * A conflict names only one key, but every job with a key that the round has `taken` may be contended. They are set
   * aside together. One by one, the first would be back before the last was found, and no round would ever commit.
   */
  onLostClaim(lost: WaitingJob, taken: readonly WaitingJob[], holderTs: bigint): boolean {
    const isRepeated =
      this.#hasConflicted.get(mapKey(this.#gateOf(lost))) || (holderTs !== 0n && holderTs === this.#lastHolderTs);
    this.#lastHolderTs = holderTs;
    const suspects = lost.job.key === undefined ? [lost] : taken.filter(({ job }) => job.key !== undefined);
    for (const suspect of suspects) this.#hasConflicted.set(mapKey(this.#gateOf(suspect)), !isRepeated);
    return isRepeated && suspects.map((suspect) => this.#setAside(suspect)).includes(true);
  }

  #gateOf({ job, waiting }: WaitingJob): Uint8Array {
    return this.#jobs.pointerKeyOf(job) ?? waiting;
  }

  #setAside(suspect: WaitingJob): boolean {
    const [gate, { waiting }] = [this.#gateOf(suspect), suspect];
    this.#tasks.start(gate, async (options) => {
      // A program that rewrites the job holds this key, and not the pointer.
      await (await this.#lock(waiting, options)).release();
      if (gate === waiting) return;
      const locks = await this.#lock(gate, options);
      await this.#holdForRound(gate).finally(() => locks.release());
    });
    return this.skips(suspect);
  }

  /**
   * Takes the short-lived lock of a retry, because a handler may block the event loop, or exit, before it is released.
   */
  async #lock(key: Uint8Array, options: OperationOptions): Promise<PessimisticLocks> {
    const { context, resolver } = this.#jobs;
    const keys = [context.parts.mode.toWire(key)];
    const wanted = { keys, reads: [], isPessimistic: false, waitMs: Infinity };
    return (await lockThenBegin(wanted, context, resolver, context.newOp(options))).locks;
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
