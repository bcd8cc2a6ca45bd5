/**
 * Expressions that run over a batch. A node returns one value for each live row; a constant is computed
 * once. Functions are written for single values (signature.ts); the loops around them are here.
 */
import type { Column } from "../datum/column.js";
import { type Numbers, valuesOf } from "../datum/numbers.js";
import type { Value } from "../datum/value.js";
import { PlanError } from "../errors.js";
import { type EvalKind, type FieldType, kindOf } from "../field_type.js";

/** The columns that an expression reads, and the rows for which it is wanted. */
export interface Input {
  readonly columns: readonly Column[];
  readonly rows: readonly number[];
}

export interface ExprNode {
  readonly type: FieldType;
  readonly kind: EvalKind;
  /** The value, if it is the same for all rows; null = NULL, undefined = it depends on the row. */
  readonly constant: Value | undefined;
  /** Returns the values of the rows, in their order. */
  evaluate(input: Input): readonly Value[];
  /** The same as numbers; absent or undefined: only `evaluate` gives the result. */
  numbers?(input: Input): Numbers | undefined;
}

export class ColumnNode implements ExprNode {
  readonly constant = undefined;

  constructor(
    readonly type: FieldType,
    readonly kind: EvalKind,
    readonly offset: number,
  ) {}

  evaluate({ columns, rows }: Input): Value[] {
    return (columns[this.offset] as Column).gather(rows);
  }

  numbers({ columns, rows }: Input): Numbers | undefined {
    return columns[this.offset]?.numbers?.(rows);
  }
}

/** Returns the type of a column of a node's values. That type encodes them, so it has to fit them. */
export function resultTypeOf(node: ExprNode): FieldType {
  const { kind, type } = node;
  const declared = kindOf(type);
  const fits = declared === kind || (declared === "enum" && kind === "int");
  if (fits || node instanceof ColumnNode) return type;
  throw new PlanError(`an expression computes ${kind}, but its field type is ${type.tp}`);
}

export class ConstantNode implements ExprNode {
  constructor(
    readonly type: FieldType,
    readonly kind: EvalKind,
    readonly constant: Value,
  ) {}

  evaluate({ rows }: Input): Value[] {
    return new Array<Value>(rows.length).fill(this.constant);
  }

  numbers({ rows }: Input): Numbers | undefined {
    const { constant } = this;
    if (typeof constant !== "number") return undefined;
    return { values: new Float64Array(rows.length).fill(constant), nulls: undefined };
  }
}

/** A function on single values. Arguments are NULL only where the function asks for that. */
export type Scalar = (...values: Value[]) => Value;

/** As Scalar, for any number of arguments. The list is reused for the next row. */
export type ListScalar = (values: readonly Value[]) => Value;

/** A function on the numbers of all rows; undefined: the rows must be evaluated one by one. */
export type VectorFunction = (...args: Numbers[]) => Numbers | undefined;

/** A function with a fixed number of arguments. */
export class FunctionNode implements ExprNode {
  /** Undefined even over constants: an error or a warning belongs to a run with rows. */
  readonly constant = undefined;
  private readonly isConstant: boolean;
  /** The last input that had no numbers. Each node above asks again, and must not repeat the work. */
  private refused: Input | undefined;

  constructor(
    readonly type: FieldType,
    readonly kind: EvalKind,
    private readonly children: readonly ExprNode[],
    private readonly scalar: Scalar,
    /** Whether the function gets NULLs; otherwise one makes the result NULL. */
    private readonly takesNull: boolean,
    /** The function on numbers, if it has one. */
    private readonly vector?: VectorFunction | undefined,
  ) {
    this.isConstant = children.every(({ constant }) => constant !== undefined);
  }

  numbers(input: Input): Numbers | undefined {
    const { children, vector } = this;
    if (vector === undefined || this.isConstant || input === this.refused) return undefined;
    const args: Numbers[] = [];
    for (const child of children) {
      const numbers = child.numbers?.(input);
      if (numbers === undefined) break;
      args.push(numbers);
    }
    const result = args.length === children.length ? vector(...args) : undefined;
    if (result === undefined) this.refused = input;
    return result;
  }

  private once(): Value {
    const values = this.children.map(({ constant }) => constant as Value);
    return !this.takesNull && values.includes(null) ? null : this.scalar(...values);
  }

  evaluate(input: Input): readonly Value[] {
    const numbers = this.numbers(input);
    if (numbers !== undefined) return valuesOf(numbers, this.kind);
    const { children, scalar, takesNull } = this;
    const [first, second] = children;
    const count = input.rows.length;
    if (first === undefined) return Array.from({ length: count }, () => scalar());
    if (this.isConstant) return new Array<Value>(count).fill(count === 0 ? null : this.once());
    if (children.length === 1) return mapOne(scalar, first.evaluate(input), takesNull);
    if (children.length === 2 && second !== undefined) {
      if (second.constant !== undefined) {
        return mapWith(scalar, first.evaluate(input), second.constant, takesNull);
      }
      return mapTwo(scalar, first.evaluate(input), second.evaluate(input), takesNull);
    }
    return mapAll(
      scalar,
      children.map((child) => child.evaluate(input)),
      count,
      takesNull,
    );
  }
}

/** Values of arguments that a ListNode holds at a time, about. */
const LIST_VALUES_MAX = 1 << 18;

/** A function with any number of arguments. Those that are constants cost nothing for each row. */
export class ListNode implements ExprNode {
  readonly constant = undefined;
  /** The arguments of the current row. */
  private readonly values: Value[];
  /** The arguments that depend on the row. */
  private readonly varying: { readonly node: ExprNode; readonly place: number }[] = [];
  private readonly isAlwaysNull: boolean;

  constructor(
    readonly type: FieldType,
    readonly kind: EvalKind,
    children: readonly ExprNode[],
    private readonly scalar: ListScalar,
    private readonly takesNull: boolean,
  ) {
    this.values = children.map(({ constant }) => constant ?? null);
    children.forEach((node, place) => {
      if (node.constant === undefined) this.varying.push({ node, place });
    });
    this.isAlwaysNull = !takesNull && children.some(({ constant }) => constant === null);
  }

  evaluate(input: Input): Value[] {
    const { columns, rows } = input;
    const result: Value[] = [];
    if (this.varying.length === 0 && rows.length > 0) {
      const value = this.isAlwaysNull ? null : this.scalar(this.values);
      return new Array<Value>(rows.length).fill(value);
    }
    const step = Math.ceil(LIST_VALUES_MAX / this.varying.length);
    for (let from = 0; from < rows.length; from += step) {
      const part = rows.length <= step ? input : { columns, rows: rows.slice(from, from + step) };
      this.append(part, result);
    }
    return result;
  }

  private append(input: Input, result: Value[]): void {
    const { isAlwaysNull, scalar, takesNull, values, varying } = this;
    const columns = varying.map(({ node, place }) => ({ place, column: node.evaluate(input) }));
    for (let i = 0; i < input.rows.length; i++) {
      let isNull = isAlwaysNull;
      for (const { column, place } of columns) {
        values[place] = column[i] as Value;
        isNull ||= !takesNull && column[i] === null;
      }
      result.push(isNull ? null : scalar(values));
    }
  }
}

function mapOne(scalar: Scalar, values: readonly Value[], takesNull: boolean): Value[] {
  const result: Value[] = [];
  for (const value of values) result.push(value === null && !takesNull ? null : scalar(value));
  return result;
}

function mapWith(scalar: Scalar, values: readonly Value[], constant: Value, takesNull: boolean): Value[] {
  const result: Value[] = [];
  for (const value of values) {
    const isNull = !takesNull && (value === null || constant === null);
    result.push(isNull ? null : scalar(value, constant));
  }
  return result;
}

function mapTwo(scalar: Scalar, left: readonly Value[], right: readonly Value[], takesNull: boolean): Value[] {
  const result: Value[] = [];
  for (let i = 0; i < left.length; i++) {
    const [a, b] = [left[i] as Value, right[i] as Value];
    result.push(!takesNull && (a === null || b === null) ? null : scalar(a, b));
  }
  return result;
}

function mapAll(scalar: Scalar, columns: readonly (readonly Value[])[], count: number, takesNull: boolean): Value[] {
  const result: Value[] = [];
  for (let i = 0; i < count; i++) {
    const values = columns.map((column) => column[i] as Value);
    result.push(!takesNull && values.includes(null) ? null : scalar(...values));
  }
  return result;
}

/** Returns a node that converts the values of another; its constants are converted once. */
export function converted(node: ExprNode, kind: EvalKind, convert: (value: Exclude<Value, null>) => Value): ExprNode {
  const { type, constant } = node;
  if (constant !== undefined) {
    return new ConstantNode(type, kind, constant === null ? null : convert(constant));
  }
  return new FunctionNode(type, kind, [node], convert as Scalar, false);
}
