/** What the values of the view `values` share with counters: their mark, and the form of a bigint. PERSISTED. */
import { fromHex, toHex } from "../../base/index.js";

/** Numbers of IANA's registry of CBOR tags. */
export const CBOR_TAG = {
  dateText: 0,
  dateSeconds: 1,
  bigint: 2,
  negativeBigint: 3,
  set: 258,
  map: 259,
  selfDescribed: 55799,
} as const;

/**
 * Returns whether bytes begin with the tag of self-described CBOR, as no UTF-8 text does. Without
 * this mark, the text "ab" would read as "b", and the JSON 1 as -18.
 */
export function isMarked(bytes: Uint8Array): boolean {
  return bytes[0] === 0xd9 && bytes[1] === 0xd9 && bytes[2] === 0xf7;
}

/** Returns a bigint as a tag and the bytes that follow it. */
export function taggedBigint(number: bigint): { readonly tag: number; readonly bytes: Uint8Array } {
  const hex = (number < 0n ? -1n - number : number).toString(16);
  const tag = number < 0n ? CBOR_TAG.negativeBigint : CBOR_TAG.bigint;
  return { tag, bytes: fromHex(hex.length % 2 === 0 ? hex : `0${hex}`) };
}

/** The inverse of taggedBigint(). Returns undefined for any other tag. */
export function bigintOf(tag: number | bigint, bytes: Uint8Array): bigint | undefined {
  if (tag !== CBOR_TAG.bigint && tag !== CBOR_TAG.negativeBigint) return undefined;
  const number = BigInt(`0x0${toHex(bytes)}`);
  return tag === CBOR_TAG.bigint ? number : -1n - number;
}
