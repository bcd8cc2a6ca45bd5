/**
 * Turns the executors of a request into one that can run. The list begins with a scan; each executor
 * reads from the one before it, but for the scan that a lookup of rows has as its second child.
 * Source: tikv tidb_query_executors/src/runner.rs build_executors.
 */
import { toNumber, toNumberSaturating } from "../../../format/pb/index.js";
import { tipb } from "../../../format/pb/tipb/index.js";
import { PlanError } from "../errors.js";
import { aggregateOf } from "../executors/aggregates.js";
import { Aggregation } from "../executors/aggregation.js";
import type { Batch, Executor } from "../executors/batch.js";
import { IndexLookUp, type RowPlace } from "../executors/index_lookup.js";
import { IndexScan } from "../executors/index_scan.js";
import { KeyLimit, Limit } from "../executors/limit.js";
import type { OrderItem } from "../executors/order.js";
import { PagedScan, type ResultPage } from "../executors/page.js";
import { Projection } from "../executors/projection.js";
import { Selection } from "../executors/selection.js";
import type { OpenPairs, ReadLocalRows } from "../executors/source.js";
import { TableScan } from "../executors/table_scan.js";
import { TopN } from "../executors/top_n.js";
import { buildExpr, buildProjected, castNode } from "../expr/build.js";
import type { EvalContext } from "../expr/context.js";
import type { ExprNode } from "../expr/node.js";
import { kindOf, TYPE } from "../field_type.js";
import { argumentOf } from "./aggregate_argument.js";
import { wantedColumns } from "./wanted.js";

export interface PlanOptions {
  readonly ctx: EvalContext;
  readonly open: OpenPairs;
  readonly page: ResultPage;
  /** Columns of the last executor that the response has. */
  readonly outputOffsets: readonly number[];
  /** Undefined: lookups leave all rows to the client. */
  readonly readLocal: ReadLocalRows | undefined;
  /** Returns what takes the entries that the lookup at a place of the list leaves to the client. */
  readonly channelOf: (place: number, types: Executor["types"]) => (entries: Batch) => void;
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

/** Each executor calls the one below it, so a longer list could exhaust the stack. */
const EXECUTORS_MAX = 256;

/** Builds a list of executors, and returns the last. */
export function buildPlan(executors: readonly tipb.IExecutor[], options: PlanOptions): Executor {
  const [first, ...rest] = executors;
  if (first === undefined) throw new PlanError("the request has no executors");
  if (executors.length > EXECUTORS_MAX) {
    throw new PlanError(`the request has ${executors.length} executors, more than ${EXECUTORS_MAX}`);
  }
  const { measured, outputOffsets, page } = options;
  let last = measured(buildScan(first, options, wantedColumns(rest, outputOffsets)));
  if (page.canEnd) last = new PagedScan(last, page);
  for (let child = 0; child < executors.length - 1;) {
    const place = parentOf(executors, child);
    const executor = executors[place] as tipb.IExecutor;
    const skipped = executors.slice(child + 1, place);
    if (executor.tp === ExecType.TypeIndexLookUp) {
      const wanted = wantedColumns(executors.slice(place + 1), outputOffsets);
      last = measured(buildLookUp(last, { executor, place, skipped, wanted }, options));
    } else if (skipped.length === 0) last = measured(buildNext(last, executor, options, child === 0));
    else throw new PlanError(`Children not handled for executor ${nameOf(executor.tp ?? 0)}`);
    child = place;
  }
  return last;
}

/** Returns the place of the executor that reads from the one at `child`. */
function parentOf(executors: readonly tipb.IExecutor[], child: number): number {
  const place = executors[child]?.parentIdx || child + 1;
  if (place > child && place < executors.length) return place;
  throw new PlanError(`Invalid parent index: ${place} for executor at index ${child}`);
}

/** A lookup in the list. */
interface LookUpPlan {
  readonly executor: tipb.IExecutor;
  readonly place: number;
  /** What lies between the index's executors and the lookup: the scan of the table. */
  readonly skipped: readonly tipb.IExecutor[];
  readonly wanted: ReadonlySet<number> | undefined;
}

function buildLookUp(
  index: Executor,
  { executor, place, skipped, wanted }: LookUpPlan,
  { channelOf, ctx, measured, readLocal }: PlanOptions,
): Executor {
  if (skipped.length !== 1) {
    throw new PlanError(`IndexLookUp should have one child executor, but got ${skipped.length}`);
  }
  const { tblScan, tp } = skipped[0] as tipb.IExecutor;
  if ((tp ?? 0) !== ExecType.TypeTableScan || tblScan == null) {
    throw new PlanError(`IndexLookup's child should be TableScan, but got ${nameOf(tp ?? 0)}`);
  }
  const { indexHandleOffsets, keepOrder } = executor.indexLookup ?? {};
  if (keepOrder === true) {
    throw new PlanError("IndexLookupExecutor does not support keep order currently");
  }
  return new IndexLookUp(index, {
    scanOf: (open) => measured(new TableScan(tblScan, ctx.zone, open, wanted)),
    place: rowPlaceOf(index, indexHandleOffsets ?? [], tblScan, readLocal),
    handBack: channelOf(place, index.types),
  });
}

function rowPlaceOf(
  index: Executor,
  offsets: readonly number[],
  { primaryColumnIds, tableId }: tipb.ITableScan,
  read: ReadLocalRows | undefined,
): RowPlace | undefined {
  // Rows with a clustered key that is no integer are left to the client.
  if ((primaryColumnIds ?? []).length > 0) return undefined;
  const handleOffset = offsets[0] ?? -1;
  const type = index.types[handleOffset];
  if (offsets.length !== 1 || type === undefined || kindOf(type) !== "int") {
    throw new PlanError(`IndexLookUp needs one integer handle, but got columns [${offsets}]`);
  }
  return read && { tableId: toNumber(tableId ?? 0), handleOffset, read };
}

function buildScan(
  { tp, tblScan, idxScan }: tipb.IExecutor,
  { ctx, open }: PlanOptions,
  wanted: ReadonlySet<number> | undefined,
): Executor {
  if (tp === ExecType.TypeIndexScan && idxScan != null) return new IndexScan(idxScan, ctx.zone, open, wanted);
  // Type 0 is not sent: it is the default.
  if ((tp ?? 0) === ExecType.TypeTableScan && tblScan != null) {
    return new TableScan(tblScan, ctx.zone, open, wanted);
  }
  throw new PlanError(`Unexpected first executor ${nameOf(tp ?? 0)}`);
}

function buildNext(child: Executor, executor: tipb.IExecutor, options: PlanOptions, isOverScan: boolean): Executor {
  const { ctx } = options;
  const { zone } = ctx;
  const expr = (each: tipb.IExpr): ExprNode => buildExpr(each, child.types, ctx);
  const { selection, Projection: projection, limit, topN, aggregation } = executor;
  const tp = executor.tp ?? 0;
  if (tp === ExecType.TypeSelection && selection != null) {
    // A text is true as the number that it begins with; what follows that number is reported.
    const conditions = (selection.conditions ?? [])
      .map(expr)
      .map((node) => (node.kind === "string" ? castNode(node, "Real", { tp: TYPE.double }, ctx) : node));
    return new Selection(child, conditions);
  }
  if (tp === ExecType.TypeProjection && projection != null) {
    const exprs = (projection.exprs ?? []).map((each) => buildProjected(each, child.types, ctx));
    return new Projection(child, exprs, zone);
  }
  if (tp === ExecType.TypeLimit && limit != null) return buildLimit(child, limit, expr, isOverScan);
  if (tp === ExecType.TypeTopN && topN != null) return buildTopN(child, topN, expr, options);
  if ((tp === ExecType.TypeAggregation || tp === ExecType.TypeStreamAgg) && aggregation != null) {
    const isSorted = tp === ExecType.TypeStreamAgg;
    return buildAggregation(child, { aggregation, isSorted }, expr, options);
  }
  if (FOREIGN.has(tp)) throw new PlanError(`${nameOf(tp).replace("Type", "")} executor not implemented`);
  throw new PlanError(`Unexpected non-first executor ${nameOf(tp)}`);
}

function itemsOf(items: readonly tipb.IByItem[] | null | undefined, expr: (each: tipb.IExpr) => ExprNode): OrderItem[] {
  return (items ?? []).map((item) => {
    return { expr: expr(item.expr ?? {}), desc: item.desc === true };
  });
}

/** SQL asks for all rows after an offset with the limit 2^64 - 1, and TiDB passes that on. */
const rowsOf = ({ limit }: tipb.ILimit | tipb.ITopN): number => toNumberSaturating(limit ?? 0);

function buildLimit(
  child: Executor,
  limit: tipb.ILimit,
  expr: (each: tipb.IExpr) => ExprNode,
  isOverScan: boolean,
): Executor {
  const count = rowsOf(limit);
  const partitions = itemsOf(limit.partitionBy, expr);
  if (partitions.length > 0) return new KeyLimit(child, count, partitions, true);
  const keys = (limit.truncateKeyExpr ?? []).map((each) => ({ expr: expr(each), desc: false }));
  return keys.length > 0 ? new KeyLimit(child, count, keys, false) : new Limit(child, count, isOverScan);
}

function buildTopN(
  child: Executor,
  topN: tipb.ITopN,
  expr: (each: tipb.IExpr) => ExprNode,
  { ctx, page }: PlanOptions,
): Executor {
  const limit = rowsOf(topN);
  const partitions = itemsOf(topN.partitionBy, expr);
  const order = itemsOf(topN.orderBy, expr);
  if (order.length === 0) throw new PlanError("Missing Top N column");
  // TiDB applies its own, so a page that could not hold the result need not be sorted.
  const needed = partitions.length > 0 ? 2 * limit : limit;
  if (page.size > 0 && needed > page.size) return new Passing(child);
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
  { aggregation, isSorted }: { readonly aggregation: tipb.IAggregation; readonly isSorted: boolean },
  expr: (each: tipb.IExpr) => ExprNode,
  { ctx, page }: PlanOptions,
): Executor {
  const aggregates = (aggregation.aggFunc ?? []).map((each) => aggregateOf(each, argumentOf(each, expr, ctx)));
  const groupBy = (aggregation.groupBy ?? []).map(expr);
  if (aggregates.length + groupBy.length === 0) throw new PlanError("Aggregation expression is empty");
  return new Aggregation(child, { aggregates, groupBy, isSorted, page }, ctx.zone);
}
