/** Writes down the phases of a call while a program makes it. */
import { errorMessage } from "../../../src/base/index.js";
import { ClientError } from "../../../src/client/index.js";
import type { Call, Keys, Limits, Phase } from "./history.js";

/** Stands for all keys of the queue. */
export const QUEUE = "queue";

export interface Clocks {
  nowUs(): number;
  /** A lower bound of PD's time. */
  pdMs(): number;
}

/** Returns the last part of the code of an error. Any other error is a fault of the run, and is thrown. */
function nameOf(error: unknown): string {
  if (!(error instanceof ClientError)) throw error;
  return error.code.slice(error.code.lastIndexOf(":") + 1);
}

export class Recorder {
  readonly call: Call;
  /** What the call may hold from now on. */
  holds: Keys = {};
  /** For how long its keys may stay taken if its client dies now; by default, as for any commit. */
  deadHoldMs: number | undefined;
  addsJob = false;
  private lastError: unknown;

  constructor(
    name: string,
    label: string,
    readonly clocks: Clocks,
    mayConflict = false,
  ) {
    const lists = { phases: [], runs: [], checked: [], gotten: [], writes: [] };
    this.call = { name, label, mayConflict, effect: "unknown", endClockMs: 0, ...lists };
  }

  get phase(): Phase | undefined {
    return this.call.phases.at(-1);
  }

  /** Ends the present phase, and begins the next. */
  enter(kind: Phase["kind"], label: string, wants: Keys = {}, limits?: Limits): Phase {
    const fromUs = this.closePhase();
    const phase = { kind, label, fromUs, toUs: Infinity, wants, holds: this.holds, limits };
    this.call.phases.push(phase);
    return phase;
  }

  /** Notes an error at the phase that has thrown it first. */
  onError(error: unknown): void {
    if (error === this.lastError) return;
    this.lastError = error;
    Object.assign(this.phase as Phase, { error: nameOf(error), message: errorMessage(error) });
  }

  end(effect: Call["effect"]): void {
    this.closePhase();
    this.call.effect = effect;
    this.call.endClockMs = this.clocks.pdMs();
  }

  /** Ends the call with an error. */
  fail(error: unknown): void {
    this.onError(error);
    this.end(nameOf(error) === "CommitUndetermined" ? "unknown" : "none");
  }

  /** Its client has died. What it has asked for may stay taken for `holdMs`. */
  die(holdMs: number): void {
    const { wants = {} } = this.phase ?? {};
    // The worker reads the whole queue, and so waits for a dead commit that adds a job.
    const left = this.addsJob ? { ...wants, write: [...(wants.write ?? []), QUEUE] } : wants;
    const phase = this.enter("dead", "its client is dead", left);
    phase.toUs = phase.fromUs + 1000 * holdMs;
  }

  private closePhase(): number {
    const nowUs = this.clocks.nowUs();
    if (this.phase?.toUs === Infinity) this.phase.toUs = nowUs;
    return nowUs;
  }
}
