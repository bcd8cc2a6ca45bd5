/**
 * A pushed-down plan on its way: `step` computes a batch, `response` is what the client gets. Pure but
 * for what it is given: data, clock, random bytes.
 * Source: tikv tidb_query_executors/src/runner.rs.
 */
import { MIB } from "../../../base/index.js";
import { toNumber } from "../../../format/pb/index.js";
import { tipb } from "../../../format/pb/tipb/index.js";
import { TimeZone } from "../datum/zone.js";
import { EvaluationError, PlanError } from "../errors.js";
import { BATCH_MAX, type Batch, type Executor } from "../executors/batch.js";
import { ResultPage, type ScanBudget } from "../executors/page.js";
import type { OpenPairs, PairSource, ReadLocalRows } from "../executors/source.js";
import { EvalContext, type Warning } from "../expr/context.js";
import { ResultEncoder } from "./encoder.js";
import { buildPlan } from "./plan.js";

export interface RunOptions {
  readonly open: OpenPairs;
  /** Absent: lookups leave all rows to the client. */
  readonly readLocal?: ReadLocalRows | undefined;
  /** Rows after which a page ends; 0 = no pages. */
  readonly pagingSize: number;
  readonly budget?: ScanBudget;
  readonly nowNanos: () => number;
  /** See EvalOptions. */
  readonly nowMicros: () => number;
  readonly random: (size: number) => Uint8Array;
}

/** All that a run has done so far, as plain data. A new run of the same request can go on from it. */
export interface SavedRun {
  /** By the place of the executor in the request. */
  readonly executors: readonly SavedExecutor[];
  /** Of the response, and then of each channel. */
  readonly chunks: readonly ResultEncoder["chunks"][];
  readonly page: ReturnType<ResultPage["save"]>;
  readonly produced: number;
  readonly warnings: readonly Warning[];
  readonly warningCount: number;
  readonly isVolatile: boolean;
}

interface SavedExecutor {
  readonly nanos: number;
  readonly rows: number;
  readonly iterations: number;
  readonly own: unknown;
}

/** Copying more rows or bytes than these would hold the event loop for more than some milliseconds. */
const SAVED_ROWS_MAX = 8192;
const SAVED_BYTES_MAX = 16 * MIB;

const WARNINGS_DEFAULT = 64;
const DIV_PRECISION_DEFAULT = 4;

/** Returns the context of the expressions of a request. */
function contextOf(request: tipb.DAGRequest, options: RunOptions): EvalContext {
  const { timeZoneName, timeZoneOffset, flags, maxWarningCount, divPrecisionIncrement } = request;
  return new EvalContext({
    flags: toNumber(flags),
    zone: timeZoneName === "" ? TimeZone.fixed(toNumber(timeZoneOffset)) : TimeZone.named(timeZoneName),
    warningsMax: toNumber(maxWarningCount) || WARNINGS_DEFAULT,
    // 0 is a setting, too, and only a field that was sent is one.
    divPrecisionIncrement: Object.hasOwn(request, "divPrecisionIncrement")
      ? divPrecisionIncrement
      : DIV_PRECISION_DEFAULT,
    nowMicros: options.nowMicros,
    random: options.random,
  });
}

/** As in TiKV, bytes count only in plans that pass rows on one by one: others answer little anyway. */
function budgetOf({ executors }: tipb.DAGRequest, { budget = {} }: RunOptions): ScanBudget {
  const { TypeProjection, TypeSelection } = tipb.ExecType;
  const passesRows = executors.slice(1).every(({ tp }) => tp === TypeSelection || tp === TypeProjection);
  return passesRows ? budget : { ...budget, bytes: 0 };
}

/** Rows of TiKV's first batch; its batches double, and a page ends after the one that fills it. */
const TIKV_BATCH_FIRST = 32;

/**
 * Returns the rows that a step asks for. Each batch has a fixed cost, so a small request is one batch; a
 * limit asks for no more than it needs by itself. A page is as large as TiKV's.
 */
function batchSizeOf({ isFull, size }: ResultPage, produced: number): number {
  if (size === 0 || isFull) return BATCH_MAX;
  const pageRows = Math.max(TIKV_BATCH_FIRST, 2 * size - TIKV_BATCH_FIRST);
  return Math.min(BATCH_MAX, pageRows - produced);
}

/** Counts what an executor does, its children included. */
class Measured implements Executor {
  nanos = 0;
  rows = 0;
  iterations = 0;

  constructor(
    private readonly executor: Executor,
    private readonly nowNanos: () => number,
  ) {}

  get types(): Executor["types"] {
    return this.executor.types;
  }

  next(count: number): Batch {
    const started = this.nowNanos();
    const batch = this.executor.next(count);
    this.nanos += this.nowNanos() - started;
    this.rows += batch.rows.length;
    this.iterations++;
    return batch;
  }

  get heldRows(): number {
    return this.executor.heldRows ?? 0;
  }

  save(): SavedExecutor {
    const { iterations, nanos, rows } = this;
    return { iterations, nanos, rows, own: this.executor.save?.() };
  }

  restore({ iterations, nanos, own, rows }: SavedExecutor): void {
    Object.assign(this, { iterations, nanos, rows });
    this.executor.restore?.(own);
  }
}

export class DagRun {
  /** Whether more than this page is left; valid after the last step. */
  hasMore = false;
  /** Whether it reads other Regions than that of its ranges. */
  private readonly readsElsewhere: boolean;
  private readonly ctx: EvalContext;
  private readonly page: ResultPage;
  private readonly measured: Measured[] = [];
  private readonly last: Executor;
  private readonly encoder: ResultEncoder;
  /** What lookups leave to the client, by the place of their channel in the request. */
  private readonly channels = new Map<number, ResultEncoder>();
  private source: PairSource | undefined;
  private produced = 0;
  private error: EvaluationError | undefined;

  /** Throws PlanError for a plan that cannot run. */
  constructor(
    private readonly request: tipb.DAGRequest,
    options: RunOptions,
  ) {
    this.ctx = contextOf(request, options);
    const measured = (executor: Executor): Executor => {
      const counted = new Measured(executor, options.nowNanos);
      this.measured.push(counted);
      return counted;
    };
    const open: OpenPairs = (wanted) => {
      this.source = options.open(wanted);
      return this.source;
    };
    this.page = new ResultPage(options.pagingSize, budgetOf(request, options));
    const { encodeType, executors, outputOffsets } = request;
    // As in TiKV, pages have no lookups: the rows that they read would count for no budget.
    const readLocal = this.page.canEnd ? undefined : options.readLocal;
    this.last = buildPlan(executors, {
      ctx: this.ctx,
      open,
      page: this.page,
      outputOffsets,
      readLocal,
      measured,
      channelOf: (place, types) => this.openChannel(place, types),
    });
    this.encoder = new ResultEncoder(encodeType, this.last.types, outputOffsets);
    this.readsElsewhere = readLocal !== undefined && this.channels.size > 0;
  }

  private openChannel(place: number, types: Executor["types"]): (entries: Batch) => void {
    const { encodeType, intermediateOutputChannels: all } = this.request;
    const own = all.filter(({ executorIdx }) => executorIdx === place);
    const [channel] = own;
    if (channel === undefined || own.length > 1) {
      const text = "IndexLookup should have exactly one intermediate output channel";
      throw new PlanError(`${text}, but got ${own.length}`);
    }
    const encoder = new ResultEncoder(encodeType, types, channel.outputOffsets ?? []);
    this.channels.set(all.indexOf(channel), encoder);
    return (entries) => {
      encoder.add(entries);
      this.produced += entries.rows.length;
    };
  }

  /**
   * Whether the same data give the same answer: no error, no lookup, no clock. An answer beyond the budget
   * of keys may be cut, and a client that kept it would give it to a statement without that budget.
   */
  get isRepeatable(): boolean {
    const isWhole = this.error === undefined && this.channels.size === 0;
    return isWhole && !this.page.isOverKeys && !this.ctx.isVolatile;
  }

  /** Bytes of the result so far. */
  get bytes(): number {
    let { bytes } = this.encoder;
    for (const channel of this.channels.values()) bytes += channel.bytes;
    return bytes;
  }

  /** Computes a batch. Returns whether the page is finished. */
  step(): boolean {
    try {
      const batch = this.last.next(batchSizeOf(this.page, this.produced));
      this.encoder.add(batch);
      this.produced += batch.rows.length;
      this.page.reach(this.produced);
      this.page.spend((this.measured[0] as Measured).rows, this.source?.readBytes ?? 0);
      this.hasMore = batch.state === "paged";
      return batch.state !== "more";
    } catch (error) {
      if (!(error instanceof EvaluationError)) throw error;
      this.error = error;
      return true;
    }
  }

  /** Whether another thread can take the run over. Such a thread gets the data of one Region only. */
  get canSave(): boolean {
    const rows = this.measured.reduce((sum, { heldRows }) => sum + heldRows, 0);
    return !this.readsElsewhere && rows <= SAVED_ROWS_MAX && this.bytes <= SAVED_BYTES_MAX;
  }

  /** Call it between two steps. Throws EvaluationError if a row that an executor holds is damaged. */
  save(): SavedRun {
    const { isVolatile, warningCount, warnings } = this.ctx;
    return {
      executors: this.measured.map((executor) => executor.save()),
      chunks: this.encoders.map(({ chunks }) => chunks),
      page: this.page.save(),
      produced: this.produced,
      ...{ isVolatile, warningCount, warnings },
    };
  }

  /** Call it before the first step, on a source that begins where that of the saved run has stopped. */
  restore(saved: SavedRun): void {
    const { ctx, encoders, measured } = this;
    for (const [place, executor] of saved.executors.entries()) measured[place]?.restore(executor);
    for (const [place, chunks] of saved.chunks.entries()) {
      for (const { rowsData } of chunks) encoders[place]?.addChunk(rowsData);
    }
    this.page.restore(saved.page);
    this.produced = saved.produced;
    // The saved warnings include those that building the plan has raised here again.
    ctx.warnings.splice(0, ctx.warnings.length, ...saved.warnings);
    ctx.warningCount = saved.warningCount;
    ctx.isVolatile = saved.isVolatile;
  }

  private get encoders(): ResultEncoder[] {
    return [this.encoder, ...this.channels.values()];
  }

  /** Returns the response. `outputCounts`: rows read of each range. */
  response(outputCounts: readonly number[]): Uint8Array {
    const { error, ctx, encoder } = this;
    if (error !== undefined) {
      return tipb.SelectResponse.encode({
        error: { code: error.code, msg: error.message },
      }).finish();
    }
    const { warnings, warningCount } = ctx;
    return tipb.SelectResponse.encode({
      chunks: encoder.chunks,
      encodeType: encoder.encodeType,
      outputCounts: [...outputCounts],
      warnings: warnings.map(({ code, message }) => ({ code, msg: message })),
      warningCount,
      ...(this.request.collectExecutionSummaries && { executionSummaries: this.summaries() }),
      intermediateOutputs: this.request.intermediateOutputChannels.map((_, channel) => {
        const { chunks = [], encodeType = encoder.encodeType } = this.channels.get(channel) ?? {};
        return { chunks, encodeType };
      }),
    }).finish();
  }

  /** One for each executor, without its id: by an id TiDB recognizes TiFlash, and then ignores their order. */
  private summaries(): tipb.IExecutorExecutionSummary[] {
    return this.request.executors.map((_, place) => {
      const { nanos, rows, iterations } = this.measured[place] as Measured;
      return {
        timeProcessedNs: Math.max(0, Math.round(nanos)),
        numProducedRows: rows,
        numIterations: iterations,
      };
    });
  }
}
