/** Changes of region keys as records of a write batch. */

import type { WriteBatch } from "../../../engine/index.js";
import { dataKey } from "../../../format/codec/index.js";
import type { Modify } from "../../mvcc/index.js";

/** A batch copies each key, so one buffer serves all; a long key gets an array of its own. */
const keyBuffer = dataKey(new Uint8Array(1024));

/** Returns the engine's key of a region key. It is valid until the next call. */
function borrowDataKey(key: Uint8Array): Uint8Array {
  if (key.length >= keyBuffer.length) return dataKey(key);
  keyBuffer.set(key, 1);
  return keyBuffer.subarray(0, 1 + key.length);
}

/** Adds changes of region keys to a batch. */
export function addModifies(batch: WriteBatch, modifies: readonly Modify[]): void {
  for (const { cf, key, value } of modifies) {
    if (value === undefined) batch.delete(cf, borrowDataKey(key));
    else batch.put(cf, borrowDataKey(key), value);
  }
}

/** Most bytes of a record in a batch without its key and value. */
const RECORD_BYTES_MAX = 16;

/** Returns the bytes that changes take in a batch, at most. */
export function modifiesBytes(modifies: readonly Modify[]): number {
  let bytes = 0;
  for (const { key, value } of modifies) {
    bytes += RECORD_BYTES_MAX + key.length + (value?.length ?? 0);
  }
  return bytes;
}
