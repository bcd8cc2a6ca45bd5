/** What the families of functions that exist for every kind of value have in common. */
import { collatorOf } from "../../collation/index.js";
import { compareDecimals, type Decimal } from "../../datum/decimal.js";
import { compareInts } from "../../datum/integer.js";
import { compareTimes } from "../../datum/time.js";
import type { Values } from "../../datum/value.js";
import { compareVectors } from "../../datum/vector.js";
import type { EvalKind, FieldType } from "../../field_type.js";
import { decodeJson } from "../../json/binary.js";
import { compareJson } from "../../json/compare.js";

/** Kinds of values by their names in signatures. */
export const KIND_NAMES = {
  Int: "int",
  Real: "real",
  Decimal: "decimal",
  String: "string",
  Time: "time",
  Duration: "duration",
  Json: "json",
  VectorFloat32: "vector",
} as const;

export type KindName = keyof typeof KIND_NAMES;

/** Returns the name of a kind in signatures; enums have none. */
export const kindNameOf = (kind: EvalKind): KindName | undefined =>
  (Object.keys(KIND_NAMES) as KindName[]).find((name) => KIND_NAMES[name] === kind);

const compareNumbers = (a: number, b: number): number => (a < b ? -1 : a > b ? 1 : 0);

const COMPARE: { readonly [K in EvalKind]: (a: Values[K], b: Values[K]) => number } = {
  int: compareInts,
  real: compareNumbers,
  decimal: compareDecimals,
  string: () => 0,
  time: compareTimes,
  duration: compareNumbers,
  json: (a, b) => compareJson(decodeJson(a), decodeJson(b)),
  enum: compareInts,
  vector: compareVectors,
};

/** Returns the comparison of values of a kind; text is compared by the collation of `type`. */
export function comparisonOf<K extends EvalKind>(kind: K, type: FieldType): (a: Values[K], b: Values[K]) => number {
  if (kind !== "string") return COMPARE[kind];
  const collator = collatorOf(type.collate);
  return ((a: Uint8Array, b: Uint8Array) => collator.compare(a, b)) as (a: Values[K], b: Values[K]) => number;
}

/**
 * Returns a function from values to keys that are equal when the values are; undefined: the kind has
 * none, and only comparison tells.
 */
export function identityOf(kind: EvalKind, type: FieldType): ((value: never) => string | number | bigint) | undefined {
  switch (kind) {
    case "int":
    case "enum":
    case "duration":
      return (value: number | bigint) => value;
    case "real":
      return (value: number) => value + 0;
    case "decimal":
      return (value: Decimal) => shortest(value);
    case "time":
      return (value: Values["time"]) => `${value.core}.${value.micro}`;
    case "string": {
      const collator = collatorOf(type.collate);
      return (value: Uint8Array) => Buffer.from(collator.key(value)).toString("latin1");
    }
    default:
      return undefined;
  }
}

/** 1.0 and 1.00 are one value. */
function shortest({ unscaled, frac }: Decimal): string {
  if (unscaled === 0) return "0";
  const digits = unscaled.toString();
  const kept = digits.replace(/0+$/, "");
  return `${kept}e${digits.length - kept.length - frac}`;
}
