/** Computes columns. Source: tikv projection_executor.rs. */
import { type Column, ValueColumn } from "../datum/column.js";
import type { TimeZone } from "../datum/zone.js";
import { ColumnNode, type ExprNode, resultTypeOf } from "../expr/node.js";
import type { FieldType } from "../field_type.js";
import { allRows, type Batch, type Executor } from "./batch.js";

export class Projection implements Executor {
  readonly types: readonly FieldType[];
  /** Where the columns come from, if none is computed: they then stay as they were stored. */
  private readonly offsets: readonly number[] | undefined;

  constructor(
    private readonly child: Executor,
    private readonly exprs: readonly ExprNode[],
    private readonly zone: TimeZone,
  ) {
    this.types = exprs.map(resultTypeOf);
    const isPlain = exprs.every((expr) => expr instanceof ColumnNode);
    this.offsets = isPlain ? exprs.map(({ offset }) => offset) : undefined;
  }

  next(count: number): Batch {
    const { columns, rows, state } = this.child.next(count);
    if (this.offsets !== undefined) {
      return { columns: this.offsets.map((offset) => columns[offset] as Column), rows, state };
    }
    const computed = this.exprs.map((expr) => new ValueColumn(expr.type, expr.evaluate({ columns, rows }), this.zone));
    return { columns: computed, rows: allRows(rows.length), state };
  }
}
