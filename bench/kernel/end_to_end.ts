/**
 * What WebAssembly gains end to end: the processor time that `rutile start` takes for an operation
 * of `rutile/client`, on the kernels and on their twins, which for prewrites and commits are the rules.
 * Both servers run side by side and take turns
 * under the same load, so that a busy machine affects them alike.
 */
import { type Client, connect } from "../../src/client/index.js";
import { ON_TWINS_ENV } from "../../test/diff/twins/index.js";
import { scrape } from "../../test/support/metrics/page.js";
import { repeat } from "../client/repeat.js";
import { type BenchContext, type Report, sizeOf } from "../harness.js";
import { figure } from "../server/support/loads.js";
import { startNode, usageOf } from "../server/support/processes.js";

const KEYS = 2000;
const SCAN_ROWS = 100;
const BATCH_KEYS = 1000;
const BATCH_WORKERS = 2;
const WORKERS = 64;
const VALUE = Buffer.alloc(100, 1);
/** The series are named like the label `impl` of kernel_calls_total; the first is the base. */
const SERIES = { js: ON_TWINS_ENV, wasm: {} } as const;

type Operation = (client: Client, index: number) => Promise<unknown>;

function keyOf(index: number): string {
  return `key${String(index % KEYS).padStart(6, "0")}`;
}

function rangeAt(index: number): { start: string; limit: number } {
  return { start: keyOf((index * 7) % (KEYS - SCAN_ROWS)), limit: SCAN_ROWS };
}

async function drain(pairs: AsyncIterable<unknown>): Promise<void> {
  let count = 0;
  for await (const _ of pairs) count++;
  if (count !== SCAN_ROWS) throw new Error(`a scan returned ${count} of ${SCAN_ROWS} rows`);
}

interface Workload {
  /** Writes one key. It fills the store, and is measured after the reads. */
  readonly put: Operation;
  readonly reads: Readonly<Record<string, Operation>>;
  /** Writes BATCH_KEYS new keys. */
  readonly batch?: Operation;
}

let batches = 0;

/** Raw keys and transactions do not share a store in API V1, so each workload gets its own. */
const WORKLOADS: Readonly<Record<string, Workload>> = {
  raw: {
    put: (client, i) => client.put(keyOf(i), VALUE),
    reads: {
      get: (client, i) => client.get(keyOf(i)),
      [`scan of ${SCAN_ROWS} rows`]: (client, i) => drain(client.scan(rangeAt(i))),
    },
  },
  transactional: {
    batch: (client) => {
      const prefix = `new${String(batches++).padStart(6, "0")}`;
      return client.transaction(async (txn) => {
        for (let i = 0; i < BATCH_KEYS; i++) await txn.put(prefix + keyOf(i), VALUE);
      });
    },
    put: (client, i) => client.transaction(async (txn) => txn.put(keyOf(i), VALUE)),
    reads: {
      get: (client, i) => client.transaction((txn) => txn.get(keyOf(i))),
      [`scan of ${SCAN_ROWS} rows`]: (client, i) => client.transaction((txn) => drain(txn.scan(rangeAt(i)))),
    },
  },
};

interface Side {
  readonly series: string;
  readonly pid: number | undefined;
  readonly client: Client;
}

/** Starts a server for each series, runs `measure`, and ends them. */
async function withSides<T>(measure: (sides: readonly Side[]) => Promise<T>): Promise<T> {
  const nodes = Object.entries(SERIES).map(([series, env]) => ({
    series,
    node: startNode([], { env }),
  }));
  const sides: Side[] = [];
  try {
    for (const { node, series } of nodes) {
      const { pd, status } = await node.ready();
      const page = await scrape(status as string);
      if (page.get(`kernel_calls_total{kernel="readyBatch",impl="${series}"}`) === 0) {
        throw new Error(`the server of series ${series} runs other kernels`);
      }
      sides.push({ series, pid: node.child.pid, client: await connect(pd as string) });
    }
    return await measure(sides);
  } finally {
    await Promise.all(sides.map(({ client }) => client.close()));
    await Promise.all(nodes.map(({ node }) => node.stop()));
  }
}

async function fill({ client }: Side, put: Operation): Promise<void> {
  for (let first = 0; first < KEYS; first += WORKERS) {
    await Promise.all(Array.from({ length: WORKERS }, (_, i) => put(client, first + i)));
  }
}

/** Returns the server's microseconds of processor time for one operation. */
async function costOf({ client, pid }: Side, operation: Operation, workers: number, ms: number): Promise<number> {
  const before = usageOf(pid).cpuUs;
  const count = await repeat((index) => operation(client, index), workers, ms);
  return (usageOf(pid).cpuUs - before) / count;
}

async function compare(
  { mode }: BenchContext,
  sides: readonly Side[],
  name: string,
  operation: Operation,
  workers = WORKERS,
): Promise<Report[]> {
  const [rounds, ms] = mode === "smoke" ? [1, 10] : [5, sizeOf("KERNEL_ROUND_MS", 2000)];
  const costs = sides.map((): number[] => []);
  // V8 compiles the hot code during this round, so it does not count.
  for (const side of sides) await costOf(side, operation, workers, 2 * ms);
  for (let round = 0; round < rounds; round++) {
    for (const [i, side] of sides.entries()) costs[i]?.push(await costOf(side, operation, workers, ms));
  }
  return sides.map(({ series }, i) => figure(name, series, costs[i] ?? [], "-", "us/op", "lower"));
}

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  const reports: Report[] = [];
  for (const [kind, { batch, put, reads }] of Object.entries(WORKLOADS)) {
    await withSides(async (sides) => {
      await Promise.all(sides.map((side) => fill(side, put)));
      for (const [name, operation] of Object.entries({ ...reads, put })) {
        reports.push(...(await compare(context, sides, `server, ${kind} ${name}`, operation)));
      }
      if (batch === undefined) return;
      reports.push(...(await compare(context, sides, `server, ${kind} batch of ${BATCH_KEYS}`, batch, BATCH_WORKERS)));
    });
  }
  return reports;
}
