/**
 * Orders jobs on ranges of data. A few jobs run at a time, but a job starts only after all earlier
 * jobs on the same keys have finished. So a deletion requested before a snapshot arrived cannot
 * delete the snapshot's data.
 */
import { assert } from "../../../base/index.js";
import { type KeySpan, spansOverlap } from "../../../format/region/index.js";

interface Job {
  readonly spans: readonly KeySpan[];
  readonly run: (done: () => void) => void;
  running: boolean;
}

/**
 * The queue is bounded, because a region has at most one application and one deletion at a time.
 */
export class RangeJobs {
  private readonly jobs: Job[] = [];
  private running = 0;

  constructor(private readonly concurrencyMax: number) {
    assert(concurrencyMax > 0, "at least one job can run");
  }

  /** Jobs that run or wait. */
  get size(): number {
    return this.jobs.length;
  }

  /**
   * Calls `run` when no earlier job is in its way, perhaps immediately. `run` must call `done`
   * once.
   */
  add(spans: readonly KeySpan[], run: (done: () => void) => void): void {
    this.jobs.push({ spans, run, running: false });
    this.start();
  }

  private start(): void {
    for (let i = 0; i < this.jobs.length && this.running < this.concurrencyMax; i++) {
      const job = this.jobs[i] as Job;
      if (job.running || this.isBlocked(job, i)) continue;
      job.running = true;
      this.running++;
      job.run(() => this.finish(job));
    }
  }

  private finish(job: Job): void {
    const at = this.jobs.indexOf(job);
    assert(at >= 0, "a job ends once");
    assert(!this.isBlocked(job, at), "jobs on the same keys end in their order");
    this.jobs.splice(at, 1);
    this.running--;
    this.start();
  }

  private isBlocked(job: Job, place: number): boolean {
    for (let i = 0; i < place; i++) {
      const before = this.jobs[i] as Job;
      if (before.spans.some((a) => job.spans.some((b) => spansOverlap(a, b)))) return true;
    }
    return false;
  }
}
