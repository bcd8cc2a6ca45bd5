/**
 * A batch that is written while earlier ones are not synced says so in its last bytes. A power cut may
 * keep such a batch and lose one before it. Without this trailer, that would look like damage to what
 * was acknowledged.
 *
 *   PERSISTED   ┌ u64 LE: records before this batch that are not synced ┬ "unsynced" ┐
 *
 * A batch without it follows a synced log; so do, for the check, all batches of older versions.
 * librocksdb carries the trailer as log data, and the bundled engine in the value of its marker. Older
 * versions ignore both. Hot path.
 */
import { EMPTY_BYTES, equalBytes, TWO_32, U64_BYTES, utf8 } from "../../base/index.js";

const MAGIC = utf8("unsynced");
const TRAILER_BYTES = U64_BYTES + MAGIC.length;

/** Counts from the opening on, at which RocksDB moves what its logs hold into synced tables. */
export class UnsyncedRecords {
  private count = 0;
  private readonly bytes = Buffer.concat([new Uint8Array(U64_BYTES), MAGIC]);

  /** Returns the end of the next batch, which may be empty. Valid until the next call. */
  trailer(): Uint8Array {
    if (this.count === 0) return EMPTY_BYTES;
    this.bytes.writeUInt32LE(this.count >>> 0, 0);
    this.bytes.writeUInt32LE(Math.floor(this.count / TWO_32), 4);
    return this.bytes;
  }

  /** Must be called after each native write and each sync. */
  wrote(records: number, isSynced: boolean): void {
    this.count = isSynced ? 0 : this.count + records;
  }
}

/** Returns how many records before a batch were not synced when it was written. */
export function unsyncedBefore(batch: Uint8Array): number {
  const at = batch.length - TRAILER_BYTES;
  if (at < 0 || !equalBytes(batch.subarray(at + U64_BYTES), MAGIC)) return 0;
  return Number(new DataView(batch.buffer, batch.byteOffset + at).getBigUint64(0, true));
}
