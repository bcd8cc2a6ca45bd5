/**
 * The keys and values of one collection; docs/reference/formats.md lists them. Keys are in request form. Pure.
 *
 * Invariant: the entries of a record are computed from its stored bytes and the stored definition, and from nothing
 * else. So all processes and tools agree on them, whatever schema they have.
 */
import { isDate, isMap, isSet, isUint8Array } from "node:util/types";
import { describeGiven, equalBytes, isJsonObject, nextKey, rethrowAssertion } from "../../base/index.js";
import {
  arrayPrefixRange,
  COLLECTION_KEY_BYTES_MAX,
  decodeArrayKey,
  encodeArrayKey,
  extendArrayKey,
  KEY_BIGINT_BOUND,
  type KeyPart,
  SECTION,
} from "../../format/codec/index.js";
import { mapKey } from "../arguments.js";
import type { Coding, JsonForm, ValuesForm } from "../coding.js";
import { invalidArgument } from "../errors.js";
import type { KeyMode, WireRange } from "../key_mode.js";
import type { Entry, Expiry } from "../txn/expiry.js";
import { CODINGS, type FieldShape, type IndexShape, type RecordShape } from "./definition.js";
import { InvalidRecordError, partsText } from "./errors.js";
import { storedPart } from "./field_parts.js";

export { SECTION };

export const FIELD_EXPECTED = "a string, a number, a bigint, a boolean, bytes or a Date";
const DATE_MS_MAX = 8_640_000_000_000_000n;

/**
 * What becomes of a bigint in a key or an indexed field of the json view. That view reads only some long integers as
 * bigints, and array keys sort bigints apart from numbers, so no key could be both exact and in order. A new record is
 * therefore "refused". PERSISTED: 0.8.0 has stored such records under the nearest number, so whatever finds, removes or
 * restores the keys of a stored record takes them "rounded".
 */
export type LongIntegers = "refused" | "rounded";

/** A record as it is stored. */
export interface RecordVersion {
  readonly key: Uint8Array;
  /** The values of the key's fields. */
  readonly parts: readonly KeyPart[];
  readonly bytes: Uint8Array;
  /** Decoded from `bytes`. No program gets it before the entries have been computed. */
  readonly record: object;
  readonly expiry: Expiry;
}

/** Without `next`, it deletes the record. */
export interface RecordChange {
  readonly key: Uint8Array;
  readonly parts: readonly KeyPart[];
  readonly next: RecordVersion | undefined;
}

/** PERSISTED. ISO strings sort as their times do only in the years 0 to 9999. */
function dateText(date: Date): string {
  const text = date.toISOString();
  if (text[0] === "+") return `~${text}`;
  return text[0] === "-" ? `-${`${BigInt(date.getTime()) + DATE_MS_MAX}`.padStart(16, "0")}` : text;
}

/** Returns the part of a key for the value of a field; undefined if there can be none. */
export function partOf(value: unknown): KeyPart | undefined {
  switch (typeof value) {
    case "string":
      return value.isWellFormed() ? value : undefined;
    case "number":
      return Number.isNaN(value) ? undefined : value;
    case "bigint":
      return -KEY_BIGINT_BOUND < value && value < KEY_BIGINT_BOUND ? value : undefined;
    case "boolean":
      return value;
    default:
      if (isDate(value)) return Number.isNaN(value.getTime()) ? undefined : dateText(value);
      return isUint8Array(value) ? new Uint8Array(value) : undefined;
  }
}

/** Most fields have no dot, and split() is slow. */
const namesIn = (path: string): string[] => (path.includes(".") ? path.split(".") : [path]);

/** Returns the value of a field, such as "address.city". */
export function fieldOf(record: unknown, path: string): unknown {
  let value = record;
  for (const name of namesIn(path)) value = isJsonObject(value) && Object.hasOwn(value, name) ? value[name] : undefined;
  return value;
}

const isList = (value: unknown): value is Iterable<unknown> =>
  typeof value === "object" && (Array.isArray(value) || isSet(value));

/** Returns the range of the keys that begin with these parts. */
export function rangeOf(mode: KeyMode, parts: readonly KeyPart[]): WireRange {
  const { end, start } = arrayPrefixRange(parts);
  return mode.range(start, end);
}

/** Names a record, and the key or index that needs its fields. Only an error calls it. */
type Place = () => readonly [what: string, user: string];

function placeIn({ name }: IndexShape, { parts }: RecordVersion): Place {
  return () => [`the record ${partsText(parts)}`, `the index ${JSON.stringify(name)}`];
}

export class CollectionLayout {
  readonly coding: Coding<JsonForm> | Coding<ValuesForm>;
  readonly definitionKey: Uint8Array;
  readonly all: WireRange;
  readonly records: WireRange;
  /** By the name of an index. */
  readonly #buildKeys = new Map<string, Uint8Array>();

  constructor(
    readonly name: string,
    readonly shape: RecordShape,
    readonly mode: KeyMode,
  ) {
    this.coding = CODINGS[shape.view];
    this.definitionKey = this.keyOf([]);
    this.all = this.rangeOf([]);
    this.records = this.rangeOf([SECTION.record]);
  }

  /** Throws InvalidArgument if a call looks for a bigint where no key can have one. */
  checkSought(what: string, part: KeyPart): void {
    if (!this.#isLong(part)) return;
    const problem = "the keys and indexes of a json collection hold no bigints";
    throw invalidArgument(
      `${what} is ${describeGiven(part)}, but ${problem}; pass a number or a string, as the field has`,
    );
  }

  keyOf(parts: readonly KeyPart[]): Uint8Array {
    return this.mode.toWire(encodeArrayKey([this.name, ...parts]));
  }

  rangeOf(parts: readonly KeyPart[]): WireRange {
    return rangeOf(this.mode, [this.name, ...parts]);
  }

  recordKey(parts: readonly KeyPart[]): Uint8Array {
    return extendArrayKey(this.records.start, parts);
  }

  /** Returns the key of a record that has not been validated; undefined if its fields give none. */
  keyIn(given: unknown): Uint8Array | undefined {
    const parts = this.shape.key.flatMap((field) => partOf(fieldOf(given, field)) ?? []);
    return parts.length === this.shape.key.length ? this.recordKey(parts) : undefined;
  }

  /** The inverse of recordKey(). */
  partsOf(key: Uint8Array): KeyPart[] {
    return decodeArrayKey(this.mode.fromWire(key))?.slice(2) ?? [];
  }

  /** The key that holds the progress of an index's build. It precedes the entries, and is deleted with them. */
  buildKey(index: string): Uint8Array {
    return this.#buildKeys.getOrInsertComputed(index, () => this.keyOf([SECTION.index, index]));
  }

  entriesOf(index: string): WireRange {
    const { end, start } = this.rangeOf([SECTION.index, index]);
    return { start: nextKey(start), end };
  }

  /** Throws Undecodable. */
  decode(key: Uint8Array, bytes: Uint8Array): unknown {
    return this.coding.value(bytes, key, this.mode);
  }

  /** Returns the version that stores a record. `what` names it in an error. Throws InvalidRecord, InvalidArgument. */
  encode(what: string, given: unknown, expiry: Expiry): RecordVersion {
    this.#checkObject(what, given);
    return this.versionOf(what, { value: this.coding.bytes(what, given), expiry }, "refused");
  }

  /** Returns the version for the bytes of a record, under the key that its fields give. Throws InvalidRecord. */
  versionOf(
    what: string,
    { expiry, value: bytes }: Entry,
    long: LongIntegers,
    foundAt = this.records.start,
  ): RecordVersion {
    const record = this.decode(foundAt, bytes);
    this.#checkObject(what, record);
    const place: Place = () => [what, "the key"];
    const parts = this.shape.key.map((field) => this.#partAt(field, fieldOf(record, field), place, long));
    const key = this.recordKey(parts);
    if (key.length > COLLECTION_KEY_BYTES_MAX) throw this.#tooLong(key, this.shape.key, parts, place);
    return { key, parts, bytes, record, expiry };
  }

  /** Returns the version that was read under a key. Throws Undecodable, InvalidRecord. */
  stored(
    key: Uint8Array,
    { expiry, value: bytes }: Entry,
    parts: readonly KeyPart[] = this.partsOf(key),
  ): RecordVersion {
    const record = this.decode(key, bytes);
    if (!isJsonObject(record)) this.#checkObject(`the record ${partsText(parts)}`, record);
    return { key, parts, bytes, record, expiry };
  }

  /** Returns the values for which a record has the entry `key`, as the record spells them. Throws InvalidRecord. */
  valuesIn(index: IndexShape, version: RecordVersion, key: Uint8Array): KeyPart[] {
    const row = this.#rowsOf(index, version, "rounded").find((it) =>
      equalBytes(this.#entryKey(index, version, it), key),
    );
    return row?.filter((value) => value !== null) ?? [];
  }

  /** Returns the distinct keys of a record's entries in an index. Throws InvalidRecord. */
  entryKeys(index: IndexShape, version: RecordVersion, long: LongIntegers = "rounded"): Uint8Array[] {
    const keys = this.#rowsOf(index, version, long).map((row) => this.#entryKey(index, version, row));
    return keys.length > 1 ? [...new Map(keys.map((key) => [mapKey(key), key])).values()] : keys;
  }

  /** Returns the value that all entries of a record have in an index. */
  entryValue({ covering }: IndexShape, { bytes, parts }: RecordVersion): Uint8Array {
    return covering ? bytes : this.coding.bytes("the key", parts);
  }

  /** Returns the key of the record to which an entry belongs, in parts. Throws Undecodable. */
  ownerOf(key: Uint8Array, value: Uint8Array): KeyPart[] {
    const held = this.decode(key, value);
    const parts: unknown[] = Array.isArray(held) ? held : this.shape.key.map((field) => fieldOf(held, field));
    return parts.map((part) => this.storedPartOf(part)).filter((part) => part !== undefined);
  }

  /** Like partOf(), for a field of a stored record. */
  storedPartOf(value: unknown): KeyPart | undefined {
    return this.#isLong(value) ? Number(value) : partOf(value);
  }

  #isLong(value: unknown): boolean {
    return typeof value === "bigint" && this.shape.view === "json";
  }

  /** Returns the values of each entry. Only one field has `each`, so there are no more rows than elements. */
  #rowsOf(index: IndexShape, version: RecordVersion, long: LongIntegers): (KeyPart | null)[][] {
    const place = placeIn(index, version);
    const columns = index.on.map((field) => this.#valuesAt(field, version.record, place));
    if (columns.some((values) => values.length === 0)) return [];
    const parts = index.on.map(({ field }, i) =>
      (columns[i] as unknown[]).map((value) => (value === null ? null : this.#partAt(field, value, place, long))),
    );
    const longest = parts.reduce((most, column) => (column.length > most.length ? column : most));
    return longest.map((_, row) => parts.map((column) => column[column === longest ? row : 0] as KeyPart | null));
  }

  /** Returns the values under which a field lists a record. A path through a list or a Map would silently find none. */
  #valuesAt({ each, field, nulls }: FieldShape, record: object, place: Place): unknown[] {
    let values: unknown[] = [record];
    for (const name of namesIn(field)) {
      const holders = values;
      values = [];
      for (const holder of holders) {
        if (isMap(holder)) throw this.#unfit(field, place, (user) => `it lies in a Map, which ${user} cannot enter`);
        const value = isJsonObject(holder) && Object.hasOwn(holder, name) ? holder[name] : undefined;
        if (!isList(value)) {
          values.push(value);
          continue;
        }
        const problem = (user: string): string =>
          each
            ? `${JSON.stringify(name)} is a list of lists, but ${user} needs a list of values`
            : `${JSON.stringify(name)} is a list, so ${user} must declare the field with each: true`;
        const elements = [...value];
        if (!each || elements.some(isList)) throw this.#unfit(field, place, problem);
        for (const element of elements) values.push(element);
      }
    }
    if (!nulls) return values.filter((value) => value !== undefined && value !== null);
    return values.length === 0 ? [null] : values.map((value) => value ?? null);
  }

  #entryKey(index: IndexShape, version: RecordVersion, row: readonly (KeyPart | null)[]): Uint8Array {
    const parts = index.on.map((field, i) => storedPart(field, row[i] ?? null));
    // As in SQL, any number of records may lack a unique value.
    if (!index.unique || row.includes(null)) parts.push(...version.parts);
    const key = extendArrayKey(this.buildKey(index.name), parts);
    if (key.length <= COLLECTION_KEY_BYTES_MAX) return key;
    const fields = [...index.on.map(({ field }) => field), ...this.shape.key];
    throw this.#tooLong(key, fields, parts, placeIn(index, version));
  }

  #checkObject(what: string, given: unknown): asserts given is object {
    if (isJsonObject(given) && !(Symbol.iterator in given) && !isDate(given)) return;
    const message = `it is ${describeGiven(given)}, expected an object`;
    throw new InvalidRecordError(this.name, what, [{ field: undefined, message }]);
  }

  #partAt(field: string, value: unknown, place: Place, long: LongIntegers): KeyPart {
    if (long === "refused" && this.#isLong(value)) {
      const problem = (user: string): string =>
        `it is ${describeGiven(value)}, which ${user} of a json collection would round; ` +
        "store it as a string, or use a collection of the values view";
      throw this.#unfit(field, place, problem);
    }
    const part = this.storedPartOf(value);
    if (part !== undefined) return part;
    const expected = typeof value === "string" ? "a string without a lone surrogate" : FIELD_EXPECTED;
    throw this.#unfit(field, place, (user) => `it is ${describeGiven(value)}, but ${user} needs ${expected}`);
  }

  /** Blames the field that takes the most bytes. */
  #tooLong(key: Uint8Array, fields: readonly string[], parts: readonly KeyPart[], place: Place): InvalidRecordError {
    const sizes = parts.map((part) => encodeArrayKey([part]).length);
    const field = fields[sizes.indexOf(Math.max(...sizes))];
    return this.#unfit(
      field,
      place,
      (user) => `${user} would take ${key.length} bytes, but the limit is ${COLLECTION_KEY_BYTES_MAX}`,
    );
  }

  #unfit(field: string | undefined, place: Place, problem: (user: string) => string): InvalidRecordError {
    const [what, user] = place();
    return new InvalidRecordError(this.name, what, [{ field, message: problem(user) }]);
  }
}

/** Returns the result of `read`, or undefined if it finds a stored value invalid. Such a value has no entries. */
export function unlessInvalid<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    return rethrowAssertion(error);
  }
}
