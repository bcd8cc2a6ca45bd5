/** The stored definition of a collection, and how it is compared with what a program declares. Pure. */
import { isJsonObject } from "../../base/index.js";
import { JSON_TEXT, VALUES } from "../coding.js";
import { definitionFields, DEFINITION_MARK as MARK } from "../records/collection_keys.js";
import { markedValue } from "../values/read.js";
import { mismatch } from "./errors.js";

/** All values of a collection are in its view, so that a scan of that view can read them. */
export const CODINGS = { json: JSON_TEXT, values: VALUES };
export type CollectionView = keyof typeof CODINGS;

/** PERSISTED. FieldOptions in types.ts describes them. */
export const FIELD_OPTIONS = ["each", "fold", "nulls", "desc"] as const;

/** A field of an index. It has only the options that are set. */
export interface FieldShape extends Partial<Readonly<Record<(typeof FIELD_OPTIONS)[number], boolean | undefined>>> {
  readonly field: string;
}

export interface IndexShape {
  readonly name: string;
  readonly on: readonly FieldShape[];
  readonly unique: boolean;
  readonly covering: boolean;
}

/** Returns the one form of a field, so that equal fields have the same JSON. */
export function fieldShapeOf(given: string | FieldShape): FieldShape {
  if (typeof given === "string") return { field: given };
  const options = FIELD_OPTIONS.filter((option) => given[option] === true);
  return { field: given.field, ...Object.fromEntries(options.map((option) => [option, true])) };
}

const hasOptions = (field: FieldShape): boolean => FIELD_OPTIONS.some((option) => field[option]);

/** PERSISTED. Returns the options of an index as a program declares them. Without the newer ones, they fit format 1. */
export function declarationOf({ covering, on, unique }: IndexShape): object {
  return { on: on.map((it) => (hasOptions(it) ? it : it.field)), unique, ...(covering && { covering }) };
}

/**
 * PERSISTED.
 * - building: writers maintain it, but some records may have no entry yet.
 * - ready: it has exactly the entries of the records.
 * - dropping: writers ignore it, and its entries are being deleted.
 */
const STATES = ["building", "ready", "dropping"] as const;

export interface StoredIndex extends IndexShape {
  readonly state: (typeof STATES)[number];
  /** PERSISTED: while the state is "building", an undo, import or restore is bringing this unique index back. */
  readonly rebuild?: true;
}

/** What the records of a collection depend on. It never changes. */
export interface RecordShape {
  readonly view: CollectionView;
  readonly key: readonly string[];
}

export interface Definition extends RecordShape {
  /** Counts the changes, so that a definition never returns to an earlier value. See firstRevision(). */
  readonly revision: number;
  readonly indexes: readonly StoredIndex[];
}

/** Format 2 adds the options of fields, and `covering`. Only a definition that uses them shuts out older clients. */
const FORMAT = 2;

export function encodeDefinition({ indexes, key, revision, view }: Definition): Uint8Array {
  const format = indexes.some(({ covering, on }) => covering || on.some(hasOptions)) ? FORMAT : 1;
  const stored = indexes.map((index) => {
    const { name, rebuild, state } = index;
    return { name, ...declarationOf(index), state, ...(rebuild && state === "building" && { rebuild }) };
  });
  return CODINGS[view].bytes("the definition", { [MARK]: format, revision, key, indexes: stored });
}

const isFieldList = (given: unknown): given is string[] =>
  Array.isArray(given) && given.length > 0 && given.every((field) => typeof field === "string");

const isField = (given: unknown): given is string | FieldShape =>
  typeof (isJsonObject(given) ? given.field : given) === "string";

function decodeIndex(given: unknown): StoredIndex | undefined {
  if (!isJsonObject(given)) return undefined;
  const { covering, name, on, rebuild, unique } = given;
  const state = STATES.find((it) => it === given.state);
  if (typeof name !== "string" || typeof unique !== "boolean" || state === undefined) return undefined;
  if (!Array.isArray(on) || on.length === 0 || !on.every(isField)) return undefined;
  return {
    name,
    on: on.map(fieldShapeOf),
    unique,
    covering: covering === true,
    state,
    ...(rebuild === true && { rebuild }),
  };
}

/** Returns undefined if the bytes are not a definition. Throws CollectionMismatch for one of a later format. */
export function decodeDefinition(name: string, bytes: Uint8Array | undefined): Definition | undefined {
  const fields = definitionFields(bytes);
  if (bytes === undefined || typeof fields?.[MARK] !== "number") return undefined;
  if (fields[MARK] > FORMAT) throw mismatch(name, `it has the later format ${fields[MARK]}`, "Upgrade Rutile.");
  const { key, revision } = fields;
  const indexes = Array.isArray(fields.indexes) ? fields.indexes.map(decodeIndex) : undefined;
  if (typeof revision !== "number" || !isFieldList(key) || !indexes?.every((it) => it !== undefined)) return undefined;
  return { view: markedValue(bytes) === undefined ? "json" : "values", key, revision, indexes };
}

export function indexIn({ indexes }: Definition, name: string): StoredIndex | undefined {
  return indexes.find((index) => index.name === name);
}

/** Returns the next revision, in which an index has another state. Without a state, the index is removed. */
export function withState(old: Definition, index: IndexShape, state?: StoredIndex["state"]): Definition {
  const others = old.indexes.filter(({ name }) => name !== index.name);
  return { ...old, revision: old.revision + 1, indexes: state ? [...others, { ...index, state }] : others };
}

const isSameList = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((field, i) => field === b[i]);

/** Returns how the stored shape differs from `wanted`; undefined if it does not. */
export function shapeProblem(stored: RecordShape, wanted: RecordShape): string | undefined {
  if (stored.view !== wanted.view) return `it is stored in the ${stored.view} view, not in the ${wanted.view} view`;
  if (isSameList(stored.key, wanted.key)) return undefined;
  return `it is stored with the key ${JSON.stringify(stored.key)}, not ${JSON.stringify(wanted.key)}`;
}

/** Returns how the stored index differs from `wanted`; undefined if it does not. */
export function indexProblem(stored: IndexShape, wanted: IndexShape): string | undefined {
  const [was, is] = [stored, wanted].map((index) => JSON.stringify(declarationOf(index)));
  return was === is ? undefined : `its index ${JSON.stringify(stored.name)} is stored as ${was}, not ${is}`;
}
