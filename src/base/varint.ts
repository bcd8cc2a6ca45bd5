/**
 * The varints of protobuf, RocksDB, TiDB and snapshots: seven bits a byte, lowest first. A Number is exact
 * below 2^53. Hot path.
 */
import { u64FromParts, VARINT_BYTES_MAX } from "./u64.js";

/** A varint of so many bytes is below 2^53. */
export const EXACT_VARINT_BYTES = 7;
export const VARINT32_BYTES_MAX = 5;
const TWO_31 = 0x8000_0000;

/** Returns the bytes that a number takes as a varint. */
export function varintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  let size = 3;
  for (let rest = value / 0x20_0000; rest >= 1; rest /= 128) size++;
  return size;
}

/** Returns the offset after it. */
export function putVarint(target: Uint8Array, offset: number, value: number): number {
  let at = offset;
  let rest = value;
  for (; rest >= TWO_31; rest = Math.floor(rest / 0x80)) target[at++] = (rest % 0x80) | 0x80;
  for (; rest >= 0x80; rest >>>= 7) target[at++] = rest | 0x80;
  target[at] = rest;
  return at + 1;
}

/** Returns the offset after the varint at `start`; 0 if it is cut, or has more than `bytesMax` bytes. */
export function varintEnd(bytes: Uint8Array, start: number, bytesMax = VARINT_BYTES_MAX): number {
  const limit = Math.min(bytes.length, start + bytesMax);
  for (let at = start; at < limit; at++) if ((bytes[at] as number) < 0x80) return at + 1;
  return 0;
}

/** Returns the value of the varint in `[start, end)`. */
export function varintNumber(bytes: Uint8Array, start: number, end: number): number {
  let value = 0;
  for (let at = end - 1; at >= start; at--) value = value * 0x80 + ((bytes[at] as number) & 0x7f);
  return value;
}

/** Returns the lowest 64 bits of the varint in `[start, end)`. */
export function varintU64(bytes: Uint8Array, start: number, end: number): bigint {
  if (end - start <= EXACT_VARINT_BYTES) return BigInt(varintNumber(bytes, start, end));
  // Four bytes hold 28 bits, so the fifth lies across the halves.
  const upper = varintNumber(bytes, start + 4, end);
  return u64FromParts((varintNumber(bytes, start, start + 4) | (upper << 28)) >>> 0, (upper / 16) >>> 0);
}
