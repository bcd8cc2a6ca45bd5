/**
 * Finds the ailments of this store, at each of its beats. It asks PD for timestamps even while no request needs one:
 * that a store reports no ailment must prove that it could take over, also if it is idle.
 * Time is counted in beats, so a pause of this process is not held against PD.
 */

import { AILMENT, type Ailments } from "../liveness/ailments.js";
import type { PdPort } from "../types/pd_port.js";

/** PD is asked so many beats after its last answer, and at each beat after a failure. */
const REST_BEATS = 3;
/** PD has failed after so many beats without an answer. That leaves a request one liveness timeout. */
const SILENT_BEATS = 8;

export interface CheckupDeps {
  readonly pd: Pick<PdPort, "getTimestamps">;
  isDiskStalled(): boolean;
  isDiskFull(): boolean;
}

export class Checkup {
  private _ailments: Ailments = 0;
  private unansweredBeats = 0;
  private isAsking = false;

  constructor(private readonly deps: CheckupDeps) {}

  /** As of the last beat. */
  get ailments(): Ailments {
    return this._ailments;
  }

  tick(): void {
    if (++this.unansweredBeats >= REST_BEATS && !this.isAsking) void this.askPd();
    this._ailments =
      (this.deps.isDiskStalled() ? AILMENT.diskStalled : 0) |
      (this.deps.isDiskFull() ? AILMENT.diskFull : 0) |
      (this.unansweredBeats >= SILENT_BEATS ? AILMENT.noTimestamps : 0);
  }

  private async askPd(): Promise<void> {
    this.isAsking = true;
    const { ok } = await this.deps.pd.getTimestamps(1);
    this.isAsking = false;
    if (ok) this.unansweredBeats = 0;
  }
}
