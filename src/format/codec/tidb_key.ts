/** Tells TiDB's keys from those of other programs, which may begin with the same letters: "todo/1", "mail/1". */
import { startsWith } from "../../base/index.js";
import { keyspaceBytesOf } from "./api_version.js";
import { isEncodedKey } from "./boundary.js";
import { userKeyFrom } from "./key.js";

/** "t" and the first byte of a table's id. No text begins so. */
const TABLES = Uint8Array.of(0x74, 0x80);
/** "m", followed by an encoded name and the type of its structure in eight bytes. */
const META = 0x6d;
const TYPE_PADDING = new Uint8Array(7);
const GROUP_BYTES = 9;

/**
 * Returns a prefix of the user key under which only TiDB writes; undefined if the key is not TiDB's. `encoded` may
 * end in a timestamp.
 */
export function tidbPrefixOf(encoded: Uint8Array): Uint8Array | undefined {
  if (startsWith(encoded, TABLES)) return TABLES;
  if (encoded[0] !== META) return undefined;
  const key = userKeyFrom(encoded);
  for (let end = 1 + GROUP_BYTES; end < key.length; end += GROUP_BYTES) {
    const isTyped = startsWith(key.subarray(end), TYPE_PADDING);
    if (isTyped && isEncodedKey(key.subarray(1, end))) return key.subarray(0, end + TYPE_PADDING.length);
  }
  return undefined;
}

/** Returns whether a Region boundary lies among TiDB's keys, also those in a keyspace. */
export function isTidbBoundary(encoded: Uint8Array): boolean {
  return startsWith(encoded.subarray(keyspaceBytesOf(encoded)), TABLES) || tidbPrefixOf(encoded) !== undefined;
}
