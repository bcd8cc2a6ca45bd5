/** Bugs of the client's options and of its writes. */
import type { Bug } from "./bug.js";

export const CLIENT_BUGS: readonly Bug[] = [
  {
    name: "delete_range_without_limit",
    what: "deleteRange ignores its limit",
    file: "src/client/raw/ranges.ts",
    edits: [{ find: "if (Number.isFinite(limit))", replace: "if (false)" }],
  },
  {
    name: "increment_moves_expiry",
    what: "an increment does not keep the expiry of its key",
    file: "src/client/raw/counters.ts",
    edits: [{ find: "isKept ? keepingAttempts() : undefined", replace: "undefined" }],
  },
  {
    name: "refusal_settles_earlier_attempt",
    what: "a commit whose repeat is refused counts as failed, although its first request may still arrive",
    file: "src/client/txn/commit/plan.ts",
    edits: [
      {
        find: "this.#isRefused ||= keys.some((key) => this.#open.has(mapKey(key)));",
        replace: "for (const key of keys) this.#open.delete(mapKey(key));",
      },
    ],
    workload: "single",
  },
  {
    name: "undetermined_write_repeated",
    what: "a single write whose outcome is unknown is treated like one that has met a conflict",
    file: "src/client/txn/single/writer.ts",
    edits: [{ find: "!isRetryable(error)", replace: "!isRetryable(error) && !/Undetermined/.test(error.code)" }],
    workload: "single",
  },
];
