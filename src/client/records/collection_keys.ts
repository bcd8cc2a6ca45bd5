/** Recognizes the pairs of collections among a program's own. Keys are in the user's form. Pure. */
import { isJsonObject } from "../../base/index.js";
import { decodeArrayKey, SECTION } from "../../format/codec/index.js";
import { markedValue } from "../values/read.js";
import { sectionIn } from "./collection_sections.js";
import { type Fields, parsed } from "./recognize.js";

/** PERSISTED: the member that marks a definition, and holds the version of its format. */
export const DEFINITION_MARK = "rutileCollection";

/** PERSISTED: the member of the marker that replaces a definition while its collection is being deleted. */
export const DROP_MARK = "rutileDroppedCollection";

/** Returns the name of the collection whose definition would have this key. */
export function nameOfDefinition(key: Uint8Array): string | undefined {
  const parts = key.indexOf(0) === key.length - 1 ? decodeArrayKey(key) : undefined;
  return parts?.length === 1 && typeof parts[0] === "string" ? parts[0] : undefined;
}

/** Like sectionIn(), for the bytes of a key. Hot path of imports and plain writes. */
export function sectionOf(key: Uint8Array): ReturnType<typeof sectionIn> {
  if (key[key.indexOf(0) + 2] !== SECTION.record.charCodeAt(0)) return undefined;
  return sectionIn(decodeArrayKey(key) ?? []);
}

function markedFields(bytes: Uint8Array | undefined, mark: string): Fields | undefined {
  if (bytes === undefined || !Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(mark))
    return undefined;
  const fields = markedValue(bytes)?.value ?? parsed(bytes);
  return isJsonObject(fields) && typeof fields[mark] === "number" ? fields : undefined;
}

/** Returns the members of a value that is marked as a definition, in any format. */
export const definitionFields = (bytes: Uint8Array | undefined): Fields | undefined =>
  markedFields(bytes, DEFINITION_MARK);

/** Returns whether the value of a definition's key says that the collection is being deleted. */
export const isDropped = (bytes: Uint8Array | undefined): boolean => markedFields(bytes, DROP_MARK) !== undefined;

/** Returns whether the value of a definition's key belongs to a collection, even to one that is being deleted. */
export const holdsName = (bytes: Uint8Array | undefined): boolean =>
  definitionFields(bytes) !== undefined || isDropped(bytes);
