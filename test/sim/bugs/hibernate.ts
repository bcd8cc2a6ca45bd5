/** Bugs of hibernation; only seeds that hibernate can find them. */
import type { Bug } from "./bug.js";

export const HIBERNATE_BUGS: readonly Bug[] = [
  {
    name: "silence_wakes_nobody",
    what: "followers sleep on when the store of their leader is dead",
    file: "src/raftstore/hibernate/agree.ts",
    edits: [{ find: " && message.storeId !== peer.leader?.storeId", replace: "" }],
  },
  {
    name: "lease_lasts_asleep",
    what: "the lease of a leader does not end while it hibernates",
    file: "src/raftstore/peer/peer.ts",
    edits: [
      {
        find: "this.lease.isValid(this.clock.monotonicMs())",
        replace: "(this.isHibernating || this.lease.isValid(this.clock.monotonicMs()))",
      },
    ],
  },
];
