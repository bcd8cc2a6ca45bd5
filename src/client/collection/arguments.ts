/** Checks the arguments of collections. Pure. */
import {
  BOOLEAN,
  FUNCTION,
  integerFrom,
  invalidValueText,
  isJsonObject,
  type OptionKind,
  type OptionKinds,
  optionsProblem,
  TEXT,
} from "../../base/index.js";
import type { KeyPart } from "../../format/codec/index.js";
import { readList } from "../arguments.js";
import { invalidArgument } from "../errors.js";
import { CALL_KINDS } from "../options/kinds.js";
import type { OperationOptions } from "../types.js";
import { FIELD_OPTIONS, type FieldShape, fieldShapeOf, type IndexShape } from "./definition.js";
import { FIELD_EXPECTED, partOf } from "./layout.js";
import type { CollectionOptions } from "./types.js";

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
const RANGE = { equal: LATER, start: LATER, end: LATER, startsWith: LATER };
const READ = { ...CALL, snapshot: LATER };
const COUNT = { ...RANGE, filter: FUNCTION, limit: CALL_KINDS.limit, ...READ };
const SCAN = { ...COUNT, reverse: BOOLEAN, cursor: TEXT };
const { cursor: _cursor, snapshot: _snapshot, ...DELETE_RANGE } = SCAN;
const PASS = { onProgress: FUNCTION, timeoutMs, signal };

/** The options of each kind of call. */
const KINDS = {
  open: { key: FIELDS, schema: SCHEMA, indexes: OBJECT, ...PASS },
  call: CALL,
  get: READ,
  put: { ttlSeconds, ...CALL },
  count: COUNT,
  scan: SCAN,
  deleteRange: DELETE_RANGE,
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

export function toPart(what: string, given: unknown): KeyPart {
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
