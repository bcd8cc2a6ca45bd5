/** Comparison: =, <, <=>, IN, IS NULL, IS TRUE, COALESCE, GREATEST, LEAST, INTERVAL. */
import type { Int } from "../../datum/integer.js";
import { parseTime } from "../../datum/parse_time.js";
import { compareTimes, type Time } from "../../datum/time.js";
import type { Value, Values } from "../../datum/value.js";
import type { EvalKind } from "../../field_type.js";
import { type Call, define, defineMany, defineNullable, type SigName } from "../signature.js";
import { truthOf } from "../truth.js";
import { comparisonOf, identityOf, KIND_NAMES, type KindName } from "./kinds.js";
import { bytesOf, textOf } from "./strings.js";

const ALL = Object.keys(KIND_NAMES) as KindName[];

const OPERATORS = {
  LT: (order: number) => order < 0,
  LE: (order: number) => order <= 0,
  GT: (order: number) => order > 0,
  GE: (order: number) => order >= 0,
  EQ: (order: number) => order === 0,
  NE: (order: number) => order !== 0,
} as const;

for (const name of ALL) {
  const kind = KIND_NAMES[name];
  for (const [operator, holds] of Object.entries(OPERATORS)) {
    define(`${operator}${name}` as SigName, [kind, kind], "int", ({ type }) => {
      const compare = comparisonOf(kind, type);
      return (a, b) => (holds(compare(a as never, b as never)) ? 1 : 0);
    });
  }
  defineNullable(`NullEQ${name}` as SigName, [kind, kind], "int", ({ type }) => {
    const compare = comparisonOf(kind, type);
    return (a, b) => {
      if (a === null || b === null) return a === b ? 1 : 0;
      return compare(a as never, b as never) === 0 ? 1 : 0;
    };
  });
  defineNullable(`${name}IsNull` as SigName, [kind], "int", () => (value) => (value === null ? 1 : 0));
}

for (const name of ALL) {
  if (name === "VectorFloat32") continue;
  const kind = KIND_NAMES[name];
  defineMany(`In${name}` as SigName, { args: [kind, kind], takesNull: true }, "int", (call) => inList(kind, call));
  defineMany(
    `Coalesce${name}` as SigName,
    { args: [kind], takesNull: true },
    kind,
    () => (values) => (values.find((value) => value !== null) ?? null) as never,
  );
}

/** IN: constants are looked up in a set, where their kind allows it; the others are compared. */
function inList(kind: EvalKind, { constants, type }: Call): (values: readonly Value[]) => Int | null {
  const identity = identityOf(kind, type) as ((value: Value) => unknown) | undefined;
  const compare = comparisonOf(kind, type) as (a: Value, b: Value) => number;
  const known = new Set<unknown>();
  const compared: number[] = [];
  let absent: Int | null = 0;
  for (let place = 1; place < constants.length; place++) {
    const constant = constants[place];
    if (constant === null) absent = null;
    else if (constant === undefined || identity === undefined) compared.push(place);
    else known.add(identity(constant));
  }
  return (values) => {
    const value = values[0] as Value;
    if (value === null) return null;
    if (known.size > 0 && known.has(identity?.(value))) return 1;
    let result = absent;
    for (const place of compared) {
      const item = values[place] as Value;
      if (item === null) result = null;
      else if (compare(value, item) === 0) return 1;
    }
    return result;
  };
}

for (const name of ["Int", "Real", "Decimal"] as const) {
  const kind = KIND_NAMES[name];
  const isTrue = truthOf(kind);
  const truths = { True: (value: Value) => isTrue(value), False: (value: Value) => !isTrue(value) };
  for (const [truth, holds] of Object.entries(truths)) {
    defineNullable(
      `${name}Is${truth}` as SigName,
      [kind],
      "int",
      () => (value) => (value !== null && holds(value) ? 1 : 0),
    );
    define(`${name}Is${truth}WithNull` as SigName, [kind], "int", () => (value) => (holds(value) ? 1 : 0));
  }
}

/** Returns the value that comes last (`sign` 1) or first (-1) in an order. */
function extreme<T>(compare: (a: T, b: T) => number, sign: number): (values: readonly T[]) => T {
  return (values) => values.reduce((best, value) => (sign * compare(value, best) > 0 ? value : best));
}

for (const [word, sign] of [
  ["Greatest", 1],
  ["Least", -1],
] as const) {
  for (const name of ["Int", "Real", "Decimal", "Time", "Duration"] as const) {
    const kind = KIND_NAMES[name];
    defineMany(
      `${word}${name}` as SigName,
      { args: [kind, kind] },
      kind,
      ({ type }) => extreme(comparisonOf(kind, type) as (a: Value, b: Value) => number, sign) as never,
    );
  }
  defineMany(`${word}Date`, { args: ["time", "time"] }, "time", ({ type }) => {
    return extreme(comparisonOf("time", type) as (a: Value, b: Value) => number, sign) as never;
  });
  defineMany(`${word}String`, { args: ["string", "string"] }, "string", () => {
    const compare = (a: Value, b: Value): number => Buffer.compare(a as Uint8Array, b as Uint8Array);
    return extreme(compare, sign) as never;
  });
}

/** GREATEST and LEAST of texts that are compared as datetimes; one that is none makes the result NULL. */
for (const [word, sign] of [
  ["Greatest", 1],
  ["Least", -1],
] as const) {
  for (const [name, kind] of [
    ["Date", "date"],
    ["Time", "datetime"],
  ] as const) {
    const choose = extreme(compareTimes, sign);
    defineMany(`${word}CmpStringAs${name}`, { args: ["string", "string"] }, "string", ({ ctx }) => (texts) => {
      const times: Time[] = [];
      for (const text of texts.map((value) => textOf(value as Uint8Array))) {
        const fraction = /\.(\d+)/.exec(text)?.[1]?.length ?? 0;
        const time = parseTime(text, kind, Math.min(6, fraction), ctx.zone);
        if (time === undefined) return ctx.invalidTime(text);
        times.push(time);
      }
      return bytesOf(choose(times).toString());
    });
  }
}

/** INTERVAL(x, a, b, …): how many of the ascending a, b, … are not above x. */
function interval(values: readonly (Values["int"] | null)[]): Int {
  const [value] = values;
  if (value === null || value === undefined) return -1;
  let [low, high] = [0, values.length - 1];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const bound = values[middle + 1] as Int | null;
    if (bound === null || bound <= value) low = middle + 1;
    else high = middle;
  }
  return low;
}

defineMany(
  "IntervalInt",
  { args: ["int", "int"], takesNull: true },
  "int",
  () => (values) => interval(values as (Int | null)[]),
);
defineMany(
  "IntervalReal",
  { args: ["real", "real"], takesNull: true },
  "int",
  () => (values) => interval(values as (number | null)[]),
);
