/**
 * A copy of entries in linear memory that outlives its scope of the arena. A read that has found its versions
 * and lacks only long values keeps them while it waits for the disk, so its next run seeks nothing. Hot path.
 */
import { type Arena, ENTRY_ROW_BYTES } from "../../../base/kernel/index.js";

export class KeptEntries {
  /** The rows, then the bytes that they point to. */
  private readonly copy: Uint8Array;

  /** The bytes of the `count` rows at `table` lie in `[from, to)`. */
  constructor(
    { u8 }: Arena,
    table: number,
    readonly count: number,
    private readonly from: number,
    to: number,
  ) {
    const rowBytes = count * ENTRY_ROW_BYTES;
    // Node's pool of small buffers spares an allocation.
    const { buffer, byteOffset, length } = Buffer.allocUnsafe(rowBytes + to - from);
    this.copy = new Uint8Array(buffer, byteOffset, length);
    this.copy.set(u8.subarray(table, table + rowBytes));
    this.copy.set(u8.subarray(from, to), rowBytes);
  }

  /** Puts the rows at `table` and their bytes at `out`. Returns the end of the bytes. */
  restore({ u32, u8 }: Arena, table: number, out: number): number {
    const rowBytes = this.count * ENTRY_ROW_BYTES;
    u8.set(this.copy.subarray(0, rowBytes), table);
    u8.set(this.copy.subarray(rowBytes), out);
    // Every second word of a row is an address.
    for (let word = table >>> 2; word < (table + rowBytes) >>> 2; word += 2)
      u32[word] = (u32[word] as number) + out - this.from;
    return out + this.copy.length - rowBytes;
  }
}
