/**
 * Leads from an entry of a collection's index to the key of its record, for a store that reads both in one call.
 * docs/reference/formats.md has the entries. Takes any bytes. Hot path.
 */
import { copyPart, rethrowAssertion, utf8Decode } from "../../../base/index.js";
import { endOfPart, type KeyPart, packTuple } from "./tuple.js";

export interface EntryShape {
  /** The bytes with which the keys of all records begin. */
  readonly recordPrefix: Uint8Array;
  /**
   * Set if an entry's key ends with the rest of its record's key. That follows so many bytes, and then so many parts.
   * Otherwise the entry's value has the parts of that rest, in JSON.
   */
  readonly after?: { readonly bytes: number; readonly parts: number } | undefined;
}

const isJsonPart = (part: unknown): part is KeyPart => ["string", "number", "boolean"].includes(typeof part);

/** Returns a key that begins with `recordPrefix`; undefined if the pair is no such entry. */
export function recordKeyOf(
  { after, recordPrefix }: EntryShape,
  key: Uint8Array,
  value: Uint8Array,
): Uint8Array | undefined {
  if (after === undefined) {
    try {
      const parts: unknown = JSON.parse(utf8Decode(value));
      return Array.isArray(parts) && parts.every(isJsonPart) ? packTuple(parts, recordPrefix) : undefined;
    } catch (error) {
      return rethrowAssertion(error);
    }
  }
  let at: number | undefined = after.bytes;
  for (let left = after.parts; left > 0 && at !== undefined; left--) at = endOfPart(key, at);
  if (at === undefined || at >= key.length) return undefined;
  const recordKey = new Uint8Array(recordPrefix.length + key.length - at);
  recordKey.set(recordPrefix);
  copyPart(key, at, key.length - at, recordKey, recordPrefix.length);
  return recordKey;
}
