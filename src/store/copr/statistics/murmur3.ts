/**
 * MurmurHash3, x64, 128 bits, seed 0: the hash of all sketches. 64-bit numbers are two halves: bigints
 * would cost ten times as much. Hot path.
 */

/** A 64-bit number, by its halves; overwritten by the next call. */
export interface U64Halves {
  low: number;
  high: number;
}

const C1 = { low: 0x114253d5, high: 0x87c37b91 | 0 } as const;
const C2 = { low: 0x2745937f, high: 0x4cf5ad43 } as const;

/** The two halves of the last hash. */
export const h1: U64Halves = { low: 0, high: 0 };
export const h2: U64Halves = { low: 0, high: 0 };
const k: U64Halves = { low: 0, high: 0 };

/** Returns the upper 32 bits of the product of two numbers, which count as unsigned. */
function upperProduct(a: number, b: number): number {
  const a0 = a & 0xffff;
  const a1 = a >>> 16;
  const b0 = b & 0xffff;
  const b1 = b >>> 16;
  const first = (Math.imul(a1, b0) + (Math.imul(a0, b0) >>> 16)) | 0;
  const second = (Math.imul(a0, b1) + (first & 0xffff)) | 0;
  return (Math.imul(a1, b1) + (first >>> 16) + (second >>> 16)) | 0;
}

function multiply(x: U64Halves, by: Readonly<U64Halves>): void {
  const { low, high } = x;
  x.high = (upperProduct(low, by.low) + Math.imul(high, by.low) + Math.imul(low, by.high)) | 0;
  x.low = Math.imul(low, by.low);
}

function rotate(x: U64Halves, bits: number): void {
  const a = bits < 32 ? x.low : x.high;
  const b = bits < 32 ? x.high : x.low;
  const by = bits % 32;
  x.low = (a << by) | (b >>> (32 - by));
  x.high = (b << by) | (a >>> (32 - by));
}

/** x += y, modulo 2^64. */
export function add(x: U64Halves, y: Readonly<U64Halves>): void {
  const low = (x.low + y.low) | 0;
  x.high = (x.high + y.high + (low >>> 0 < x.low >>> 0 ? 1 : 0)) | 0;
  x.low = low;
}

function xor(x: U64Halves, y: Readonly<U64Halves>): void {
  x.low ^= y.low;
  x.high ^= y.high;
}

const FIVE = { low: 5, high: 0 } as const;
const PLUS1 = { low: 0x52dce729, high: 0 } as const;
const PLUS2 = { low: 0x38495ab5, high: 0 } as const;

const MIX1 = { low: 0xed558ccd | 0, high: 0xff51afd7 | 0 } as const;
const MIX2 = { low: 0x1a85ec53, high: 0xc4ceb9fe | 0 } as const;

function finish(x: U64Halves): void {
  x.low ^= x.high >>> 1;
  multiply(x, MIX1);
  x.low ^= x.high >>> 1;
  multiply(x, MIX2);
  x.low ^= x.high >>> 1;
}

function blockInto(bytes: Uint8Array, at: number, end: number): void {
  let low = 0;
  let high = 0;
  for (let i = Math.min(8, end - at) - 1; i >= 0; i--) {
    const byte = bytes[at + i] as number;
    if (i >= 4) high = (high << 8) | byte;
    else low = (low << 8) | byte;
  }
  k.low = low;
  k.high = high;
}

/** Mixes the word in `k` into a half of the hash. */
function mixFirst(): void {
  multiply(k, C1);
  rotate(k, 31);
  multiply(k, C2);
  xor(h1, k);
}

function mixSecond(): void {
  multiply(k, C2);
  rotate(k, 33);
  multiply(k, C1);
  xor(h2, k);
}

/** Hashes `[start, end)` of bytes into `h1` and `h2`. */
export function murmur3(bytes: Uint8Array, start = 0, end = bytes.length): void {
  const length = end - start;
  h1.low = h1.high = h2.low = h2.high = 0;
  const whole = end - (length % 16);
  for (let at = start; at < whole; at += 16) {
    blockInto(bytes, at, end);
    mixFirst();
    rotate(h1, 27);
    add(h1, h2);
    multiply(h1, FIVE);
    add(h1, PLUS1);
    blockInto(bytes, at + 8, end);
    mixSecond();
    rotate(h2, 31);
    add(h2, h1);
    multiply(h2, FIVE);
    add(h2, PLUS2);
  }
  if (end - whole > 8) {
    blockInto(bytes, whole + 8, end);
    mixSecond();
  }
  if (end > whole) {
    blockInto(bytes, whole, end);
    mixFirst();
  }
  h1.low ^= length;
  h2.low ^= length;
  add(h1, h2);
  add(h2, h1);
  finish(h1);
  finish(h2);
  add(h1, h2);
  add(h2, h1);
}
