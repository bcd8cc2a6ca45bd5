/** The stored definition of a collection, and how it is compared with what a program declares. Pure. */
import { isJsonObject } from "../../base/index.js";
import { JSON_TEXT, VALUES } from "../coding.js";
import { parsed } from "../records/recognize.js";
import { markedValue } from "../values/read.js";
import { mismatch } from "./errors.js";

/** All values of a collection are in its view, so that a scan of that view can read them. */
export const CODINGS = { json: JSON_TEXT, values: VALUES };
export type CollectionView = keyof typeof CODINGS;

export interface IndexShape {
  readonly name: string;
  readonly on: readonly string[];
  readonly unique: boolean;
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
}

/** What the records of a collection depend on. It never changes. */
export interface RecordShape {
  readonly view: CollectionView;
  readonly key: readonly string[];
}

export interface Definition extends RecordShape {
  /** Counts the changes, so that a definition never returns to an earlier value. */
  readonly revision: number;
  readonly indexes: readonly StoredIndex[];
}

/** PERSISTED: the member that marks a definition, and holds the version of its format. */
const MARK = "rutileCollection";
const FORMAT = 1;

export function encodeDefinition({ indexes, key, revision, view }: Definition): Uint8Array {
  return CODINGS[view].bytes("the definition", { [MARK]: FORMAT, revision, key, indexes });
}

const isFieldList = (given: unknown): given is string[] =>
  Array.isArray(given) && given.length > 0 && given.every((field) => typeof field === "string");

function isStoredIndex(given: unknown): given is StoredIndex {
  if (!isJsonObject(given)) return false;
  const { name, on, state, unique } = given;
  return (
    typeof name === "string" && isFieldList(on) && typeof unique === "boolean" && STATES.some((it) => it === state)
  );
}

/** Returns undefined if the bytes are not a definition. Throws CollectionMismatch for one of a later format. */
export function decodeDefinition(name: string, bytes: Uint8Array | undefined): Definition | undefined {
  if (bytes === undefined || !Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(MARK))
    return undefined;
  const marked = markedValue(bytes);
  const fields = marked === undefined ? parsed(bytes) : marked.value;
  if (!isJsonObject(fields) || typeof fields[MARK] !== "number") return undefined;
  if (fields[MARK] > FORMAT) throw mismatch(name, `it has the later format ${fields[MARK]}`, "Upgrade Rutile.");
  const { indexes, key, revision } = fields;
  if (typeof revision !== "number" || !isFieldList(key) || !Array.isArray(indexes) || !indexes.every(isStoredIndex)) {
    return undefined;
  }
  return { view: marked === undefined ? "json" : "values", key, revision, indexes };
}

export function indexIn({ indexes }: Definition, name: string): StoredIndex | undefined {
  return indexes.find((index) => index.name === name);
}

/** Returns the next revision, in which an index has another state. Without a state, the index is removed. */
export function withState(old: Definition, { name, on, unique }: IndexShape, state?: StoredIndex["state"]): Definition {
  const others = old.indexes.filter((index) => index.name !== name);
  return { ...old, revision: old.revision + 1, indexes: state ? [...others, { name, on, unique, state }] : others };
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
  if (stored.unique === wanted.unique && isSameList(stored.on, wanted.on)) return undefined;
  const [was, is] = [stored, wanted].map(({ on, unique }) => JSON.stringify({ on, unique }));
  return `its index ${JSON.stringify(stored.name)} is stored as ${was}, not ${is}`;
}
