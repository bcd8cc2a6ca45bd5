/** Bugs of lanes and their groups: in what callers are told, in what watches report, and in who waits. */
import type { Bug } from "../bugs/bug.js";

const GROUP = "src/client/txn/lane/group.ts";
const SEAT = "src/client/txn/lane/seat.ts";
const ADD = "src/store/txn/commands/add.ts";

const BUGS: readonly Omit<Bug, "workload">[] = [
  {
    name: "member_misses_earlier_writes",
    what: "a member reads the group's snapshot without the writes of the members before it",
    file: GROUP,
    edits: [{ find: "by < count && isVersion(mutation)", replace: "false" }],
  },
  {
    name: "group_checks_no_reads",
    what: "a group commits although a key that a member has only read has changed",
    file: GROUP,
    edits: [{ find: "keys: distinctKeys(read)", replace: "keys: []" }],
  },
  {
    name: "member_inserts_duplicate",
    what: "a member's insert ignores the value that an earlier member has written",
    file: GROUP,
    edits: [
      {
        find: "!this.#lockedKeys.some((it) => equalBytes(it, key)) && !this.#changes.has(mapKey(key))",
        replace: "true",
      },
    ],
  },
  {
    name: "member_answers_early",
    what: "a member that has read another's write returns or throws before the group commits",
    file: SEAT,
    edits: [{ find: "if (this.#hasBorrowed)", replace: "if (false)" }],
  },
  {
    name: "unanswered_group_not_fenced",
    what: "the members of a group without an answer run again, although it may have committed",
    file: GROUP,
    edits: [{ find: 'outcome.kind !== "unknown"', replace: "true" }],
  },
  {
    name: "members_share_timestamp",
    what: "all members of a group get the same timestamps, so a watch reports only the last",
    file: ADD,
    edits: [{ find: "tsAfterMembers(commitTs, i + 1)", replace: "tsAfterMembers(commitTs, 1)" }],
  },
  {
    name: "previous_value_skips_member",
    what: "the previous value of a member's change ignores the member before it",
    file: "src/store/cdc/rows.ts",
    edits: [{ find: "this.oldValue(key, ts - 1n, ts)", replace: "this.oldValue(key, ts - 3n, ts)" }],
  },
];

const WAIT_BUGS: readonly Omit<Bug, "workload">[] = [
  {
    name: "slow_member_stays",
    what: "a group waits for a member whose function is slow",
    file: SEAT,
    edits: [{ find: 'this.leave("it is slow")', replace: "undefined" }],
  },
  {
    name: "lane_waits_for_any_key",
    what: "all waiters of a lane wait for as long as the key of one is held",
    file: "src/client/txn/lane/lanes.ts",
    edits: [
      { find: "lane.isApart ? Infinity : PATIENCE_MS", replace: "Infinity" },
      { find: "WAIT_MS_MAX = 1000", replace: "WAIT_MS_MAX = 60_000" },
    ],
  },
  {
    name: "failed_group_keeps_locks",
    what: "a group that has not committed leaves its locks to their TTL",
    file: GROUP,
    edits: [{ find: "carrierTs === undefined ? [] : ", replace: "" }],
  },
];

export const LANE_BUGS: readonly Bug[] = [
  ...BUGS.map((bug): Bug => ({ ...bug, workload: "lanes" })),
  ...WAIT_BUGS.map((bug): Bug => ({ ...bug, workload: "waits" })),
];
