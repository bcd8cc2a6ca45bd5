/** Bugs of commits that span the Regions of a store. */
import type { Bug } from "../bugs/bug.js";

const OVER_LINK = { workload: "txn", usesLink: true } as const;

export const BY_STORE_BUGS: readonly Bug[] = [
  {
    name: "joint_write_torn",
    what: "a commit across Regions is acknowledged with only its first part",
    file: "src/store/raftstore/fsm/joint_write.ts",
    edits: [
      {
        find: "addWrite(peer, ctx, command);",
        replace: "addWrite(ctx.peers.get(commands[0].header.regionId), ctx, { ...commands[0], done: command.done });",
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
    // With "txn", a late first phase locks a committed key again, and an assertion precedes the checkers.
    workload: "sums",
  },
];
