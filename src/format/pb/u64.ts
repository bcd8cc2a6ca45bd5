/**
 * 64-bit fields. Static code decodes them to Long; the rest of the system knows bigint, and number
 * for ids below 2^53. This is the only file that knows Long. Not for hot paths: kernels read the
 * wire themselves.
 */
import Long from "long";
import { assert, I64_MAX, I64_MIN, U64_MAX, u64FromParts, u64High, u64Low } from "../../base/index.js";

/** What a decoded 64-bit field holds. */
export type Wire64 = Long | number;

/** The largest number that a u64 field takes. */
const U64_NUMBER_MAX = 2 ** 64 - 2 ** 11;

/** Returns the exact value of a decoded field; signed fields keep their sign. */
export function toBigInt(value: Wire64): bigint {
  if (typeof value === "number") return BigInt(value);
  const bits = u64FromParts(value.low, value.high);
  return value.unsigned ? bits : BigInt.asIntN(64, bits);
}

/** Returns a u64 field for encoding; asserts 0 ≤ value ≤ 2^64 - 1. */
export function fromBigInt(value: bigint): Long {
  assert(value >= 0n && value <= U64_MAX, "a u64 field holds 0 to 2^64 - 1");
  return new Long(u64Low(value), u64High(value), true);
}

/** Returns an i64 field for encoding; asserts -2^63 ≤ value ≤ 2^63 - 1. */
export function fromSignedBigInt(value: bigint): Long {
  assert(value >= I64_MIN && value <= I64_MAX, "an i64 field holds -2^63 to 2^63 - 1");
  return new Long(u64Low(value), u64High(value), false);
}

/** Returns a field as a number, or undefined if that would not be exact. For untrusted input. */
export function toSafeNumber(value: Wire64): number | undefined {
  const number = typeof value === "number" ? value : value.toNumber();
  return Number.isSafeInteger(number) ? number : undefined;
}

/**
 * Returns the number nearest to a u64 field: an exact one below 2^53, and for all others one that is
 * not below. For ids that are only compared with ids of this system.
 */
export function toNearestNumber(value: Wire64): number {
  return typeof value === "number" ? value : Math.min(value.toNumber(), U64_NUMBER_MAX);
}

/** Returns a field as a number; asserts that it is exact. For ids that this system allocated. */
export function toNumber(value: Wire64): number {
  const number = toSafeNumber(value);
  assert(number !== undefined, "a 64-bit field read as a number is below 2^53");
  return number;
}

/** Returns a field as a number, at most 2^53 - 1. For sizes, limits and delays. */
export function toNumberSaturating(value: Wire64): number {
  const number = typeof value === "number" ? value : value.toNumber();
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, number));
}

/**
 * Returns a non-negative time for encoding, in whole milliseconds, rounded up. A time above 2^53 -
 * 1, also an infinite one, becomes 2^53 - 1.
 */
export function fromMs(ms: number): number {
  return Math.min(Number.MAX_SAFE_INTEGER, Math.ceil(ms));
}

/** Returns a number for encoding. Encoders write 0, but TiKV omits it: null is omitted. */
export function omitZero(value: number): number | null {
  return value === 0 ? null : value;
}

/** Returns whether a field is zero, which is also what a missing field decodes to. */
export function isZero(value: Wire64): boolean {
  return typeof value === "number" ? value === 0 : value.low === 0 && value.high === 0;
}
