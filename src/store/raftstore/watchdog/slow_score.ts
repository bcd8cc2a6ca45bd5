/**
 * How slow a disk is, from 1 to 100. A round of inspections of which a tenth were late doubles the
 * score; it sinks with the time in which none is. PURE. Source: tikv health_controller/src/slow_score.rs.
 */

const WELL = 1;
const SLOWEST = 100;
const ROUND_INSPECTIONS = 30;
const LATE_TO_DOUBLE = 3;
/** The time in which the score sinks all the way. */
const RECOVERY_MS = 300_000;

export class SlowScore {
  private score = WELL;
  private inspections = 0;
  private late = 0;
  private wasLate = false;

  /** A whole number, as PD and clients take it. */
  get value(): number {
    return Math.floor(this.score);
  }

  /** A round begins with a late inspection, so a disk that is well needs only few. */
  get isInRound(): boolean {
    return this.inspections > 0 || this.wasLate;
  }

  record(isLate: boolean): void {
    this.wasLate = isLate;
    if (isLate) this.late++;
    if (this.late === 0 || ++this.inspections < ROUND_INSPECTIONS) return;
    this.score = Math.min(SLOWEST, this.score * (1 + Math.min(1, this.late / LATE_TO_DOUBLE)));
    this.inspections = 0;
    this.late = 0;
  }

  /** Lets time pass. */
  recover(ms: number): void {
    if (!this.isInRound) this.score = Math.max(WELL, this.score - (SLOWEST * ms) / RECOVERY_MS);
  }
}
