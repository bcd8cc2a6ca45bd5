/** Bugs of peers and of the store. */
import type { Bug } from "./bug.js";

export const RAFTSTORE_BUGS: readonly Bug[] = [
  {
    name: "lease_without_clock",
    what: "a lease never ends by the clock",
    file: "src/store/raftstore/peer/lease.ts",
    edits: [
      {
        find: "return nowMs < this.untilMs;",
        replace: "return this.untilMs_ > Number.NEGATIVE_INFINITY;",
      },
    ],
  },
  {
    name: "fsync_ignored",
    what: "the raft log is written without fsync, and acknowledged",
    file: "src/store/raftstore/log/write_task.ts",
    quiet: ["src/store/raft/log.ts", "src/store/raft/step_leader.ts"],
    edits: [{ find: '"log", true, ', replace: '"log", false, ' }],
  },
  {
    name: "vote_not_persisted",
    what: "a vote is answered, and not written",
    file: "src/store/raftstore/log/peer_storage.ts",
    quiet: ["src/store/raft/raft.ts", "src/store/raft/log.ts", "src/store/raft/step_follower.ts"],
    edits: [
      {
        find: "this._raftState = { term, vote, commit, lastIndex };",
        replace: "this._raftState = { term, vote: 0, commit, lastIndex };",
      },
    ],
  },
  {
    name: "term_not_persisted",
    what: "a new term is not written: a restart goes back to the first",
    file: "src/store/raftstore/log/peer_storage.ts",
    quiet: ["src/store/raft/raft.ts", "src/store/raft/log.ts", "src/store/raft/step_follower.ts"],
    edits: [
      {
        find: "this._raftState = { term, vote, commit, lastIndex };",
        replace: "this._raftState = { term: 5, vote: 0, commit, lastIndex };",
      },
    ],
  },
  {
    name: "read_index_not_awaited",
    what: "a confirmed read does not wait until its index is applied",
    file: "src/store/raftstore/peer/read_queue.ts",
    edits: [
      {
        find: "if (group.index !== undefined && group.index <= applied)",
        replace: "if (group.index !== undefined)",
      },
    ],
  },
  {
    name: "lease_of_old_term",
    what: "a leader reads under its lease before it has applied an entry of its term",
    file: "src/store/raftstore/peer/peer.ts",
    edits: [{ find: "this.storage.appliedTerm === this.rawNode.term &&", replace: "" }],
  },
  {
    name: "snapshot_overlaps",
    what: "a snapshot is taken though its keys belong to another region of the store",
    file: "src/store/raftstore/fsm/message.ts",
    edits: [{ find: "if (overlapping.length > 0 ||", replace: "if (" }],
  },
  {
    name: "commit_told_early",
    what: "followers apply what the leader has not applied: a read there is ahead of the leader's",
    file: "src/store/raft/raft.ts",
    edits: [
      {
        find: "this.options.commitTellsApplied && !this.leaves",
        replace: "this.role === undefined",
      },
    ],
  },
];
