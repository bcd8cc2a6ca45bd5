/**
 * A database that outgrows its caches, beside PostgreSQL: records of 400 bytes under random keys, each with an index
 * entry. With `--hosts` it is then killed, backed up, restored and copied to further hosts, and must keep its checksum.
 */

import { deepStrictEqual, ok } from "node:assert";
import { createHash, randomBytes, randomInt } from "node:crypto";
import { rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { PEER_ROLE } from "../../src/format/region/index.js";
import type { Client } from "../../src/open/index.js";
import { runCtl } from "../../test/support/client/ctl.js";
import { tmpDir } from "../../test/support/tmp.js";
import { JoinedCluster } from "../failover/support/joined.js";
import { chosen } from "../failover/support/options.js";
import { BINDINGS, type Binding, goalOptions, positive, programOf } from "../goals/options.js";
import type { BenchContext, Report } from "../harness.js";
import { clientOf } from "../network/support/calls.js";
import { type Own, postgres } from "../network/support/servers.js";
import { figure } from "../server/support/loads.js";
import { peakMib } from "../steady/support/value_servers.js";
import { type Pair, type Table, tableOf } from "./support/table.js";
import { timesOf } from "./support/timing.js";

const [BATCH_RECORDS, LOADERS, CALLERS, VALUE_BYTES] = [500, 4, 32, 400];
const NOISE = randomBytes(1 << 23).toString("hex");
const TENANTS = 10;
const rangeOf = (tenant: number) => ({ prefix: `t${tenant}/`, timeoutMs: 3_600_000 });

const keyOf = (table: string, n: number): string =>
  `t${n % TENANTS}/${table}/${createHash("md5")
    .update(table + n)
    .digest("hex")}`;

function recordOf(n: number): Pair {
  const at = randomInt(NOISE.length - VALUE_BYTES);
  return {
    key: keyOf("doc", n),
    value: `${n} `.padEnd(VALUE_BYTES, NOISE.slice(at, at + VALUE_BYTES)),
  };
}

const indexed = (n: number): Pair[] => [recordOf(n), { key: keyOf("by", n), value: `${n}` }];

const checksumsOf = (db: Client) =>
  Promise.all(Array.from({ length: TENANTS }, (_, tenant) => db.checksum(rangeOf(tenant))));

class Steps {
  readonly reports: Report[] = [];

  constructor(private readonly series: string) {}

  /** Reports a rate if `work` returns how much it has done, and else its time. */
  async measure(name: string, work: () => Promise<unknown>): Promise<void> {
    const beganMs = performance.now();
    const done = await work();
    const seconds = (performance.now() - beganMs) / 1000;
    this.add(
      typeof done === "number"
        ? figure(name, this.series, [done / seconds], "-")
        : figure(name, this.series, [seconds], "-", "s", "lower"),
    );
  }

  noteMemory(when: string, { stores }: JoinedCluster): void {
    this.add(
      figure(`most memory of a host, ${when}`, this.series, [Math.max(...stores.map(peakMib))], "-", "MiB", "lower"),
    );
  }

  private add(report: Report): void {
    console.log(`${this.series}, ${report.name}: ${report.median.toFixed(1)} ${report.unit}`);
    this.reports.push(report);
  }
}

async function grow(steps: Steps, db: Pick<Table, "batchPut" | "get">, records: number, ms: number): Promise<void> {
  let next = 0;
  const loadTo = async (end: number): Promise<number> => {
    const first = next;
    await timesOf(LOADERS, 0, async () => {
      while (next < end) await db.batchPut(Array.from({ length: BATCH_RECORDS }, () => indexed(next++)).flat());
    });
    return next - first;
  };
  await steps.measure("load", async () => {
    for (let tenth = 1; tenth <= 10; tenth++)
      await steps.measure(`load, tenth ${tenth}`, () => loadTo((records * tenth) / 10));
  });
  const get = async (n = randomInt(records)) => ok((await db.get(keyOf("doc", n)))?.startsWith(`${n} `));
  const calls = {
    "gets, cold": get,
    "gets, warm": get,
    updates: () => db.batchPut([recordOf(randomInt(records))]),
    inserts: () => db.batchPut(indexed(next++)),
  };
  for (const [name, call] of Object.entries(calls))
    await steps.measure(name, async () => (await timesOf(CALLERS, ms, call)).length);
}

/** Makes 20 calls a second until `work` has ended. None may fail. */
async function underLightLoad(db: Client, work: Promise<unknown>): Promise<void> {
  let isOver = false;
  const call = async (): Promise<void> => {
    while (!isOver) await db.increment("light load").then(() => sleep(50));
  };
  await Promise.all([
    call(),
    work.finally(() => {
      isOver = true;
    }),
  ]);
}

async function addTwoHosts(cluster: JoinedCluster, isDone: () => Promise<boolean>): Promise<void> {
  await Promise.all([cluster.addStore(), cluster.addStore()]);
  while (!(await isDone())) await sleep(2000);
}

const clientAt = ({ endpoints }: JoinedCluster, build: string) =>
  clientOf({ kind: "rutile", build, place: `rutile://${endpoints}` });

/** Runs `work` on a new cluster of one host, and removes its data afterwards. */
async function withHost<T>(
  { binding, build }: Own,
  work: (cluster: JoinedCluster, db: Client) => Promise<T>,
): Promise<T> {
  const cluster = new JoinedCluster(
    { program: { main: programOf(build), env: { RUTILE_ENGINE_BINDING: binding } } },
    1,
  );
  try {
    await cluster.start();
    await using db = await clientAt(cluster, build);
    return await work(cluster, db);
  } finally {
    await cluster.close();
    await rm(cluster.dir, { recursive: true, maxRetries: 3 });
  }
}

async function isEven(cluster: JoinedCluster): Promise<boolean> {
  const voters = (await cluster.regions()).flatMap(({ peers }) => peers).filter(({ role }) => role === PEER_ROLE.voter);
  const counts = cluster.stores.map(({ id }) => voters.filter(({ storeId }) => storeId === id).length);
  return Math.min(...counts) >= Math.floor(Math.max(...counts) / 2);
}

async function operate(
  steps: Steps,
  cluster: JoinedCluster,
  db: Client,
  own: Own,
  rows: readonly string[],
): Promise<void> {
  const checksum = checksumsOf(db);
  await steps.measure("checksum", () => checksum);
  await cluster.stores[0]?.kill();
  await steps.measure("start after a kill", async () => cluster.stores[0]?.start());
  if (rows.includes("backup")) {
    const backup = tmpDir("growth");
    await steps.measure("backup", () => underLightLoad(db, cluster.ctl("backup", backup)));
    await withHost(own, async (fresh, restored) => {
      await steps.measure("restore", () => fresh.ctl("restore", backup));
      deepStrictEqual(await checksumsOf(restored), await checksum);
      steps.noteMemory("restored", fresh);
    });
    await rm(backup, { recursive: true });
  }
  const mayFail = async () => (await runCtl("--pd", cluster.endpoints.join(), "status")).code === 0;
  await steps.measure("from one host to three", () => underLightLoad(db, addTwoHosts(cluster, mayFail)));
  if (rows.includes("five"))
    await steps.measure("until five hosts are even", () =>
      underLightLoad(
        db,
        addTwoHosts(cluster, async () => (await isEven(cluster)) && mayFail()),
      ),
    );
  steps.noteMemory("while copying", cluster);
  await cluster.stores[0]?.kill();
  await using others = await clientAt(cluster, own.build);
  deepStrictEqual(await checksumsOf(others), await checksum);
}

async function onPostgres(steps: Steps, records: number, ms: number): Promise<void> {
  const served = await postgres();
  if (served === undefined) return;
  const table = await tableOf(served.target);
  await grow(steps, table, records, ms).finally(() => table.close().then(served.stop));
}

export async function run(context: BenchContext): Promise<Report[]> {
  const { flags = {}, mode } = context;
  const {
    builds: [build = ""],
    hasPeers,
  } = goalOptions(context);
  const records = positive("records", flags.records ?? (mode === "smoke" ? 5000 : 3_000_000));
  const ms = mode === "smoke" ? 0 : 1000 * positive("seconds", flags.seconds ?? 15);
  const [peer, steps] = [new Steps("PostgreSQL"), new Steps("Rutile")];
  if (hasPeers) await onPostgres(peer, records, ms);
  const own = { build, binding: BINDINGS[(flags.binding ?? "npm") as Binding] };
  const rows = chosen("rows", flags.rows ?? "all", { backup: true, five: true });
  await withHost(own, async (cluster, db) => {
    await grow(steps, db.text, records, ms);
    await steps.measure("count of a tenth, keys", () => db.count(rangeOf(0)));
    await steps.measure("ctl usage", () => cluster.ctl("usage"));
    steps.noteMemory("alone", cluster);
    if (flags.hosts) await operate(steps, cluster, db, own, rows);
  });
  return [...peer.reports, ...steps.reports];
}
