/**
 * CRC-64/XZ of single strings outside linear memory: polynomial 0x42f0e1eba9ea3693, reflected,
 * inverted in and out; Go's crc64.ECMA. It works on two u32 halves, because BigInt allocates.
 */
const POLYNOMIAL_HIGH = 0xc96c5795;
const POLYNOMIAL_LOW = 0xd7870f42;

const HIGH = new Int32Array(256);
const LOW = new Int32Array(256);
for (let byte = 0; byte < 256; byte++) {
  let high = 0;
  let low = byte;
  for (let bit = 0; bit < 8; bit++) {
    const odd = low & 1;
    low = (low >>> 1) | (high << 31);
    high >>>= 1;
    if (odd !== 0) {
      high ^= POLYNOMIAL_HIGH;
      low ^= POLYNOMIAL_LOW;
    }
  }
  HIGH[byte] = high;
  LOW[byte] = low;
}

/** A running CRC; `high` and `low` are its halves as signed 32-bit numbers, inverted. */
export interface RunningCrc {
  high: number;
  low: number;
}

/** Adds `bytes[from .. end)` to a running CRC. */
export function updateCrc(crc: RunningCrc, bytes: Uint8Array, from: number, end: number): void {
  let { high, low } = crc;
  for (let at = from; at < end; at++) {
    const index = (low ^ (bytes[at] as number)) & 0xff;
    low = ((low >>> 8) | (high << 24)) ^ (LOW[index] as number);
    high = (high >>> 8) ^ (HIGH[index] as number);
  }
  crc.high = high;
  crc.low = low;
}

/** Returns the CRC-64/XZ of `parts` one after the other, as an unsigned BigInt. */
export function crc64(...parts: readonly Uint8Array[]): bigint {
  const crc: RunningCrc = { high: -1, low: -1 };
  for (const part of parts) updateCrc(crc, part, 0, part.length);
  return (BigInt(~crc.high >>> 0) << 32n) | BigInt(~crc.low >>> 0);
}
