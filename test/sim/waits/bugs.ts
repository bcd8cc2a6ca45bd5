/** Bugs of waiting and of retries. With most of them, every answer is still right. */
import type { Bug } from "../bugs/bug.js";

const RETRIES = "src/client/txn/retry/retries.ts";
const KEY_CHOICE = "src/client/txn/retry/key_choice.ts";

const BUGS: readonly Omit<Bug, "workload">[] = [
  {
    name: "waits_failed_commit_keeps_locks",
    what: "a commit that has failed leaves its prewritten locks to their TTL",
    file: "src/client/txn/commit/two_phase.ts",
    edits: [{ find: "() => rollBack(input, locks, context)", replace: "async () => {}" }],
  },
  {
    name: "waits_report_delays_writers",
    what: "the retry of a slow function locks the keys that it only reads",
    file: KEY_CHOICE,
    edits: [{ find: "lost = last.isShort", replace: "lost = true" }],
  },
  {
    name: "waits_retry_without_heartbeat",
    what: "the locks of a retry expire while its function runs",
    file: "src/client/txn/pessimistic/locks.ts",
    edits: [{ find: "this.#heartbeat.start(primary);", replace: "" }],
  },
  {
    name: "waits_retry_without_deadline",
    what: "the wait between two runs ignores timeoutMs",
    file: RETRIES,
    edits: [
      {
        find: "context.newOp(options)",
        replace: "context.newOp({ ...options, timeoutMs: Infinity })",
      },
    ],
  },
  {
    name: "waits_abandoned_lock_stays",
    what: "a lock that the store grants after its caller has given up is not released",
    file: "src/client/txn/pessimistic/requests.ts",
    edits: [
      {
        find: "const released = sent.then(async () => ",
        replace: "const released = sent.then(async () => false && ",
      },
    ],
  },
  {
    name: "waits_reader_starves",
    what: "no run locks the keys that it only reads",
    file: KEY_CHOICE,
    edits: [{ find: "lost = last.isShort", replace: "lost = false" }],
  },
];

const RETRY_BUGS: readonly Omit<Bug, "workload">[] = [
  {
    name: "retries_commit_passes_fence",
    what: "a retry's commit in one phase skips the seek on its unlocked keys, and so misses a fence",
    file: "src/store/txn/kernel/writer.ts",
    edits: [{ find: "&& !hasNoNewerRecords(", replace: "&& !tryOnePc && !hasNoNewerRecords(" }],
  },
  {
    name: "retries_gc_tears_commit",
    what: "the answer about a pessimistic lock also removes the prewritten locks of its transaction",
    file: "src/client/txn/lock/resolver.ts",
    edits: [
      { find: "{lock.isPessimistic}", replace: "{0}" },
      {
        find: "return this.#unlock(locks, op);",
        replace:
          "await this.#unlock(locks, op); locks = locks.filter((it) => !it.isPessimistic); if (!locks[0]) return;",
      },
    ],
  },
  {
    name: "retries_expire_restores_key",
    what: "a key that a retry has locked in advance is read at the time of that lock",
    file: "src/client/txn/pessimistic/locked_keys.ts",
    edits: [{ find: "await this.locks.renew(op);", replace: ";" }],
  },
  {
    name: "retries_lease_never_ends",
    what: "a retry keeps its locks while its function's call follows a batch that waits for them",
    file: RETRIES,
    edits: [{ find: "attempt.endLease();", replace: ";" }],
  },
  {
    name: "retries_blocked_function_starves",
    what: "the locks of every retry expire while its function blocks the event loop",
    file: RETRIES,
    edits: [{ find: "last.isFirst ? 0 : this.#leaseMs", replace: "0" }],
  },
];

export const WAIT_BUGS: readonly Bug[] = [
  ...BUGS.map((bug): Bug => ({ ...bug, workload: "waits" })),
  ...RETRY_BUGS.map((bug): Bug => ({ ...bug, workload: "retries" })),
];
