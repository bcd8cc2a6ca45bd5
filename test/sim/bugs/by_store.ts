/** Bugs of commits that span the Regions of a store, and of reservations. */
import type { Bug } from "./bug.js";

const OVER_LINK = { workload: "txn", usesLink: true } as const;

export const BY_STORE_BUGS: readonly Bug[] = [
  {
    name: "joint_write_torn",
    what: "a commit across Regions writes its first part although another is refused",
    file: "src/store/raftstore/fsm/joint_write.ts",
    edits: [
      {
        find: "firstProblem(commands, bytes, ctx);",
        replace: "firstProblem(commands.slice(0, 1), bytes, ctx);",
      },
    ],
    ...OVER_LINK,
  },
  {
    name: "written_versions_forgotten",
    what: "a write skips its conflict check although the key was written since its start",
    file: "src/store/storage/region/written_versions.ts",
    edits: [{ find: "this.raise(firstSlot(hash), ts);", replace: "" }],
    ...OVER_LINK,
  },
  {
    name: "newcomers_overtake",
    what: "a reservation holds no younger transaction back",
    file: "src/store/storage/lock/reservations.ts",
    edits: [{ find: "holder.id < age", replace: "false" }],
    ...OVER_LINK,
  },
];
