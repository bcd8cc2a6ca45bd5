/**
 * Shares a store's event loop between requests and jobs. A job is a chain of short synchronous steps. In one
 * turn, the steps of a lane run in the order of their arrival until its slice of time is spent. So jobs
 * alternate, and each of them ends. Without a waiting step, the scheduler has no timer.
 *
 * Bounded: each instance of a job has one step waiting, and its owner bounds the instances.
 */
import type { Clock, Logger, MetricsRegistry, Timers } from "../../base/index.js";
import { attempt, type MayBeCold, Miss } from "../../engine/index.js";
import { JobAccount, type JobName, LANES } from "./jobs.js";
import { ITEMS_MAX, JobSpeed, type Portion } from "./portion.js";

/** The slice of the foreground, and that of the background while no requests come. */
const SLICE_MS = 2;
/** The bounds of the background's slice while requests come. */
const SHORT_SLICE_MS = 0.5;
const LONG_SLICE_MS = 8;
/** While requests come, they get so many times the time of the background. */
const REST_PER_WORK = 3;
/** A step that has met a pause of the process must not stop all jobs for longer still. */
const REST_MAX_MS = REST_PER_WORK * LONG_SLICE_MS;
/** Timers cannot wait for less. A shorter rest is added to the next. */
const REST_MIN_MS = 1;
/** For so long after a request, another is expected. Rarer requests leave the loop idle, so jobs need not rest. */
const BUSY_MS = 10;
/** A step counts as this long if the clock stands still, as in the simulator. */
const UNMEASURED_STEP_MS = 0.5;

export interface SchedulerDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: MetricsRegistry;
  /** Calls back in the next turn of the event loop. Default: a timer without delay. */
  readonly nextTurn?: (next: () => void) => void;
  /** Calls back after a short rest, and keeps the process alive for whoever awaits the step. Default: `timers`. */
  readonly rest?: (next: () => void, ms: number) => void;
}

/** A step that reads the engine. */
export interface ReadStep<Found, Outcome = void> {
  readonly snapshot: MayBeCold;
  /** Opens its own iterators and changes nothing, because it runs again after a wait for the disk. */
  read(portion: Portion): Found;
  /** The entries to fetch after a seek that misses. Default: enough for further steps on this snapshot. */
  ahead?(portion: Portion): number;
  /** Runs once, in the step whose read has missed nothing. */
  use(found: Found): Outcome;
}

interface Step {
  readonly job: JobName;
  readonly run: (portion: Portion) => void;
}

class Lane {
  /** In the order of their arrival. */
  readonly steps = new Set<Step>();
  sliceMs = SLICE_MS;
  spentMs = 0;
  /** Whether its next slice is arranged, or one runs. */
  isAwake = false;
}

function rethrow(error: unknown): never {
  throw error;
}

function settling<In, Out>(
  run: (input: In) => Out,
  resolve: (outcome: Out) => void,
  reject: (error: unknown) => void,
): (input: In) => void {
  return (input) => {
    try {
      resolve(run(input));
    } catch (error) {
      reject(error);
    }
  };
}

export class JobScheduler {
  private readonly lanes = { foreground: new Lane(), background: new Lane() };
  private readonly speeds = new Map<JobName, JobSpeed>();
  private readonly account: JobAccount;
  private readonly nextTurn: (next: () => void) => void;
  private readonly rest: (next: () => void, ms: number) => void;
  private hasNewRequest = false;
  /** When a slice of the background last found that a request had come. */
  private requestSeenMs = Number.NEGATIVE_INFINITY;
  private lastWaitMs = 0;
  private restUntilMs = Number.NEGATIVE_INFINITY;

  /** `itemsMax` bounds the portions. The simulator lowers it, so that its small jobs have many steps. */
  constructor(
    private readonly deps: SchedulerDeps,
    private readonly itemsMax = ITEMS_MAX,
  ) {
    this.account = new JobAccount(deps.metrics, deps.logger);
    this.rest = deps.rest ?? ((next, ms) => void deps.timers.after(ms, next));
    this.nextTurn = deps.nextTurn ?? ((next) => void deps.timers.after(0, next));
  }

  /** Notes that the store serves a client. It is on the hot path, so it reads no clock. */
  onRequest(): void {
    this.hasNewRequest = true;
  }

  /** Returns whether no request has come for so long. It errs towards false while the background has no job. */
  isIdleFor(ms: number): boolean {
    return !this.hasNewRequest && this.deps.clock.monotonicMs() >= this.requestSeenMs + ms;
  }

  /** Runs a step, never from inside this call, and not before `delayMs`. Returns what cancels it. */
  schedule(job: JobName, run: (portion: Portion) => void, delayMs = 0): () => void {
    const lane = this.lanes[LANES[job]];
    const step = { job, run };
    const enqueue = (): void => {
      lane.steps.add(step);
      this.wake(lane);
    };
    const cancelDelay = delayMs > 0 ? this.deps.timers.after(delayMs, enqueue) : undefined;
    if (cancelDelay === undefined) enqueue();
    return () => {
      cancelDelay?.();
      lane.steps.delete(step);
    };
  }

  /** Runs a step, and settles with its outcome. Other steps may run before the caller goes on. */
  step<T>(job: JobName, run: (portion: Portion) => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.schedule(job, settling(run, resolve, reject));
    });
  }

  /**
   * As `schedule`, for a step that reads: it waits for the disk off the loop. `fail` gets what reading
   * throws; without it, that ends the store. Once the step is cancelled, its snapshot may be closed.
   */
  scheduleRead<Found>(
    job: JobName,
    step: ReadStep<Found>,
    fail: (error: unknown) => void = rethrow,
    delayMs = 0,
  ): () => void {
    let isCancelled = false;
    const resume = (next: () => void, restMs = 0): void => {
      if (restMs > 0) this.rest(() => resume(next), restMs);
      else if (!isCancelled) cancel = this.schedule(job, next);
    };
    const run = (portion: Portion): void => {
      let found: Found | Miss;
      try {
        // One more entry shows whether the range goes on.
        found = attempt(step.snapshot, () => step.read(portion), (step.ahead?.(portion) ?? ITEMS_MAX) + 1);
      } catch (error) {
        fail(error);
        return;
      }
      if (!(found instanceof Miss)) {
        step.use(found);
        return;
      }
      const missedMs = this.deps.clock.monotonicMs();
      found.fetch().then(
        () => resume(() => run(portion), this.restAfterFetch(missedMs)),
        (error: unknown) => resume(() => fail(error)),
      );
    };
    let cancel = this.schedule(job, run, delayMs);
    return () => {
      isCancelled = true;
      cancel();
    };
  }

  /** Runs a step that reads, and settles with its outcome. */
  read<Found, Outcome>(job: JobName, step: ReadStep<Found, Outcome>): Promise<Outcome> {
    return new Promise((resolve, reject) => {
      this.scheduleRead(job, { ...step, use: settling(step.use, resolve, reject) }, reject);
    });
  }

  /** Runs a step of the foreground inside this call, if this turn has time left. Returns whether it did. */
  runNow(job: JobName, run: (portion: Portion) => void): boolean {
    const lane = this.lanes.foreground;
    if (LANES[job] !== "foreground" || lane.spentMs >= lane.sliceMs) return false;
    // The next turn makes the slice whole again.
    this.wake(lane);
    this.runStep(lane, { job, run });
    return true;
  }

  /** Requests need the disk and its threads too, so while they come a job rests for as long as it has fetched. */
  private restAfterFetch(missedMs: number): number {
    const nowMs = this.deps.clock.monotonicMs();
    return nowMs < this.requestSeenMs + BUSY_MS ? Math.min(REST_MAX_MS, Math.floor(nowMs - missedMs)) : 0;
  }

  private wake(lane: Lane): void {
    if (lane.isAwake) return;
    lane.isAwake = true;
    if (lane === this.lanes.foreground) {
      this.nextTurn(() => this.runForeground());
      return;
    }
    const nowMs = this.deps.clock.monotonicMs();
    const restMs = this.restUntilMs - nowMs;
    if (restMs < REST_MIN_MS) this.nextTurn(() => this.runBackground(nowMs));
    else {
      // Timers fire before sockets are read, and the requests that wait there come first.
      this.rest(() => this.nextTurn(() => this.runBackground(nowMs + restMs)), restMs);
    }
  }

  private runForeground(): void {
    const lane = this.lanes.foreground;
    this.runSlice(lane);
    if (lane.spentMs > 0) this.wake(lane);
  }

  /** `dueMs` is when the slice could have begun, if the loop had had nothing else to do. */
  private runBackground(dueMs: number): void {
    const { clock } = this.deps;
    const lane = this.lanes.background;
    const startedMs = clock.monotonicMs();
    if (this.hasNewRequest) this.requestSeenMs = startedMs;
    this.hasNewRequest = false;
    const isBusy = startedMs < this.requestSeenMs + BUSY_MS;
    // When requests fill long turns, the slice grows with them. Otherwise GC would fall behind for ever.
    // A single long wait is more likely a pause of the process.
    const waitMs = Math.max(0, startedMs - dueMs);
    const shareMs = Math.min(LONG_SLICE_MS, Math.min(waitMs, this.lastWaitMs) / REST_PER_WORK);
    this.lastWaitMs = waitMs;
    lane.sliceMs = Math.max(shareMs, isBusy ? SHORT_SLICE_MS : SLICE_MS);
    this.runSlice(lane);
    const endedMs = clock.monotonicMs();
    const owedMs = Math.max(0, this.restUntilMs - dueMs);
    // The wait for this slice has been a rest already.
    const restMs = owedMs + REST_PER_WORK * (endedMs - startedMs - shareMs);
    this.restUntilMs = endedMs + (isBusy ? Math.min(REST_MAX_MS, restMs) : 0);
    if (lane.steps.size > 0) this.wake(lane);
  }

  private runSlice(lane: Lane): void {
    lane.spentMs = 0;
    try {
      for (const step of lane.steps) {
        lane.steps.delete(step);
        const stepMs = this.runStep(lane, step);
        // Another step like this one would overrun the slice.
        if (lane.spentMs + stepMs > lane.sliceMs) break;
      }
    } finally {
      lane.isAwake = false;
    }
  }

  /** Returns the time that counts for the step. */
  private runStep(lane: Lane, { job, run }: Step): number {
    const { clock } = this.deps;
    const speed = this.speeds.get(job) ?? new JobSpeed(this.itemsMax);
    this.speeds.set(job, speed);
    const portion = speed.portionFor(lane.sliceMs);
    const startedMs = clock.monotonicMs();
    run(portion);
    const spentMs = clock.monotonicMs() - startedMs;
    this.account.onStep(job, startedMs, spentMs);
    const countedMs = spentMs > 0 ? spentMs : UNMEASURED_STEP_MS;
    speed.onStep(portion, countedMs);
    lane.spentMs += countedMs;
    return countedMs;
  }
}
