/** Bugs of serializable transactions. */
import type { Bug } from "./bug.js";

const STORE_CHECK = "src/store/storage/read/commit_reads.ts";
const PAGE_CHECK = "src/store/storage/read/changed_reads.ts";

export const SERIAL_BUGS: readonly Bug[] = [
  {
    name: "read_ranges_not_checked",
    what: "a serializable commit does not check the ranges that it has scanned",
    file: "src/client/txn/isolation/serial_check.ts",
    edits: [{ find: "checkRange(range, times, op, isHidden)", replace: "undefined" }],
    workload: "serializable",
  },
  {
    name: "read_keys_not_checked",
    what: "a serializable commit does not check the keys that it has read",
    file: "src/client/txn/isolation/serial_check.ts",
    edits: [{ find: "checkKeys(keys, times, op, isHidden)", replace: "undefined" }],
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
  {
    name: "store_check_leaves_max_ts",
    what: "a store checks reads without raising max_ts, so a later write may commit below them",
    file: STORE_CHECK,
    edits: [{ find: "!maxTs.tryRaise(commitTs - 1n)", replace: "false" }],
    workload: "serializable",
    usesLink: true,
  },
  {
    name: "store_check_passes_guarded_keys",
    what: "a store's check of keys ignores the commits that are being written",
    file: STORE_CHECK,
    edits: [{ find: "(lock) => ofKey(key, lock)", replace: "() => undefined" }],
    workload: "serializable",
    usesLink: true,
  },
  {
    name: "store_check_passes_guarded_ranges",
    what: "a store's check of ranges ignores the commits that are being written",
    file: STORE_CHECK,
    edits: [{ find: "(start, end, ofRange)", replace: "(start, end, () => undefined)" }],
    workload: "serializable",
    usesLink: true,
  },
  {
    name: "store_check_passes_locked_keys",
    what: "a store's check of keys ignores stored locks",
    file: STORE_CHECK,
    edits: [{ find: "if (this.isLocked(reader, key))", replace: "if (false)" }],
    workload: "serializable",
    usesLink: true,
  },
  {
    name: "store_check_passes_locked_ranges",
    what: "a store's check of ranges ignores stored locks",
    file: STORE_CHECK,
    edits: [{ find: "stored.locks.length > 0 || stored.hasRemaining", replace: "false" }],
    workload: "serializable",
    usesLink: true,
  },
  {
    name: "store_check_passes_changed_keys",
    what: "a store's check of keys ignores newer versions",
    file: STORE_CHECK,
    edits: [{ find: "return this.conflict(key, found.commitTs);", replace: "return undefined;" }],
    workload: "serializable",
    usesLink: true,
  },
  {
    name: "store_check_passes_changed_ranges",
    what: "a store's check of ranges ignores newer versions",
    file: STORE_CHECK,
    edits: [{ find: "keys[0] !== undefined", replace: "false" }],
    workload: "serializable",
    usesLink: true,
  },
  {
    name: "store_checks_foreign_regions",
    what: "a store checks reads in Regions that it may not lead",
    file: STORE_CHECK,
    edits: [{ find: "if (holdsAll(leader, reads))", replace: "if (true)" }],
    workload: "serializable",
    usesLink: true,
  },
  {
    name: "page_check_passes_changed_keys",
    what: "a store's check between two phases ignores newer versions",
    file: PAGE_CHECK,
    edits: [{ find: "is !== undefined && is.commitTs <= readTs", replace: "true" }],
    workload: "serializable",
    usesLink: true,
  },
  {
    name: "page_check_passes_locks",
    what: "a store's check between two phases ignores locks and the commits that are being written",
    file: PAGE_CHECK,
    edits: [{ find: "return lockConflict(", replace: "return false && lockConflict(" }],
    workload: "serializable",
    usesLink: true,
  },
  {
    name: "store_check_ignores_lock_option",
    what: "a store commits a guarded transaction whose lock has another holder",
    file: STORE_CHECK,
    edits: [{ find: "!this.isHeld(reader, held)", replace: "false" }],
    workload: "locks",
    usesLink: true,
  },
];
