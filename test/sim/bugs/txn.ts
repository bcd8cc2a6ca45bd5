/** Bugs of transactions; the workload of transactions looks for them. */
import type { Bug } from "./bug.js";

export const TXN_BUGS: readonly Bug[] = [
  {
    name: "read_ignores_locks",
    what: "a read passes the locks of others",
    file: "src/store/mvcc/lock_check.ts",
    workload: "txn",
    edits: [{ find: "if (lock.startTs > ts)", replace: "if (lock.startTs > 0n)" }],
  },
  {
    name: "max_ts_ahead_of_pd",
    what: "a read raises max_ts up to max-drift ahead of PD, and commits follow it into the future",
    file: "src/store/storage/txn/max_ts.ts",
    workload: "txn",
    edits: [
      { find: "estimate(ESTIMATE_SLACK_MS)", replace: "estimate(this.options.maxTsDriftMs)" },
      { find: "Manager.noteIssued(ts)", replace: "Manager.noteIssued(TS_MAX)" },
    ],
  },
  {
    name: "max_ts_estimate_trusted",
    what: "a commit relies on the estimate of PD's clock, and lands some milliseconds in the future",
    file: "src/store/storage/txn/max_ts.ts",
    workload: "txn",
    edits: [{ find: "Manager.noteIssued(ts)", replace: "Manager.noteIssued(TS_MAX)" }],
  },
  {
    name: "max_ts_not_raised",
    what: "a read does not raise max_ts: async commit and 1PC commit below it",
    file: "src/store/storage/txn/max_ts.ts",
    workload: "txn",
    quiet: ["src/store/storage/read/prepare.ts"],
    edits: [
      {
        find: "return false;\n        this.deps.concurrencyManager.updateMaxTs(ts);",
        replace: "return false;",
      },
    ],
  },
  {
    name: "memory_locks_not_checked",
    what: "a read does not look at the locks in memory",
    file: "src/store/storage/read/prepare.ts",
    workload: "txn",
    edits: [
      {
        find: "if (concurrencyManager.size === 0)",
        replace: "if (concurrencyManager.size >= 0)",
      },
    ],
  },
  {
    name: "max_ts_of_leader_not_synced",
    what: "a new leader takes its max_ts for complete without asking PD",
    file: "src/store/storage/txn/max_ts.ts",
    workload: "txn",
    edits: [
      {
        find: "version: region.version, synced: false, asked: false };",
        replace: "version: region.version, synced: true, asked: true };\n        return true;",
      },
      { find: "            return known.synced;", replace: "            return true;" },
    ],
  },
  {
    name: "min_commit_ts_ignored",
    what: "a transaction commits below what a reader has pushed it to",
    file: "src/store/txn/actions/commit.ts",
    workload: "txn",
    edits: [{ find: "if (commitTs < minCommitTs)", replace: "if (commitTs < 0n)" }],
  },
  {
    name: "push_not_written",
    what: "a reader is told that min_commit_ts was pushed, and it was not",
    file: "src/store/txn/actions/check_txn_status.ts",
    workload: "txn",
    edits: [{ find: "txn.putLock(key, pushed);", replace: "" }],
  },
  {
    name: "conflict_not_checked",
    what: "an optimistic prewrite does not notice newer versions",
    file: "src/store/txn/actions/constraint.ts",
    workload: "txn",
    edits: [
      {
        find: "if (reason !== undefined && commitTs > props.startTs)",
        replace: "if (reason !== undefined && commitTs < 0n)",
      },
    ],
  },
  {
    name: "async_commit_expires",
    what: "the primary of an async commit is rolled back by its TTL alone",
    file: "src/store/txn/actions/check_txn_status.ts",
    workload: "txn",
    edits: [
      {
        find: "if (lock.useAsyncCommit && !request.forceSyncCommit)",
        replace: "if (lock.useAsyncCommit && request.forceSyncCommit)",
      },
    ],
  },
  {
    name: "missing_secondary_not_rolled_back",
    what: "a secondary that is not there is called rolled back, and may still be prewritten",
    file: "src/store/txn/commands/check_secondary_locks.ts",
    workload: "txn",
    edits: [{ find: "if (rollback !== undefined)", replace: "if (rollback === null)" }],
  },
  {
    name: "memory_lock_not_published",
    what: "locks of async commit and 1PC are not shown while they are written",
    file: "src/store/txn/actions/prewrite_txn.ts",
    workload: "txn",
    edits: [{ find: "guard.publish(lock);", replace: "" }],
  },
  {
    name: "kernel_locks_not_published",
    what: "the same, where a kernel has run the prewrite",
    file: "src/store/txn/kernel/writer.ts",
    workload: "txn",
    edits: [{ find: "guards = tryOnePc || useAsyncCommit", replace: "guards = false" }],
  },
  {
    name: "kernel_gets_no_versions",
    what: "a kernel prewrites without the newest versions of the keys",
    file: "src/store/txn/kernel/writer.ts",
    workload: "txn",
    edits: [{ find: "reader.newest(seeker, context.writtenBelow?.(startTs))", replace: "NO_TABLE" }],
  },
  {
    name: "one_pc_below_reads",
    what: "1PC and async commit leave max_ts out of min_commit_ts",
    file: "src/store/txn/actions/prewrite_txn.ts",
    workload: "txn",
    edits: [{ find: "maxTs > startTs ? maxTs : startTs", replace: "startTs" }],
  },
  {
    name: "latches_not_held",
    what: "commands on one key run beside each other",
    file: "src/store/storage/txn/latches.ts",
    workload: "txn",
    quiet: ["src/store/txn/concurrency_manager.ts", "src/store/mvcc/rollback.ts"],
    edits: [
      {
        find: "this.advance(this.nextCommand++, { request: latchRequest(keys), run });",
        replace: "run(() => undefined);",
      },
    ],
  },
  {
    name: "kept_locks_behind_prewrites",
    what: "locks kept in memory are written behind prewrites of the same turn that replace them",
    file: "src/store/raftstore/fsm/propose.ts",
    workload: "txn",
    edits: [
      {
        find: "proposeWrites(peer, ctx);\n    if (peer.isLeader && GIVES_UP",
        replace: "if (peer.isLeader && GIVES_UP",
      },
    ],
  },
  {
    name: "rolled_back_commits",
    what: "a prewrite that comes after its rollback is taken",
    file: "src/store/txn/actions/constraint.ts",
    workload: "txn",
    edits: [
      {
        find: "if (isRollbackOf(props.startTs, found))",
        replace: "if (false)",
      },
    ],
  },
  {
    name: "gc_leaves_locks",
    what: "the safe point moves although locks below it are not resolved",
    file: "src/node/gc_leader.ts",
    workload: "gc",
    edits: [
      {
        find: "const { oldestAlive, resolvedLocks } = await this.deps.resolveLocks(target);",
        replace: "const { oldestAlive, resolvedLocks } = { oldestAlive: undefined, resolvedLocks: 0 };",
      },
    ],
  },
  {
    name: "read_below_safe_point",
    what: "a read below the GC safe point is answered from what is left",
    file: "src/store/mvcc/safe_point.ts",
    workload: "gc",
    edits: [{ find: "if (ts >= gcSafePoint || ts === 0n)", replace: "if (ts >= 0n)" }],
  },
];
