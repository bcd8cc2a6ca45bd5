/**
 * An unmodified TiDB on one store and on three, with old and new collations. Scripts run on it and on
 * TiDB's own store, and every answer has to be the same. Their requests pass the relay, which checks its laws.
 * @full
 * @timeout 1800
 * @variants STORES=1,3
 * @cluster
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/interop.js";
import { startRutile, THREE_STORES } from "../../support/process/rutile_process.js";
import { testPrng } from "../../support/seeds.js";
import { underLaws } from "../../support/tidb/relay/checked.js";
import type { Relay } from "../../support/tidb/relay/relay.js";
import { checkTables, runScript } from "../../support/tidb/script.js";
import { Tidb, tidbPresent } from "../../support/tidb/server.js";
import { CREATE_TABLE, insertsOf, TRANSACTIONS } from "../../support/tidb/sysbench.js";
import { tpchStatements } from "../../support/tidb/tpch.js";
import { tmpDir } from "../../support/tmp.js";

const SUITES = join(ROOT, "test/interop/tidb/suites");
/** These change what all sessions see, so that they run alone. */
const GLOBAL = ["accounts"];
const LOCAL = ["schema", "keys", "types", "queries", "tpch"];
const TPCH_SEED = 1;
const SYSBENCH_ROWS = 300;
const SETUPS = [
  { stores: 1, newCollations: true },
  { stores: 3, newCollations: false },
] as const;

/** Runs a suite in a database of its own on both servers, and compares. */
async function compareSuite(name: string, [tidb, oracle]: readonly [Tidb, Tidb]): Promise<void> {
  const [answers, expected] = await Promise.all(
    [tidb, oracle].map(async (server) => {
      const client = await server.connect();
      await client.run(`create database in_${name}`, `use in_${name}`);
      if (name === "tpch") await client.run(...tpchStatements(TPCH_SEED));
      const result = await runScript(client, join(SUITES, `${name}.sql`));
      if (!GLOBAL.includes(name)) await checkTables(client);
      return result;
    }),
  );
  assert.is(answers?.length, expected?.length);
  for (const [i, answer] of (answers ?? []).entries()) {
    assert.equal(answer, expected?.[i], answer.sql);
    if (name === "tpch" && answer.sql.startsWith("select")) assert.ok(answer.rows.length > 0, answer.sql);
  }
}

/** Runs a few transactions of each load of sysbench; returns all answers, and the table after them. */
async function sysbenchAnswers(server: Tidb): Promise<unknown[]> {
  const client = await server.connect("root", "", "test");
  await client.run(CREATE_TABLE, ...insertsOf(SYSBENCH_ROWS));
  const prng = testPrng(1);
  const id = (): number => 1 + prng.below(SYSBENCH_ROWS);
  const statements = Object.values(TRANSACTIONS).flatMap((make) => [...make(id), ...make(id)]);
  const answers: unknown[] = [];
  for (const sql of [...statements, "select * from sbtest order by id"]) {
    const rows = await client.rows(sql);
    // Without an order, Regions answer as they finish.
    answers.push([sql, sql.includes("order by") ? rows : rows.toSorted()]);
  }
  await checkTables(client);
  return answers;
}

/** Returns the rows of a table that both lives of a server have to show. */
async function content(tidb: Tidb): Promise<unknown> {
  const client = await tidb.connect("root", "", "in_schema");
  await checkTables(client);
  return client.rows("select * from t order by id");
}

async function checkDetails(tidb: Tidb): Promise<void> {
  const client = await tidb.connect("root", "", "in_schema");
  const plan = await client.rows(
    "explain analyze select /*+ agg_to_cop() */ a, count(*) from t where c > 1 group by a",
  );
  const pushed = plan.filter((row) => row[3] === "cop[tikv]").map((row) => row.join(" "));
  assert.ok(pushed.length >= 3, `scan, selection and aggregation: ${JSON.stringify(plan)}`);
  for (const row of pushed) assert.match(row, / [1-9]\d* cop\[tikv\] .*tikv_task:\{/, `it has rows: ${row}`);
  assert.match(pushed.join(), /total_process_keys: [1-9]/);
}

/** Runs all suites, then restarts TiDB, and then Rutile, below the same data. */
async function checkSetup(relay: Relay, stores: number, newCollations: boolean): Promise<void> {
  const args = stores === 1 ? {} : { args: THREE_STORES };
  const start = { dataDir: join(tmpDir("sql"), "data"), ...args };
  let node = await startRutile(start);
  try {
    const servers = await Promise.all([
      relay.startTidb(node.ready.pd, { newCollations }),
      Tidb.start({ newCollations }),
    ]);
    for (const name of GLOBAL) await compareSuite(name, servers);
    await Promise.all(LOCAL.map((name) => compareSuite(name, servers)));
    const [answers, expected] = await Promise.all(servers.map(sysbenchAnswers));
    assert.equal(answers, expected);
    await checkDetails(servers[0]);
    const rows = await content(servers[0]);
    await Tidb.killAll();

    assert.equal(await content(await relay.startTidb(node.ready.pd)), rows, "TiDB restarted");
    await Tidb.killAll();

    assert.is(await node.stop(), 0, node.output());
    node = await startRutile(start);
    assert.equal(await content(await relay.startTidb(node.ready.pd)), rows, "Rutile restarted");
  } finally {
    await Tidb.killAll();
    assert.is(await node.stop(), 0, node.output());
  }
}

for (const { stores, newCollations } of SETUPS) {
  if (Number(process.env.STORES ?? stores) !== stores) continue;
  const title = `TiDB, ${stores} stores, ${newCollations ? "new" : "old"} collations`;
  (tidbPresent() ? test : test.skip)(title, () => underLaws((relay) => checkSetup(relay, stores, newCollations)));
}

test.run();
