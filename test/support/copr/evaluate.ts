/** Evaluates random plans, here and with TiDB's evaluator, and prints what comes out in one form. */

import { tipb } from "../../../src/format/pb/tipb/index.js";
import type { ValueColumn } from "../../../src/store/copr/datum/column.js";
import { writeDatum } from "../../../src/store/copr/datum/datum.js";
import { readIntBe } from "../../../src/store/copr/datum/integer.js";
import type { Time } from "../../../src/store/copr/datum/time.js";
import type { Value } from "../../../src/store/copr/datum/value.js";
import { ByteWriter } from "../../../src/store/copr/datum/writer.js";
import { TimeZone } from "../../../src/store/copr/datum/zone.js";
import { EvaluationError } from "../../../src/store/copr/errors.js";
import { buildExpr } from "../../../src/store/copr/expr/build.js";
import { type FieldType, fieldTypeOf, isUnsigned, kindOf } from "../../../src/store/copr/field_type.js";
import { constantExpr, testContext } from "./expressions.js";
import type { RandomPlan } from "./random_expressions.js";

/** Prints a value as test/interop/go/expressions does. */
export function answerText(value: Value, type: FieldType): string {
  if (value === null) return "NULL";
  switch (kindOf(type)) {
    case "int":
      return `${isUnsigned(type) ? "uint" : "int"} ${value}`;
    case "real":
      return `real ${value}`;
    case "decimal":
      return `decimal ${value}`;
    case "time":
      return `datetime ${value as Time}`;
    case "duration":
      return `time ${value}`;
    case "json":
      return `json ${Buffer.from(value as Uint8Array).toString("hex")}`;
    default:
      return `string ${Buffer.from(value as Uint8Array).toString("hex")}`;
  }
}

/** Evaluates some rows together; each answer has the codes of all warnings. */
function run(plan: RandomPlan, expr: tipb.IExpr, columns: readonly ValueColumn[], rows: readonly number[]): string[] {
  const ctx = testContext(plan.flags, TimeZone.named(plan.zone));
  try {
    const node = buildExpr(
      expr,
      columns.map(({ type }) => type),
      ctx,
    );
    const values = node.evaluate({ columns, rows });
    const codes = ctx.warnings.map(({ code }) => ` | ${code}`).join("");
    return values.map((value) => answerText(value, fieldTypeOf(expr.fieldType)) + codes);
  } catch (error) {
    if (error instanceof EvaluationError) return rows.map(() => `ERROR ${error.code}`);
    throw error;
  }
}

const rowsOf = (plan: RandomPlan): number[] => Array.from({ length: plan.rows }, (_, row) => row);

/** Evaluates the plan row by row. */
export const evaluateRows = (plan: RandomPlan): string[] =>
  rowsOf(plan).map((row) => run(plan, plan.expr, plan.columns, [row])[0] as string);

/** Evaluates all rows at once; warnings are those of the batch. */
export const evaluateBatch = (plan: RandomPlan): string[] => run(plan, plan.expr, plan.columns, rowsOf(plan));

/** Evaluates row by row, with constants in place of columns. */
export function evaluateConstants(plan: RandomPlan): string[] {
  return rowsOf(plan).map((row) => run(plan, withConstants(plan.expr, plan, row), [], [row])[0] as string);
}

function withConstants(expr: tipb.IExpr, plan: RandomPlan, row: number): tipb.IExpr {
  if (expr.tp === tipb.ExprType.ColumnRef) {
    const { type, values } = plan.columns[Number(readIntBe(expr.val as Uint8Array, 0, true))] as ValueColumn;
    return constantExpr({ type, value: values[row] as Value }, TimeZone.named(plan.zone));
  }
  return {
    ...expr,
    children: (expr.children ?? []).map((child) => withConstants(child, plan, row)),
  };
}

/** Returns the line that asks TiDB's evaluator. */
export function requestLine({ expr, columns, rows, flags, zone }: RandomPlan): string {
  const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
  const row = (at: number): string => {
    const out = new ByteWriter();
    for (const { type, values } of columns) writeDatum(out, values[at] as Value, type, TimeZone.named(zone));
    return base64(out.finish());
  };
  return JSON.stringify({
    expr: base64(tipb.Expr.encode(expr).finish()),
    types: columns.map(({ type }) => base64(tipb.FieldType.encode({ ...type, elems: [...type.elems] }).finish())),
    rows: Array.from({ length: rows }, (_, at) => row(at)),
    flags,
    zone,
  });
}

/** Prints an expression with the values of a row. */
export function describe(expr: tipb.IExpr, plan: RandomPlan, row: number): string {
  const type = fieldTypeOf(expr.fieldType);
  const typeText = `${type.tp}${isUnsigned(type) ? "u" : ""}(${type.flen},${type.decimal})${type.collate}`;
  if (expr.tp === tipb.ExprType.ScalarFunc) {
    const args = (expr.children ?? []).map((child) => describe(child, plan, row));
    return `${tipb.ScalarFuncSig[expr.sig ?? 0]}(${args.join(", ")})->${typeText}`;
  }
  const ctx = testContext(plan.flags, TimeZone.named(plan.zone));
  const node = buildExpr(
    expr,
    plan.columns.map((column) => column.type),
    ctx,
  );
  const [value] = node.evaluate({ columns: plan.columns, rows: [row] }) as [Value];
  return `${readable(answerText(value, type))}:${typeText}`;
}

/** Shows texts that were printed as bytes. */
export const readable = (answer: string): string =>
  answer.replace(/^string (\w*)/, (_, hex: string) => JSON.stringify(Buffer.from(hex, "hex").toString()));
