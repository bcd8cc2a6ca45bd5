/** Checks the arguments of collections, and turns ranges and cursors into keys. Pure. */
import {
  BOOLEAN,
  compareBytes,
  concatBytes,
  FUNCTION,
  hashBytes,
  integerFrom,
  invalidValueText,
  isJsonObject,
  nextKey,
  type OptionKind,
  type OptionKinds,
  optionsProblem,
  TEXT,
} from "../../base/index.js";
import type { KeyPart } from "../../format/codec/index.js";
import { readList } from "../arguments.js";
import { invalidArgument } from "../errors.js";
import type { WireRange } from "../key_mode.js";
import { CALL_KINDS } from "../options/kinds.js";
import { isGiven } from "../options/rules.js";
import type { OperationOptions } from "../types.js";
import { FIELD_OPTIONS, type FieldShape, fieldShapeOf, type IndexShape } from "./definition.js";
import { type CollectionLayout, FIELD_EXPECTED, partOf, SECTION } from "./layout.js";
import type { CollectionOptions, RecordScanOptions } from "./types.js";

/** The calls check these themselves. */
const LATER = CALL_KINDS.prefix;
const NAME: OptionKind = {
  expected: "a string of 1 to 200 characters, without control characters",
  accepts: (given) => typeof given === "string" && /^[^\p{Cc}\p{Cs}]{1,200}$/u.test(given),
};
const isField = (given: unknown): boolean => typeof given === "string" && !given.split(".").includes("");
const FIELD: OptionKind = { expected: 'a field such as "id" or "address.city"', accepts: isField };
const FIELDS: OptionKind = {
  expected: `${FIELD.expected}, or an array of distinct fields`,
  accepts: (given) =>
    Array.isArray(given)
      ? given.length > 0 && new Set(given).size === given.length && Array.from(given).every(isField)
      : isField(given),
};
const SCHEMA: OptionKind = {
  expected: "a Standard Schema, such as one of zod, valibot or arktype",
  accepts: (given) => typeof Object(given)["~standard"]?.validate === "function",
};
const OBJECT: OptionKind = { expected: 'an object such as { email: { on: "email" } }', accepts: isJsonObject };

const { signal, timeoutMs, ttlSeconds } = CALL_KINDS;
const CALL = { txn: LATER, timeoutMs, signal };
const RANGE = { equal: LATER, start: LATER, end: LATER };
const READ = { ...CALL, snapshot: LATER };
const COUNT = { ...RANGE, limit: CALL_KINDS.limit, ...READ };
const SCAN = { ...COUNT, reverse: BOOLEAN, cursor: TEXT };
const PASS = { onProgress: FUNCTION, timeoutMs, signal };

/** The options of each kind of call. */
const KINDS = {
  open: { key: FIELDS, schema: SCHEMA, indexes: OBJECT, ...PASS },
  call: CALL,
  get: READ,
  put: { ttlSeconds, ...CALL },
  count: COUNT,
  scan: SCAN,
  page: { ...SCAN, limit: integerFrom(1) },
  watch: { key: LATER, ...RANGE, initial: LATER, since: LATER, bufferBytes: LATER, timeoutMs, signal },
  drop: { timeoutMs, signal },
  pass: PASS,
} satisfies Record<string, OptionKinds>;

function check(problem: string | undefined): void {
  if (problem !== undefined) throw invalidArgument(problem);
}

export function checkArgument(what: string, given: unknown, kind: OptionKind): void {
  if (!kind.accepts(given)) throw invalidArgument(invalidValueText(what, given, kind.expected));
}

export function checkName(what: string, given: unknown): void {
  checkArgument(what, given, NAME);
}

/** Checks the options of a call, and returns those that apply to its requests. Throws InvalidArgument. */
export function limitsOf(call: keyof typeof KINDS, options: OperationOptions): OperationOptions {
  check(optionsProblem("options", options, KINDS[call]));
  return { signal: options.signal ?? undefined, timeoutMs: options.timeoutMs ?? undefined };
}

/** The options of collection(), as a program without types may give them. */
export type GivenDefinition = CollectionOptions<unknown, unknown, string | readonly string[], object>;

/** Returns the indexes that options declare, and checks the key. Throws InvalidArgument. */
export function declaredIn({ indexes, key }: GivenDefinition): IndexShape[] {
  checkArgument("key", key, FIELDS);
  return Object.entries(indexes ?? {}).map(([name, index]) => {
    checkName("the name of an index", name);
    check(optionsProblem(`indexes.${name}`, index, { on: LATER, unique: BOOLEAN, covering: BOOLEAN }));
    const on = fieldsIn(`indexes.${name}.on`, index.on);
    return { name, on, unique: index.unique === true, covering: index.covering === true };
  });
}

const FIELD_KINDS = { field: LATER, ...Object.fromEntries(FIELD_OPTIONS.map((option) => [option, BOOLEAN])) };

function fieldsIn(what: string, on: string | FieldShape | readonly (string | FieldShape)[]): FieldShape[] {
  const fields = Array.from(Array.isArray(on) ? on : [on], (given, i) => {
    const place = Array.isArray(on) ? `${what}[${i}]` : what;
    if (isJsonObject(given)) check(optionsProblem(place, given, FIELD_KINDS));
    checkArgument(isJsonObject(given) ? `${place}.field` : place, isJsonObject(given) ? given.field : given, FIELD);
    return fieldShapeOf(given);
  });
  if (fields.length === 0 || new Set(fields.map((it) => JSON.stringify(it))).size < fields.length)
    throw invalidArgument(invalidValueText(what, on, FIELDS.expected));
  if (fields.filter(({ each }) => each).length > 1)
    throw invalidArgument(`${what}: only one field can have each, because their entries would multiply`);
  return fields;
}

function toPart(what: string, given: unknown): KeyPart {
  const part = partOf(given);
  if (part !== undefined) return part;
  throw invalidArgument(invalidValueText(what, given, FIELD_EXPECTED));
}

/** Returns one part for each of `fields`. Throws InvalidArgument. */
export function toParts(what: string, given: unknown, fields: readonly string[]): KeyPart[] {
  if (!Array.isArray(given) && fields.length === 1) return [toPart(what, given)];
  if (Array.isArray(given) && given.length === fields.length) {
    return readList(what, given, (part, i) => toPart(`${what}[${i}]`, part));
  }
  throw invalidArgument(invalidValueText(what, given, `one value for each of the fields ${JSON.stringify(fields)}`));
}

/** The options of a scan, as a program without types may give them. */
export interface GivenRange extends RecordScanOptions {
  readonly equal?: readonly unknown[] | undefined;
  readonly start?: unknown;
  readonly end?: unknown;
}

const CURSOR_HEAD_BYTES = 4;
/** Longer than the cursor of any key that a collection writes. */
const CURSOR_LENGTH_MAX = 8192;

/** An order of the records: that of their keys, or that of an index. */
export class RecordOrder {
  readonly #layout: CollectionLayout;
  readonly #section: readonly KeyPart[];
  readonly #fields: readonly string[];
  readonly #whole: WireRange;
  /** The bytes with which all keys of the order begin. */
  readonly #prefix: Uint8Array;

  constructor(
    layout: CollectionLayout,
    readonly index?: IndexShape,
  ) {
    this.#layout = layout;
    this.#section = index ? [SECTION.index, index.name] : [SECTION.record];
    this.#fields = index?.on.map(({ field }) => field) ?? layout.shape.key;
    this.#whole = index ? layout.entriesOf(index.name) : layout.records;
    this.#prefix = layout.keyOf(this.#section);
  }

  /** Returns the keys that the options select. Throws InvalidArgument. */
  rangeOf({ cursor, end, equal, reverse, start }: GivenRange): WireRange {
    const fixed = readList("equal", equal ?? [], (value, i) => toPart(`equal[${i}]`, value));
    if (fixed.length + Number(isGiven(start ?? end)) > this.#fields.length) {
      const problem = fixed.length > this.#fields.length ? "has too many values" : "leaves no field for start and end";
      throw invalidArgument(`equal ${problem}: the fields are ${JSON.stringify(this.#fields)}`);
    }
    const parts = [...this.#section, ...fixed];
    const range = { ...(fixed.length === 0 ? this.#whole : this.#layout.rangeOf(parts)) };
    if (isGiven(start)) range.start = this.#layout.keyOf([...parts, toPart("start", start)]);
    if (isGiven(end)) range.end = this.#layout.keyOf([...parts, toPart("end", end)]);
    if (!cursor) return range;
    // Anybody may have made the cursor, so it can only narrow the range.
    const last = this.#keyIn(cursor, reverse === true);
    if (reverse) return compareBytes(last, range.end) < 0 ? { ...range, end: last } : range;
    return compareBytes(last, range.start) < 0 ? range : { ...range, start: nextKey(last) };
  }

  /** Returns the cursor that continues after a key. */
  cursorOf(key: Uint8Array, reverse: boolean): string {
    return Buffer.concat([this.#head(reverse), key.subarray(this.#prefix.length)]).toString("base64url");
  }

  #keyIn(cursor: string, reverse: boolean): Uint8Array {
    const bytes = Buffer.from(cursor.slice(0, CURSOR_LENGTH_MAX), "base64url");
    const key = concatBytes(this.#prefix, bytes.subarray(CURSOR_HEAD_BYTES));
    if (this.cursorOf(key, reverse) === cursor) return key;
    throw invalidArgument("cursor: it is not from a page of the same collection, index and direction");
  }

  /** Tells the cursors of other orders apart, which would silently skip records. */
  #head(reverse: boolean): Buffer {
    const head = Buffer.alloc(CURSOR_HEAD_BYTES);
    head.writeInt32BE(hashBytes(this.#prefix) ^ Number(reverse));
    return head;
  }
}
