/** The values of an imported record: numbers with all digits, MongoDB's wrappers, and the types that flags name. */
import { type CollectionView, jsonInteger } from "../../client/internal.js";
import {
  booleanOf,
  type ColumnChoice,
  DataError,
  EPOCH_FIX,
  EPOCH_UNITS,
  numberJson,
  quoted,
  type TypeFlag,
} from "../../tools/import_export/index.js";
import { type DateChoice, dateOrProblem } from "../work/fields.js";
import { isPlainObject } from "./known_fields.js";

export type ValueChoice = ColumnChoice & DateChoice & { readonly view: CollectionView };

/** A number as its file spells it. */
class Digits {
  constructor(readonly text: string) {}
}

/** Finds every number that a double may not keep, and some strings. */
const LONG_NUMBER = /[\d.]{16}|\de[+-]?\d{3}/i;
const WHOLE = /^-?\d+$/;
const STRING_WRAPPER = /^\$(oid|uuid|date|number(Int|Long|Double|Decimal))$/;

/** Like JSON.parse, but keeps the spelling of numbers where it may matter. scalarOf() then reads them. */
export function parseRow(json: string, { strings }: ValueChoice): unknown {
  if (strings === undefined && !LONG_NUMBER.test(json)) return JSON.parse(json);
  return JSON.parse(json, (_name, value: unknown, { source = "" }: { source?: string } = {}) =>
    typeof value === "number" ? new Digits(source) : value,
  );
}

function textOf(value: unknown): string | undefined {
  if (value instanceof Digits) return value.text;
  if (value instanceof Date) return value.toISOString();
  return typeof value === "object" ? undefined : `${value}`;
}

function dateAt(ms: number, text: string, name: string): Date {
  const date = new Date(ms);
  if (Number.isNaN(date.getTime()))
    throw new DataError(`${quoted(text)} in ${quoted(name)} is beyond the range of a Date`);
  return date;
}

function dateOf(text: string, name: string, choice: ValueChoice): Date {
  const [, whole, fraction = ""] = /^(-?\d{1,30})(?:\.(\d{1,9}))?$/.exec(text) ?? [];
  if (whole !== undefined && choice.epoch !== undefined) {
    const units = BigInt(EPOCH_UNITS[choice.epoch]) * 10n ** BigInt(fraction.length);
    return dateAt(Number((BigInt(whole + fraction) * 1000n) / units), text, name);
  }
  const date =
    whole === undefined
      ? dateOrProblem(text, choice)
      : `is a number; save a spreadsheet's cell as a date, or for a count from 1970, ${EPOCH_FIX}`;
  if (typeof date === "string") throw new DataError(`${quoted(text)} in ${quoted(name)} ${date}`);
  return date;
}

/** Returns what an object of MongoDB's Extended JSON stands for, and any other value as it is. Throws DataError. */
export function unwrapped(value: unknown, name: string, choice: ValueChoice): unknown {
  if (!isPlainObject(value)) return value;
  const [type = "", another] = Object.keys(value);
  const inner = value[type];
  if (!type.startsWith("$") || another !== undefined) return value;
  if (typeof inner === "string") {
    if (!STRING_WRAPPER.test(type)) return value;
    if (choice.null?.includes(inner) === true) return null;
    if (type === "$oid" || type === "$uuid") return inner;
    return type === "$date" ? dateOf(inner, name, choice) : new Digits(inner);
  }
  const { $numberLong, base64 } = isPlainObject(inner) ? inner : {};
  if (type === "$binary" && typeof base64 === "string") {
    return choice.view === "json" ? base64 : Buffer.from(base64, "base64");
  }
  const ms = type === "$date" ? textOf($numberLong ?? inner) : undefined;
  return ms !== undefined && WHOLE.test(ms) ? dateAt(Number(ms), ms, name) : value;
}

/**
 * In the values view, a bigint never equals a number, not even in a unique index. So only --bigints makes one, and the
 * type of a field does not depend on its digits. Throws DataError.
 */
function numberOf(json: string, name: string, { view }: ValueChoice): number | bigint {
  const number = WHOLE.test(json) ? jsonInteger(json) : Number(json);
  if (typeof number === "number" || view === "json") return number;
  const fix = "name it in --bigints or --strings";
  throw new DataError(`${quoted(json)} in ${quoted(name)} would lose its digits as a number; ${fix}`);
}

function converted(value: unknown, flag: TypeFlag, name: string, choice: ValueChoice, separator?: string): unknown {
  const given = textOf(value);
  if (given === undefined) throw new DataError(`${quoted(name)} is an object or bytes; omit it from --${flag}`);
  if (flag === "strings") return given;
  const text = given.trim();
  if (text === "") return null;
  if (flag === "booleans") return booleanOf(text, name);
  if (flag === "dates") return dateOf(text, name, choice);
  // The decimal mark of JSON's own numbers is always a point.
  const json = numberJson(text, name, typeof value === "string" ? choice : { round: choice.round }, separator);
  if (flag === "numbers") return /e/i.test(text) ? Number(json) : numberOf(json, name, choice);
  if (WHOLE.test(json) && !/e/i.test(text)) return BigInt(json);
  throw new DataError(`${quoted(text)} in ${quoted(name)} is not an integer in plain digits; omit it from --bigints`);
}

/**
 * Returns what the collection's view stores for a value that is not an array or a record. `name` is its field, and
 * `separator` is that of its table. Throws DataError.
 */
export function scalarOf(
  value: unknown,
  flag: TypeFlag | undefined,
  name: string,
  choice: ValueChoice,
  separator?: string,
): unknown {
  // Whatever a flag converts is read as text, like a cell.
  const text = typeof value === "string" || flag !== undefined ? textOf(value) : undefined;
  if (value === null || (text !== undefined && choice.null?.includes(text) === true)) return null;
  const type = flag ?? (value instanceof Digits ? "numbers" : undefined);
  const scalar = type === undefined ? value : converted(value, type, name, choice, separator);
  return scalar instanceof Date && choice.view === "json" ? scalar.toISOString() : scalar;
}
