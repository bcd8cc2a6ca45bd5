/**
 * The ordered stop of a process. What was started last stops first, all within one grace period.
 * The first SIGTERM or SIGINT starts the stop, and a later request exits at once.
 *
 * Invariant: what was added is stopped, even if it was started during or after the stop, so a start
 * that is still running then leaves nothing open.
 */
import type { Logger } from "../../base/index.js";
import { onStopSignals } from "../../base/os/index.js";
import { startTimer, type Timer } from "../../base/timers/index.js";

interface Step {
  readonly name: string;
  readonly stop: () => Promise<void>;
}

/** Exit codes of a process that was ended by a signal, as shells report them. */
const SIGNAL_EXIT: Readonly<Record<string, number>> = { SIGINT: 130, SIGTERM: 143 };

export class Shutdown {
  private readonly steps: Step[] = [];
  private readonly logger: Logger;
  private readonly graceMs: number;
  private readonly stopping = new AbortController();
  private running: Promise<boolean> | undefined;
  private isOver = false;

  /** `graceMs` = how long all steps together may take. */
  constructor(logger: Logger, graceMs: number) {
    this.logger = logger;
    this.graceMs = graceMs;
  }

  /** Aborted when the stop begins. */
  get signal(): AbortSignal {
    return this.stopping.signal;
  }

  /**
   * Adds a step that will run before all steps added earlier. If the stop is over already, runs the
   * step at once and throws the signal's reason, so that the caller starts nothing else.
   */
  add(name: string, stop: () => Promise<void>): void {
    if (this.isOver) {
      void this.runStep({ name, stop });
      throw this.signal.reason;
    }
    this.steps.push({ name, stop });
  }

  /** Whether the stop has begun; it may be over already. */
  get isRunning(): boolean {
    return this.signal.aborted;
  }

  /** Runs the steps once; returns whether all of them succeeded in time. */
  run(): Promise<boolean> {
    this.stopping.abort(new Error("the process is stopping"));
    this.running ??= this.runSteps();
    return this.running;
  }

  /** Returns whether the step succeeded. */
  private async runStep({ name, stop }: Step): Promise<boolean> {
    try {
      await stop();
      return true;
    } catch (error) {
      // Assertions: the error is logged, and the stop fails.
      this.logger.error("stop step failed", { step: name }, error);
      return false;
    }
  }

  private async runSteps(): Promise<boolean> {
    let current = "";
    let timer: Timer | undefined;
    const deadline = new Promise<"late">((resolve) => {
      timer = startTimer(() => resolve("late"), this.graceMs);
    });
    const work = async (): Promise<boolean> => {
      let clean = true;
      for (let step = this.steps.pop(); step !== undefined; step = this.steps.pop()) {
        current = step.name;
        clean = (await this.runStep(step)) && clean;
      }
      this.isOver = true;
      return clean;
    };
    const outcome = await Promise.race([work(), deadline]);
    timer?.stop();
    if (outcome !== "late") return outcome;
    this.logger.error("stop took too long", { step: current, grace_ms: this.graceMs });
    return false;
  }
}

/**
 * Handles SIGTERM and SIGINT until the process ends: the first request runs `shutdown` and exits 0 (1
 * if a step failed or was late), the next one exits at once. Returns a function that stops in the
 * same way, and does not count as a request.
 */
export function handleSignals(shutdown: Shutdown, logger: Logger): () => void {
  let isStopping = false;
  const stop = (signal?: NodeJS.Signals): void => {
    if (isStopping) return;
    isStopping = true;
    logger.info("stopping", { signal });
    void shutdown.run().then((clean) => {
      logger.info("stopped", { clean });
      process.exit(clean ? 0 : 1);
    });
  };
  onStopSignals(stop, (signal) => {
    logger.warn("second signal, exiting at once", { signal });
    process.exit(SIGNAL_EXIT[signal] ?? 1);
  });
  return stop;
}
