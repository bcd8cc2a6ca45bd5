/**
 * Counters of scheduling as plain numbers; server/scheduling/metrics.ts gives them PD's names.
 * PURE. Keys are label values joined by "/".
 */
import { Tally } from "../../base/index.js";

/** Durations kept between two scrapes; further ones are not observed. */
const DURATIONS_MAX = 4096;

/** How long an operator took. */
export interface OperatorDuration {
  readonly desc: string;
  readonly ms: number;
}

export class ScheduleMetrics {
  /** desc/event */
  readonly operators = new Tally();
  /** desc/status of finished operators */
  readonly finishedOperators = new Tally();
  /** kind of step → orders sent */
  readonly steps = new Tally();
  /** checker/event */
  readonly checkers = new Tally();
  /** scheduler/event */
  readonly schedulers = new Tally();
  /** Durations of the operators that finished since the last `takeDurations`. */
  private durations: OperatorDuration[] = [];
  /** Milliseconds that the last patrol of all regions took. */
  patrolMs = 0;

  operator(desc: string, event: string): void {
    this.operators.add(`${desc}/${event}`);
  }

  finished(desc: string, status: string, tookMs: number): void {
    this.finishedOperators.add(`${desc}/${status}`);
    if (this.durations.length < DURATIONS_MAX) this.durations.push({ desc, ms: tookMs });
  }

  /** Returns the durations of the operators that finished since the last call. */
  takeDurations(): OperatorDuration[] {
    const taken = this.durations;
    this.durations = [];
    return taken;
  }

  step(kind: string): void {
    this.steps.add(kind);
  }

  checker(name: string, event: string): void {
    this.checkers.add(`${name}/${event}`);
  }

  scheduler(name: string, event: string): void {
    this.schedulers.add(`${name}/${event}`);
  }
}
