/** Bugs of queues. */
import type { Bug } from "../bugs/bug.js";

export const QUEUE_BUGS: readonly Bug[] = [
  {
    name: "queue_misses_late_commits",
    what: "a notification wakes a worker, but does not lower the key at which its scans begin",
    file: "src/client/queue/worker/job_selector.ts",
    edits: [{ find: "this.#floor = lower(this.#floor, this.#notified);", replace: "" }],
    workload: "queues",
  },
  {
    name: "queue_finishes_lost_job",
    what: "finish() does not check that the run still has its job",
    file: "src/client/queue/jobs.ts",
    edits: [{ find: "held === undefined", replace: "false" }],
    workload: "queues",
  },
  {
    name: "queue_forgets_doubtful_claims",
    what: "a worker takes a claim with an unknown outcome for rolled back",
    file: "src/client/queue/worker/rounds.ts",
    edits: [
      {
        find: "instanceof CommitUndeterminedError ? taken",
        replace: "instanceof CommitUndeterminedError ? []",
      },
    ],
    workload: "queues",
  },
  {
    name: "queue_retries_lost_job",
    what: "a worker puts a job back that it no longer has",
    file: "src/client/queue/worker/rounds.ts",
    edits: [{ find: "await this.#stillHeld(txn, open)", replace: "open" }],
    workload: "queues",
  },
  {
    name: "queue_claims_taken_job",
    what: "a worker claims a job that it has read ahead without a check that it still waits",
    file: "src/client/queue/worker/rounds.ts",
    edits: [{ find: "writes.take(", replace: "writes.delete(" }],
    workload: "queues",
  },
  {
    name: "queue_key_has_two_jobs",
    what: "an add that replaces leaves the old job waiting",
    file: "src/client/queue/changes.ts",
    edits: [{ find: "finder.take({ key })", replace: "finder.find({ key })" }],
    workload: "queues",
  },
  {
    name: "queue_time_has_two_jobs",
    what: "a worker that was slower than another adds the job of a schedule's next time at once",
    file: "src/client/queue/schedules.ts",
    edits: [{ find: "scheduledMs > this.#nowMs", replace: "false" }],
    workload: "queues",
  },
  {
    name: "queue_delay_from_start",
    what: "a delay counts from the start of the caller's transaction",
    file: "src/client/queue/changes.ts",
    edits: [{ find: "scope.txn !== undefined && delayMs > 0", replace: "false" }],
    workload: "queues",
  },
  {
    name: "queue_repeats_poison",
    what: "a job whose worker has died comes back however many attempts it has had",
    file: "src/client/queue/jobs.ts",
    edits: [{ find: "job.attempts >= attemptsMax", replace: "false" }],
    workload: "queues",
  },
  {
    name: "queue_stalls_on_held_key",
    what: "a worker repeats its whole round while a transaction holds the key of one job",
    file: "src/client/queue/worker/rounds.ts",
    edits: [{ find: "this.#setAside(error, taken)", replace: "false" }],
    workload: "queues",
  },
];
