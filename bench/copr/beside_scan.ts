/**
 * Point gets of a store while one request scans a table of 10 million rows again and again, and without
 * that: their throughput, and the delay of the store's event loop. The store may use all cores, since the
 * scan is meant for a second one. COPR_ROWS sets the size.
 */
import { Client, credentials } from "@grpc/grpc-js";
import { tipb } from "../../src/format/pb/tipb/index.js";
import { readDecimal } from "../../src/store/copr/datum/decimal.js";
import { TYPE } from "../../src/store/copr/field_type.js";
import { rowKey } from "../../test/support/copr/plans.js";
import { unary } from "../../test/support/store/tikv_server.js";
import { type BenchContext, type Report, sizeOf } from "../harness.js";
import { VERSION_TS } from "../server/support/data.js";
import { figure, keysOf, loadOnce, type StoreLoad } from "../server/support/loads.js";
import { ANY_CORE, benchBinding, contextOf, type StoreProcess, withStore } from "../server/support/processes.js";
import { aggregation, scan, sumOf } from "./plans.js";

const ROWS = 10_000_000;
const SMOKE_ROWS = 2000;
const ROUNDS = 3;
const DAG = 103;
const SCAN_LIMIT_MS = 600_000;
const LOAD_SECONDS_MIN = 3;

const GETS = { name: "KvGet", kind: "txnGet", perMessage: 16, window: 4, connections: 1 } as const;

/** Sums `k`, which has each number below `rows` once. Resolves with the seconds that it took. */
async function scanOnce(client: Client, { address }: StoreProcess, rows: number): Promise<number> {
  const executors = [scan({ 2: TYPE.long }), aggregation([sumOf(0)])];
  const start = performance.now();
  const answer = await unary(client, "Coprocessor", {
    context: { maxExecutionDurationMs: SCAN_LIMIT_MS, ...contextOf(address) },
    tp: DAG,
    data: tipb.DAGRequest.encode({ executors, outputOffsets: [0] }).finish(),
    startTs: Number(VERSION_TS.read),
    ranges: [{ start: rowKey(1), end: rowKey(rows + 1) }],
  });
  const [chunk] = tipb.SelectResponse.decode(answer.data).chunks;
  const sum = chunk && readDecimal(chunk.rowsData, 1).value.toString();
  if (sum !== String((rows * (rows - 1)) / 2)) throw new Error(`the scan answered ${JSON.stringify(answer)}`);
  return (performance.now() - start) / 1000;
}

async function measure(context: BenchContext, store: StoreProcess, client: Client, rows: number): Promise<Report[]> {
  const isSmoke = context.mode === "smoke";
  const scanSeconds = await scanOnce(client, store, rows);
  console.log(`a scan of ${rows} rows alone: ${scanSeconds.toFixed(1)} s`);
  // Each load lasts as long as a scan, so that its delays are those of a whole one.
  const seconds = Math.max(LOAD_SECONDS_MIN, scanSeconds);
  const load = (series: string) => loadOnce(context, { series, seconds, ...GETS }, store);
  const loads = { alone: [] as StoreLoad[], "beside a scan": [] as StoreLoad[] };
  for (let round = 0; round < (isSmoke ? 1 : ROUNDS); round++) {
    loads.alone.push(await load("alone"));
    const scanAll = async (): Promise<void> => {
      while (loads["beside a scan"].length === round) await scanOnce(client, store, rows);
    };
    await Promise.all([scanAll(), load("beside a scan").then((result) => loads["beside a scan"].push(result))]);
  }
  return Object.entries(loads).flatMap(([series, results]) => [
    figure(
      "KvGet",
      series,
      results.map(({ perSecond }) => perSecond),
      results[0]?.hash ?? "-",
    ),
    figure(
      "loop delay, p99.9",
      series,
      results.map(({ loopP999Ms }) => loopP999Ms),
      "-",
      "ms",
      "lower",
    ),
  ]);
}

/** Bench entry. */
export function run(context: BenchContext): Promise<Report[]> {
  const tableRows = sizeOf("COPR_ROWS", context.mode === "smoke" ? SMOKE_ROWS : ROWS);
  const options = {
    binding: benchBinding(),
    keys: keysOf(context),
    versions: true,
    tableRows,
    core: ANY_CORE,
  };
  return withStore([options], async (store) => {
    const client = new Client(`127.0.0.1:${store.address.port}`, credentials.createInsecure());
    try {
      return await measure(context, store, client, tableRows);
    } finally {
      client.close();
    }
  });
}
