/** The stored format of the view `values`: one CBOR item (RFC 8949), preceded by a marker tag. */
import { MIB } from "../../base/index.js";
import { isMarked } from "../../format/codec/index.js";

/** Reading enforces the same limits as writing, so lowering one would make stored values unreadable. */
export const DEPTH_MAX = 100;
/** One stored byte can become an object of 200 bytes, so the length of a value is no bound. */
export const ITEMS_MAX = 1_000_000;
export const BIGINT_BYTES_MAX = 4096;
/** The limit for all strings and bytes in a value together. A value may refer to one long string many times. */
export const CONTENT_MAX = 256 * MIB;

/** Returns whether bytes are the value undefined, which CBOR spells in one way only. */
export function isUndefined(bytes: Uint8Array): boolean {
  return bytes.length === 4 && isMarked(bytes) && bytes[3] === 0xf7;
}
