/** Bugs of serializable transactions. */
import type { Bug } from "./bug.js";

export const SERIAL_BUGS: readonly Bug[] = [
  {
    name: "read_ranges_not_checked",
    what: "a serializable commit does not check the ranges that it has scanned",
    file: "src/client/txn/isolation/serial_check.ts",
    edits: [{ find: "checkRange(range, seesJobs, times, op)", replace: "undefined" }],
    workload: "serializable",
  },
  {
    name: "read_keys_not_checked",
    what: "a serializable commit does not check the keys that it has read",
    file: "src/client/txn/isolation/serial_check.ts",
    edits: [{ find: "checkKeys(keys, times, op)", replace: "undefined" }],
    workload: "serializable",
  },
  {
    name: "phantoms_not_checked",
    what: "a scan counts as a read of the keys that it has found, and not of the gaps between them",
    file: "src/client/txn/isolation/read_set.ts",
    edits: [{ find: "this.#scans.set(scan, key);", replace: "if (key) this.add(new Uint8Array(key));" }],
    workload: "serializable",
  },
  {
    name: "scan_omits_its_last_key",
    what: "the key at which a scan has reached its limit does not count as read",
    file: "src/client/txn/isolation/read_set.ts",
    edits: [
      { find: "{ start: key }", replace: "{ start: nextKey(key) }" },
      { find: "{ end: nextKey(key) }", replace: "{ end: key }" },
    ],
    workload: "serializable",
  },
  {
    name: "check_passes_younger_locks",
    what: "the check of reads ignores the locks of younger transactions, which may commit before it",
    file: "src/client/txn/snapshot_reader.ts",
    edits: [
      {
        find: "if (younger !== undefined) {",
        replace: "if (younger !== undefined) { return void this.#ignored.add(younger.startTs);",
      },
    ],
    workload: "serializable",
  },
];
