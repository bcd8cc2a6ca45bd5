/**
 * GC and the TTL pass in a program that may end before their timers fire. If they are overdue, they begin shortly
 * after the directory is open, or else when it closes. A pass that the close cuts short goes on at the next opening.
 */
import { rethrowAssertion } from "../../base/index.js";
import { startTimer, type Timer } from "../../base/timers/index.js";
import type { Environment } from "./environment.js";

/** Leaves the start to the program, and lets it resume its watches before GC passes their checkpoints. */
const DELAY_MS = 1000;
const CLOSE_WAIT_MAX_MS = 2000;

export interface Duties {
  /** Moves the GC safe point, if that is due. */
  advanceSafePoint(): Promise<void>;
  /** Runs the store's passes that are due. */
  runPasses(): Promise<void>;
}

async function waitAtMost(ms: number, work: Promise<void>): Promise<void> {
  let timer: Timer | undefined;
  const late = new Promise<void>((resolve) => {
    timer = startTimer(resolve, ms);
  });
  await Promise.race([work, late]).finally(() => timer?.stop());
}

export class OverdueDuties {
  private readonly openedMs: number;
  private timer: Timer | undefined;

  constructor(
    private readonly duties: Duties,
    private readonly env: Pick<Environment, "clock" | "logger" | "signal">,
  ) {
    this.openedMs = env.clock.monotonicMs();
  }

  runSoon(): void {
    const run = (): void => void this.run("advanceSafePoint").then(() => this.run("runPasses"));
    this.timer = startTimer(run, DELAY_MS);
    this.timer.unref();
  }

  /** The passes get no more time than the program has had to make garbage, so a short program stays short. */
  async runBeforeClose(): Promise<void> {
    this.timer?.stop();
    const { clock } = this.env;
    const closedMs = clock.monotonicMs();
    await waitAtMost(CLOSE_WAIT_MAX_MS, this.run("advanceSafePoint"));
    const nowMs = clock.monotonicMs();
    const leftMs = Math.min(nowMs - this.openedMs, closedMs + CLOSE_WAIT_MAX_MS - nowMs);
    if (leftMs > 0) await waitAtMost(leftMs, this.run("runPasses"));
  }

  private async run(duty: keyof Duties): Promise<void> {
    const { logger, signal } = this.env;
    try {
      if (!signal.aborted) await this.duties[duty]();
    } catch (error) {
      rethrowAssertion(error);
      logger.error("an overdue duty failed", { duty }, error);
    }
  }
}
