/** Which columns of a scan a plan reads: the others need not be decoded. */
import { tipb } from "../../../format/pb/tipb/index.js";
import { readIntBe } from "../datum/integer.js";

/** Adds the columns that expressions read. */
function addColumns(exprs: readonly tipb.IExpr[], wanted: Set<number>): void {
  const left = [...exprs];
  for (let expr = left.pop(); expr !== undefined; expr = left.pop()) {
    const isColumn = expr.tp === tipb.ExprType.ColumnRef && expr.val?.length === 8;
    if (isColumn) wanted.add(Number(readIntBe(expr.val as Uint8Array, 0, true)));
    for (const child of expr.children ?? []) left.push(child);
  }
}

const exprsOf = (items: readonly tipb.IByItem[] | null | undefined): tipb.IExpr[] =>
  (items ?? []).map(({ expr }) => expr ?? {});

/**
 * Returns the offsets of the columns that `executors`, which follow a scan, and the response read;
 * undefined: all may be read.
 */
export function wantedColumns(
  executors: readonly tipb.IExecutor[],
  outputOffsets: readonly number[],
): ReadonlySet<number> | undefined {
  const wanted = new Set<number>();
  for (const { aggregation, limit, Projection: projection, selection, topN } of executors) {
    if (selection != null) addColumns(selection.conditions ?? [], wanted);
    else if (topN != null) {
      addColumns([...exprsOf(topN.orderBy), ...exprsOf(topN.partitionBy)], wanted);
    } else if (limit != null) {
      addColumns([...exprsOf(limit.partitionBy), ...(limit.truncateKeyExpr ?? [])], wanted);
    } else if (aggregation != null) {
      addColumns([...(aggregation.aggFunc ?? []), ...(aggregation.groupBy ?? [])], wanted);
      return wanted;
    } else if (projection != null) {
      addColumns(projection.exprs ?? [], wanted);
      return wanted;
    } else return undefined;
  }
  for (const offset of outputOffsets) wanted.add(offset);
  return wanted;
}
