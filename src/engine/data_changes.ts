/** Counts what write batches add and delete. Hot path. */
import { WRITE_TYPE } from "../format/codec/index.js";
import type { BatchRecords } from "./batch_records.js";
import { CF_PREFIX } from "./cf.js";

/** What batches do to the size of a region. */
export interface DataChanges {
  /** Keys that they add or overwrite: versions in CF write, or raw entries. */
  putKeys: number;
  /** Those of the versions that say that their key is deleted. */
  tombstones: number;
  /** Bytes of the keys and values that they put into CFs default and write. */
  putBytes: number;
  /** Their deletes in these CFs, of single entries and of ranges. */
  deletedKeys: number;
  deletedRanges: number;
}

/** Returns a sum to which nothing has been added. */
export function noDataChanges(): DataChanges {
  return { putKeys: 0, tombstones: 0, putBytes: 0, deletedKeys: 0, deletedRanges: 0 };
}

/** Adds the records of a batch to `sum`. */
export function addDataChanges(sum: DataChanges, records: BatchRecords): void {
  const { bytes } = records;
  let values = 0;
  let versions = 0;
  let isTransactional = records.index.hasLocks;
  // Locks and the marks of a bulk load are no data.
  const isData = (keyAt: number): boolean => {
    if (bytes[keyAt] !== CF_PREFIX.write) return bytes[keyAt] === CF_PREFIX.default;
    isTransactional = true;
    return true;
  };
  records.visit({
    put: (keyAt, keyEnd, valueAt, valueEnd) => {
      if (!isData(keyAt)) return;
      sum.putBytes += keyEnd - keyAt - 1 + valueEnd - valueAt;
      if (bytes[keyAt] === CF_PREFIX.write) {
        versions++;
        if (bytes[valueAt] === WRITE_TYPE.delete) sum.tombstones++;
      } else values++;
    },
    delete: (keyAt) => {
      if (isData(keyAt)) sum.deletedKeys++;
    },
    deleteRange: (startAt) => {
      if (isData(startAt)) sum.deletedRanges++;
    },
  });
  // A transaction's long value lies in CF default, but its key counts once, when it is committed.
  sum.putKeys += isTransactional ? versions : values;
}
