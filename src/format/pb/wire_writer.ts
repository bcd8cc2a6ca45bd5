/**
 * Writes protobuf's wire format into an array of known size, for small messages that are written
 * thousands of times. Numbers are below 2^53; zeros and empty strings are left out, as in proto3.
 * Hot path.
 */
import { assert, putVarint, varintSize } from "../../base/index.js";

/** Below this length a byte loop beats a view and `set`. */
const BULK_COPY_BYTES = 64;

/** Returns the bytes of a number field whose tag takes one byte. Asserts 0 ≤ value < 2^53. */
export function fieldSize(value: number): number {
  assert(Number.isSafeInteger(value) && value >= 0, "numbers on the wire are below 2^53");
  return value === 0 ? 0 : 1 + varintSize(value);
}

/** Returns the bytes of a length-delimited field whose tag takes one byte; 0 if it is empty. */
export function bytesSize(length: number): number {
  return length === 0 ? 0 : 1 + varintSize(length) + length;
}

/** Writes fields from the front; the caller has computed their size. */
export class WireWriter {
  at = 0;

  constructor(readonly bytes: Uint8Array) {}

  varint(value: number): void {
    this.at = putVarint(this.bytes, this.at, value);
  }

  /** A number field; `tag` is field number times 8. */
  field(tag: number, value: number): void {
    if (value === 0) return;
    this.bytes[this.at++] = tag;
    this.at = putVarint(this.bytes, this.at, value);
  }

  /** As `field`, for any u64. It takes at most 11 bytes. */
  u64Field(tag: number, value: bigint): void {
    const low = Number(value & 0x3fffn);
    const high = Number(value >> 14n);
    if (high === 0) {
      this.field(tag, low);
      return;
    }
    this.bytes[this.at++] = tag;
    this.bytes[this.at++] = low | 0x80;
    this.bytes[this.at++] = (low >>> 7) | 0x80;
    this.at = putVarint(this.bytes, this.at, high);
  }

  /** Tag and length of a field whose content follows; written for an empty one as well. */
  open(tag: number, length: number): void {
    this.bytes[this.at++] = tag;
    this.at = putVarint(this.bytes, this.at, length);
  }

  bytesField(tag: number, value: Uint8Array): void {
    if (value.length === 0) return;
    this.open(tag, value.length);
    this.append(value);
  }

  append(value: Uint8Array): void {
    this.bytes.set(value, this.at);
    this.at += value.length;
  }

  /** Copies `[ptr, ptr + length)` of `source`. */
  copy(source: Uint8Array, ptr: number, length: number): void {
    const { bytes, at } = this;
    if (length >= BULK_COPY_BYTES) bytes.set(source.subarray(ptr, ptr + length), at);
    else for (let i = 0; i < length; i++) bytes[at + i] = source[ptr + i] as number;
    this.at = at + length;
  }

  /** Returns the array; asserts that it is full. */
  finish(): Uint8Array {
    assert(this.at === this.bytes.length, "what is written has the size that was computed");
    return this.bytes;
  }
}
