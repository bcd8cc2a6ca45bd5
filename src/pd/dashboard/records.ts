/** What the key browser gets of the pairs of collections: the fields of a record, and what a definition says. */

import { inspect } from "node:util";
import { escapeControls, isJsonObject, KIB } from "../../base/index.js";
import {
  decodeDefinition,
  markedValue,
  nameOfDefinition,
  parsed,
  type StoredIndex,
  sectionOf,
  unlessInvalid,
} from "../../client/internal.js";
import { SECTION } from "../../format/codec/index.js";
import type { IndexJson, PairJson } from "./web/types.js";

/** PD's event loop decodes, so a larger record gets no fields. */
const RECORD_BYTES_MAX = 256 * KIB;
/** More than a table has columns for. */
const FIELDS_MAX = 100;
const CELL_LENGTH_MAX = 100;
/** One line. Columns would also make Node normalize stored text, which can take quadratic time. */
const CELL_LAYOUT = { depth: 1, maxArrayLength: 10, compact: true, breakLength: Infinity };

function cellOf(value: unknown): string {
  const text = typeof value === "string" ? value : inspect(value, CELL_LAYOUT);
  return text.length > CELL_LENGTH_MAX ? `${text.slice(0, CELL_LENGTH_MAX).toWellFormed()} …` : text;
}

function indexJson({ covering, name, on, state, unique }: StoredIndex): IndexJson {
  const fields = on.map(({ field, ...options }) => {
    const set = Object.keys(options);
    return set.length === 0 ? field : `${field} (${set.join(", ")})`;
  });
  return { name, state, fields, unique, covering };
}

export function collectionFacts(key: Uint8Array, value: Uint8Array): Pick<PairJson, "fields" | "collection"> {
  const isRecord = sectionOf(key)?.section === SECTION.record;
  if (value.length > RECORD_BYTES_MAX) return isRecord ? { fields: [] } : {};
  const name = nameOfDefinition(key);
  const definition = name !== undefined && unlessInvalid(() => decodeDefinition(name, value));
  if (definition) {
    const recordsPrefix = JSON.stringify([name, SECTION.record]);
    return { collection: { recordsPrefix, key: definition.key, indexes: definition.indexes.map(indexJson) } };
  }
  const record = isRecord && (markedValue(value)?.value ?? parsed(value));
  const fields = isJsonObject(record) ? Object.entries(record).slice(0, FIELDS_MAX) : [];
  return fields.length > 0 ? { fields: fields.map(([field, it]) => [escapeControls(field), cellOf(it)]) } : {};
}
