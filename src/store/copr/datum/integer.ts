/**
 * Integers of any size, as numbers while they are exact and as bigints beyond. An integer has one
 * form only, so `===`, `<` and Map keys work on the union. Most values are small, and numbers are
 * several times faster. Hot path.
 */
import { corrupted } from "../errors.js";

/** Invariant: a number exactly when it is a safe integer. */
export type Int = number | bigint;

export const I64_MIN = -(1n << 63n);
export const I64_MAX = (1n << 63n) - 1n;
export const U64_MAX = (1n << 64n) - 1n;

const SAFE_MAX = BigInt(Number.MAX_SAFE_INTEGER);
const TWO_32 = 2 ** 32;

/** Returns the one form of an integer. */
export function intOf(value: bigint): Int {
  return value <= SAFE_MAX && value >= -SAFE_MAX ? Number(value) : value;
}

/** As `intOf`, for a number without fraction, however large. */
export function intOfNumber(value: number): Int {
  return Number.isSafeInteger(value) ? value + 0 : BigInt(value);
}

export function add(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number") {
    const sum = a + b;
    if (Number.isSafeInteger(sum)) return sum;
  }
  return intOf(BigInt(a) + BigInt(b));
}

export function subtract(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number") {
    const difference = a - b;
    if (Number.isSafeInteger(difference)) return difference;
  }
  return intOf(BigInt(a) - BigInt(b));
}

export function multiply(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number") {
    const product = a * b;
    // Without the sum a product could be -0.
    if (Number.isSafeInteger(product)) return product + 0;
  }
  return intOf(BigInt(a) * BigInt(b));
}

/** Returns the quotient, cut toward 0. The divisor is not 0. */
export function quotient(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number") return Math.trunc(a / b) + 0;
  return intOf(BigInt(a) / BigInt(b));
}

/** Returns the remainder, with the sign of `a`. The divisor is not 0. */
export function remainder(a: Int, b: Int): Int {
  if (typeof a === "number" && typeof b === "number") return (a % b) + 0;
  return intOf(BigInt(a) % BigInt(b));
}

export function negate(value: Int): Int {
  return typeof value === "number" ? 0 - value : intOf(-value);
}

export function absolute(value: Int): Int {
  return value < 0 ? negate(value) : value;
}

/** Returns -1, 0 or 1. */
export function compareInts(a: Int, b: Int): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

export function isI64(value: Int): boolean {
  return typeof value === "number" || (value >= I64_MIN && value <= I64_MAX);
}

export function isU64(value: Int): boolean {
  return typeof value === "number" ? value >= 0 : value >= 0n && value <= U64_MAX;
}

/** Reads the lowest 64 bits as a signed number. */
export function asI64(value: Int): Int {
  return typeof value === "number" ? value : intOf(BigInt.asIntN(64, value));
}

/** Reads the lowest 64 bits as an unsigned number. */
export function asU64(value: Int): Int {
  if (typeof value === "number" && value >= 0) return value;
  return intOf(BigInt.asUintN(64, BigInt(value)));
}

/** As `asU64` or `asI64`: the value as a column of this kind holds it. */
export function asBits(value: Int, unsigned: boolean): Int {
  return unsigned ? asU64(value) : asI64(value);
}

/** Reads a little-endian number of 1, 2, 4 or 8 bytes. */
export function readIntLe(bytes: Uint8Array, at: number, length: number, unsigned: boolean): Int {
  const b0 = bytes[at] as number;
  if (length === 1) return unsigned ? b0 : (b0 << 24) >> 24;
  const low16 = b0 | ((bytes[at + 1] as number) << 8);
  if (length === 2) return unsigned ? low16 : (low16 << 16) >> 16;
  const low = low16 | ((bytes[at + 2] as number) << 16) | ((bytes[at + 3] as number) << 24);
  if (length === 4) return unsigned ? low >>> 0 : low;
  if (length !== 8) throw corrupted(`an integer of ${length} bytes`);
  const high =
    (bytes[at + 4] as number) |
    ((bytes[at + 5] as number) << 8) |
    ((bytes[at + 6] as number) << 16) |
    ((bytes[at + 7] as number) << 24);
  return fromHalves(low >>> 0, unsigned ? high >>> 0 : high);
}

/** Reads 8 big-endian bytes. `flip` = the sign bit is inverted, so that bytes sort as numbers. */
export function readIntBe(bytes: Uint8Array, at: number, flip: boolean): Int {
  if (at + 8 > bytes.length) throw corrupted("an integer is cut");
  const high =
    ((bytes[at] as number) << 24) |
    ((bytes[at + 1] as number) << 16) |
    ((bytes[at + 2] as number) << 8) |
    (bytes[at + 3] as number);
  const low =
    ((bytes[at + 4] as number) << 24) |
    ((bytes[at + 5] as number) << 16) |
    ((bytes[at + 6] as number) << 8) |
    (bytes[at + 7] as number);
  return fromHalves(low >>> 0, flip ? high ^ 0x8000_0000 : high >>> 0);
}

/** Returns high * 2^32 + low. */
export function fromHalves(low: number, high: number): Int {
  if (high < 0x20_0000 && high >= -0x20_0000) {
    const value = high * TWO_32 + low;
    if (Number.isSafeInteger(value)) return value;
  }
  return (BigInt(high) << 32n) + BigInt(low);
}

/** Writes the lowest 64 bits, little-endian. */
export function writeI64Le(view: DataView, at: number, value: Int): void {
  if (typeof value === "number") {
    const high = Math.floor(value / TWO_32);
    view.setUint32(at, value - high * TWO_32, true);
    view.setInt32(at + 4, high, true);
  } else view.setBigInt64(at, BigInt.asIntN(64, value), true);
}

/** Writes 8 big-endian bytes; see `readIntBe`. */
export function writeIntBe(out: Uint8Array, at: number, value: Int, flip: boolean): void {
  let low: number;
  let high: number;
  if (typeof value === "number") {
    high = Math.floor(value / TWO_32);
    low = value - high * TWO_32;
  } else {
    const bits = BigInt.asUintN(64, value);
    high = Number(bits >> 32n);
    low = Number(bits & 0xffff_ffffn);
  }
  if (flip) high ^= 0x8000_0000;
  out[at] = high >>> 24;
  out[at + 1] = high >>> 16;
  out[at + 2] = high >>> 8;
  out[at + 3] = high;
  out[at + 4] = low >>> 24;
  out[at + 5] = low >>> 16;
  out[at + 6] = low >>> 8;
  out[at + 7] = low;
}

const POWERS: Int[] = [];
for (let i = 0, power = 1n; i <= 90; i++, power *= 10n) POWERS.push(intOf(power));

/** Returns 10^exponent, for exponents from 0 to 90. */
export function powerOfTen(exponent: number): Int {
  return POWERS[exponent] as Int;
}
