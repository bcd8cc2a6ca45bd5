/** What the key browser gets of the pairs of collections: the fields of a record, and the way to the records. */

import { inspect } from "node:util";
import { escapeControls, isJsonObject, KIB } from "../../base/index.js";
import {
  decodeDefinition,
  markedValue,
  nameOfDefinition,
  parsed,
  sectionOf,
  unlessInvalid,
} from "../../client/internal.js";
import { SECTION } from "../../format/codec/index.js";
import type { PairJson } from "./web/types.js";

/** PD's event loop decodes, so a larger record is shown as any other value. */
const RECORD_BYTES_MAX = 4 * KIB;
const CELL_LENGTH_MAX = 100;

function cellOf(value: unknown): string {
  const text =
    typeof value === "string" ? value : inspect(value, { depth: 1, maxArrayLength: 10, breakLength: Infinity });
  return text.length > CELL_LENGTH_MAX ? `${text.slice(0, CELL_LENGTH_MAX).toWellFormed()} …` : text;
}

export function collectionFacts(key: Uint8Array, value: Uint8Array): Pick<PairJson, "fields" | "recordsPrefix"> {
  if (value.length > RECORD_BYTES_MAX) return {};
  const name = nameOfDefinition(key);
  if (name !== undefined && unlessInvalid(() => decodeDefinition(name, value)))
    return { recordsPrefix: JSON.stringify([name, SECTION.record]) };
  const record = sectionOf(key)?.section === SECTION.record && (markedValue(value)?.value ?? parsed(value));
  return isJsonObject(record)
    ? { fields: Object.entries(record).map(([field, it]) => [escapeControls(field), cellOf(it)]) }
    : {};
}
