/** Bugs of waiting. With most of them, every answer is still right. */
import type { Bug } from "../bugs/bug.js";

const RETRIES = "src/client/txn/retry/retries.ts";
const PESSIMISTIC = "src/client/txn/pessimistic.ts";

const BUGS: readonly Omit<Bug, "workload">[] = [
  {
    name: "waits_failed_commit_keeps_locks",
    what: "a commit that has failed leaves its prewritten locks to their TTL",
    file: "src/client/txn/commit/two_phase.ts",
    edits: [{ find: "() => rollBack(input, locks, context)", replace: "async () => {}" }],
  },
  {
    name: "waits_readers_in_single_file",
    what: "a retry locks the keys that it only reads exclusively",
    file: RETRIES,
    edits: [{ find: 'isCutShort ? "exclusive" : "shared"', replace: '"exclusive"' }],
  },
  {
    name: "waits_retry_without_heartbeat",
    what: "the locks of a retry expire while its function runs",
    file: PESSIMISTIC,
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
    file: PESSIMISTIC,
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
    file: RETRIES,
    edits: [{ find: "choice.add(this.#lost, how);", replace: "return choice;" }],
  },
];

export const WAIT_BUGS: readonly Bug[] = BUGS.map((bug) => ({ ...bug, workload: "waits" }));
