/**
 * Running a cluster from TiDB: SET CONFIG, and the tables of load, hardware, settings and logs.
 * @full
 * @cluster
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.js";
import { startRutile, THREE_STORES } from "../../support/process/rutile_process.js";
import type { SqlClient } from "../../support/tidb/client.js";
import { Tidb, tidbPresent } from "../../support/tidb/server.js";
import { tmpDir } from "../../support/tmp.js";

const RUTILE = "type in ('pd', 'tikv')";
const EVER = "time > '2020-01-01 00:00:00' and time < '2200-01-01 00:00:00'";

/** Returns the rows of a statement as text, and fails if a member has caused a warning. */
async function rows(sql: SqlClient, statement: string): Promise<string[]> {
  const found = await sql.rows(statement);
  assert.equal(await sql.rows("show warnings"), [], statement);
  return found.map((row) => row.join(" "));
}

async function checkTables(sql: SqlClient, stores: number): Promise<void> {
  for (const [table, condition] of [
    ["load", "name = 'load1'"],
    ["hardware", "name = 'cpu-logical-cores' and value > 0"],
    ["systeminfo", "name = 'kernel.ostype'"],
  ]) {
    const from = `information_schema.cluster_${table} where ${RUTILE} and ${condition}`;
    const counts = await rows(sql, `select type, count(*) from ${from} group by type order by type`);
    assert.equal(counts, ["pd 1", `tikv ${stores}`], table);
  }
}

async function checkLevelsAndLogs(sql: SqlClient, stores: number): Promise<void> {
  const logged = (type: string, like: string) =>
    rows(
      sql,
      `select level from information_schema.cluster_log where type = '${type}' and ${EVER} and message like '${like}'`,
    );
  await rows(sql, "set config tikv log.level = 'info'");
  await rows(sql, "set config pd log.level = 'info'");
  assert.equal(await logged("tikv", "%is changed%"), Array(stores).fill("INFO"));
  assert.equal(await logged("pd", "%is changed%"), ["INFO"]);
  await rows(sql, "set config tikv `slow-log-threshold` = '0s'");
  await sql.run("create table slow (id int primary key)");
  await rows(sql, "set config tikv `slow-log-threshold` = '1s'");
  assert.ok((await logged("tikv", "%slow command%")).includes("WARN"));
}

async function checkSplitSize(sql: SqlClient, stores: number): Promise<void> {
  await sql.run("create table big (id int primary key, pad text)");
  const values = Array.from({ length: 600 }, (_, id) => `(${id}, repeat('x', 4000))`);
  await sql.run(`insert into big values ${values.join()}`);
  await rows(sql, "set config tikv `coprocessor.region-split-size` = '512KiB'");
  await rows(sql, "set config tikv `raftstore.split-region-check-tick-interval` = '1s'");
  await rows(sql, "set config tikv `coprocessor.batch-split-limit` = 20");
  await rows(sql, "set config tikv `pessimistic-txn.pipelined` = false");
  const shown = await sql.rows("show config where type = 'tikv' and name = 'coprocessor.region-max-size'");
  assert.equal(
    shown.map((row) => row[3]),
    Array(stores).fill("768KiB"),
  );
  await eventually("the table is split", async () => (await sql.rows("show table big regions")).length >= 3);
  await sql.run("admin check table big", "set config tikv `storage.data-dir` = '/tmp'");
  const warnings = await sql.rows("show warnings");
  assert.is(warnings.length, stores);
  assert.match(warnings.join(), "storage.data-dir cannot change while the store runs");
}

const isPresent = tidbPresent();

for (const [stores, args, format] of [
  [1, undefined, "text"],
  [3, THREE_STORES, "json"],
] as const) {
  (isPresent ? test : test.skip)(`${stores} store(s), with logs as ${format}`, async () => {
    const file = join(tmpDir("logs"), "rutile.log");
    const config = `log = { level = "warn", format = "${format}", file = { filename = "${file}" } }`;
    const node = await startRutile({ config, ...(args && { args }) });
    try {
      const sql = await (await Tidb.start({ pd: node.ready.pd })).connect("root", "", "test");
      for (const check of [checkTables, checkLevelsAndLogs, checkSplitSize]) await check(sql, stores);
    } finally {
      await Tidb.killAll();
      assert.is(await node.stop(), 0, node.output());
    }
  });
}

test.run();
