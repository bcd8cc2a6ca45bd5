/**
 * Writes the fields of lock and write records one after the other (lock.ts, write.ts). Records are
 * built one at a time, in one shared buffer: a new array for each record costs more than copying
 * its bytes. Hot path.
 */
import { assert, U64_MAX, VARINT_BYTES_MAX } from "../../base/index.js";

/**
 * Most records fit; a longer one makes the buffer grow permanently (a primary has at most 8 KiB).
 */
const FIRST_BYTES = 16 * 1024;

let buffer = new Uint8Array(FIRST_BYTES);
let view = new DataView(buffer.buffer);

function checkU64(value: bigint): void {
  assert(value >= 0n && value <= U64_MAX, "an unsigned number has 64 bits");
}

/** Invariant: no other record begins between `new` and `finish` of one. */
export class RecordWriter {
  private at = 0;

  byte(value: number): this {
    this.room(1);
    buffer[this.at++] = value;
    return this;
  }

  raw(bytes: Uint8Array): this {
    this.room(bytes.length);
    buffer.set(bytes, this.at);
    this.at += bytes.length;
    return this;
  }

  /** Big-endian, eight bytes. */
  u64(value: bigint): this {
    this.room(8);
    checkU64(value);
    view.setBigUint64(this.at, value);
    this.at += 8;
    return this;
  }

  varU64(value: bigint): this {
    this.room(VARINT_BYTES_MAX + 8);
    checkU64(value);
    // The value is split into halves in the space after the varint: cheaper than BigInt arithmetic.
    view.setBigUint64(this.at + VARINT_BYTES_MAX, value);
    let high = view.getUint32(this.at + VARINT_BYTES_MAX);
    let low = view.getUint32(this.at + VARINT_BYTES_MAX + 4);
    while (high > 0 || low >= 0x80) {
      buffer[this.at++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | ((high & 0x7f) << 25)) >>> 0;
      high = high >>> 7;
    }
    buffer[this.at++] = low;
    return this;
  }

  /** Bytes after their length, which is a zig-zag varint. */
  compactBytes(bytes: Uint8Array): this {
    return this.varU64(BigInt(bytes.length * 2)).raw(bytes);
  }

  /** Returns the record, which the caller owns; the writer is done. */
  finish(): Uint8Array {
    return buffer.slice(0, this.at);
  }

  private room(length: number): void {
    const needed = this.at + length;
    if (needed <= buffer.length) return;
    const grown = new Uint8Array(Math.max(needed, 2 * buffer.length));
    grown.set(buffer.subarray(0, this.at));
    buffer = grown;
    view = new DataView(grown.buffer);
  }
}
