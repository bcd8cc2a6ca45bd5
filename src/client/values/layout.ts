/** The stored format of the view `values`: one CBOR item (RFC 8949), preceded by a marker tag. */
import { MIB } from "../../base/index.js";

/** Numbers of IANA's registry of CBOR tags. */
export const TAG = {
  dateText: 0,
  dateSeconds: 1,
  bigint: 2,
  negativeBigint: 3,
  set: 258,
  map: 259,
  selfDescribed: 55799,
} as const;

/** Reading enforces the same limits as writing, so lowering one would make stored values unreadable. */
export const DEPTH_MAX = 100;
/** One stored byte can become an object of 200 bytes, so the length of a value is no bound. */
export const ITEMS_MAX = 1_000_000;
export const BIGINT_BYTES_MAX = 4096;
/** The limit for all strings and bytes in a value together. A value may refer to one long string many times. */
export const CONTENT_MAX = 256 * MIB;

/**
 * Returns whether bytes begin with the tag of self-described CBOR, as no UTF-8 text does. Without
 * this mark, the text "ab" would read as "b", and the JSON 1 as -18.
 */
export function isMarked(bytes: Uint8Array): boolean {
  return bytes[0] === 0xd9 && bytes[1] === 0xd9 && bytes[2] === 0xf7;
}

/** Returns whether bytes are the value undefined, which CBOR spells in one way only. */
export function isUndefined(bytes: Uint8Array): boolean {
  return bytes.length === 4 && isMarked(bytes) && bytes[3] === 0xf7;
}
