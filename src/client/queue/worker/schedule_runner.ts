/** Adds the jobs of a queue's schedules when they are due. Each worker has one, also while it is busy. */

import { rethrowAssertion } from "../../../base/index.js";
import { ClientError } from "../../errors.js";
import { isRetryable } from "../../txn/errors.js";
import type { OperationOptions } from "../../types.js";
import { pauseAfter } from "../../watch/transient_errors.js";
import type { Change } from "../../watch/watch.js";
import type { Watches } from "../../watch/watches.js";
import { type Jobs, LOOK_PAUSE_MIN_MS } from "../jobs.js";
import { decodeSchedule, isOwnKey, lastPartOf, msOf } from "../layout.js";
import { Schedules } from "../schedules.js";
import { listen } from "./listener.js";
import { SideTasks } from "./side_tasks.js";
import { WakeableSleep } from "./wakeable_sleep.js";

/** PD's clock decides, and the local one drifts from it. */
const SLEEP_MAX_MS = 600_000;

export class ScheduleRunner {
  readonly #jobs: Jobs;
  readonly #sleeper: WakeableSleep;
  readonly #signal: AbortSignal;
  readonly #sideTasks: SideTasks;
  /** By name. These are only hints for when to check: a transaction decides. */
  readonly #nextMs = new Map<string, { readonly atMs: number }>();
  /**
   * Counts the jumps of a test clock. A jump while the loop is awake makes its timestamp too old to compute a sleep
   * from.
   */
  #leaps = 0;

  constructor(jobs: Jobs, signal: AbortSignal) {
    this.#jobs = jobs;
    this.#sleeper = new WakeableSleep(jobs.context.parts.time);
    this.#signal = signal;
    this.#sideTasks = new SideTasks(jobs.context, signal, this.#sleeper.wake);
    signal.addEventListener("abort", this.#sleeper.wake);
    const stopFollowing = jobs.context.parts.time.onLeap?.(() => {
      this.#leaps++;
      this.#sleeper.wake();
    });
    if (stopFollowing) signal.addEventListener("abort", stopFollowing);
  }

  /** Resolves when the signal aborts. */
  run(watches: Watches): Promise<unknown> {
    const { context, layout } = this.#jobs;
    const listener = {
      range: layout.schedules,
      initial: true,
      onBegin: () => this.#nextMs.clear(),
      onChange: (change: Change) => this.#onChange(change),
    };
    return Promise.all([listen(listener, watches, context, this.#signal), this.#loop()]);
  }

  #onChange({ key, value }: Change): void {
    if (!isOwnKey(this.#jobs.layout.schedules, key)) return;
    this.#note(lastPartOf(key), value && decodeSchedule(value).nextMs);
    this.#sleeper.wake();
  }

  #note(name: string, atMs: number | undefined): void {
    if (atMs === undefined) this.#nextMs.delete(name);
    else this.#nextMs.set(name, { atMs });
  }

  async #loop(): Promise<void> {
    const { context } = this.#jobs;
    const signal = this.#signal;
    for (let failures = 0; !signal.aborted;) {
      try {
        await (this.#nextMs.size === 0 ? this.#sleeper.sleep(Infinity) : this.#fireDue());
        failures = 0;
      } catch (error) {
        rethrowAssertion(error);
        if (signal.aborted) return;
        if (!(error instanceof ClientError) || context.closing.aborted) throw error;
        if (!isRetryable(error)) this.#warn(error);
        await pauseAfter(failures++, context, signal);
      }
    }
  }

  async #fireDue(): Promise<void> {
    const { context, layout } = this.#jobs;
    const leaps = this.#leaps;
    const nowMs = msOf(await context.timestamp(context.newOp({ signal: this.#signal })));
    let waitMs = SLEEP_MAX_MS;
    for (const [name, { atMs }] of [...this.#nextMs]) {
      const key = layout.key("job-schedule", name);
      if (this.#sideTasks.has(key)) continue;
      waitMs = Math.min(waitMs, atMs - nowMs);
      if (atMs > nowMs) continue;
      // A retry queues for the key of the schedule's job, and the other schedules must not wait for that.
      await this.#fire(name, { retry: 0, signal: this.#signal }).catch((error: unknown) => {
        if (!isRetryable(error)) throw error;
        if (!this.#sideTasks.start(key, (options) => this.#fire(name, options))) throw error;
      });
    }
    if (waitMs > 0 && leaps === this.#leaps && !this.#signal.aborted)
      await this.#sleeper.sleep(Math.max(waitMs, LOOK_PAUSE_MIN_MS));
  }

  async #fire(name: string, options: OperationOptions & { readonly retry?: number }): Promise<void> {
    const jobs = this.#jobs;
    const known = this.#nextMs.get(name);
    const nextMs = await jobs
      .transact((txn) => new Schedules(jobs, txn).fire(name), options)
      .catch((error: unknown) => {
        // This process may lack the time zone, or have lower limits. The other schedules must continue.
        const isLasting = error instanceof ClientError && /:(InvalidArgument|TxnTooLarge)$/.test(error.code);
        if (!isLasting) throw error;
        this.#warn(error, name);
        return undefined;
      });
    // The watch may have reported a newer time meanwhile.
    if (this.#nextMs.get(name) === known) this.#note(name, nextMs);
  }

  #warn({ message }: ClientError, schedule?: string): void {
    this.#jobs.context.options.log.warn("a worker cannot add the job of a schedule", {
      schedule,
      message,
    });
  }
}
