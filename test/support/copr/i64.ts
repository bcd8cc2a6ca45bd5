/** Signed numbers as TiDB writes them into keys. */
import { decodeU64, encodeU64 } from "../../../src/format/codec/index.js";

const SIGN_BIT = 1n << 63n;

/** Returns the comparable bytes of a signed number: the sign bit flipped. */
export function encodeI64(value: bigint): Uint8Array {
  return encodeU64(value + SIGN_BIT);
}

/** Reads what `encodeI64` wrote. */
export function decodeI64(bytes: Uint8Array, offset = 0): bigint {
  return decodeU64(bytes, offset) - SIGN_BIT;
}
