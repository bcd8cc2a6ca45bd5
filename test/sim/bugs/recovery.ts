/** Bugs of unsafe recovery; only runs that lose stores can find them. */
import type { Bug } from "./bug.js";

export const RECOVERY_BUGS: readonly Bug[] = [
  {
    name: "recovery_drops_the_tail",
    what: "a survivor applies only what it knows to be committed",
    file: "src/store/raftstore/recovery/worker.ts",
    edits: [{ find: "canCommit: commitIndex > applied", replace: "canCommit: false" }],
    workload: "lose",
  },
  {
    name: "heir_inherits_nothing",
    what: "the data of a replaced replica is deleted under its heirs",
    file: "src/store/raftstore/peer/destroy.ts",
    quiet: ["src/store/raftstore/snapshot/manager.ts"],
    edits: [
      {
        find: "meta.unowned(region)",
        replace: "(peer.recovery.heirs?.length ? [region] : meta.unowned(region))",
      },
    ],
    workload: "lose",
  },
];
