/** Bugs of raw keys that only some key modes have. */
import type { Bug } from "./bug.js";

export const RAW_BUGS: readonly Bug[] = [
  {
    name: "timestamps_outlive_the_term",
    what: "API V2: a new leader writes with timestamps that it got before its election",
    file: "src/store/storage/raw/causal_ts.ts",
    edits: [
      { find: "this.batchRequest < firstRequest || ", replace: "" },
      // The renewal in each second would hide it after all but the quickest changes of leader.
      { find: "step !== this.outdated.step", replace: "false" },
    ],
  },
  {
    name: "version_without_term",
    what: "API V2: a write is proposed although another store has led since it took its timestamp",
    file: "src/store/storage/raw/write.ts",
    edits: [{ find: "{ ...header, term: leader.value.term }", replace: "header" }],
  },
  {
    name: "swap_reads_across_terms",
    what: "a read that waited for the log through a change of leader decides a write",
    file: "src/store/storage/region/raft_kv.ts",
    edits: [{ find: "if (peer.term !== term || !peer.isLeader)", replace: "if (!peer.isLeader)" }],
  },
  {
    name: "ttl_pass_takes_transactions",
    what: "API V2: the TTL pass takes the long values of transactions for raw versions",
    file: "src/store/storage/raw/ttl_checker.ts",
    edits: [{ find: '"default", lower, upper, false', replace: '"default", from, EMPTY_BYTES, false' }],
  },
  {
    name: "timestamps_outlive_the_second",
    what: "API V2: a put long after an expiry gets a timestamp from before it",
    file: "src/store/storage/raw/causal_ts.ts",
    edits: [{ find: "step !== this.outdated.step", replace: "false" }],
  },
  {
    name: "swap_below_expiry",
    what: "API V2: a swap that has found its key expired gets a timestamp from before the expiry",
    file: "src/store/storage/raw/causal_ts.ts",
    edits: [{ find: "this.batchMs < ms;", replace: "false;" }],
    workload: "raw-watch",
  },
  {
    name: "versions_overtake",
    what: "API V2: a put reaches the log before a batch with an older timestamp",
    file: "src/store/storage/region/raft_kv.ts",
    edits: [{ find: "if (place === undefined)", replace: "if (true)" }],
  },
  {
    name: "raw_change_for_each_mention",
    what: "API V2: a batch that names a key twice is reported as two changes",
    file: "src/store/cdc/delegate.ts",
    edits: [{ find: "rawVersions.set(latin1(key),", replace: "rawVersions.set(key," }],
    workload: "raw-watch",
  },
];
