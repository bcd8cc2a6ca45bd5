/** One worker: listens for notifications, begins rounds when they are needed, and runs the handler on their jobs. */

import { logAssertion, rethrowAssertion } from "../../../base/index.js";
import { ClientError } from "../../errors.js";
import { atLeaseTime, LEASE_LOOK_MS, leaseTimeOf } from "../../lease_time.js";
import { AssertionFailedError, isRetryable } from "../../txn/errors.js";
import { pauseAfter } from "../../watch/transient_errors.js";
import type { Change } from "../../watch/watch.js";
import type { Watches } from "../../watch/watches.js";
import { HandlerAttempts, type WorkerSetup } from "./attempts.js";
import { listen } from "./listener.js";
import { type Claim, Rounds } from "./rounds.js";
import { ScheduleRunner } from "./schedule_runner.js";
import { WakeableSleep } from "./wakeable_sleep.js";

/** A longer wait is cut into parts, since the local clock drifts from PD's clock. */
const SLEEP_MAX_MS = 3_600_000;
/** The longest backoff after a conflict, for a worker without jobs. */
const CONFLICT_BACKOFF_MS = 50;
/** The jobs that a worker takes between two sweeps. */
const SWEEP_JOBS = 1024;
/** The grace period in which aborted handlers can end, and their jobs are requeued. */
const HAND_BACK_MS = 2000;

export class OpenWorker {
  readonly closed: Promise<void>;
  readonly #setup: WorkerSetup;
  readonly #rounds: Rounds;
  readonly #attempts: HandlerAttempts;
  readonly #sleeper: WakeableSleep;
  readonly #closing = new AbortController();
  readonly #stopped = new AbortController();
  #isListening = false;
  #isSweeping = false;
  #unswept = 0;
  #cancelLeaseEnd: (() => void) | undefined;
  #cancelStop: (() => void) | undefined;

  constructor(setup: WorkerSetup, watches: Watches) {
    this.#setup = setup;
    this.#attempts = new HandlerAttempts(setup, () => this.#onChange());
    this.#sleeper = new WakeableSleep(setup.jobs.context.parts.time);
    this.#rounds = new Rounds(setup.jobs, setup.plan, this.#stopped.signal, this.#sleeper.wake);
    const working = Promise.race([this.#listen(watches), this.#work()]);
    const scheduleRunner = new ScheduleRunner(setup.jobs, this.#closing.signal).run(watches);
    this.closed = Promise.race([working, scheduleRunner.then(() => working)]).finally(() => this.#stop());
  }

  /** Lets the running jobs end, and then waits at most closeTimeoutMs for their outcomes to be stored. */
  close(): void {
    this.#rounds.isClosing = true;
    this.#closing.abort();
    this.#onChange();
  }

  /** Stops waiting for the handlers. The job of a handler that does not end soon is requeued when the lease expires. */
  recall(): void {
    this.#stopIn(this.#attempts.size > 0 ? HAND_BACK_MS : 0);
    this.#attempts.recall();
  }

  #onChange(): void {
    const awaitsOnlyStore = this.#rounds.isClosing && this.#attempts.size === 0;
    if (awaitsOnlyStore && this.#cancelStop === undefined)
      this.#stopIn(this.#setup.jobs.context.options.closeTimeoutMs);
    this.#sleeper.wake();
  }

  #stopIn(ms: number): void {
    const { options, parts } = this.#setup.jobs.context;
    this.#cancelStop?.();
    if (this.#stopped.signal.aborted) return;
    this.#cancelStop = parts.time.after(ms, () => {
      const jobs = this.#rounds.held.length;
      if (jobs > 0)
        options.log.warn("a worker left unfinished jobs; they are requeued when its lease expires", { jobs });
      this.#stop();
    });
  }

  #stop(): void {
    this.#closing.abort();
    this.#stopped.abort();
    this.#cancelLeaseEnd?.();
    this.#cancelStop?.();
    this.#attempts.abort();
    this.#sleeper.wake();
  }

  #listen(watches: Watches): Promise<void> {
    const { context, layout } = this.#setup.jobs;
    const notify = (place: Uint8Array): void => {
      this.#rounds.selector.notify(place);
      this.#sleeper.wake();
    };
    const onBegin = (): void => {
      this.#isListening = true;
      // Jobs may have been added at any position while the watch was down.
      notify(layout.waiting.start);
    };
    const onChange = ({ key }: Change): void => notify(layout.placeOf(key));
    const stopFollowing = context.parts.time.onLeap?.(() => notify(layout.waiting.start));
    if (stopFollowing) this.#stopped.signal.addEventListener("abort", stopFollowing);
    const notifications = { range: layout.notifications, initial: false, onBegin, onChange };
    return listen(notifications, watches, context, this.#stopped.signal);
  }

  async #work(): Promise<void> {
    const { time } = this.#setup.jobs.context.parts;
    const { signal } = this.#stopped;
    const rounds = this.#rounds;
    for (let failures = 0; !signal.aborted;) {
      const waitMs = this.#isListening ? rounds.nextAtMs - leaseTimeOf(time) : Infinity;
      if (waitMs === Infinity && rounds.isClosing) return;
      if (waitMs > 0) {
        await this.#sleep(waitMs);
        continue;
      }
      try {
        const taken = await rounds.run();
        if (!signal.aborted) this.#begin(taken);
        failures = 0;
      } catch (error) {
        rethrowAssertion(error);
        if (!signal.aborted) await this.#backOff(error, failures++);
      }
    }
  }

  async #sleep(ms: number): Promise<void> {
    const rounds = this.#rounds;
    const mostMs = rounds.held.length > 0 || rounds.hasNeighbours ? LEASE_LOOK_MS : SLEEP_MAX_MS;
    await this.#sleeper.sleep(ms < Infinity ? Math.min(ms, mostMs) : ms);
    if (ms > mostMs) rounds.lookAtNeighbours();
  }

  async #backOff(error: unknown, failures: number): Promise<void> {
    const { context } = this.#setup.jobs;
    const { time } = context.parts;
    const { signal } = this.#stopped;
    if (!(error instanceof ClientError) || context.closing.aborted) throw error;
    if (isRetryable(error) || error instanceof AssertionFailedError) {
      if (this.#rounds.held.length === 0) await time.sleep(time.random() * CONFLICT_BACKOFF_MS, [signal]);
      return;
    }
    context.options.log.warn("a worker cannot update its queue", { message: error.message });
    await pauseAfter(failures, context, signal);
  }

  #begin(taken: readonly Claim[]): void {
    const { jobs, plan } = this.#setup;
    const { time } = jobs.context.parts;
    this.#cancelLeaseEnd?.();
    if (this.#rounds.held.length === 0) return;
    const endMs = this.#rounds.renewedAtMs + plan.leaseMs;
    this.#cancelLeaseEnd = atLeaseTime(time, endMs, () => this.#attempts.abort());
    // A handler may close its own worker, and then the remaining jobs must not start.
    for (const claim of taken) {
      if (this.#rounds.isClosing) claim.outcome = "handedBack";
      else this.#attempts.begin(claim);
    }
    this.#unswept += taken.length;
    if (this.#unswept >= SWEEP_JOBS && !this.#isSweeping) void this.#sweep();
  }

  /** Runs beside the rounds, because it takes long on a store that has just become the leader. */
  async #sweep(): Promise<void> {
    this.#unswept = 0;
    this.#isSweeping = true;
    // It only saves work, and the rounds report an outage.
    await this.#setup.jobs
      .sweep(this.#stopped.signal)
      .catch((error: unknown) => logAssertion(this.#setup.jobs.context.options.log, error));
    this.#isSweeping = false;
  }
}
