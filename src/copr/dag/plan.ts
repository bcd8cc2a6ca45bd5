/**
 * Turns the executors of a request into one that can run. The list begins with a scan; each executor
 * reads from the one before it.
 * Source: tikv tidb_query_executors/src/runner.rs build_executors.
 */
import { toNumber } from "../../pb/index.js";
import { tipb } from "../../pb/tipb/index.js";
import { PlanError } from "../errors.js";
import { aggregateOf } from "../executors/aggregates.js";
import { Aggregation } from "../executors/aggregation.js";
import type { Executor } from "../executors/batch.js";
import { IndexScan } from "../executors/index_scan.js";
import { KeyLimit, Limit } from "../executors/limit.js";
import type { OrderItem } from "../executors/order.js";
import { Projection } from "../executors/projection.js";
import { Selection } from "../executors/selection.js";
import type { OpenPairs } from "../executors/source.js";
import { TableScan } from "../executors/table_scan.js";
import { TopN } from "../executors/top_n.js";
import { buildExpr } from "../expr/build.js";
import type { EvalContext } from "../expr/context.js";
import type { ExprNode } from "../expr/node.js";
import { argumentOf } from "./aggregate_argument.js";
import { wantedColumns } from "./wanted.js";

export interface PlanOptions {
  readonly ctx: EvalContext;
  readonly open: OpenPairs;
  /** Rows after which a page ends; 0 = the request has no pages. */
  readonly pagingSize: number;
  /** Columns of the last executor that the response has; undefined: all may be read. */
  readonly outputOffsets: readonly number[] | undefined;
  /** Wraps each executor, in the order of the list. */
  readonly measured: (executor: Executor) => Executor;
}

const { ExecType } = tipb;
const nameOf = (tp: number): string => ExecType[tp] ?? `Type${tp}`;

/** Executors that a plan for another engine has. */
const FOREIGN = new Set<number>([
  ExecType.TypeJoin,
  ExecType.TypeKill,
  ExecType.TypeExchangeSender,
  ExecType.TypeExchangeReceiver,
  ExecType.TypePartitionTableScan,
  ExecType.TypeSort,
  ExecType.TypeWindow,
  ExecType.TypeExpand,
  ExecType.TypeExpand2,
  ExecType.TypeBroadcastQuery,
]);

/** Builds a list of executors, and returns the last. */
export function buildPlan(executors: readonly tipb.IExecutor[], options: PlanOptions): Executor {
  const [first, ...rest] = executors;
  if (first === undefined) throw new PlanError("the request has no executors");
  const { outputOffsets } = options;
  const wanted = outputOffsets && wantedColumns(rest, outputOffsets);
  return rest.reduce<Executor>(
    (child, executor) => options.measured(buildNext(child, executor, options)),
    options.measured(buildScan(first, options, wanted)),
  );
}

function buildScan(
  { tp, tblScan, idxScan }: tipb.IExecutor,
  { ctx, open }: PlanOptions,
  wanted: ReadonlySet<number> | undefined,
): Executor {
  if (tp === ExecType.TypeIndexScan && idxScan != null)
    return new IndexScan(idxScan, ctx.zone, open, wanted);
  // Type 0 is not sent: it is the default.
  if ((tp ?? 0) === ExecType.TypeTableScan && tblScan != null) {
    return new TableScan(tblScan, ctx.zone, open, wanted);
  }
  throw new PlanError(`Unexpected first executor ${nameOf(tp ?? 0)}`);
}

function buildNext(child: Executor, executor: tipb.IExecutor, options: PlanOptions): Executor {
  const { ctx } = options;
  const { zone } = ctx;
  const expr = (each: tipb.IExpr): ExprNode => buildExpr(each, child.types, ctx);
  const { tp, selection, projection, limit, topN, aggregation } = membersOf(executor);
  if (tp === ExecType.TypeSelection && selection != null) {
    return new Selection(child, (selection.conditions ?? []).map(expr));
  }
  if (tp === ExecType.TypeProjection && projection != null) {
    return new Projection(child, (projection.exprs ?? []).map(expr), zone);
  }
  if (tp === ExecType.TypeLimit && limit != null) return buildLimit(child, limit, expr);
  if (tp === ExecType.TypeTopN && topN != null) return buildTopN(child, topN, expr, options);
  if ((tp === ExecType.TypeAggregation || tp === ExecType.TypeStreamAgg) && aggregation != null) {
    const isSorted = tp === ExecType.TypeStreamAgg;
    return buildAggregation(child, { aggregation, isSorted }, expr, options);
  }
  if (FOREIGN.has(tp))
    throw new PlanError(`${nameOf(tp).replace("Type", "")} executor not implemented`);
  throw new PlanError(`Unexpected non-first executor ${nameOf(tp)}`);
}

/** One field has its name in capitals. */
function membersOf({ Projection: projection, tp, ...rest }: tipb.IExecutor) {
  return { ...rest, projection, tp: tp ?? 0 };
}

function itemsOf(
  items: readonly tipb.IByItem[] | null | undefined,
  expr: (each: tipb.IExpr) => ExprNode,
): OrderItem[] {
  return (items ?? []).map((item) => {
    return { expr: expr(item.expr ?? {}), desc: item.desc === true };
  });
}

function buildLimit(
  child: Executor,
  limit: tipb.ILimit,
  expr: (each: tipb.IExpr) => ExprNode,
): Executor {
  const count = toNumber(limit.limit ?? 0);
  const partitions = itemsOf(limit.partitionBy, expr);
  if (partitions.length > 0) return new KeyLimit(child, count, partitions, true);
  const keys = (limit.truncateKeyExpr ?? []).map((each) => ({ expr: expr(each), desc: false }));
  return keys.length > 0 ? new KeyLimit(child, count, keys, false) : new Limit(child, count);
}

function buildTopN(
  child: Executor,
  topN: tipb.ITopN,
  expr: (each: tipb.IExpr) => ExprNode,
  { ctx, pagingSize }: PlanOptions,
): Executor {
  const limit = toNumber(topN.limit ?? 0);
  const partitions = itemsOf(topN.partitionBy, expr);
  const order = itemsOf(topN.orderBy, expr);
  // TiDB applies its own, so a page that could not hold the result need not be sorted.
  const needed = partitions.length > 0 ? 2 * limit : limit;
  if (pagingSize > 0 && needed > pagingSize) return new Passing(child);
  return new TopN(child, limit, order, partitions, ctx.zone);
}

/** Passes batches on, as an executor of its own for the summaries. */
class Passing implements Executor {
  constructor(private readonly child: Executor) {}

  get types(): Executor["types"] {
    return this.child.types;
  }

  next(count: number): ReturnType<Executor["next"]> {
    return this.child.next(count);
  }
}

function buildAggregation(
  child: Executor,
  {
    aggregation,
    isSorted,
  }: { readonly aggregation: tipb.IAggregation; readonly isSorted: boolean },
  expr: (each: tipb.IExpr) => ExprNode,
  { ctx, pagingSize }: PlanOptions,
): Executor {
  const aggregates = (aggregation.aggFunc ?? []).map((each) =>
    aggregateOf(each, argumentOf(each, expr)),
  );
  const groupBy = (aggregation.groupBy ?? []).map(expr);
  const pageGroups = pagingSize > 0 ? pagingSize : undefined;
  return new Aggregation(child, { aggregates, groupBy, isSorted, pageGroups }, ctx.zone);
}
