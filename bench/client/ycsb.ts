/**
 * YCSB's workloads by go-ycsb, an ordinary client with ordinary concurrency: raw, by transactions, and on
 * etcd. `rutile start` or etcd has one core, the client the other. YCSB_THREADS=64, YCSB_WORKLOADS=a,c and
 * YCSB_SERIES=raw choose a part. The series `txn` commits in one phase; `2pc`, which runs only when it is
 * chosen, in two.
 */
import { buildYcsb } from "../../test/support/interop.js";
import { hasProgram } from "../../test/support/requires.js";
import { type BenchContext, chosen, type Report } from "../harness.js";
import { startEtcd } from "../server/support/etcd.js";
import { figure } from "../server/support/loads.js";
import {
  LOADER_CORE,
  mainThreadUs,
  outputOf,
  startNode,
  usageOf,
} from "../server/support/processes.js";

/** YCSB's core workloads; the keys are zipfian unless said otherwise. */
const WORKLOADS: Readonly<Record<string, readonly string[]>> = {
  a: ["readproportion=0.5", "updateproportion=0.5"],
  b: ["readproportion=0.95", "updateproportion=0.05"],
  c: ["readproportion=1"],
  d: ["readproportion=0.95", "insertproportion=0.05", "requestdistribution=latest"],
  e: ["scanproportion=0.95", "insertproportion=0.05", "maxscanlength=10"],
  f: ["readproportion=0.5", "readmodifywriteproportion=0.5"],
};
const SHARED = [
  "fieldcount=1",
  "fieldlength=100",
  "readproportion=0",
  "updateproportion=0",
  "requestdistribution=zipfian",
];
const TWO_PHASES = ["tikv.type=txn", "tikv.one_pc=false", "tikv.async_commit=false"];
const RECORDS = 100_000;
const LOAD_THREADS = 64;

interface Server {
  readonly driver: string;
  readonly properties: readonly string[];
  cpuUs(): Promise<number>;
  /** Of the event loop alone: what further cores cannot take over. */
  loopUs?(): number;
  stop(): Promise<unknown>;
}

async function startServer(series: string): Promise<Server> {
  if (series === "etcd") {
    const { port, stats, stop } = await startEtcd();
    return {
      driver: "etcd",
      properties: [`etcd.endpoints=127.0.0.1:${port}`],
      cpuUs: async () => (await stats()).cpuUs,
      stop,
    };
  }
  const node = startNode();
  const kind = series === "2pc" ? TWO_PHASES : [`tikv.type=${series}`];
  const properties = [`tikv.pd=${(await node.ready()).pd}`, ...kind];
  return {
    driver: "tikv",
    properties,
    cpuUs: async () => usageOf(node.child.pid).cpuUs,
    loopUs: () => mainThreadUs(node.child.pid),
    stop: () => node.stop(),
  };
}

/** Returns the figures of one phase by unit. Failed operations, such as conflicts, are not counted as done. */
async function measure(
  program: string,
  server: Server,
  workload: string,
  threads: number,
  operations: number,
  records: number,
): Promise<Record<string, number>> {
  const counts = [
    `recordcount=${records}`,
    `operationcount=${operations}`,
    `threadcount=${threads}`,
  ];
  const properties = [...SHARED, ...counts, ...server.properties, ...(WORKLOADS[workload] ?? [])];
  const beforeUs = await server.cpuUs();
  const loopBeforeUs = server.loopUs?.() ?? 0;
  const text = await outputOf(LOADER_CORE, program, [
    server.driver,
    workload === "load" ? "load" : "run",
    ...properties,
  ]);
  const cpuUs = (await server.cpuUs()) - beforeUs;
  const number = (pattern: RegExp): number => {
    const found = pattern.exec(text)?.[1];
    if (found === undefined)
      throw new Error(`go-ycsb printed no ${pattern}:\n${text.slice(-2000)}`);
    return Number(found);
  };
  const failed = [...text.matchAll(/^\w+_ERROR .*Count: (\d+)/gm)].reduce(
    (sum, [, count]) => sum + Number(count),
    0,
  );
  return {
    "ops/s": (operations - failed) / number(/^seconds (\S+)/m),
    "p50 ms": number(/^TOTAL .* 50th\(us\): (\d+)/m) / 1000,
    "p99 ms": number(/^TOTAL .* 99th\(us\): (\d+)/m) / 1000,
    "server us/op": cpuUs / operations,
    ...(server.loopUs && { "loop us/op": (server.loopUs() - loopBeforeUs) / operations }),
    "client us/op": (number(/^processor (\S+)/m) * 1e6) / operations,
    "% failed": (100 * failed) / operations,
  };
}

/** Bench entry. */
export async function run({ mode }: BenchContext): Promise<Report[]> {
  if (!hasProgram("go")) {
    console.log("client/ycsb: SKIP, needs go");
    return [];
  }
  const program = await buildYcsb();
  const isSmoke = mode === "smoke";
  const records = isSmoke ? LOAD_THREADS : RECORDS;
  const phases: [workload: string, threads: number, operations: number][] = [
    ["load", LOAD_THREADS, records],
  ];
  for (const workload of chosen("YCSB_WORKLOADS", isSmoke ? ["a"] : Object.keys(WORKLOADS))) {
    for (const threads of chosen("YCSB_THREADS", isSmoke ? ["1"] : ["1", "16", "64", "256"]).map(
      Number,
    )) {
      phases.push([
        workload,
        threads,
        isSmoke ? 10 : Math.min(2048 * threads, workload === "e" ? 20_480 : 51_200),
      ]);
    }
  }
  const reports: Report[] = [];
  for (const series of chosen("YCSB_SERIES", [
    ...(hasProgram("etcd") ? ["etcd"] : []),
    "raw",
    "txn",
  ])) {
    const server = await startServer(series);
    try {
      for (const [workload, threads, operations] of phases) {
        // The driver's scans have no end, and etcd counts all keys of a range.
        if (series === "etcd" && workload === "e") continue;
        const figures = await measure(program, server, workload, threads, operations, records);
        console.log(
          `${series} ${workload}, ${threads} threads: ${Math.round(figures["ops/s"] ?? 0)}/s`,
        );
        for (const [unit, value] of Object.entries(figures)) {
          const report = figure(
            `${workload}, ${unit}`,
            series,
            [value],
            "-",
            unit,
            unit === "ops/s" ? "higher" : "lower",
          );
          reports.push({ ...report, params: { threads } });
        }
      }
    } finally {
      await server.stop();
    }
  }
  return reports;
}
