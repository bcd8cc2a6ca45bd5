/** One worker: listens for bells, begins rounds when they are needed, and runs the handler on what they claim. */

import { errorMessage } from "../../base/index.js";
import { BYTES, type Coding, type Form } from "../coding.js";
import { ClientError } from "../errors.js";
import { atLeaseTime, LEASE_LOOK_MS, leaseTimeOf } from "../lease_time.js";
import { AssertionFailedError, isRetryable } from "../txn/errors.js";
import { WatchTooOldError } from "../watch/errors.js";
import { pauseAfter, tolerate } from "../watch/patience.js";
import { beginWatch } from "../watch/watch.js";
import type { Watches } from "../watch/watches.js";
import { type Jobs, jobLost } from "./jobs.js";
import { type Claim, Rounds, type WorkPlan } from "./rounds.js";
import type { JobHandler } from "./types.js";

/** Letters of an error's message that are stored. */
const ERROR_LENGTH_MAX = 2000;
/** A longer wait is cut into parts, since the own clock drifts from that of the cluster. */
const SLEEP_MAX_MS = 3_600_000;
/** A worker without jobs that has lost a race leaves the next ones to the winner for up to so long. */
const GIVE_WAY_MS = 50;
/** The jobs that a worker takes between two sweeps. */
const SWEEP_JOBS = 1024;

export interface WorkerSetup {
  readonly jobs: Jobs;
  readonly plan: WorkPlan;
  readonly decode: Coding<Form>["value"];
  readonly handler: JobHandler<unknown>;
}

export class OpenWorker {
  readonly closed: Promise<void>;
  readonly #setup: WorkerSetup;
  readonly #rounds: Rounds;
  readonly #running = new Map<Claim, AbortController>();
  readonly #stopped = new AbortController();
  #isListening = false;
  #isSweeping = false;
  #unswept = 0;
  #wake: (() => void) | undefined;
  #cancelAlarm: (() => void) | undefined;

  constructor(setup: WorkerSetup, watches: Watches) {
    this.#setup = setup;
    this.#rounds = new Rounds(setup.jobs, setup.plan);
    this.closed = Promise.race([this.#listen(watches), this.#work()]).finally(() => this.stop());
  }

  /** Lets the jobs that run end, and stores their outcomes. */
  close(): void {
    this.#rounds.isClosing = true;
    this.#wake?.();
  }

  /** Ends at once. The jobs that it holds come back when its lease ends. */
  stop(): void {
    this.#stopped.abort();
    this.#cancelAlarm?.();
    this.#abortRuns();
    this.#wake?.();
  }

  #abortRuns(): void {
    for (const [{ job }, run] of this.#running) run.abort(jobLost(job.id));
  }

  async #listen(watches: Watches): Promise<void> {
    const { context, layout } = this.#setup.jobs;
    const { signal } = this.#stopped;
    const ring = (place: Uint8Array): void => {
      this.#rounds.lookout.ring(place);
      this.#wake?.();
    };
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        const bells = beginWatch(watches, BYTES, [layout.bells, { signal }]);
        await bells.ready;
        this.#isListening = true;
        // Jobs may have come anywhere while nobody listened.
        ring(layout.waiting.start);
        for await (const { key } of bells) ring(layout.placeOf(key as Uint8Array));
      } catch (error) {
        if (signal.aborted) return;
        context.closing.throwIfAborted();
        if (!(error instanceof WatchTooOldError)) tolerate(error, context);
        await pauseAfter(failures, context, signal);
      }
    }
  }

  async #work(): Promise<void> {
    const { time } = this.#setup.jobs.context.parts;
    const { signal } = this.#stopped;
    const rounds = this.#rounds;
    for (let failures = 0; !signal.aborted; ) {
      const waitMs = this.#isListening ? rounds.nextAtMs - leaseTimeOf(time) : Infinity;
      if (waitMs === Infinity && rounds.isClosing) return;
      if (waitMs > 0) {
        await this.#sleep(waitMs);
        continue;
      }
      try {
        const taken = await rounds.run(signal);
        if (!signal.aborted) this.#begin(taken);
        failures = 0;
      } catch (error) {
        if (!signal.aborted) await this.#waitOut(error, failures++);
      }
    }
  }

  async #sleep(ms: number): Promise<void> {
    const { time } = this.#setup.jobs.context.parts;
    const mostMs = this.#rounds.held.length > 0 ? LEASE_LOOK_MS : SLEEP_MAX_MS;
    const cancel =
      ms < Infinity ? time.after(Math.min(ms, mostMs), () => this.#wake?.()) : undefined;
    await new Promise<void>((resolve) => (this.#wake = resolve));
    this.#wake = undefined;
    cancel?.();
  }

  async #waitOut(error: unknown, failures: number): Promise<void> {
    const { context } = this.#setup.jobs;
    const { time } = context.parts;
    const { signal } = this.#stopped;
    if (!(error instanceof ClientError) || context.closing.aborted) throw error;
    if (isRetryable(error) || error instanceof AssertionFailedError) {
      if (this.#rounds.held.length === 0) await time.sleep(time.random() * GIVE_WAY_MS, [signal]);
      return;
    }
    context.options.log.warn("a worker cannot update its queue", { message: error.message });
    // Otherwise close() would last as long as an outage.
    if (this.#rounds.isClosing && this.#running.size === 0 && failures > 0) this.stop();
    await pauseAfter(failures, context, signal);
  }

  #begin(taken: readonly Claim[]): void {
    const { jobs, plan } = this.#setup;
    const { time } = jobs.context.parts;
    this.#cancelAlarm?.();
    if (this.#rounds.held.length === 0) return;
    const endMs = this.#rounds.renewedAtMs + plan.leaseMs;
    this.#cancelAlarm = atLeaseTime(time, endMs, () => this.#abortRuns());
    for (const claim of taken) void this.#run(claim);
    this.#unswept += taken.length;
    if (this.#unswept >= SWEEP_JOBS && !this.#isSweeping) void this.#sweep();
  }

  /** Runs beside the rounds, because it takes long on a store that has just become the leader. */
  async #sweep(): Promise<void> {
    this.#unswept = 0;
    this.#isSweeping = true;
    // It only saves work, and the rounds report an outage.
    await this.#setup.jobs.sweep(this.#stopped.signal).catch(() => {});
    this.#isSweeping = false;
  }

  async #run(claim: Claim): Promise<void> {
    const { decode, handler, jobs } = this.#setup;
    const { options, parts } = jobs.context;
    const { attempts: attempt, bytes, id } = claim.job;
    const run = new AbortController();
    this.#running.set(claim, run);
    let isDecoded = false;
    try {
      const value = decode(bytes, parts.mode.toWire(claim.key), parts.mode);
      isDecoded = true;
      await handler({
        id,
        value,
        attempt,
        // Node makes a signal only when it is asked for, and most handlers never ask.
        get signal() {
          return run.signal;
        },
        finish: (txn) => jobs.finish(txn, claim.key, id),
      });
      claim.outcome = "done";
    } catch (error) {
      const message = messageOf(error);
      claim.outcome = { error: message, isFinal: !isDecoded };
      options.log.warn("a job has thrown", { id, attempt, message });
    } finally {
      this.#running.delete(claim);
      this.#wake?.();
    }
  }
}

/** A handler can throw anything, even what refuses to become a text. */
function messageOf(error: unknown): string {
  try {
    return errorMessage(error).slice(0, ERROR_LENGTH_MAX);
  } catch {
    return "an error without a message";
  }
}
