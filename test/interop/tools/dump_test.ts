/**
 * A current Dumpling and Lightning.
 * @optional
 * @timeout 1800
 * @cluster
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fillArchive, tableSums, withCluster } from "../../support/backup/sql.js";
import { freePorts } from "../../support/free_ports.js";
import type { SqlClient } from "../../support/tidb/client.js";
import { programsGiven, runProgram } from "../../support/tidb/programs.js";
import { checkTables } from "../../support/tidb/script.js";
import { Tidb } from "../../support/tidb/server.js";
import { tmpDir } from "../../support/tmp.js";

const canDump = programsGiven("dumpling", "tidb-server");
const checkDump = canDump ? test : test.skip;
const checkImport = programsGiven("tidb-lightning") && canDump ? test : test.skip;

interface Shop {
  readonly pd: string;
  readonly ports: { readonly sql: number; readonly status: number };
  readonly sql: SqlClient;
  /** Dumps the database in chunks, and returns the folder. */
  dump(...args: string[]): Promise<string>;
}

const withShop = (work: (shop: Shop) => Promise<void>): Promise<void> =>
  withCluster({ stores: 1 }, async (_cluster, pd) => {
    const [port = 0, status = 0] = await freePorts(2);
    const ports = { sql: port, status };
    const sql = await (await Tidb.start({ pd, ports })).connect();
    await sql.run("create database shop", "use shop");
    await fillArchive(sql, 11);
    await sql.run("split table archive by (500), (1500)");
    const dump = async (...args: string[]): Promise<string> => {
      const folder = tmpDir("dump");
      // By default, Dumpling's status port listens on all interfaces.
      const addresses = ["--host", "127.0.0.1", "--port", `${port}`, "--status-addr", "127.0.0.1:0"];
      await runProgram("dumpling", ...addresses, "--database", "shop", "--rows", "500", "--output", folder, ...args);
      return folder;
    };
    await work({ dump, pd, ports, sql });
  });

checkDump("Dumpling's chunks hold the rows of a table", () =>
  withShop(async ({ dump, sql }) => {
    const folder = await dump("--filetype", "csv", "--no-header", "--csv-delimiter", "", "--csv-null-value", "");
    const chunks = readdirSync(folder).filter((name) => /^shop\.archive\..*csv$/.test(name));
    assert.ok(chunks.length > 1, `${chunks}`);
    const lines = chunks.sort().flatMap((name) => readFileSync(join(folder, name), "utf8").trimEnd().split("\r\n"));
    assert.equal(lines, (await sql.rows("select * from archive order by id")).map(String));
  }),
);

checkImport("Lightning imports a dump in its local mode, with its checks and its checksum", () =>
  withShop(async ({ dump, pd, ports, sql }) => {
    const [sums, source, folder] = [await tableSums(sql), await dump(), tmpDir("lightning")];
    await sql.run("drop database shop");
    const lines = [
      "checkpoint = { enable = false }",
      `tikv-importer = { backend = "local", sorted-kv-dir = "${join(folder, "sorted")}" }`,
      `tidb = { host = "127.0.0.1", port = ${ports.sql}, status-port = ${ports.status}, pd-addr = "${pd}" }`,
      'post-restore = { checksum = "required", analyze = "off" }',
    ];
    const config = join(folder, "lightning.toml");
    writeFileSync(config, lines.join("\n"));
    await runProgram("tidb-lightning", "--config", config, "-d", source, "--log-file", join(folder, "log"));
    await sql.run("use shop");
    await checkTables(sql);
    assert.equal(await tableSums(sql), sums);
  }),
);

test.run();
