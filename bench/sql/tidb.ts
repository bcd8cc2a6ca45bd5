/**
 * SQL through an unmodified TiDB whose data is in one Rutile store, beside the same TiDB with its own
 * embedded store: queries over a whole table, the point reads and transactions of sysbench, a new index.
 * Rounds of both alternate. Runs where the tests have built TiDB.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { BINARIES } from "../../test/support/interop.js";
import { ANY_PORTS, Rutile } from "../../test/support/process/rutile.js";
import type { SqlClient } from "../../test/support/tidb/client.js";
import { Tidb } from "../../test/support/tidb/server.js";
import { tmpDir } from "../../test/support/tmp.js";
import { type BenchContext, hashOf, type Report, seededU32 } from "../harness.js";
import { figure } from "../server/support/loads.js";
import { usageOf } from "../server/support/processes.js";

const ROWS = 1_000_000;
const SMOKE_ROWS = 2000;
const INSERT_ROWS = 1000;
const ROUNDS = 3;
const CLIENTS = 8;
const LOAD_MS = 4000;
/** Rows that a range of sysbench reads. */
const RANGE_ROWS = 100;
/** Without it, TiDB would answer repeated queries from the responses that it keeps. */
const NO_CACHE = "tikv-client = { copr-cache = { capacity-mb = 0.0 } }";

const QUERIES = {
  "COUNT(*)": "select count(*) from sbtest",
  "SUM(k) WHERE": "select sum(k) from sbtest where k > 500000",
  "GROUP BY": "select k % 10, count(*), sum(k) from sbtest group by k % 10 order by 1",
} as const;

interface Side {
  readonly series: string;
  readonly tidb: Tidb;
  readonly clients: readonly SqlClient[];
  /** The store's process; TiDB's own store has none. */
  readonly store: number | undefined;
}

const textOf = (seed: number, length: number): string =>
  String(seed).repeat(length).slice(0, length);

async function fill({ clients }: Side, rows: number): Promise<void> {
  await (clients[0] as SqlClient).run(
    "create table sbtest (id int primary key, k int not null, c char(120) not null, pad char(60) not null, key (k))",
  );
  const random = seededU32();
  const inserts: string[] = [];
  for (let from = 1; from <= rows; from += INSERT_ROWS) {
    const values = Array.from({ length: INSERT_ROWS }, (_, i) => {
      const k = random() % ROWS;
      return `(${from + i},${k},'${textOf(k, 119)}','${textOf(k, 59)}')`;
    });
    inserts.push(`insert into sbtest values ${values.join(",")}`);
  }
  const drain = async (client: SqlClient): Promise<void> => {
    for (let next = inserts.pop(); next !== undefined; next = inserts.pop()) await client.run(next);
  };
  await Promise.all(clients.map(drain));
  await (clients[0] as SqlClient).run("analyze table sbtest");
}

async function open(series: string, rutile: Rutile | undefined): Promise<Side> {
  const pd = rutile && (await rutile.ready()).pd;
  const tidb = await Tidb.start({ config: NO_CACHE, ...(pd != null && { pd }) });
  const connect = () => tidb.connect("root", "", "test");
  const clients = await Promise.all(Array.from({ length: CLIENTS }, connect));
  return { series, tidb, clients, store: rutile?.child.pid };
}

/** Processor time that a side has used, µs. */
function costOf({ store, tidb }: Side): { readonly store: number; readonly tidb: number } {
  return {
    store: store === undefined ? 0 : usageOf(store).cpuUs,
    tidb: usageOf(tidb.pid).cpuUs,
  };
}

async function measureQuery(
  { mode }: BenchContext,
  sides: readonly Side[],
  [name, sql]: readonly [string, string],
  rows: number,
): Promise<Report[]> {
  const times = sides.map((): number[] => []);
  const hashes: string[] = [];
  const costs = sides.map(costOf);
  const rounds = mode === "smoke" ? 1 : ROUNDS;
  for (let round = 0; round < rounds; round++) {
    for (const [at, { clients }] of sides.entries()) {
      const start = performance.now();
      const answer = await (clients[0] as SqlClient).rows(sql);
      (times[at] as number[]).push(performance.now() - start);
      hashes[at] = hashOf(Buffer.from(JSON.stringify(answer)));
    }
  }
  return sides.map((side, at) => {
    const used = costOf(side);
    const each = (part: "store" | "tidb"): string =>
      ((used[part] - (costs[at]?.[part] ?? 0)) / rounds / rows).toFixed(2);
    console.log(`${name}, ${side.series}: store ${each("store")}, TiDB ${each("tidb")} us/row`);
    return figure(name, side.series, times[at] ?? [], hashes[at] ?? "-", "ms", "lower");
  });
}

type Work = (client: SqlClient, random: () => number, rows: number) => Promise<void>;

const pointSelect: Work = async (client, random, rows) => {
  await client.run(`select c from sbtest where id = ${1 + (random() % rows)}`);
};

/** One transaction of sysbench's oltp_read_write. */
const readWrite: Work = async (client, random, rows) => {
  const id = (): number => 1 + (random() % rows);
  await client.run("begin");
  for (let i = 0; i < 10; i++) await pointSelect(client, random, rows);
  for (const what of ["c", "sum(k)", "c", "distinct c"]) {
    const from = id();
    const range = `id between ${from} and ${from + RANGE_ROWS - 1}`;
    await client.run(`select ${what} from sbtest where ${range}`);
  }
  const replaced = id();
  await client.run(
    `update sbtest set k = k + 1 where id = ${id()}`,
    `update sbtest set c = '${textOf(random(), 119)}' where id = ${id()}`,
    `delete from sbtest where id = ${replaced}`,
    `insert into sbtest values (${replaced}, ${id()}, 'c', 'pad')`,
    "commit",
  );
};

const LOADS = { "point select": pointSelect, "read and write": readWrite } as const;

/** Runs a load for a while; a transaction that meets another one counts as none. */
async function runLoad(
  { clients }: Side,
  work: Work,
  rows: number,
  limitMs: number,
): Promise<{ readonly done: number; readonly seconds: number }> {
  const random = seededU32();
  const start = performance.now();
  let done = 0;
  await Promise.all(
    clients.map(async (client) => {
      while (performance.now() - start < limitMs) {
        try {
          await work(client, random, rows);
          done++;
        } catch {
          await client.run("rollback");
        }
      }
    }),
  );
  return { done, seconds: (performance.now() - start) / 1000 };
}

async function measureLoad(
  { mode }: BenchContext,
  sides: readonly Side[],
  [name, work]: readonly [string, Work],
  rows: number,
): Promise<Report[]> {
  const rates = sides.map((): number[] => []);
  for (let round = 0; round < (mode === "smoke" ? 1 : ROUNDS); round++) {
    for (const [at, side] of sides.entries()) {
      const before = costOf(side);
      const { done, seconds } = await runLoad(side, work, rows, mode === "smoke" ? 200 : LOAD_MS);
      const after = costOf(side);
      (rates[at] as number[]).push(done / seconds);
      const each = (part: "store" | "tidb"): number =>
        Math.round((after[part] - before[part]) / Math.max(1, done));
      console.log(`${name}, ${side.series}: store ${each("store")}, TiDB ${each("tidb")} us each`);
    }
  }
  return sides.map(({ series }, at) => figure(name, series, rates[at] ?? [], "-"));
}

/** Point selects of all clients but one, which reads the whole table again and again. */
async function measureBesideScan(
  { mode }: BenchContext,
  side: Side,
  rows: number,
): Promise<Report> {
  const [scanner, ...clients] = side.clients as [SqlClient, ...SqlClient[]];
  const scan: Work = (client) => client.run(QUERIES["GROUP BY"]);
  const limitMs = mode === "smoke" ? 50 : 2 * LOAD_MS;
  const [{ done, seconds }] = await Promise.all([
    runLoad({ ...side, clients }, pointSelect, rows, limitMs),
    runLoad({ ...side, clients: [scanner] }, scan, rows, limitMs),
  ]);
  return figure("point select beside a scan", side.series, [done / seconds], "-");
}

async function measureAddIndex({ clients, series }: Side): Promise<Report> {
  const [client] = clients as [SqlClient];
  const start = performance.now();
  await client.run("alter table sbtest add index by_pad (pad)");
  const ms = performance.now() - start;
  await client.run("admin check index sbtest by_pad");
  return figure("ADD INDEX", series, [ms], "-", "ms", "lower");
}

export async function run(context: BenchContext): Promise<readonly Report[]> {
  if (!existsSync(join(BINARIES, "tidb-server"))) {
    console.log("no TiDB: `node build/js/test/interop/build.js` builds it");
    return [];
  }
  const rows = context.mode === "smoke" ? SMOKE_ROWS : ROWS;
  const rutile = new Rutile(["start", ...ANY_PORTS, "--data-dir", join(tmpDir("sql"), "data")]);
  try {
    const sides = [await open("embedded store", undefined), await open("rutile", rutile)];
    for (const side of sides) await fill(side, rows);
    const reports: Report[] = [];
    for (const query of Object.entries(QUERIES)) {
      reports.push(...(await measureQuery(context, sides, query, rows)));
    }
    for (const load of Object.entries(LOADS)) {
      reports.push(...(await measureLoad(context, sides, load, rows)));
    }
    for (const side of sides) reports.push(await measureBesideScan(context, side, rows));
    for (const side of sides) reports.push(await measureAddIndex(side));
    return reports;
  } finally {
    await Tidb.killAll();
    await rutile.stop();
  }
}
