/**
 * The records of the locks that were written since the start, so that a commit reads nothing from RocksDB.
 *
 * Invariant: a key has an entry only if the last write that has started and changes the key has put that
 * record. So the entry is right for every snapshot that was taken after that write had ended. A key without
 * an entry may have a lock all the same. Hot path.
 */
import { bufferBytes } from "../../base/config/index.js";
import type { BatchRecords } from "../batch_records.js";

const ENTRY_OVERHEAD_BYTES = 120;

interface Entry {
  /** A character for each byte. A string costs less than an array, and keeps no larger buffer alive. */
  readonly record: string;
  /** The number of the write. */
  readonly stamp: number;
}

/** Returns a Buffer on the same memory. */
export function bufferOn(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

export class LockValues {
  /** Further locks get no entry. */
  private readonly bytesMax = bufferBytes("lockValues");
  /** The number of writes with locks that have ended. */
  ended = 0;
  /** By the key with its CF prefix byte, as `latin1` gives it. */
  private readonly entries = new Map<string, Entry>();
  private bytes = 0;

  /** Returns the record that a key has for a snapshot of the state `ended`; undefined if it is not known. */
  get(name: string, state: number): string | undefined {
    const entry = this.entries.get(name);
    return entry !== undefined && entry.stamp <= state ? entry.record : undefined;
  }

  beforeWrite(records: BatchRecords): void {
    const source = bufferOn(records.bytes);
    const text = (at: number, end: number): string => source.toString("latin1", at, end);
    const stamp = this.ended + 1;
    records.visitLocks({
      put: (keyAt, keyEnd, valueAt, valueEnd) => {
        const name = text(keyAt, keyEnd);
        this.forget(name);
        const bytes = this.bytes + ENTRY_OVERHEAD_BYTES + name.length + valueEnd - valueAt;
        if (bytes > this.bytesMax) return;
        this.entries.set(name, { record: text(valueAt, valueEnd), stamp });
        this.bytes = bytes;
      },
      delete: (keyAt, keyEnd) => this.forget(text(keyAt, keyEnd)),
      // Ranges are deleted seldom, and a map cannot find the keys of one.
      deleteRange: () => {
        this.entries.clear();
        this.bytes = 0;
      },
    });
  }

  private forget(name: string): void {
    const entry = this.entries.get(name);
    if (entry === undefined) return;
    this.entries.delete(name);
    this.bytes -= ENTRY_OVERHEAD_BYTES + name.length + entry.record.length;
  }
}
