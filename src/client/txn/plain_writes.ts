/**
 * Keeps a program's plain writes away from the keys of collections, where they would leave an index wrong. The shape of
 * a key decides, so the test costs no read. But a definition's key, `[name]`, has the shape of many other keys. It
 * counts only if the client has opened that collection, or if the new value is a definition. Hot path.
 */
import { quoteKey } from "../../format/codec/index.js";
import { userPart } from "../coding.js";
import { ClientError } from "../errors.js";
import type { KeyMode } from "../key_mode.js";
import { holdsName, nameOfDefinition, sectionOf } from "../records/collection_keys.js";

const REMEDY =
  "Use the collection's methods, such as put(), deleteRange() and drop(). " +
  "To bypass its indexes, open the client with internalKeys: true.";

/** Each client has its own key mode. */
const OPENED = new WeakMap<KeyMode, Set<string>>();

/** Returns the names of the collections that a client has opened, and has not found deleted since. */
export function openedCollections(mode: KeyMode): Set<string> {
  return OPENED.getOrInsertComputed(mode, () => new Set());
}

/** Returns the error for a plain write. `subject` names what it would have written. */
export function reservedError(subject: string, collection: string, remedy = REMEDY): ClientError {
  const text = `${subject} is reserved for the collection ${JSON.stringify(collection)}`;
  return new ClientError("RUTILE:Client:InvalidArgument", text, { remedy });
}

/** Throws InvalidArgument if a key in request form is a collection's, unless the client has `internalKeys`. */
export function checkPlainWrite(mode: KeyMode, wire: Uint8Array, value?: Uint8Array): void {
  if (mode.hidesInternalKeys !== true) return;
  const key = userPart(wire, mode);
  const own = sectionOf(key)?.name;
  const name = own ?? nameOfDefinition(key);
  if (name === undefined) return;
  if (own !== undefined || OPENED.get(mode)?.has(name) || holdsName(value))
    throw reservedError(`the key ${quoteKey(key)}`, name);
}
