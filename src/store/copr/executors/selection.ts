/** Keeps the rows for which all conditions are true. Source: tikv selection_executor.rs. */
import type { Numbers } from "../datum/numbers.js";
import type { ExprNode } from "../expr/node.js";
import { truthOf } from "../expr/truth.js";
import type { Batch, Executor } from "./batch.js";

export class Selection implements Executor {
  constructor(
    private readonly child: Executor,
    private readonly conditions: readonly ExprNode[],
  ) {}

  get types(): Executor["types"] {
    return this.child.types;
  }

  next(count: number): Batch {
    const batch = this.child.next(count);
    let { rows } = batch;
    // A condition sees only what those before it left: their rows cannot fail here.
    for (const condition of this.conditions) {
      if (rows.length === 0) break;
      const input = { columns: batch.columns, rows };
      const numbers = condition.numbers?.(input);
      if (numbers !== undefined) {
        rows = rowsThatAreTrue(rows, numbers);
        continue;
      }
      const values = condition.evaluate(input);
      const isTrue = truthOf(condition.kind);
      rows = rows.filter((_, i) => isTrue(values[i] ?? null));
    }
    return { ...batch, rows };
  }
}

function rowsThatAreTrue(rows: readonly number[], { nulls, values }: Numbers): number[] {
  const kept: number[] = [];
  for (let i = 0; i < values.length; i++) {
    if (values[i] !== 0 && (nulls === undefined || nulls[i] === 0)) kept.push(rows[i] as number);
  }
  return kept;
}
