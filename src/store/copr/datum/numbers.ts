/**
 * Numbers of many rows at once: doubles, integers that doubles hold exactly, or decimals without a
 * fraction. Expressions over them need no value of their own for each row.
 */
import type { EvalKind } from "../field_type.js";
import { Decimal } from "./decimal.js";
import type { Value } from "./value.js";

export interface Numbers {
  /** One for each row; any where it is NULL. */
  readonly values: Float64Array;
  /** Not 0 where a row is NULL; undefined: no row is. */
  readonly nulls: Uint8Array | undefined;
}

/** Returns the numbers as values of a kind. */
export function valuesOf({ values, nulls }: Numbers, kind: EvalKind): Value[] {
  const result: Value[] = [];
  for (let i = 0; i < values.length; i++) {
    const value = values[i] as number;
    const whole = value | 0;
    if (nulls !== undefined && nulls[i] !== 0) result.push(null);
    else if (kind === "decimal") result.push(Decimal.ofInt(value));
    // Maps find the groups of small integers much faster when they are no doubles to the engine.
    else if (whole === value && kind !== "real") result.push(whole);
    else result.push(value);
  }
  return result;
}

/** Returns the numbers of some rows, in their order. */
export function numbersOf({ values, nulls }: Numbers, rows: readonly number[]): Numbers {
  // Indexes ascend without repeats, so a full count selects every row.
  if (rows.length === values.length) return { values, nulls };
  const chosen = new Float64Array(rows.length);
  for (let i = 0; i < rows.length; i++) chosen[i] = values[rows[i] as number] as number;
  if (nulls === undefined) return { values: chosen, nulls };
  const areNull = new Uint8Array(rows.length);
  for (let i = 0; i < rows.length; i++) areNull[i] = nulls[rows[i] as number] as number;
  return { values: chosen, nulls: areNull };
}
