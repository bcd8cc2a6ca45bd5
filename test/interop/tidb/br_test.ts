/**
 * The programs br and tidb-lightning, of the release that the tests' TiDB contains, on three stores.
 * @full
 * @timeout 1800
 * @cluster
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Client } from "../../../src/client/index.js";
import { seaweedPresent, startSeaweed } from "../../support/backup/seaweed.js";
import { fillArchive, tableSums, withCluster } from "../../support/backup/sql.js";
import { NO_DEADLINES } from "../../support/client/cluster.js";
import { freePorts } from "../../support/free_ports.js";
import { buildBrTool } from "../../support/interop.js";
import { runAsync } from "../../support/process/run_async.js";
import { NO_TIMEOUT, TOOL_ENVIRONMENT } from "../../support/tidb/programs.js";
import { checkTables } from "../../support/tidb/script.js";
import { Tidb, tidbPresent } from "../../support/tidb/server.js";
import { tmpDir } from "../../support/tmp.js";

const check = tidbPresent() && seaweedPresent() ? test : test.skip;
/** This release takes only stores of its own major version. */
const ANY_VERSION = "--check-requirements=false";

/** Runs a program, and returns what it prints. If it fails, the error has the end of its log. */
async function run(name: "br" | "tidb-lightning", args: readonly string[]): Promise<string> {
  const log = join(tmpDir(name), "log");
  const ran = await runAsync(await buildBrTool(name), [...args, "--log-file", log], TOOL_ENVIRONMENT, NO_TIMEOUT);
  if (ran.code === 0) return ran.stdout;
  throw new Error(`${name} ${args[0]}: ${ran.stderr}\n${readFileSync(log, "utf8").slice(-4000)}`);
}

const br = (pd: string, storage: string, ...args: string[]): Promise<string> =>
  run("br", [...args, "--pd", pd, "--storage", storage, ANY_VERSION]);

async function pairsOf(client: Client): Promise<string> {
  const lines: string[] = [];
  for await (const { key, value } of client.scan({})) lines.push(`${Buffer.from(key)}=${Buffer.from(value)}`);
  return lines.join("\n");
}

check("br backs up raw pairs of three regions and restores them, in each compression", () =>
  withCluster({}, async (cluster, pd) => {
    const client = await cluster.client({ ...NO_DEADLINES, kind: "raw" });
    const pairs = Array.from({ length: 3000 }, (_, i) => [`k${1000 + i}`, `${i}`.repeat(i % 150)] as const);
    await client.batchPut(pairs.map(([key, value]) => ({ key, value: value || "-" })));
    await client.put("z", "outside of the range");
    for (const key of ["k2000", "k3000"]) await cluster.splitAt(key);
    await cluster.ready();
    const before = await pairsOf(client);
    const range = ["--format", "raw", "--start", "k", "--end", "l"];
    for (const compression of ["zstd", "lz4", "snappy"]) {
      const storage = `local://${tmpDir("raw")}`;
      await br(pd, storage, "backup", "raw", ...range, "--compression", compression);
      await client.deleteRange({ start: "k", end: "l" });
      assert.is(await pairsOf(client), "z=outside of the range");
      await br(pd, storage, "restore", "raw", ...range);
      assert.ok((await pairsOf(client)) === before, compression);
    }
  }),
);

check("br takes a full and an incremental backup to S3, and another cluster gets both", async () => {
  const s3 = await startSeaweed();
  try {
    const [full, increment] = [s3.url("full"), s3.url("increment")];
    const sums = await withCluster({}, async (_cluster, pd) => {
      const sql = await (await Tidb.start({ matchesTools: true, pd })).connect();
      await sql.run("create database shop", "use shop");
      await fillArchive(sql, 11);
      await br(pd, full, "backup", "db", "--db", "shop");
      const first = await tableSums(sql);
      await sql.run(
        "delete from archive where id % 5 = 0",
        "update archive set body = repeat('changed', id % 90), n = n - 100000 where id % 7 = 0",
        "insert into empty_one values (1)",
        "create table later (id int primary key)",
        "insert into later values (1), (2)",
      );
      const lastTs = await br(pd, full, "validate", "decode", "--field", "end-version");
      await br(pd, increment, "backup", "db", "--db", "shop", "--lastbackupts", lastTs.trim());
      return [first, await tableSums(sql)];
    });
    await withCluster({}, async (_cluster, pd) => {
      const sql = await (await Tidb.start({ matchesTools: true, pd })).connect();
      for (const [i, storage] of [full, increment].entries()) {
        await br(pd, storage, "restore", "db", "--db", "shop");
        await sql.run("use shop");
        await checkTables(sql);
        assert.equal(await tableSums(sql), sums[i]);
      }
    });
  } finally {
    await s3.stop();
  }
});

check("Lightning imports files in its local mode, with its checksum", () =>
  withCluster({}, async (_cluster, pd) => {
    const [sqlPort = 0, status = 0] = await freePorts(2);
    const tidb = await Tidb.start({ matchesTools: true, pd, ports: { sql: sqlPort, status } });
    const source = tmpDir("source");
    const rows = Array.from({ length: 20_000 }, (_, i) => [i, `name ${i % 977}`, "x".repeat(i % 400)]);
    const schema = "create table people (id int primary key, name varchar(20), note text, key (name));";
    writeFileSync(join(source, "shop-schema-create.sql"), "create database shop;\n");
    writeFileSync(join(source, "shop.people-schema.sql"), `${schema}\n`);
    writeFileSync(join(source, "shop.people.csv"), ["id,name,note", ...rows, ""].join("\n"));
    const config = join(tmpDir("config"), "lightning.toml");
    const lines = [
      "checkpoint = { enable = false }",
      `tikv-importer = { backend = "local", sorted-kv-dir = "${tmpDir("sorted")}/new", region-split-size = "1MB" }`,
      `tidb = { host = "127.0.0.1", port = ${sqlPort}, status-port = ${status}, user = "root", pd-addr = "${pd}" }`,
      'post-restore = { checksum = "required", analyze = "off" }',
    ];
    writeFileSync(config, lines.join("\n"));
    await run("tidb-lightning", ["-config", config, "-d", source, ANY_VERSION]);
    const sql = await tidb.connect("root", "", "shop");
    await checkTables(sql);
    const notes = rows.reduce((sum, [, , note]) => sum + `${note}`.length, 0);
    const found = await sql.rows("select count(*), sum(length(note)), count(distinct name) from people");
    assert.equal(found, [["20000", `${notes}`, "977"]]);
  }),
);

test.run();
