/**
 * What three hosts with default settings spend on one small transaction after another, and on an idle second. Each
 * figure is a sum over the hosts. Flushes are those of the machine's disks, so nothing else may run.
 */
import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { compareBytes, rethrowAssertion, utf8 } from "../../src/base/index.js";
import { keyFromRaw } from "../../src/format/codec/index.js";
import type { Client } from "../../src/open/index.js";
import { etcdPidOf } from "../../test/support/hosts/machines.js";
import { until } from "../../test/support/procedures/site.js";
import { hasProgram } from "../../test/support/requires.js";
import { JoinedCluster } from "../failover/support/joined.js";
import { BINDINGS, goalOptions, positive, programOf } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import { clientOf } from "../network/support/calls.js";
import { figure } from "../server/support/loads.js";

/** A transaction writes a key of each. */
const TABLES = ["email", "joined", "user"];
const SECONDS = { real: 15, smoke: 0.05 };
/** The field of /sys/block/DISK/stat. */
const FLUSHES_FIELD = 15;

type Costs = Readonly<Record<string, number>>;

const read = (file: string): string => readFileSync(file, "utf8");
const sumOf = <T>(items: readonly T[], count: (item: T) => number): number =>
  items.reduce((sum, item) => sum + count(item), 0);

/** Sums a number from a file of each thread. A thread may end meanwhile. */
function overThreads(pids: readonly (number | undefined)[], file: string, pattern: RegExp): number {
  const paths = pids.flatMap((pid) => readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}/${file}`));
  return sumOf(paths, (path) => {
    try {
      return Number(pattern.exec(read(path))?.[1]);
    } catch (error) {
      rethrowAssertion(error);
      return 0;
    }
  });
}

function costsOf({ stores }: JoinedCluster): Costs {
  const pids = stores.map(({ pid }) => pid);
  const etcdPids = pids.flatMap((pid) => etcdPidOf(pid) ?? []);
  const [ownMs, etcdMs] = [pids, etcdPids].map((it) => overThreads(it, "schedstat", /^(\d+)/) / 1e6) as [
    number,
    number,
  ];
  const flushesOf = (disk: string): number =>
    Number(read(`/sys/block/${disk}/stat`).trim().split(/\s+/)[FLUSHES_FIELD] ?? 0);
  return {
    "ms of processor": ownMs + etcdMs,
    "ms of it in etcd": etcdMs,
    "wake-ups": overThreads(pids, "status", /^voluntary_ctxt_switches:\s*(\d+)/m),
    "disk flushes": sumOf(readdirSync("/sys/block"), flushesOf),
  };
}

function signUp({ json }: Client): Promise<void> {
  const id = randomUUID();
  return json.transaction(async (txn) => {
    if ((await txn.get(`email/${id}`)) !== undefined) return;
    await txn.batchPut([
      { key: `user/${id}`, value: "n".repeat(80) },
      { key: `email/${id}`, value: id },
      { key: `joined/${Date.now()}`, value: id },
    ]);
  });
}

/** Gives each table a Region, whose leaders stay on different stores. */
async function spread(cluster: JoinedCluster): Promise<void> {
  await cluster.holdLeaders();
  await until("a Region for each table", async () => {
    const [first, ...others] = await cluster.regions();
    if (others.length === 0) await cluster.ctl("operator", "add", "--txn", "split-region", `${first?.id}`, ...TABLES);
    return others.length >= TABLES.length;
  });
  for (const [i, table] of TABLES.entries()) {
    const { id } = cluster.stores[i % cluster.stores.length] ?? { id: 0 };
    await until(`store ${id} leads ${table}`, async () => {
      const start = keyFromRaw(utf8(table));
      const region = (await cluster.regions()).find(({ startKey }) => compareBytes(startKey, start) === 0);
      if (region?.leader?.storeId === id) return true;
      await cluster.ctl("operator", "add", "transfer-leader", `${region?.id}`, id);
      return false;
    });
  }
}

/** Returns the costs of one call, after a warm-up of `warmUps` times the measurement. */
async function costOfOne(
  cluster: JoinedCluster,
  ms: number,
  warmUps: number,
  call: () => Promise<unknown>,
): Promise<Costs> {
  const repeat = async (forMs: number): Promise<number> => {
    let count = 0;
    for (const endMs = performance.now() + forMs; performance.now() < endMs; count++) await call();
    return count;
  };
  await repeat(warmUps * ms);
  const before = costsOf(cluster);
  const count = await repeat(ms);
  const growth = Object.entries(costsOf(cluster)).map(([unit, value]) => [unit, value - (before[unit] ?? 0)] as const);
  return Object.fromEntries(growth.map(([unit, value]) => [unit, Math.max(0, value) / count]));
}

async function measure(cluster: JoinedCluster, build: string, ms: number): Promise<Record<string, Costs>> {
  await cluster.start();
  const db = await clientOf({ kind: "rutile", build, place: `rutile://${cluster.endpoints}` });
  try {
    const one = await costOfOne(cluster, ms, 1, () => signUp(db));
    await spread(cluster);
    const three = await costOfOne(cluster, ms, 3, () => signUp(db));
    // The flushes, compactions and collections that follow the load take about a minute.
    const idle = await costOfOne(cluster, ms, 5, () => sleep(Math.min(ms, 1000)));
    return { "a transaction in one Region": one, "a transaction across three stores": three, "an idle second": idle };
  } finally {
    await db.close();
  }
}

/** Bench entry. */
export async function run(context: BenchContext): Promise<Report[]> {
  if (process.platform !== "linux" || !hasProgram("etcd")) {
    console.log("SKIP cluster/light_costs, needs Linux and etcd");
    return [];
  }
  const { flags = {}, mode } = context;
  const { bindings, builds } = goalOptions({ mode, flags: { binding: "npm", ...flags } });
  const ms = 1000 * positive("seconds", flags.seconds ?? SECONDS[mode]);
  const reports: Report[] = [];
  for (const build of builds) {
    const program = { main: programOf(build), env: { RUTILE_ENGINE_BINDING: BINDINGS[bindings[0] ?? "npm"] } };
    // Three hosts take long to start.
    const cluster = new JoinedCluster({ program }, mode === "smoke" ? 1 : 3);
    const rows = await measure(cluster, build, ms).finally(() => cluster.close());
    for (const [row, costs] of Object.entries(rows))
      for (const [unit, value] of Object.entries(costs))
        reports.push(figure(`${row}: ${unit}`, build, [value], "-", unit, "lower"));
  }
  return reports;
}
