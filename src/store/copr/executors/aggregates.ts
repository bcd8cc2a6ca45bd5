/**
 * Aggregate functions. What leaves the store is a part of the result: TiDB adds the parts up, so an
 * average is a count and a sum. Source: tikv tidb_query_aggr.
 */

import { EMPTY_BYTES } from "../../../base/index.js";
import { toNumber } from "../../../format/pb/index.js";
import { tipb } from "../../../format/pb/tipb/index.js";
import { enumName } from "../datum/chunk.js";
import { Decimal, fitted } from "../datum/decimal.js";
import { add, asU64, type Int, intOf, isI64, isU64, multiply, powerOfTen, U64_MAX } from "../datum/integer.js";
import type { Numbers } from "../datum/numbers.js";
import type { Value } from "../datum/value.js";
import { outOfRange, PlanError } from "../errors.js";
import { comparisonOf } from "../expr/functions/kinds.js";
import { type ExprNode, resultTypeOf } from "../expr/node.js";
import { defaultFieldType, type FieldType, FLAG, fieldTypeOf, isUnsigned, kindOf, TYPE } from "../field_type.js";

/** What an aggregate knows of one group. */
export interface Accumulator {
  add(value: Value): void;
  /** Adds them all. Absent: they come one by one. */
  addNumbers?(numbers: Numbers): void;
  /** Returns one value for each column of the result. */
  results(): Value[];
  /** Returns all that it knows, without rounding. A new accumulator takes that by `restore`. */
  save(): Value[];
  restore(saved: readonly Value[]): void;
}

export interface Aggregate {
  readonly argument: ExprNode;
  readonly types: readonly FieldType[];
  readonly open: () => Accumulator;
  /** Whether an integer may stand for a decimal argument. */
  readonly takesIntegers: boolean;
}

const COUNT_TYPE = defaultFieldType(TYPE.longlong, FLAG.unsigned);

class Count implements Accumulator {
  private count = 0;

  add(value: Value): void {
    if (value !== null) this.count++;
  }

  addNumbers({ nulls, values }: Numbers): void {
    this.count += values.length;
    if (nulls !== undefined) for (const isNull of nulls) if (isNull !== 0) this.count--;
  }

  results(): Value[] {
    return [this.count];
  }

  save(): Value[] {
    return [this.count];
  }

  restore([count]: readonly Value[]): void {
    this.count = count as number;
  }
}

/** Returns the sum of integers; undefined: there is none, or it may not be exact. */
function exactSum({ nulls, values }: Numbers): number | undefined {
  let sum = 0;
  let sizes = 0;
  let count = 0;
  for (let i = 0; i < values.length; i++) {
    if (nulls !== undefined && nulls[i] !== 0) continue;
    const value = values[i] as number;
    sum += value;
    sizes += Math.abs(value);
    count++;
  }
  return count > 0 && sizes <= Number.MAX_SAFE_INTEGER ? sum : undefined;
}

/** Adds numbers one by one. */
function addEach(accumulator: Accumulator, { nulls, values }: Numbers): void {
  for (let i = 0; i < values.length; i++) {
    if (nulls === undefined || nulls[i] === 0) accumulator.add(values[i] as number);
  }
}

/** Sums decimals without their points, on the finest scale so far. */
class DecimalSum implements Accumulator {
  private sum: Int = 0;
  private frac = 0;
  private shownFrac = 0;
  private isEmpty = true;

  add(value: Value): void {
    if (value === null) return;
    this.isEmpty = false;
    if (typeof value === "number" || typeof value === "bigint") {
      this.sum = add(this.sum, this.frac === 0 ? value : multiply(value, powerOfTen(this.frac)));
      return;
    }
    const { unscaled, frac, shownFrac } = value as Decimal;
    if (frac > this.frac) {
      this.sum = multiply(this.sum, powerOfTen(frac - this.frac));
      this.frac = frac;
    }
    if (shownFrac > this.shownFrac) this.shownFrac = shownFrac;
    this.sum = add(this.sum, frac === this.frac ? unscaled : multiply(unscaled, powerOfTen(this.frac - frac)));
  }

  addNumbers(numbers: Numbers): void {
    const sum = exactSum(numbers);
    if (sum === undefined) addEach(this, numbers);
    else this.add(sum);
  }

  results(): Value[] {
    return [this.isEmpty ? null : fitted(this.sum, this.frac, this.shownFrac, () => "sum")];
  }

  save(): Value[] {
    return [this.isEmpty ? null : new Decimal(this.sum, this.frac, this.shownFrac)];
  }

  restore([saved = null]: readonly Value[]): void {
    this.add(saved);
  }
}

class RealSum implements Accumulator {
  private sum: number | null = null;

  add(value: Value): void {
    if (value !== null) this.sum = (this.sum ?? 0) + Number(value);
  }

  results(): Value[] {
    return [this.sum];
  }

  save(): Value[] {
    return [this.sum];
  }

  restore([saved = null]: readonly Value[]): void {
    this.add(saved);
  }
}

/** Sums integers in their own range. */
class IntSum implements Accumulator {
  private sum: Int | null = null;

  constructor(private readonly unsigned: boolean) {}

  add(value: Value): void {
    if (value !== null) this.sum = add(this.sum ?? 0, value as Int);
  }

  results(): Value[] {
    const { sum } = this;
    if (sum === null || (this.unsigned ? isU64(sum) : isI64(sum))) return [sum];
    throw outOfRange(this.unsigned ? "BIGINT UNSIGNED" : "BIGINT", "sum");
  }

  save(): Value[] {
    return [this.sum];
  }

  restore([saved = null]: readonly Value[]): void {
    this.add(saved);
  }
}

class Average implements Accumulator {
  private readonly count = new Count();

  constructor(private readonly sum: Accumulator) {}

  add(value: Value): void {
    this.count.add(value);
    this.sum.add(value);
  }

  addNumbers(numbers: Numbers): void {
    this.count.addNumbers(numbers);
    if (this.sum.addNumbers === undefined) addEach(this.sum, numbers);
    else this.sum.addNumbers(numbers);
  }

  results(): Value[] {
    return [...this.count.results(), ...this.sum.results()];
  }

  save(): Value[] {
    return [...this.count.save(), ...this.sum.save()];
  }

  restore(saved: readonly Value[]): void {
    this.count.restore(saved.slice(0, 1));
    this.sum.restore(saved.slice(1));
  }
}

class Extreme implements Accumulator {
  private best: Value = null;

  constructor(
    private readonly compare: (a: Value, b: Value) => number,
    private readonly sign: number,
  ) {}

  add(value: Value): void {
    if (value === null) return;
    // Of equal values the first stays.
    if (this.best === null || this.sign * this.compare(value, this.best) > 0) this.best = value;
  }

  results(): Value[] {
    return [this.best];
  }

  save(): Value[] {
    return [this.best];
  }

  restore([saved = null]: readonly Value[]): void {
    this.add(saved);
  }
}

class First implements Accumulator {
  private value: Value | undefined;

  add(value: Value): void {
    if (this.value === undefined) this.value = value;
  }

  results(): Value[] {
    return [this.value ?? null];
  }

  save(): Value[] {
    return this.value === undefined ? [] : [this.value];
  }

  restore([value]: readonly Value[]): void {
    this.value = value;
  }
}

class Bits implements Accumulator {
  constructor(
    private bits: bigint,
    private readonly join: (a: bigint, b: bigint) => bigint,
  ) {}

  add(value: Value): void {
    if (value !== null) this.bits = this.join(this.bits, BigInt(asU64(value as Int)));
  }

  results(): Value[] {
    return [intOf(this.bits)];
  }

  save(): Value[] {
    return [this.bits];
  }

  restore([bits]: readonly Value[]): void {
    this.bits = bits as bigint;
  }
}

/** Welford's update. */
class Variance implements Accumulator {
  private count = 0;
  private sum = 0;
  private variance = 0;

  /** `lost`: degrees of freedom that the mean takes; 1 for a sample. */
  constructor(private readonly lost: 0 | 1) {}

  add(value: Value): void {
    if (value === null) return;
    const number = Number(value);
    this.count++;
    this.sum += number;
    if (this.count === 1) return;
    const distance = this.count * number - this.sum;
    this.variance += (distance * distance) / (this.count * (this.count - 1));
  }

  results(): Value[] {
    const { count, lost } = this;
    if (count === 0) return [0, null, null];
    return [count, this.sum, count === lost ? null : this.variance / (count - lost)];
  }

  save(): Value[] {
    return [this.count, this.sum, this.variance];
  }

  restore(saved: readonly Value[]): void {
    [this.count, this.sum, this.variance] = saved as [number, number, number];
  }
}

function sumOf(argument: ExprNode, type: FieldType): () => Accumulator {
  const exact = argument.kind === "int" || argument.kind === "decimal" || argument.kind === "enum";
  if (kindOf(type) === "decimal" && exact) return () => new DecimalSum();
  if (kindOf(type) === "real") return () => new RealSum();
  throw new PlanError(`Unexpected return field type ${type.tp}`);
}

/** Returns the order of MAX and MIN. An enum counts by its name here, not by its number as in ORDER BY. */
function extremeOrderOf({ kind, type }: ExprNode, result: FieldType): (a: Value, b: Value) => number {
  if (kind !== "enum") return comparisonOf(kind, result) as (a: Value, b: Value) => number;
  const compare = comparisonOf("string", result);
  const names = Array.from({ length: type.elems.length + 1 }, (_, number) => enumName(number, type));
  const nameOf = (value: Value): Uint8Array => names[Number(value)] ?? EMPTY_BYTES;
  return (a, b) => compare(nameOf(a), nameOf(b));
}

/** Whether a sum or an average adds decimals. */
function isExactSum({ tp }: tipb.IExpr, type: FieldType): boolean {
  const { Avg, Sum } = tipb.ExprType;
  return (tp === Sum || tp === Avg) && kindOf(type) === "decimal";
}

/** Returns the aggregate of an expression whose argument comes from `argumentOf`. */
export function aggregateOf(expr: tipb.IExpr, argument: ExprNode): Aggregate {
  const type = fieldTypeOf(expr.fieldType);
  const takesIntegers = expr.tp === tipb.ExprType.Count || isExactSum(expr, type);
  const single = (open: () => Accumulator, result = type): Aggregate => ({
    argument,
    types: [result],
    open,
    takesIntegers,
  });
  switch (expr.tp) {
    case tipb.ExprType.Count:
      return single(() => new Count(), COUNT_TYPE);
    case tipb.ExprType.Sum:
      return single(sumOf(argument, type));
    case tipb.ExprType.SumInt:
      if (argument.kind !== "int" || kindOf(type) !== "int") {
        const given = `${argument.kind} and the field type ${type.tp}`;
        throw new PlanError(`SumInt takes and returns integers, but got ${given}`);
      }
      return single(() => new IntSum(isUnsigned(type)));
    case tipb.ExprType.Avg: {
      const openSum = sumOf(argument, type);
      const open = (): Accumulator => new Average(openSum());
      return { argument, types: [COUNT_TYPE, type], open, takesIntegers };
    }
    case tipb.ExprType.Max:
    case tipb.ExprType.Min: {
      const compare = extremeOrderOf(argument, type);
      const sign = expr.tp === tipb.ExprType.Max ? 1 : -1;
      return single(() => new Extreme(compare, sign), {
        ...resultTypeOf(argument),
        collate: type.collate,
      });
    }
    case tipb.ExprType.First:
      return single(() => new First(), resultTypeOf(argument));
    case tipb.ExprType.Agg_BitAnd:
      return single(() => new Bits(U64_MAX, (a, b) => a & b), COUNT_TYPE);
    case tipb.ExprType.Agg_BitOr:
      return single(() => new Bits(0n, (a, b) => a | b), COUNT_TYPE);
    case tipb.ExprType.Agg_BitXor:
      return single(() => new Bits(0n, (a, b) => a ^ b), COUNT_TYPE);
    case tipb.ExprType.VarPop:
    case tipb.ExprType.VarSamp:
    case tipb.ExprType.Variance: {
      if (kindOf(type) !== "real") throw new PlanError(`Unexpected return field type ${type.tp}`);
      const real = defaultFieldType(TYPE.double);
      const open = (): Accumulator => new Variance(expr.tp === tipb.ExprType.VarSamp ? 1 : 0);
      return { argument, types: [COUNT_TYPE, real, real], open, takesIntegers };
    }
    default: {
      const name = tipb.ExprType[toNumber(expr.tp ?? 0)] ?? expr.tp;
      throw new PlanError(`Aggregation function meet blacklist aggr function ${name}`);
    }
  }
}
