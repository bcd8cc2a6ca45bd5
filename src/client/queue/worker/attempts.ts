/** Runs a worker's handler, once for each attempt at a job, with its async context, its signal and its time limit. */
import { AsyncResource } from "node:async_hooks";
import { types } from "node:util";
import { logAssertion } from "../../../base/index.js";
import type { Coding, Form } from "../../coding.js";
import { ClientError } from "../../errors.js";
import { type Jobs, jobLost } from "../jobs.js";
import type { StoredJob } from "../layout.js";
import type { Job, JobHandler, JobOrigin } from "../types.js";
import { failureOf, UnrecoverableError } from "./failure.js";
import type { Claim, Outcome, WorkPlan } from "./rounds.js";

export interface WorkerSetup {
  readonly jobs: Jobs;
  readonly plan: WorkPlan;
  readonly decode: Coding<Form>["value"];
  readonly handler: JobHandler<unknown>;
}

interface RunningAttempt {
  readonly controller: AbortController;
  readonly cancelLimit: (() => void) | undefined;
}

const RESOURCE_TYPE = "RutileJob";
/** How far PD's clock may be ahead of this machine's. A larger lead means that one of them is wrong. */
const LEAD_MAX_MS = 5000;

export function originOf({ key, priority, schedule, scheduledMs }: StoredJob): JobOrigin {
  const at = schedule === undefined ? undefined : { name: schedule, at: new Date(scheduledMs ?? 0) };
  return { ...(key !== undefined && { key }), ...(priority && { priority }), ...(at && { schedule: at }) };
}

export class HandlerAttempts {
  readonly #setup: WorkerSetup;
  readonly #onEnd: () => void;
  /** The stores of AsyncLocalStorage at the call of work(). */
  readonly #origin = new AsyncResource(RESOURCE_TYPE);
  readonly #open = new Map<Claim, RunningAttempt>();
  #isRecalled = false;

  /** `onEnd` is called when a claim has got its outcome. */
  constructor(setup: WorkerSetup, onEnd: () => void) {
    this.#setup = setup;
    this.#onEnd = onEnd;
  }

  get size(): number {
    return this.#open.size;
  }

  begin(claim: Claim): void {
    const { jobs, plan } = this.#setup;
    const controller = new AbortController();
    const onLimit = (): void => this.#timeOut(claim, controller);
    const earlyMs = this.#earlyMs(claim);
    const hasLimit = plan.jobTimeoutMs < Infinity;
    const cancelLimit = hasLimit
      ? jobs.context.parts.time.after(earlyMs + plan.jobTimeoutMs, onLimit, true)
      : undefined;
    this.#open.set(claim, { controller, cancelLimit });
    // enterWith() changes the resource in which it is called, so each attempt needs its own.
    this.#origin.runInAsyncScope(() =>
      new AsyncResource(RESOURCE_TYPE).runInAsyncScope(() => void this.#run(claim, controller, earlyMs)),
    );
  }

  /** Aborts the handlers' signals, because other workers may now run their jobs. */
  abort(): void {
    for (const [{ job }, { controller }] of this.#open) controller.abort(jobLost(job.id));
  }

  /**
   * Like abort(), and each job is requeued however its handler ends, because the handler may have returned half-way.
   */
  recall(): void {
    this.#isRecalled = true;
    this.abort();
  }

  /** PD's time says that the job is due. Returns how long to wait until the wall clock agrees. */
  #earlyMs({ delayMs, dueMs, job: { scheduledMs, atMs = scheduledMs } }: Claim): number {
    if (atMs === undefined && delayMs === 0) return 0;
    const wallMs = this.#setup.jobs.context.parts.time.wallMs?.() ?? Infinity;
    const leadTo = (ms = 0): number => (ms - wallMs <= LEAD_MAX_MS ? ms - wallMs : 0);
    const leadMs = Math.max(leadTo(atMs), Math.min(leadTo(dueMs), delayMs));
    // A timer may fire a millisecond early.
    return leadMs > 0 ? leadMs + 1 : 0;
  }

  async #run(claim: Claim, controller: AbortController, earlyMs: number): Promise<void> {
    const { decode, handler, jobs } = this.#setup;
    const { mode, time } = jobs.context.parts;
    if (earlyMs > 0) {
      await time.sleep(earlyMs, [controller.signal]);
      if (controller.signal.aborted) return this.#end(claim, "handedBack");
    }
    const { attempts: attempt, bytes, id } = claim.job;
    let isDecoded = false;
    try {
      const job: Job<unknown> = {
        id,
        value: decode(bytes, mode.toWire(claim.key), mode),
        attempt,
        // Node creates the signal lazily, and most handlers never use it.
        get signal() {
          return controller.signal;
        },
        finish: (txn) => jobs.finish(txn, claim.key, claim.job),
      };
      isDecoded = true;
      await handler(Object.assign(job, originOf(claim.job)));
      this.#end(claim, "done");
    } catch (error) {
      logAssertion(this.#setup.jobs.context.options.log, error);
      this.#fail(claim, error, !isDecoded || isUnrecoverable(error));
    }
  }

  /** The handler may continue, but nothing waits for it. */
  #timeOut(claim: Claim, controller: AbortController): void {
    const text = `the job has run for longer than jobTimeoutMs (${this.#setup.plan.jobTimeoutMs})`;
    const remedy = "Raise jobTimeoutMs, or make the job smaller.";
    const error = new ClientError("RUTILE:Client:Timeout", text, { remedy });
    this.#fail(claim, error, false);
    controller.abort(error);
  }

  #fail(claim: Claim, thrown: unknown, isFinal: boolean): void {
    const failure = failureOf(thrown);
    this.#end(claim, { failure, isFinal });
    if (typeof claim.outcome !== "object" || claim.outcome.failure !== failure) return;
    const { attempts: attempt, id } = claim.job;
    const { error: message, stack } = failure;
    this.#setup.jobs.context.options.log.warn("a job handler threw an error", {
      id,
      attempt,
      message,
      stack,
    });
  }

  /** The first outcome counts. */
  #end(claim: Claim, outcome: Outcome): void {
    this.#open.get(claim)?.cancelLimit?.();
    if (!this.#open.delete(claim)) return;
    claim.outcome = this.#isRecalled ? "handedBack" : outcome;
    this.#onEnd();
  }
}

/** `instanceof` throws on a revoked proxy. */
function isUnrecoverable(thrown: unknown): boolean {
  return types.isNativeError(thrown) && thrown instanceof UnrecoverableError;
}
