/** An ANALYZE request on its way, batch by batch. Source: tikv src/coprocessor/statistics/analyze.rs. */
import { Prng } from "../../../base/index.js";
import { tipb } from "../../../format/pb/tipb/index.js";
import type { PairBlock } from "../../mvcc/index.js";
import { checkIndexKey, checkRowKey, HANDLE_AT, INDEX_COLUMNS_AT } from "../datum/table_key.js";
import { TimeZone } from "../datum/zone.js";
import { PlanError } from "../errors.js";
import { BATCH_MAX, type Batch } from "../executors/batch.js";
import { type OpenPairs, type PairSource, tableKeyAt } from "../executors/source.js";
import { TableScan } from "../executors/table_scan.js";
import { ColumnStatistics } from "./column_statistics.js";
import { IndexStatistics } from "./index_statistics.js";
import { RowSampling } from "./row_sampling.js";

export interface AnalyzeOptions {
  readonly open: OpenPairs;
  /** For samples. */
  readonly seed: bigint;
}

export interface AnalyzeRun {
  /** Bytes that the result holds. */
  readonly bytes: number;
  /** Reads a batch. Returns whether all is read. */
  step(): boolean;
  response(): Uint8Array;
}

const { AnalyzeType } = tipb;

/** Begins a request. Throws PlanError for one that cannot run. */
export function openAnalyze(request: tipb.AnalyzeReq, options: AnalyzeOptions): AnalyzeRun {
  const { colReq, idxReq, tp } = request;
  switch (tp) {
    case AnalyzeType.TypeIndex:
      return new IndexRun(needed(idxReq), options.open, INDEX_COLUMNS_AT);
    case AnalyzeType.TypeCommonHandle:
      return new IndexRun(needed(idxReq), options.open, HANDLE_AT);
    case AnalyzeType.TypeColumn:
    case AnalyzeType.TypeFullSampling:
      return new ColumnsRun(needed(colReq), options, tp === AnalyzeType.TypeFullSampling);
    case AnalyzeType.TypeMixed:
      return new MixedRun(needed(colReq), needed(idxReq), options);
    default:
      throw new PlanError(`analyze type ${AnalyzeType[tp] ?? tp} is not supported`);
  }
}

function needed<T>(request: T | null): T {
  if (request === null) throw new PlanError("the request lacks what its type needs");
  return request;
}

/** Reads keys, of an index or of rows. */
class IndexRun implements AnalyzeRun {
  readonly bytes = 0;
  private readonly statistics: IndexStatistics;
  private readonly source: PairSource;

  constructor(
    request: tipb.AnalyzeIndexReq,
    open: OpenPairs,
    private readonly columnsAt: number,
  ) {
    this.statistics = new IndexStatistics(request);
    this.source = open({ desc: false, keyOnly: true });
  }

  step(): boolean {
    const pairs = this.source.next(BATCH_MAX);
    for (let row = 0; row < pairs.length; row++) {
      const key = tableKeyAt(pairs, row);
      if (this.columnsAt === HANDLE_AT) checkRowKey(key);
      else checkIndexKey(key);
      this.statistics.add(key, this.columnsAt);
    }
    return this.source.isDrained;
  }

  response(): Uint8Array {
    return tipb.AnalyzeIndexResp.encode(this.statistics.toPb()).finish();
  }
}

/** Reads rows. */
class ColumnsRun implements AnalyzeRun {
  private readonly scan: TableScan;
  private readonly statistics: RowSampling | ColumnStatistics;

  constructor(request: tipb.AnalyzeColumnsReq, { open, seed }: AnalyzeOptions, samplesRows: boolean) {
    if (request.columnsInfo.length === 0) throw new PlanError("empty columns_info");
    const { columnsInfo: columns, primaryColumnIds, primaryPrefixColumnIds } = request;
    const plan = { columns, primaryColumnIds, primaryPrefixColumnIds };
    this.scan = new TableScan(plan, TimeZone.utc, open);
    const { types } = this.scan;
    const prng = new Prng(seed);
    this.statistics = samplesRows ? new RowSampling(request, types, prng) : new ColumnStatistics(request, types, prng);
  }

  get bytes(): number {
    return this.statistics.bytes;
  }

  step(): boolean {
    const batch: Batch = this.scan.next(BATCH_MAX);
    this.statistics.add(batch);
    return batch.state !== "more";
  }

  toPb(): tipb.IAnalyzeColumnsResp {
    const { statistics } = this;
    return statistics instanceof RowSampling ? { rowCollector: statistics.toPb() } : statistics.toPb();
  }

  response(): Uint8Array {
    return tipb.AnalyzeColumnsResp.encode(this.toPb()).finish();
  }
}

/** Reads rows of a table with a clustered primary key, and that key as an index. */
class MixedRun implements AnalyzeRun {
  private readonly columns: ColumnsRun;
  private readonly index: IndexStatistics;

  constructor(request: tipb.AnalyzeColumnsReq, index: tipb.AnalyzeIndexReq, options: AnalyzeOptions) {
    this.index = new IndexStatistics(index);
    const seeing = (pairs: PairBlock): void => {
      for (let row = 0; row < pairs.length; row++) this.index.add(tableKeyAt(pairs, row), HANDLE_AT);
    };
    // Rows that a decoder takes never become pairs, so the index would miss their keys.
    const open: OpenPairs = (wanted) => new SeenPairs(options.open({ ...wanted, decoder: undefined }), seeing);
    this.columns = new ColumnsRun(request, { ...options, open }, false);
  }

  get bytes(): number {
    return this.columns.bytes;
  }

  step(): boolean {
    return this.columns.step();
  }

  response(): Uint8Array {
    const parts = { columnsResp: this.columns.toPb(), indexResp: this.index.toPb() };
    return tipb.AnalyzeMixedResp.encode(parts).finish();
  }
}

/** Shows pairs to somebody else on their way. */
class SeenPairs implements PairSource {
  constructor(
    private readonly source: PairSource,
    private readonly see: (pairs: PairBlock) => void,
  ) {}

  get isDrained(): boolean {
    return this.source.isDrained;
  }

  next(count: number): PairBlock {
    const pairs = this.source.next(count);
    this.see(pairs);
    return pairs;
  }
}
