/** A table in memory with columns of any type, and the parts of plans over it. */
import * as assert from "uvu/assert";
import { concatBytes } from "../../../src/base/index.js";
import { tipb } from "../../../src/format/pb/tipb/index.js";
import { writeDatum } from "../../../src/store/copr/datum/datum.js";
import type { Int } from "../../../src/store/copr/datum/integer.js";
import type { Value } from "../../../src/store/copr/datum/value.js";
import { ByteWriter } from "../../../src/store/copr/datum/writer.js";
import { TimeZone } from "../../../src/store/copr/datum/zone.js";
import { type FieldType, kindOf } from "../../../src/store/copr/field_type.js";
import { TYPES } from "./calls.js";
import { columnExpr, functionExpr } from "./expressions.js";
import { arraySource, intDatum, type KvPair, type PlanOptions, type PlanResult, rowKey, runPlan } from "./plans.js";
import { newRow } from "./rows.js";

const { ExecType } = tipb;

/** The type of a column, and its value in each row. Times have no cells here. */
export type TypedColumn = readonly [type: FieldType, values: readonly Value[]];

function datumOf(value: Value, type: FieldType): Uint8Array {
  const out = new ByteWriter();
  writeDatum(out, value, type, TimeZone.utc);
  return out.finish();
}

function cellOf(value: Value, type: FieldType): Uint8Array | null {
  if (value === null || value instanceof Uint8Array) return value;
  const kind = kindOf(type);
  if (kind === "real" || kind === "decimal") return datumOf(value, type).subarray(1);
  return new Uint8Array(BigUint64Array.of(BigInt(value as Int)).buffer);
}

/** Its first column is `id`, the handle, which counts from 1. Rows alternate between both formats. */
export class TypedTable<Name extends string> {
  /** References to the columns of the scan. */
  readonly columns: Readonly<Record<Name | "id", tipb.IExpr>>;
  private readonly scan: tipb.IExecutor;
  private readonly pairs: readonly KvPair[];

  constructor(given: Readonly<Record<Name, TypedColumn>>) {
    const stored = Object.values<TypedColumn>(given);
    const types = [TYPES.int, ...stored.map(([type]) => type)];
    const references = ["id", ...Object.keys(given)].map((name, offset) => [
      name,
      columnExpr(offset, types[offset] as FieldType),
    ]);
    this.columns = Object.fromEntries(references);
    const columns = types.map(({ collate, elems, flag, flen, tp }, offset) => {
      const place = { columnId: offset + 1, pkHandle: offset === 0 };
      return { tp, flag, columnLen: flen, collation: collate, elems: [...elems], ...place };
    });
    this.scan = { tblScan: { columns } };
    this.pairs = (stored[0]?.[1] ?? []).map((_, row) => {
      const fields = stored.map(([type, values], i) => ({
        id: i + 2,
        type,
        value: values[row] ?? null,
      }));
      const value =
        row % 2 === 0
          ? newRow(fields.map(({ id, type, value }) => [id, cellOf(value, type)]))
          : concatBytes(...fields.flatMap(({ id, type, value }) => [intDatum(id), datumOf(value, type)]));
      return { key: rowKey(row + 1), value };
    });
  }

  /** Runs executors over the scan, in batches of `slice` rows. The answer has their first `width` columns. */
  run(executors: readonly tipb.IExecutor[], width: number, options: PlanOptions = {}, slice = 1000): PlanResult {
    const offsets = Array.from({ length: width }, (_, offset) => offset);
    return runPlan([this.scan, ...executors], offsets, arraySource(this.pairs, slice), options);
  }

  /**
   * Returns the rows as in "1 a|2 NULL", or the code of the error. Batches of any size have to agree,
   * and so has a run that a new one takes over after each step.
   */
  answer(executors: readonly tipb.IExecutor[], width = 1): string {
    const [whole, ...others] = [1000, 1, 3].map((slice) => {
      const { response, rows } = this.run(executors, width, {}, slice);
      if (response.error !== null) return `ERROR ${response.error.code}`;
      const text = rows.map((row) => row.map((value) => value ?? "NULL").join(" ")).join("|");
      return Buffer.from(text, "latin1").toString();
    });
    assert.equal(others, [whole, whole], "the size of batches changes no answer");
    for (const pagingSize of [0, 2]) {
      const options = { pagingSize, collectExecutionSummaries: true };
      const handedOver = this.run(executors, width, { handsOver: true, ...options }, 1);
      assert.equal(handedOver, this.run(executors, width, options, 1), "nor does a hand-over");
    }
    return whole as string;
  }
}

export const call = (name: string, type: FieldType, ...children: tipb.IExpr[]): tipb.IExpr =>
  functionExpr({ name, type, args: [] }, children);

export const ascending = (expr: tipb.IExpr): tipb.IByItem => ({ expr });
export const descending = (expr: tipb.IExpr): tipb.IByItem => ({ expr, desc: true });

export const where = (...conditions: tipb.IExpr[]): tipb.IExecutor => ({
  tp: ExecType.TypeSelection,
  selection: { conditions },
});

export const project = (...exprs: tipb.IExpr[]): tipb.IExecutor => ({
  tp: ExecType.TypeProjection,
  Projection: { exprs },
});

export const limitBy = (limit: tipb.ILimit): tipb.IExecutor => ({ tp: ExecType.TypeLimit, limit });

export const topBy = (topN: tipb.ITopN): tipb.IExecutor => ({ tp: ExecType.TypeTopN, topN });

/** An aggregate function. By default its result has the type of its argument. */
export const aggregate = (
  name: keyof typeof tipb.ExprType & string,
  argument: tipb.IExpr,
  fieldType = argument.fieldType ?? null,
): tipb.IExpr => ({ tp: tipb.ExprType[name], children: [argument], fieldType });

export const grouped = (
  aggFunc: tipb.IExpr[],
  groupBy: tipb.IExpr[] = [],
  tp: number = ExecType.TypeAggregation,
): tipb.IExecutor => ({ tp, aggregation: { aggFunc, groupBy } });
