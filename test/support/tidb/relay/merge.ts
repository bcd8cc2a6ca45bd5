/** Merges the parts of an answer as TiDB does, and says how two merged answers differ. */

import { toNumber, toNumberSaturating } from "../../../../src/format/pb/index.js";
import { tipb } from "../../../../src/format/pb/tipb/index.js";
import { enumName } from "../../../../src/store/copr/datum/chunk.js";
import { addDecimals, type Decimal } from "../../../../src/store/copr/datum/decimal.js";
import { type Int, intOf } from "../../../../src/store/copr/datum/integer.js";
import type { Value } from "../../../../src/store/copr/datum/value.js";
import { TimeZone } from "../../../../src/store/copr/datum/zone.js";
import { comparisonOf, identityOf, KIND_NAMES } from "../../../../src/store/copr/expr/functions/kinds.js";
import {
  columnTypeOf,
  defaultFieldType,
  type EvalKind,
  type FieldType,
  fieldTypeOf,
  kindOf,
  TYPE,
} from "../../../../src/store/copr/field_type.js";
import { type Row, rowsOf, textOf } from "./rows.js";
import type { Part } from "./ways.js";

const { ExprType, ScalarFuncSig } = tipb;

/** Sums of doubles may differ by this share of the sum of their terms' sizes. */
const ROUNDING = 1e-12;

/** A column of a result, and the aggregate that made it; without one, groups are told apart by it. */
interface Output {
  readonly type: FieldType;
  readonly aggregate?: number;
}

/** Returns the executor that decides how parts are merged. A projection after it works row by row. */
const mergedBy = ({ executors }: tipb.DAGRequest): tipb.Executor =>
  executors.findLast(({ Projection }) => Projection == null) as tipb.Executor;

function outputsOf(plan: tipb.DAGRequest): Output[] {
  const { executors, outputOffsets } = plan;
  const scan = executors[0]?.tblScan ?? executors[0]?.idxScan;
  const projected = executors.findLast(({ Projection }) => Projection != null)?.Projection?.exprs;
  let all: Output[] =
    projected?.map(({ fieldType }) => ({ type: fieldTypeOf(fieldType) })) ??
    (scan?.columns ?? []).map((column) => ({ type: columnTypeOf(column) }));
  const { aggregation } = mergedBy(plan);
  if (aggregation != null) {
    const count = { type: defaultFieldType(TYPE.longlong), aggregate: ExprType.Count };
    const results = aggregation.aggFunc.flatMap(({ fieldType, tp }) => {
      const type = fieldTypeOf(fieldType);
      if (tp === ExprType.Avg) return [count, { type, aggregate: ExprType.Sum }];
      return [{ type, aggregate: tp }];
    });
    const keys = aggregation.groupBy.map(({ fieldType }) => ({ type: fieldTypeOf(fieldType) }));
    all = [...results, ...keys];
  }
  return outputOffsets.map((offset) => all[offset] as Output);
}

const isRealSum = ({ aggregate, type }: Output): boolean => aggregate === ExprType.Sum && kindOf(type) === "real";

/** Returns the aggregate of two parts of a group, of which `a` was read first. */
function joined({ aggregate, type }: Output, a: Value, b: Value): Value {
  if (aggregate === undefined || aggregate === ExprType.First) return a;
  if (a === null || b === null) return a ?? b;
  const kind = kindOf(type) as EvalKind;
  // MAX and MIN order an enum by its names.
  const order = (): number =>
    kind === "enum"
      ? comparisonOf("string", type)(enumName(b as Int, type), enumName(a as Int, type))
      : comparisonOf(kind, type)(b, a);
  const big = (value: Value): bigint => BigInt(value as Int);
  switch (aggregate) {
    case ExprType.Count:
    case ExprType.Sum:
      if (kind === "decimal") return addDecimals(a as Decimal, b as Decimal);
      return (a as number) + (b as number);
    case ExprType.Max:
      return order() > 0 ? b : a;
    case ExprType.Min:
      return order() < 0 ? b : a;
    case ExprType.Agg_BitAnd:
      return intOf(big(a) & big(b));
    case ExprType.Agg_BitOr:
      return intOf(big(a) | big(b));
    case ExprType.Agg_BitXor:
      return intOf(big(a) ^ big(b));
    default:
      throw new Error(`the relay cannot merge the aggregate ${ExprType[aggregate]}`);
  }
}

/** Returns the first error among the parts of an answer. */
export function errorOf(parts: readonly Part[]): string | undefined {
  for (const { locked, otherError, regionError } of parts) {
    if (otherError) return otherError;
    if ((regionError ?? locked) != null) return JSON.stringify(regionError ?? locked);
  }
  return undefined;
}

const lineOf = (row: Row): string => row.map(textOf).join(" ");

/** Returns a line of `some` that `all` has less often. */
function lacking(some: readonly string[], all: readonly string[]): string | undefined {
  const left = new Map<string, number>();
  for (const line of all) left.set(line, (left.get(line) ?? 0) + 1);
  return some.find((line) => {
    const count = left.get(line) ?? 0;
    left.set(line, count - 1);
    return count <= 0;
  });
}

/** The answer to a plan as TiDB asked for it, which answers in other ways are compared with. */
export class PlanAnswer {
  private readonly outputs: readonly Output[];
  private readonly zone: TimeZone;
  /** Rows, or the text of an error. */
  private readonly expected: Row[] | string;
  private unsorted: Promise<Row[] | string> | undefined;

  /** `askFor` runs another plan on the same ranges. */
  constructor(
    private readonly plan: tipb.DAGRequest,
    answer: Part,
    private readonly askFor: (plan: tipb.IDAGRequest) => Promise<Part>,
  ) {
    const { timeZoneName, timeZoneOffset } = plan;
    this.outputs = outputsOf(plan);
    this.zone = timeZoneName === "" ? TimeZone.fixed(toNumber(timeZoneOffset)) : TimeZone.named(timeZoneName);
    this.expected = this.read([answer]);
  }

  /** Returns how parts, in the order of the scan, differ from this answer; undefined = they do not. */
  async differenceOf(parts: readonly Part[]): Promise<string | undefined> {
    const [expected, got] = [this.expected, this.read(parts)];
    const { aggregation, limit, topN } = mergedBy(this.plan);
    if (typeof expected === "string" || typeof got === "string") {
      return this.errorDifference(expected, got);
    }
    if (aggregation != null) return this.groupsDifference(expected, got);
    if (topN != null) return this.topDifference(expected.map(lineOf), got.map(lineOf));
    const rows = limit == null ? got : got.slice(0, toNumberSaturating(limit.limit));
    for (let i = 0; i < Math.max(rows.length, expected.length); i++) {
      const [own, other] = [expected[i], rows[i]].map((row) => row && lineOf(row));
      if (own !== other) return `row ${i} of ${expected.length} is ${other}, not ${own}`;
    }
    return undefined;
  }

  private read(parts: readonly Part[]): Row[] | string {
    const refusal = errorOf(parts);
    if (refusal !== undefined) return `refused: ${refusal}`;
    const responses = parts.map(({ data }) => tipb.SelectResponse.decode(data as Uint8Array));
    const error = responses.find((response) => response.error != null)?.error;
    if (error != null) return `error ${error.code}: ${error.msg}`;
    const types = this.outputs.map(({ type }) => type);
    return responses.flatMap((response) => rowsOf(response, types, this.zone));
  }

  /**
   * Which of several values fails first depends on the batches. Whether one fails does too, in two cases:
   * a limit ends the scan before the value, and a page that is smaller than a top n is not sorted.
   */
  private errorDifference(expected: Row[] | string, got: Row[] | string): string | undefined {
    const { limit, topN } = mergedBy(this.plan);
    const [own, other] = [expected, got].map((answer) =>
      typeof answer === "string" ? answer.split(/[ :]/)[0] : "rows",
    );
    if (own === other) return undefined;
    if (limit != null && own !== "refused" && other !== "refused") return undefined;
    if (topN != null && own === "error" && other === "rows") return undefined;
    const shown = (answer: Row[] | string): string =>
      typeof answer === "string" ? `"${answer}"` : `${answer.length} rows`;
    return `the answer is ${shown(got)}, not ${shown(expected)}`;
  }

  /**
   * TiDB sorts the parts again. It finds the same first rows if the parts hold these, and hold no row
   * that the scan does not find.
   */
  private async topDifference(expected: string[], got: string[]): Promise<string | undefined> {
    const lost = lacking(expected, got);
    if (lost !== undefined) return `the row ${lost} of the first ${expected.length} is missing`;
    if (got.length === expected.length) return undefined;
    const executors = this.plan.executors.filter(({ topN }) => topN == null);
    this.unsorted ??= this.askFor({ ...this.plan, executors }).then((part) => this.read([part]));
    const all = await this.unsorted;
    if (typeof all === "string") return `without its order, the plan answers "${all}"`;
    const added = lacking(got, all.map(lineOf));
    return added === undefined ? undefined : `the row ${added} comes too often`;
  }

  private groupsOf(rows: readonly Row[]): Map<string, Row> {
    const { outputs } = this;
    const keys = outputs.flatMap(({ aggregate, type }, place) => {
      if (aggregate !== undefined) return [];
      const identity = identityOf(kindOf(type) as EvalKind, type) ?? textOf;
      return [(row: Row) => (row[place] === null ? null : String(identity(row[place] as never)))];
    });
    const groups = new Map<string, Row>();
    for (const row of rows) {
      const key = JSON.stringify(keys.map((keyOf) => keyOf(row)));
      const merged = groups.get(key)?.map((value, i) => joined(outputs[i] as Output, value, row[i] as Value));
      groups.set(key, merged ?? row);
    }
    return groups;
  }

  private async groupsDifference(expected: Row[], got: Row[]): Promise<string | undefined> {
    const [own, other] = [this.groupsOf(expected), this.groupsOf(got)];
    if (own.size !== other.size) return `there are ${other.size} groups, not ${own.size}`;
    let sizes: Map<string, Row> | undefined;
    for (const [key, row] of own) {
      const found = other.get(key);
      if (found === undefined) return `the group ${lineOf(row)} is missing`;
      for (const [i, output] of this.outputs.entries()) {
        const [a, b] = [row[i] as Value, found[i] as Value];
        if (textOf(a) === textOf(b)) continue;
        if (isRealSum(output) && a !== null && b !== null) {
          sizes ??= await this.sizesOfTerms();
          const bound = ROUNDING * (sizes.get(key)?.[i] as number);
          if (bound === Number.POSITIVE_INFINITY || Math.abs(Number(a) - Number(b)) <= bound) continue;
        }
        return `a group is ${lineOf(found)}, not ${lineOf(row)}`;
      }
    }
    return undefined;
  }

  /** Returns the groups with `sum(abs(x))` in place of each sum of doubles: it bounds their rounding. */
  private async sizesOfTerms(): Promise<Map<string, Row>> {
    const last = this.plan.executors.at(-1) as tipb.Executor;
    const call = (sig: number, children: tipb.IExpr[]): tipb.IExpr => {
      return { tp: ExprType.ScalarFunc, sig, children, fieldType: { tp: TYPE.double } };
    };
    const aggFunc = (last.aggregation?.aggFunc ?? []).map((each) => {
      const isSum = each.tp === ExprType.Sum || each.tp === ExprType.Avg;
      if (!isSum || kindOf(fieldTypeOf(each.fieldType)) !== "real") return each;
      const kind = kindOf(fieldTypeOf(each.children[0]?.fieldType));
      const from = Object.entries(KIND_NAMES).find(([, own]) => own === kind)?.[0];
      const cast = ScalarFuncSig[`Cast${from}AsReal` as keyof typeof ScalarFuncSig] as number;
      return { ...each, children: [call(ScalarFuncSig.AbsReal, [call(cast, each.children)])] };
    });
    const changed = { ...last, aggregation: { ...last.aggregation, aggFunc } };
    const executors = [...this.plan.executors.slice(0, -1), changed];
    const rows = this.read([await this.askFor({ ...this.plan, executors })]);
    if (typeof rows === "string") throw new Error(`the sizes of terms are unknown: ${rows}`);
    return this.groupsOf(rows);
  }
}
