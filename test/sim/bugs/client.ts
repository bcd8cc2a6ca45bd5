/** Bugs of the client's options and of its writes. */
import type { Bug } from "./bug.js";

export const CLIENT_BUGS: readonly Bug[] = [
  {
    name: "delete_range_without_limit",
    what: "deleteRange ignores its limit",
    file: "src/client/raw/ranges.ts",
    edits: [{ find: "isWhole(range, limit) && (await", replace: "(await" }],
  },
  {
    name: "increment_moves_expiry",
    what: "an increment does not keep the expiry of its key",
    file: "src/client/raw/counters.ts",
    edits: [{ find: "isKept ? keepingAttempts() : undefined", replace: "undefined" }],
  },
  {
    name: "applied_write_repeated",
    what: "a raw write is sent again although the store says that it has applied it",
    file: "src/client/region/request.ts",
    edits: [{ find: "if (response.writeApplied)", replace: "if (false)" }],
    workload: "once",
  },
  {
    name: "closed_write_proposed",
    what: "a leader proposes an attempt at a raw write that was closed",
    file: "src/store/raftstore/fsm/propose.ts",
    edits: [{ find: "ctx.writeMemory.isAnyClosed(header.writeIds)", replace: "false" }],
    workload: "once",
  },
  {
    name: "refusal_settles_earlier_attempt",
    what: "a commit whose repeat is refused counts as failed, although its first request may still arrive",
    file: "src/client/txn/commit/two_phase.ts",
    edits: [{ find: "mayCommit(outcomes) ?", replace: "mayCommit(outcomes) && !/Storage|Refused/.test(error.code) ?" }],
    workload: "single",
  },
  {
    name: "second_phase_without_fence",
    what: "a commit takes a second phase although its direct call without an answer may have committed it",
    file: "src/client/txn/commit/two_phase.ts",
    edits: [{ find: 'outcomes.some(({ kind }) => kind === "unknown")', replace: "false" }],
    workload: "txn",
  },
  {
    name: "batch_in_several_commits",
    what: "a batch of open() commits each of its pairs by itself",
    file: "src/client/txn/single/pairs.ts",
    edits: [
      {
        find: 'this.#write("Batch", new BatchWrite(puts, deleted, options.ttlSeconds), options)',
        replace: `Promise.all([
          ...puts.map((put) => this.#write("Batch", new BatchWrite([put], [], options.ttlSeconds), options)),
          deleted.length > 0 && this.#write("Batch", new BatchWrite([], deleted), options),
        ])`,
      },
    ],
    workload: "single",
  },
];
