/** Bugs of adds. */
import type { Bug } from "../bugs/bug.js";

const OVER_LINK = { workload: "sums", usesLink: true } as const;
const RULES = "src/store/txn/commands/add.ts";
const ROUNDS = "src/store/storage/txn/add_rounds.ts";
const CLIENT = "src/client/txn/add/commit.ts";

export const SUM_BUGS: readonly Bug[] = [
  {
    name: "add_misses_its_round",
    what: "an add does not see the sums of the commits before it in its round",
    file: RULES,
    edits: [{ find: "state.newest = sum;", replace: ";" }],
    ...OVER_LINK,
  },
  {
    name: "add_passes_lock",
    what: "a store adds to a key that another transaction has locked",
    file: RULES,
    edits: [{ find: "state.lock !== undefined", replace: "false" }],
    ...OVER_LINK,
  },
  {
    name: "add_passes_fence",
    what: "a late add is committed although its client has rolled it back",
    file: RULES,
    edits: [{ find: "own === undefined || !isRollbackOf(startTs, own)", replace: "true" }],
    ...OVER_LINK,
  },
  {
    name: "add_ignores_bounds",
    what: "a store commits a sum that breaks its bound",
    file: RULES,
    edits: [{ find: " || counter.problemOf(addition)", replace: "" }],
    ...OVER_LINK,
  },
  {
    name: "add_revives_expired",
    what: "a store adds to a value that has expired",
    file: RULES,
    edits: [{ find: "hasExpired(newest, ts)", replace: "false" }],
    ...OVER_LINK,
  },
  {
    name: "refused_add_counts",
    what: "the sums of a refused transaction count for the rest of its round",
    file: RULES,
    edits: [{ find: "sums.push([state, sum.value]);", replace: "state.newest = sum.value;" }],
    ...OVER_LINK,
  },
  {
    name: "add_refused_by_snapshot",
    what: "a store refuses an add for a bound that only an old version would break",
    file: RULES,
    edits: [
      {
        find: "const sum = sumAt(mutation.key, state.newest, list, commitTs);",
        replace:
          "const old = { value: this.reader.getWrite(mutation.key, startTs - (1n << 28n))?.write.shortValue };" +
          "const first = sumAt(mutation.key, { ...old, expiresTs: 0n }, list, commitTs);" +
          "const sum = first.ok ? sumAt(mutation.key, state.newest, list, commitTs) : first;",
      },
    ],
    ...OVER_LINK,
  },
  {
    name: "round_shares_timestamp",
    what: "the commits of a round get the same timestamp",
    file: ROUNDS,
    edits: [{ find: "firstTs + BigInt(i)", replace: "firstTs" }],
    ...OVER_LINK,
  },
  {
    name: "round_hides_its_guards",
    what: "reads pass the keys of a round that is being written",
    file: ROUNDS,
    edits: [{ find: "maxTs + 1n", replace: "1n << 62n" }],
    ...OVER_LINK,
  },
  {
    name: "round_checks_no_reads",
    what: "a store commits adds without checking the reads of their transaction",
    file: ROUNDS,
    edits: [{ find: "failures[i] ?? ", replace: "" }],
    ...OVER_LINK,
  },
  {
    name: "store_check_passes_rounds",
    what: "a store's check of reads ignores the adds that are being written",
    file: "src/store/storage/read/commit_reads.ts",
    edits: [{ find: "lock.isTentative ? UNDECIDED", replace: "lock.isTentative ? undefined" }],
    ...OVER_LINK,
  },
  {
    name: "add_repeated_without_fence",
    what: "an add without an answer is repeated, although it may have been committed",
    file: CLIENT,
    edits: [{ find: 'fate.kind === "committed"', replace: "false" }],
    ...OVER_LINK,
  },
  {
    name: "unanswered_add_sent_again",
    what: "an add without an answer is sent again, as a declined one is",
    file: CLIENT,
    edits: [{ find: 'outcome.kind === "declined"', replace: '["declined", "unknown"].includes(outcome.kind)' }],
    ...OVER_LINK,
  },
  {
    name: "add_again_checks_nothing",
    what: "a commit under a new start_ts overwrites what was written since its snapshot",
    file: CLIENT,
    edits: [{ find: "!this.#input.mutations.every(isAdd)", replace: "false" }],
    ...OVER_LINK,
  },
];
