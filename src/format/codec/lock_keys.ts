/** Where the keys of a client's named locks lie. The client writes them, and access rules cover them. */
import type { KeyRange } from "../../base/index.js";
import { arrayPrefixRange, encodeArrayKey, type KeyPart } from "./array_keys/array_key.js";

/** PERSISTED: the bytes of a lock's name follow as one part. */
export const LOCK_PREFIX: readonly KeyPart[] = ["rutile", "lock"];

/** Returns the keys of the locks whose names lie in a range. Parts of bytes sort as those bytes do. */
export function keysOfLocks({ end, start }: KeyRange): KeyRange {
  const firstOf = (name: Uint8Array | string): Uint8Array => encodeArrayKey([...LOCK_PREFIX, name]);
  // Texts follow all bytes.
  return { start: firstOf(start), end: firstOf(end.length > 0 ? end : "") };
}

/** Returns the keys of one lock. */
export function keysOfLock(name: Uint8Array): KeyRange {
  return arrayPrefixRange([...LOCK_PREFIX, name]);
}
