/**
 * What a pipelined transaction reads of its own writes: it has flushed them, and no longer holds them
 * in its client's buffer. Source: tikv src/storage/mod.rs buffer_batch_get.
 */
import { EMPTY_BYTES } from "../../base/index.js";
import { LOCK_TYPE, parseLock } from "../../format/codec/index.js";
import { pairsOf, type ReadPair, type ReadSource, rowOfLock, type VersionRow } from "./scanner/version_scan.js";

/**
 * Returns what the transaction `startTs` has written to encoded keys, in their order. A key that it
 * deleted, or whose value has expired, has an empty value; one that it has not written is left out,
 * whoever else locks it.
 */
export function flushedPairs(source: ReadSource, keys: readonly Uint8Array[], startTs: bigint): ReadPair[] {
  const { snapshot, statistics } = source;
  const rows: VersionRow[] = [];
  const records = snapshot.multiGet("lock", keys);
  statistics.lock.get += keys.length;
  for (const [i, key] of keys.entries()) {
    const record = records[i];
    if (record === undefined) continue;
    const lock = parseLock(record);
    if (lock.startTs !== startTs) continue;
    statistics.lock.processedKeys++;
    const row = rowOfLock(key, lock, startTs);
    if (row !== undefined) rows.push(row);
    else if (lock.type === LOCK_TYPE.delete || lock.type === LOCK_TYPE.put) {
      rows.push({ type: "value", key, commitTs: 0n, value: EMPTY_BYTES });
    }
  }
  return pairsOf(source, rows, false);
}
