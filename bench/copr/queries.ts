/**
 * Queries that TiDB pushes down, over one Region's rows: processor time of the store per row, from the
 * engine's entries to the encoded response, by kernels and by their twins. Rows have an integer key, three
 * integers, a decimal, a text and a moment; the third integer has an index.
 */
import { EMPTY_BYTES, type KeyRange, utf8 } from "../../src/base/index.js";
import { type Kernels, loadKernels } from "../../src/base/kernel/index.js";
import type { Engine } from "../../src/engine/index.js";
import { tipb } from "../../src/format/pb/tipb/index.js";
import { encodeDecimal, parseDecimal } from "../../src/store/copr/datum/decimal.js";
import { TYPE } from "../../src/store/copr/field_type.js";
import { type AnalyzeRun, DagRun, type OpenPairs, openAnalyze } from "../../src/store/copr/index.js";
import { openKernelScan, openVersionScan, type ReadPoint, Statistics } from "../../src/store/mvcc/index.js";
import type { ReadDelegate } from "../../src/store/raftstore/index.js";
import { RangePairs } from "../../src/store/storage/read/ranges.js";
import { BoundedSnapshot } from "../../src/store/storage/region/kv_engine.js";
import { TxnSnapshot } from "../../src/store/storage/txn/snapshot.js";
import { TWINS } from "../../test/diff/twins/index.js";
import { indexEntry, type KvPair, rowKey, WHOLE_INDEX } from "../../test/support/copr/plans.js";
import { intCell, newRow } from "../../test/support/copr/rows.js";
import type { BenchContext, Report } from "../harness.js";
import { withDiskEngine } from "../hierarchy/disk_engine.js";
import { measureRounds, type RoundCase } from "../hierarchy/rounds.js";
import { VERSION_TS } from "../server/support/data.js";
import { writeVersions } from "../server/support/versions.js";
import { aggregation, column, count, indexScan, scan, sumOf, sumOfKey, where, withNumber } from "./plans.js";

const ROWS = 10_000;
const SMOKE_ROWS = 500;
const WHOLE_REGION = { region: { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES } } as ReadDelegate;
const POINT: ReadPoint = {
  ts: VERSION_TS.read,
  isolation: "si",
  bypassLocks: [],
  accessLocks: [],
  isReplicaRead: false,
};

/** Returns the third column of a row, whose index is in another order than the rows. */
const keyOf = (i: number): number => (i * 7919) % 1_000_003;

/** Columns 1 to 3 are integers, 4 is decimal(10,2), 5 a text, 6 a datetime. */
function rowOf(i: number): Uint8Array {
  const moment = Buffer.alloc(8);
  moment.writeBigUInt64LE(BigInt(((2024 * 13 + 2) << 5) | (1 + (i % 28))) << 41n);
  return newRow([
    [1, intCell(i % 1000)],
    [2, intCell(i % 7)],
    [3, intCell(keyOf(i))],
    [4, encodeDecimal(parseDecimal(`${i % 10_000}.${i % 100}`).value, 10, 2)],
    [5, utf8(`a text of some length ${i % 100}`)],
    [6, moment],
  ]);
}

function* pairsOf(rows: number): Generator<KvPair> {
  for (let i = 0; i < rows; i++) {
    yield { key: rowKey(i), value: rowOf(i) };
    yield indexEntry(keyOf(i), i);
  }
}

const INT = TYPE.longlong;
const INTEGERS = { 1: INT, 2: INT, 3: INT };
const ALL_COLUMNS = scan({ ...INTEGERS, 4: TYPE.decimal, 5: TYPE.varchar, 6: TYPE.datetime });

/** Plans by what they ask; the number of columns that they answer. */
const QUERIES: Readonly<Record<string, readonly [plan: tipb.IExecutor[], columns: number]>> = {
  "index: count(*)": [[indexScan, aggregation([count])], 1],
  "index: sum(k) where k >": [[indexScan, where(withNumber("GTInt", 0, 5000)), aggregation([sumOfKey])], 1],
  "index: group by k % 10": [[indexScan, aggregation([count, sumOfKey], [withNumber("ModInt", 0, 10)])], 3],
  "sum(k) where j < 100": [[scan({ 1: INT, 3: INT }), where(withNumber("LTInt", 0, 100)), aggregation([sumOf(1)])], 1],
  "sum(price) group by": [[scan({ 2: INT, 4: TYPE.decimal }), aggregation([sumOf(1, TYPE.decimal)], [column(0)])], 2],
  "three integers": [[scan(INTEGERS)], 3],
  "all columns": [[ALL_COLUMNS], 6],
};

/** A request: the range that it reads, and how it begins. */
interface Job {
  readonly range: KeyRange;
  readonly begin: (open: OpenPairs) => Pick<AnalyzeRun, "step" | "response">;
}

const WHOLE_TABLE = { start: rowKey(-1), end: rowKey(2 ** 40) };

function queryOf([plan, columns]: readonly [plan: tipb.IExecutor[], columns: number]): Job {
  const request = new tipb.DAGRequest({
    executors: plan as tipb.Executor[],
    outputOffsets: Array.from({ length: columns }, (_, i) => i),
    encodeType: tipb.EncodeType.TypeChunk,
    timeZoneName: "UTC",
  });
  const begin = (open: OpenPairs): ReturnType<Job["begin"]> => {
    const run = new DagRun(request, {
      open,
      pagingSize: 0,
      nowNanos: () => 0,
      nowMicros: () => 0,
      random: (size) => new Uint8Array(size),
    });
    return { step: () => run.step(), response: () => run.response([]) };
  };
  return { range: plan[0] === indexScan ? WHOLE_INDEX : WHOLE_TABLE, begin };
}

/** ANALYZE of version 2, with an index of two columns; the sample is that of a table of ten million rows. */
const ANALYZE = tipb.AnalyzeReq.decode(
  tipb.AnalyzeReq.encode({
    tp: tipb.AnalyzeType.TypeFullSampling,
    colReq: {
      columnsInfo: ALL_COLUMNS.tblScan?.columns ?? [],
      columnGroups: [{ columnOffsets: [1, 2] }],
      sketchSize: 1000,
      sampleRate: 0.011,
    },
  }).finish(),
);

const JOBS: readonly (readonly [name: string, job: Job])[] = [
  ...Object.entries(QUERIES).map(([name, query]) => [name, queryOf(query)] as const),
  ["analyze", { range: WHOLE_TABLE, begin: (open) => openAnalyze(ANALYZE, { open, seed: 1n }) }],
];

async function runJob(engine: Engine, kernels: Kernels, { begin, range }: Job): Promise<Uint8Array> {
  const region = new BoundedSnapshot(WHOLE_REGION, engine.snapshot(), 0n);
  const source = { snapshot: new TxnSnapshot(region), statistics: new Statistics() };
  const open = openKernelScan(kernels, openVersionScan);
  let pairs: RangePairs | undefined;
  const run = begin((options) => {
    pairs = new RangePairs(source, POINT, [range], options, open);
    return pairs;
  });
  while (!run.step()) {
    const miss = pairs?.takeMiss();
    if (miss !== undefined) await miss.fetch();
  }
  const response = run.response();
  pairs?.close();
  region.close();
  return response;
}

const SERIES = { twins: loadKernels({ backend: TWINS }), kernels: loadKernels() } as const;

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  const rows = context.mode === "smoke" ? SMOKE_ROWS : ROWS;
  return withDiskEngine(async (engine) => {
    await writeVersions(engine, pairsOf(rows));
    const reports: Report[] = [];
    for (const [name, job] of JOBS) {
      const cases = Object.entries(SERIES).map(([series, kernels]): RoundCase => {
        let response: Uint8Array = EMPTY_BYTES;
        const call = async (): Promise<void> => {
          response = await runJob(engine, kernels, job);
        };
        return { series, items: rows, call, result: () => response };
      });
      reports.push(...(await measureRounds(context, name, { rows }, cases)));
    }
    return reports;
  });
}
