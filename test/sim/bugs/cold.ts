/** Bugs of reads that wait for the disk; only seeds with a cold disk can show them. */
import type { Bug } from "./bug.js";

export const COLD_BUGS: readonly Bug[] = [
  {
    name: "page_lacks_later_writes",
    what: "a page whose load has waited lacks the writes that ended meanwhile",
    file: "src/engine/cache/range_cache.ts",
    edits: [
      {
        find: "this.update(write, state",
        replace: "i === writes.length - 1 && this.update(write, state",
      },
    ],
    workload: "txn",
  },
  {
    name: "made_up_absence",
    what: "a read takes a key that is not in memory for absent",
    file: "src/engine/cold/snapshot.ts",
    edits: [{ find: "this.misses.addPoint(name, key);", replace: "return undefined;" }],
  },
  {
    name: "latches_free_during_fetch",
    what: "a command gives up its latches while it waits for the disk",
    file: "src/store/storage/txn/scheduler.ts",
    quiet: ["src/store/txn/concurrency_manager.ts"],
    edits: [
      {
        find: "leader.snapshot.cold?.keepFetched();",
        replace:
          "leader.snapshot.cold?.keepFetched();" +
          "for (const member of members) { queueMicrotask(member.release); member.release = noLatches; }",
      },
    ],
    workload: "txn",
  },
  {
    name: "max_ts_after_fetch",
    what: "a get raises max_ts when it answers, which is too late only if it has waited",
    file: "src/store/storage/read/points.ts",
    edits: [
      { find: "this.preparer.raised(ctx, version,", replace: "this.preparer.raised(ctx, 1n," },
      {
        find: "return unwrap(opened);",
        replace:
          "const raise = () => void (ctx.staleRead || this.deps.maxTs.raise(version));" +
          "if (opened instanceof Promise) opened.then(raise); else raise(); return unwrap(opened);",
      },
    ],
    quiet: ["src/store/storage/read/prepare.ts"],
    workload: "txn",
  },
  {
    name: "rules_rerun_in_another_term",
    what: "a command that has waited for the disk decides although its store no longer leads",
    file: "src/store/storage/txn/scheduler.ts",
    edits: [{ find: "&& isLeading &&", replace: "&&" }],
    workload: "txn",
  },
  {
    name: "rules_rerun_after_handover",
    what: "a command that has waited for the disk misses locks that have left memory meanwhile",
    file: "src/store/storage/txn/scheduler.ts",
    edits: [{ find: "isLeading && memoryLocks.handovers === handovers", replace: "isLeading" }],
    workload: "txn",
  },
  {
    name: "swap_takes_term_after_fetch",
    what: "a swap writes in the term in which its wait for the disk has ended",
    file: "src/store/storage/raw/write.ts",
    edits: [{ find: "ok({ stored, term })", replace: "ok({ stored, term: peer.term })" }],
  },
];
