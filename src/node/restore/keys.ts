/** The key that asks for a restore, and the configuration of a store that runs only to be restored. */

export const RESTORE_IF_EMPTY = "backup.restore-if-empty";

/** A program's raised limits are not known here, and its pairs were within them. */
export const HIGHEST_LIMITS = {
  "storage.max-key-size": "64KiB",
  "raftstore.raft-entry-max-size": "1GiB",
};

export const RESTORE_KEYS = {
  ...HIGHEST_LIMITS,
  "gc.enable": false,
  // A restore reads nothing again, so larger caches would only grow with the backup.
  "in-memory-engine.capacity": "16MiB",
  "storage.block-cache.capacity": "32MiB",
};
