/**
 * Functions over the numbers of many rows (datum/numbers.ts), beside those on single values in
 * `functions/`, which are the rule: a function here returns undefined when it cannot give the same result
 * for all rows, and the single values tell. So no function here fails or warns. Hot path.
 */
import { tipb } from "../../../format/pb/tipb/index.js";
import type { Numbers } from "../datum/numbers.js";
import { isUnsigned, UNSPECIFIED } from "../field_type.js";
import type { VectorFunction } from "./node.js";
import type { Call } from "./signature.js";

const VECTORS = new Map<number, (call: Call) => VectorFunction | undefined>();

function define(names: readonly string[], make: (call: Call) => VectorFunction | undefined): void {
  for (const name of names) {
    VECTORS.set((tipb.ScalarFuncSig as unknown as Record<string, number>)[name] as number, make);
  }
}

/** Returns the function of a signature for one place in a plan; undefined: there is none. */
export function vectorOf(sig: number, call: Call): VectorFunction | undefined {
  return VECTORS.get(sig)?.(call);
}

/** Returns which rows are NULL when an argument is. */
function nullsOf(a: Numbers, b: Numbers): Uint8Array | undefined {
  if (a.nulls === undefined || b.nulls === undefined) return a.nulls ?? b.nulls;
  const nulls = new Uint8Array(a.nulls);
  for (let i = 0; i < nulls.length; i++) nulls[i] = (nulls[i] as number) | (b.nulls[i] as number);
  return nulls;
}

const COMPARISONS: Readonly<Record<string, (a: number, b: number) => boolean>> = {
  LT: (a, b) => a < b,
  LE: (a, b) => a <= b,
  GT: (a, b) => a > b,
  GE: (a, b) => a >= b,
  EQ: (a, b) => a === b,
  NE: (a, b) => a !== b,
};

for (const [name, holds] of Object.entries(COMPARISONS)) {
  define([`${name}Int`, `${name}Real`, `${name}Duration`], () => (a, b) => {
    const values = new Float64Array(a.values.length);
    for (let i = 0; i < values.length; i++) {
      values[i] = holds(a.values[i] as number, b.values[i] as number) ? 1 : 0;
    }
    return { values, nulls: nullsOf(a, b) };
  });
}

/** Integers: the result must be a safe one, and not negative where a type has no sign. */
function arithmetic(names: readonly string[], compute: (a: number, b: number) => number): void {
  define(names, ({ type, types }) => {
    const least = isUnsigned(type) || types.some(isUnsigned) ? 0 : Number.MIN_SAFE_INTEGER;
    return (a, b) => {
      const values = new Float64Array(a.values.length);
      for (let i = 0; i < values.length; i++) {
        const value = compute(a.values[i] as number, b.values[i] as number);
        if (value < least || value > Number.MAX_SAFE_INTEGER) return undefined;
        // Without the sum a product could be -0.
        values[i] = value + 0;
      }
      return { values, nulls: nullsOf(a, b) };
    };
  });
}

/** Doubles: the result must be finite. */
function realArithmetic(name: string, compute: (a: number, b: number) => number): void {
  define([name], () => (a, b) => {
    const values = new Float64Array(a.values.length);
    for (let i = 0; i < values.length; i++) {
      const value = compute(a.values[i] as number, b.values[i] as number);
      if (!Number.isFinite(value)) return undefined;
      values[i] = value;
    }
    return { values, nulls: nullsOf(a, b) };
  });
}

const signs = (name: string): string[] => [
  name,
  ...["UnsignedUnsigned", "UnsignedSigned", "SignedUnsigned", "SignedSigned"].map((sign) => `${name}${sign}`),
];

arithmetic(signs("PlusInt"), (a, b) => a + b);
arithmetic(["MinusInt"], (a, b) => a - b);
arithmetic(["MultiplyInt", "MultiplyIntUnsigned"], (a, b) => a * b);

realArithmetic("PlusReal", (a, b) => a + b);
realArithmetic("MinusReal", (a, b) => a - b);
realArithmetic("MultiplyReal", (a, b) => a * b);

/** An integer stays as it is when the decimal has room for its digits. */
define(["CastIntAsDecimal"], ({ type }) => {
  const { decimal, flen } = type;
  const isPlain = flen === UNSPECIFIED || decimal === UNSPECIFIED;
  if (!isPlain && decimal !== 0) return undefined;
  const most = isPlain ? Number.MAX_SAFE_INTEGER : 10 ** flen - 1;
  const least = isUnsigned(type) ? 0 : -most;
  return (numbers) => (numbers.values.every((value) => value >= least && value <= most) ? numbers : undefined);
});

/** A divisor of 0 makes the result NULL. */
define(signs("ModInt"), () => (a, b) => {
  const { length } = a.values;
  const values = new Float64Array(length);
  let nulls = nullsOf(a, b);
  for (let i = 0; i < length; i++) {
    const divisor = b.values[i] as number;
    if (divisor === 0) {
      nulls = nulls === undefined ? new Uint8Array(length) : Uint8Array.from(nulls);
      nulls[i] = 1;
    } else values[i] = ((a.values[i] as number) % divisor) + 0;
  }
  return { values, nulls };
});

/** Logic with NULL: `decisive` decides alone, whatever the other argument is. */
function logic(name: string, decisive: 0 | 1): void {
  define([name], () => (a, b) => {
    const { length } = a.values;
    const values = new Float64Array(length);
    const either = nullsOf(a, b);
    const nulls = either === undefined ? undefined : new Uint8Array(length);
    const decides = ({ nulls: none, values: all }: Numbers, i: number): boolean =>
      (none === undefined || none[i] === 0) && (all[i] !== 0) === (decisive === 1);
    for (let i = 0; i < length; i++) {
      if (decides(a, i) || decides(b, i)) values[i] = decisive;
      else if (nulls !== undefined && either?.[i] !== 0) nulls[i] = 1;
      else values[i] = 1 - decisive;
    }
    return { values, nulls };
  });
}

logic("LogicalAnd", 0);
logic("LogicalOr", 1);

define(["UnaryNotInt", "UnaryNotReal"], () =>
  ({ values, nulls }) => {
    return { values: values.map((value) => (value === 0 ? 1 : 0)), nulls };
  });
define(["IntIsNull", "RealIsNull", "DurationIsNull"], () =>
  ({ values, nulls }) => {
    const areNull = new Float64Array(values.length);
    if (nulls !== undefined) for (let i = 0; i < nulls.length; i++) areNull[i] = nulls[i] === 0 ? 0 : 1;
    return { values: areNull, nulls: undefined };
  });
