/** Bugs of the direct calls on a store's port. */
import type { Bug } from "../bugs/bug.js";

/** test/interop/porcupine_link_test.ts plants it into real stores too. */
export const STALE_TIMESTAMP: Bug = {
  name: "store_keeps_timestamps",
  what: "a store takes timestamps in advance, so a read gets one from before its call",
  file: "src/store/server/link/clock.ts",
  edits: [
    {
      find: "const ts = this.own?.(count);",
      replace: `if (count === 1 && this.kept > 0) return this.keptTs - BigInt(--this.kept);
        if (count === 1 && !this.isKeeping) {
          this.isKeeping = true;
          void this.pd.getTimestamps(8).then((reply) => {
            this.isKeeping = false;
            if (reply.ok) [this.kept, this.keptTs] = [8, reply.value];
          });
        }
        const ts = this.own?.(count);`,
    },
  ],
  workload: "single",
  usesLink: true,
};

export const LINK_BUGS: readonly Bug[] = [
  STALE_TIMESTAMP,
  {
    name: "abandoned_write_not_fenced",
    what: "a direct write that its caller has given up replaces a later write of the same client",
    file: "src/client/txn/single/writer.ts",
    edits: [{ find: "context.undetermined.add(error.startTs, write.keys, true)", replace: "void 0" }],
    workload: "single",
    usesLink: true,
  },
  {
    name: "direct_write_not_fenced",
    what: "a direct write without an answer is repeated, although it may have been committed or may still arrive",
    file: "src/client/txn/direct/calls.ts",
    edits: [
      { find: "await fenceOwn(startTs, write.fenceKeys(startTs), context, op)", replace: '{ kind: "rolledBack" }' },
    ],
    workload: "single",
    usesLink: true,
  },
  {
    name: "direct_write_commits_in_past",
    what: "a direct write may commit just above its old start_ts, below timestamps that were given before its call",
    file: "src/store/server/link/direct.ts",
    edits: [{ find: "TAG_MIN_COMMIT_TS, nowTs + 1n", replace: "TAG_MIN_COMMIT_TS, startTs + 1n" }],
    workload: "single",
    usesLink: true,
  },
  {
    name: "update_ignores_later_write",
    what: "a direct update overwrites what was committed after its read",
    file: "src/store/server/link/direct.ts",
    edits: [
      {
        find: "{ readTs: nowTs,",
        replace: "{ readTs: nowTs + (1n << 30n),",
      },
    ],
    workload: "single",
    usesLink: true,
  },
];
