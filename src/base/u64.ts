/**
 * Unsigned 64-bit numbers. Timestamps, cluster ids and feedback numbers use the full range and are
 * BigInt. Ids of regions, stores and peers, epochs, terms and indexes are also 64 bits on the wire.
 * They stay below 2^53 and are Numbers inside; what comes in is checked (region/proto.ts).
 */
export const U32_MAX = 0xffff_ffff;
/** What the high half of a u64 counts for. */
export const TWO_32 = 0x1_0000_0000;
/** A u64 whose high half is this or more does not fit into a Number: it is 2^53 or more. */
export const HIGH_UNSAFE = 0x20_0000;
export const U64_MAX = 0xffff_ffff_ffff_ffffn;
export const U64_BYTES = 8;
/** Longest varint of a u64: seven bits a byte. */
export const VARINT_BYTES_MAX = 10;
export const I64_MIN = -(1n << 63n);
export const I64_MAX = (1n << 63n) - 1n;
/** Splits and joins 64 bits. Shifts and masks would make a bigint each. */
const HALVES = new DataView(new ArrayBuffer(8));

/** Returns bits 0..31 as an unsigned Number. */
export function u64Low(value: bigint): number {
  HALVES.setBigUint64(0, value);
  return HALVES.getUint32(4);
}

/** Returns bits 32..63 as an unsigned Number. */
export function u64High(value: bigint): number {
  HALVES.setBigUint64(0, value);
  return HALVES.getUint32(0);
}

/** Returns high * 2^32 + low; both parts are taken as unsigned 32-bit numbers. */
export function u64FromParts(low: number, high: number): bigint {
  HALVES.setUint32(0, high);
  HALVES.setUint32(4, low);
  return HALVES.getBigUint64(0);
}

/** Writes `value` big-endian at `offset`. */
export function putU64Be(target: Uint8Array, offset: number, value: bigint): void {
  const view = new DataView(target.buffer, target.byteOffset, target.byteLength);
  view.setBigUint64(offset, value, false);
}

/** Reads a big-endian u64 at `offset`. */
export function getU64Be(source: Uint8Array, offset: number): bigint {
  const view = new DataView(source.buffer, source.byteOffset, source.byteLength);
  return view.getBigUint64(offset, false);
}
