/** The rules and the change feed must read the same keys from a request. */
import { EMPTY_BYTES, type KeyRange, rethrowAssertion } from "../../base/index.js";
import { keyToRaw } from "../../format/codec/index.js";

/**
 * Returns the user keys that the two encoded bounds of a ChangeDataRequest select. If either does not
 * decode, they select all keys: client-java sends user keys, and relies on that.
 */
export function observedRange(startKey: Uint8Array, endKey: Uint8Array): KeyRange {
  try {
    return { start: keyToRaw(startKey), end: keyToRaw(endKey) };
  } catch (error) {
    rethrowAssertion(error);
    return { start: EMPTY_BYTES, end: EMPTY_BYTES };
  }
}
