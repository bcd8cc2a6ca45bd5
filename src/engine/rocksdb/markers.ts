/**
 * The keys that the bundled engine keeps outside all CFs, where no read of a CF finds them. PERSISTED; opening writes
 * those that are missing.
 */
import { CF_PREFIX } from "../cf.js";

/**
 * Below all CFs. Each native write gives it a new value: a u32 that counts native writes, and a u32 that counts the
 * batches that are applied whole. Both begin at random in each process, and wrap around.
 */
export const MARKER_KEY = Uint8Array.of(0, 0x6d);

/**
 * Above all CFs. So every seek within the CFs finds a key in both directions; if it finds none, a block was
 * unreadable, even though the binding reports no error.
 */
export const END_MARKER_KEY = Uint8Array.of(0xfe, 0x6d);

/**
 * One after each CF. The binding gives RocksDB no bounds, so a seek at the edge of a CF would otherwise step over all
 * deleted locks or log entries of the next one.
 */
export const SEPARATOR_KEYS = Object.values(CF_PREFIX).map((prefix) => Uint8Array.of(prefix + 1, 0x6d));

export const ALL_MARKER_KEYS = [MARKER_KEY, END_MARKER_KEY, ...SEPARATOR_KEYS];

/** Returns the representation of a batch that puts all markers, for a directory that cannot be written. */
export function markersBatch(): Uint8Array {
  const PUT = 1;
  const header = Buffer.alloc(12);
  header.writeUInt32LE(ALL_MARKER_KEYS.length, 8);
  const records = ALL_MARKER_KEYS.map((key) => {
    const value = new Uint8Array(key === MARKER_KEY ? 8 : 0);
    return Uint8Array.of(PUT, key.length, ...key, value.length, ...value);
  });
  return Buffer.concat([header, ...records]);
}

/** Returns the number of the last batch in the state that has this marker. */
export function batchNumberOf({ buffer, byteOffset }: Uint8Array): number {
  return new DataView(buffer, byteOffset).getUint32(4, true);
}
