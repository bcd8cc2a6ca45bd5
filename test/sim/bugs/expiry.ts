/** Bugs of values that expire; the workload of expiry looks for them. */
import type { Bug } from "./bug.js";

export const EXPIRY_BUGS: readonly Bug[] = [
  {
    name: "commit_drops_expiry",
    what: "the second phase of a commit leaves the expiry of the lock out of the write record",
    file: "src/store/txn/actions/commit.ts",
    workload: "expiry",
    edits: [{ find: "newWrite(fields)", replace: "newWrite({ ...fields, expiresTs: 0n })" }],
  },
  {
    name: "expired_shows_older",
    what: "a read goes on from an expired value to the versions below it",
    file: "src/store/mvcc/point_getter.ts",
    workload: "expiry",
    edits: [
      {
        find: 'if (settled !== "older")',
        replace: 'if (settled !== "older" && !(settled && !rowOfVersion(key, settled, point.ts)))',
      },
    ],
  },
  {
    name: "present_from_max_ts",
    what: "a read at the largest timestamp takes the store's max_ts for the time",
    file: "src/store/storage/read/present.ts",
    workload: "expiry",
    edits: [{ find: "await maxTs.timestamp()", replace: "maxTs.deps.concurrencyManager.maxTs" }],
  },
  {
    name: "insert_ignores_expiry",
    what: "a value stands in the way of an insert for a second after it has expired",
    file: "src/store/txn/actions/constraint.ts",
    workload: "expiry",
    edits: [{ find: "hasExpired(put, readTs)", replace: "hasExpired(put, startTs - (1000n << 18n))" }],
  },
  {
    name: "lock_reads_expired",
    what: "a pessimistic lock returns a value that has expired since its transaction began",
    file: "src/client/txn/pessimistic/lock_pass.ts",
    workload: "expiry",
    edits: [{ find: "if (expiresTs === 0n)", replace: "if (expiresTs >= 0n)" }],
  },
  {
    name: "gc_collects_living",
    what: "GC deletes a value that expires, before it has",
    file: "src/store/mvcc/gc.ts",
    workload: "expiry",
    edits: [{ find: "hasExpired(write, this.request.safePoint)", replace: "write.expiresTs !== 0n" }],
  },
];
