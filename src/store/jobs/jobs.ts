/** The jobs that take time on a store's event loop, and the account of that time. */
import {
  type Counter,
  exponentialBuckets,
  type Histogram,
  type Logger,
  type MetricsRegistry,
} from "../../base/index.js";

/** The lane of each job. A client waits for a job in the foreground, so that never rests. */
export const LANES = {
  long_read: "foreground",
  long_list: "foreground",
  feed_resolve: "foreground",
  dead_spans: "foreground",
  backup: "background",
  delete_range: "background",
  feed_scan: "background",
  gc: "background",
  raft_log_gc: "background",
  region_properties: "background",
  resolved_ts: "background",
  snapshot_apply: "background",
  snapshot_receive: "background",
  snapshot_send: "background",
  space_survey: "background",
  split_check: "background",
  ttl_check: "background",
} as const;

export type JobName = keyof typeof LANES;

const LONG_STEP_MS = 50;
/** The log names a job at most once in this time. */
const LOG_INTERVAL_MS = 10_000;

export class JobAccount {
  private readonly seconds: Histogram;
  private readonly longTurns: Counter;
  private readonly quietUntilMs = new Map<JobName, number>();

  constructor(
    registry: MetricsRegistry,
    private readonly logger: Logger,
  ) {
    // Prometheus keeps the label "job" for the target of a scrape.
    this.seconds = registry.histogram({
      name: "rutile_job_step_duration_seconds",
      help: "Time for which one step of a job has held the event loop.",
      labelNames: ["type"],
      buckets: exponentialBuckets(0.000125, 2, 14),
    });
    this.longTurns = registry.counter({
      name: "rutile_long_turns_total",
      help: `Steps of jobs that have held the event loop for ${LONG_STEP_MS} ms or more.`,
      labelNames: ["type"],
    });
  }

  onStep(job: JobName, startedMs: number, spentMs: number): void {
    this.seconds.observe(spentMs / 1000, { type: job });
    if (spentMs < LONG_STEP_MS) return;
    this.longTurns.inc(1, { type: job });
    if (startedMs < (this.quietUntilMs.get(job) ?? startedMs)) return;
    this.quietUntilMs.set(job, startedMs + LOG_INTERVAL_MS);
    // This is no warning, because a machine that stalls has the same effect.
    this.logger.info("long turn", { job, takes_ms: Math.round(spentMs) });
  }
}
