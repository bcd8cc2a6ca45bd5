/** Parts of the plans that the benches of this folder send. */

import { tipb } from "../../src/format/pb/tipb/index.js";
import { TYPE } from "../../src/store/copr/field_type.js";
import { columnExpr, constantExpr, functionExpr, parseExpression } from "../../test/support/copr/expressions.js";
import { encodeI64 } from "../../test/support/copr/i64.js";

const { ExecType, ExprType } = tipb;
const INT = { tp: TYPE.longlong } as const;
export const column = (offset: number, tp: number = TYPE.longlong): tipb.IExpr => columnExpr(offset, { tp } as never);
export const sumOf = (offset: number, tp?: number): tipb.IExpr => ({
  tp: ExprType.Sum,
  children: [column(offset, tp)],
  fieldType: { tp: TYPE.decimal },
});

/** Returns a scan of columns; `types`: by their ids. */
export function scan(types: Readonly<Record<number, number>>): tipb.IExecutor {
  const columns = Object.entries(types).map(([id, tp]) => ({
    columnId: Number(id),
    tp,
    collation: -46,
  }));
  return { tp: ExecType.TypeTableScan, tblScan: { tableId: 45, columns } };
}

export const indexScan: tipb.IExecutor = {
  tp: ExecType.TypeIndexScan,
  idxScan: { tableId: 45, indexId: 1, columns: [{ columnId: 3, tp: INT.tp }] },
};

/** Returns a function of a column and a number. */
export function withNumber(name: string, offset: number, value: number): tipb.IExpr {
  const expression = parseExpression(`${name}(int 0, int ${value}) -> bigint(20)`);
  return functionExpr(expression, [column(offset), constantExpr(expression.args[1] as never)]);
}

export const where = (condition: tipb.IExpr): tipb.IExecutor => ({
  tp: ExecType.TypeSelection,
  selection: { conditions: [condition] },
});

export const aggregation = (aggFunc: tipb.IExpr[], groupBy: tipb.IExpr[] = []): tipb.IExecutor => ({
  tp: ExecType.TypeAggregation,
  aggregation: { aggFunc, groupBy },
});

const constant: tipb.IExpr = { tp: ExprType.Int64, val: encodeI64(1n), fieldType: INT };
export const count: tipb.IExpr = { tp: ExprType.Count, children: [constant], fieldType: INT };
/** As TiDB sends it: integers are summed as decimals. */
export const sumOfKey: tipb.IExpr = {
  tp: ExprType.Sum,
  children: [functionExpr(parseExpression("CastIntAsDecimal(int 0) -> decimal(20,0)"), [column(0)])],
  fieldType: { tp: TYPE.decimal },
};
