/**
 * SQL through an unmodified TiDB whose data is in one Rutile store, beside the same TiDB with its own
 * embedded store: queries over a whole table, the loads of sysbench, a new index. Rounds of both alternate.
 * Runs where the tests have built TiDB. SQL_ROWS sets the size; SQL_PARTS and SQL_SERIES choose what runs.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { BINARIES } from "../../test/support/interop.js";
import type { SqlClient } from "../../test/support/tidb/client.js";
import { TRANSACTIONS, type Transaction } from "../../test/support/tidb/sysbench.js";
import { type BenchContext, chosen, hashOf, type Report, seededU32, sizeOf } from "../harness.js";
import { figure } from "../server/support/loads.js";
import { usageOf } from "../server/support/processes.js";
import { SIDES, type Side, stop } from "./sides.js";

const FULL = { rows: 1_000_000, rounds: 3, loadMs: 4000 };
const SMOKE = { rows: 2000, rounds: 1, loadMs: 100 };

interface Setup {
  readonly sides: readonly Side[];
  readonly rows: number;
  readonly rounds: number;
  readonly loadMs: number;
}

type Part = (setup: Setup) => Promise<Report[]>;

const GROUP_BY = "select k % 10, count(*), sum(k) from sbtest group by k % 10 order by 1";

/** Returns a function that prints the processor time that a side has used since, for each of `count` units. */
function meter(name: string, { series, store, tidb }: Side): (count: number, unit: string) => void {
  const used = () => [
    store === undefined ? 0 : usageOf(store.child.pid).cpuUs,
    usageOf(tidb.pid).cpuUs,
  ];
  const before = used();
  return (count, unit) => {
    const [inStore, inTidb] = used().map((us, i) =>
      ((us - (before[i] as number)) / Math.max(1, count)).toFixed(2),
    );
    console.log(`${name}, ${series}: store ${inStore}, TiDB ${inTidb} us a ${unit}`);
  };
}

async function measureQuery(
  { rounds, rows, sides }: Setup,
  name: string,
  sql: string,
): Promise<Report[]> {
  const times = sides.map((): number[] => []);
  const hashes: string[] = [];
  for (let round = 0; round < rounds; round++) {
    for (const [at, side] of sides.entries()) {
      const print = meter(name, side);
      const start = performance.now();
      const answer = await side.clients[0].rows(sql);
      (times[at] as number[]).push(performance.now() - start);
      print(rows, "row");
      hashes[at] = hashOf(Buffer.from(JSON.stringify(answer)));
    }
  }
  if (new Set(hashes).size > 1) throw new Error(`${name}: the series computed different things`);
  return sides.map(({ series }, at) =>
    figure(name, series, times[at] ?? [], hashes[at] ?? "-", "ms", "lower"),
  );
}

const queries: Part = async (setup) => [
  ...(await measureQuery(setup, "COUNT(*)", "select count(*) from sbtest")),
  ...(await measureQuery(
    setup,
    "SUM(k) WHERE",
    `select sum(k) from sbtest where k > ${setup.rows >> 1}`,
  )),
  ...(await measureQuery(setup, "GROUP BY", GROUP_BY)),
];

/** MySQL's numbers of a deadlock, a duplicate key and a write conflict. */
const CONFLICTS = new Set([1213, 1062, 9007]);

const random = seededU32();

/** Runs a load for a while; a transaction that meets another one counts as none. */
async function runLoad(
  clients: readonly SqlClient[],
  transaction: Transaction,
  { loadMs, rows }: Setup,
): Promise<{ readonly done: number; readonly perSecond: number }> {
  const start = performance.now();
  let done = 0;
  await Promise.all(
    clients.map(async (client) => {
      while (performance.now() - start < loadMs) {
        try {
          await client.run(...transaction(() => 1 + (random() % rows)));
          done++;
        } catch (error) {
          if (!CONFLICTS.has((error as { errno?: number }).errno ?? 0)) throw error;
          await client.run("rollback");
        }
      }
    }),
  );
  return { done, perSecond: (1000 * done) / (performance.now() - start) };
}

async function measureLoad(
  setup: Setup,
  name: string,
  transaction: Transaction,
): Promise<Report[]> {
  const { rounds, sides } = setup;
  const rates = sides.map((): number[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [at, side] of sides.entries()) {
      const print = meter(name, side);
      const { done, perSecond } = await runLoad(side.clients, transaction, setup);
      (rates[at] as number[]).push(perSecond);
      print(done, "transaction");
    }
  }
  return sides.map(({ series }, at) => figure(name, series, rates[at] ?? [], "-"));
}

/** Point selects of all clients but one, which reads the whole table again and again. */
const besideScan: Part = async (setup) => {
  const longer = { ...setup, loadMs: 2 * setup.loadMs };
  const reports: Report[] = [];
  for (const {
    clients: [scanner, ...clients],
    series,
  } of setup.sides) {
    const [{ perSecond }] = await Promise.all([
      runLoad(clients, TRANSACTIONS.point_select, longer),
      runLoad([scanner], () => [GROUP_BY], longer),
    ]);
    reports.push(figure("point_select beside a scan", series, [perSecond], "-"));
  }
  return reports;
};

const addIndex: Part = async (setup) => {
  const sql = "alter table sbtest add index by_pad (pad)";
  const reports = await measureQuery({ ...setup, rounds: 1 }, "ADD INDEX", sql);
  for (const { clients } of setup.sides) {
    // ADMIN CHECK would look up each row, which takes longer than the backfill.
    const sums = "select count(*), bit_xor(crc32(concat(id, pad))) from sbtest use index";
    const [ofRows, ofIndex] = [
      await clients[0].rows(`${sums} ()`),
      await clients[0].rows(`${sums} (by_pad)`),
    ];
    if (String(ofRows) !== String(ofIndex))
      throw new Error(`the index has ${ofIndex}, the rows ${ofRows}`);
  }
  return reports;
};

const PARTS: Readonly<Record<string, Part>> = {
  queries,
  beside_scan: besideScan,
  ...Object.fromEntries(
    Object.entries(TRANSACTIONS).map(([name, transaction]) => [
      name,
      (setup: Setup) => measureLoad(setup, name, transaction),
    ]),
  ),
  add_index: addIndex,
};

/** Returns the entries of a table that a variable names; all without it. */
function chosenOf<T>(variable: string, table: Readonly<Record<string, T>>): T[] {
  const names = Object.keys(table);
  return chosen(variable, names).map((name) => {
    if (!names.includes(name)) throw new Error(`${variable}: "${name}" is none of ${names}`);
    return table[name] as T;
  });
}

export async function run({ mode }: BenchContext): Promise<readonly Report[]> {
  if (!existsSync(join(BINARIES, "tidb-server"))) {
    console.log("no TiDB: `node build/js/test/interop/build.js` builds it");
    return [];
  }
  const size = mode === "smoke" ? SMOKE : FULL;
  const rows = sizeOf("SQL_ROWS", size.rows);
  const parts = chosenOf("SQL_PARTS", PARTS);
  const sides: Side[] = [];
  try {
    for (const open of chosenOf("SQL_SERIES", SIDES)) {
      const start = performance.now();
      const side = await open(rows);
      sides.push(side);
      await side.clients[0].run("analyze table sbtest");
      console.log(
        `${side.series}: ${rows} rows after ${Math.round((performance.now() - start) / 1000)} s`,
      );
    }
    const reports: Report[] = [];
    for (const part of parts) reports.push(...(await part({ ...size, rows, sides })));
    return reports;
  } finally {
    for (const side of sides) await stop(side);
  }
}
