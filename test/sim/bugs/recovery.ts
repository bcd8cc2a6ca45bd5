/** Bugs of unsafe recovery; only runs that lose stores can find them. */
import type { Bug } from "./bug.js";

export const RECOVERY_BUGS: readonly Bug[] = [
  {
    name: "recovery_drops_the_tail",
    what: "a survivor applies only what it knows to be committed",
    file: "src/raftstore/recovery/worker.ts",
    edits: [{ find: "canCommit: commitIndex > applied", replace: "canCommit: false" }],
    workload: "lose",
  },
  {
    name: "heir_inherits_nothing",
    what: "the data of a replaced replica is deleted under its heirs",
    file: "src/raftstore/peer/destroy.ts",
    quiet: ["src/raftstore/snapshot/manager.ts"],
    edits: [
      {
        find: "meta.unowned(region)",
        replace: "(peer.recovery.heirs?.length ? [region] : meta.unowned(region))",
      },
    ],
    workload: "lose",
  },
];
