/** A bounds-checked reader over the fields of lock and write records (lock.ts, write.ts). Hot path. */
import { u64FromParts, VARINT_BYTES_MAX, varintEnd, varintU64 } from "../../base/index.js";
import { codecError } from "./error.js";

/** Most that the tenth byte of a varint of 64 bits holds. */
const VARINT_LAST_MAX = 1;

function cut(): Error {
  return codecError("KV:Codec:Io", "a lock or write record is cut");
}

/** Reads the fields of a record one after the other. Throws KV:Codec:Io where the bytes end. */
export class RecordReader {
  at = 0;

  constructor(private readonly bytes: Uint8Array) {}

  get ended(): boolean {
    return this.at >= this.bytes.length;
  }

  byte(): number {
    const value = this.bytes[this.at++];
    if (value === undefined) throw cut();
    return value;
  }

  /** Returns a view of the next bytes. */
  take(length: number): Uint8Array {
    const end = this.at + length;
    if (end > this.bytes.length) throw cut();
    const taken = this.bytes.subarray(this.at, end);
    this.at = end;
    return taken;
  }

  /** Big-endian, eight bytes. */
  u64(): bigint {
    if (this.at + 8 > this.bytes.length) throw cut();
    const high = this.u32();
    return u64FromParts(this.u32(), high);
  }

  varU64(): bigint {
    const { at, bytes } = this;
    const end = varintEnd(bytes, at);
    if (end === 0 && bytes.length - at < VARINT_BYTES_MAX) throw cut();
    if (end === 0 || (end - at === VARINT_BYTES_MAX && (bytes[end - 1] as number) > VARINT_LAST_MAX))
      throw codecError("KV:Codec:Io", "a number in a record exceeds 64 bits");
    this.at = end;
    return varintU64(bytes, at, end);
  }

  /** The number of items of at least one byte each that follow. */
  count(): number {
    const count = this.varU64();
    if (count > BigInt(this.bytes.length - this.at)) {
      throw codecError("KV:Codec:Io", "a lock record lists more items than it has bytes");
    }
    return Number(count);
  }

  /** Bytes after their length, which is a zig-zag varint; a view. */
  compactBytes(): Uint8Array {
    const zigzag = this.varU64();
    if ((zigzag & 1n) === 1n || zigzag >> 1n > BigInt(this.bytes.length)) {
      throw codecError("KV:Codec:Io", "a field is longer than its record");
    }
    return this.take(Number(zigzag >> 1n));
  }

  private u32(): number {
    const { bytes, at } = this;
    this.at = at + 4;
    const high = ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
    const low = ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number);
    return ((high << 16) | low) >>> 0;
  }
}
