/**
 * A current TiCDC, which copies a database into a TiDB on its embedded store.
 * @optional
 * @timeout 1800
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fillArchive, tableSums, withCluster } from "../../support/backup/sql.js";
import { freePorts } from "../../support/free_ports.js";
import { programsGiven, runProgram, slowly, withServer } from "../../support/tidb/programs.js";
import { Tidb } from "../../support/tidb/server.js";
import { tmpDir } from "../../support/tmp.js";

const check = programsGiven("cdc", "tidb-server") ? test : test.skip;

check("a changefeed copies schema changes and transactions, across a split and a killed store", () =>
  withCluster({}, async (cluster, pd) => {
    const source = await (await Tidb.start({ pd })).connect();
    const [port = 0, status = 0, cdcPort = 0] = await freePorts(3);
    const target = await (await Tidb.start({ ports: { sql: port, status } })).connect();
    const address = `127.0.0.1:${cdcPort}`;
    const args = ["server", "--pd", `http://${pd}`, "--addr", address, "--data-dir", tmpDir("cdc"), "--tz", "UTC"];
    await withServer("cdc", args, `http://${address}/api/v2/health`, async () => {
      const sink = `mysql://root@127.0.0.1:${port}/?time-zone=`;
      await runProgram("cdc", "cli", "changefeed", "create", "--server", `http://${address}`, "--sink-uri", sink);
      await source.run("create database shop", "use shop");
      await fillArchive(source, 10);
      // TiCDC leaves out tables without a unique key.
      await source.run("drop table parts, empty_one", "split table archive by (500)");
      await source.run("begin pessimistic", "delete from archive where id % 5 = 0", "commit");
      await cluster.kill(0);
      await source.run("begin optimistic", "update archive set n = n - 100000 where id % 7 = 0", "commit");
      await cluster.restart(0);
      await source.run("begin", "delete from archive", "rollback");
      await source.run("create table last_one (id int primary key)");
      const arrived = "select count(*) from information_schema.tables where table_name = 'last_one'";
      await slowly("the last table at the target", async () => (await target.value(arrived)) === "1");
      await target.run("use shop");
      const sums = await tableSums(source);
      await slowly("equal tables", async () => `${await tableSums(target)}` === `${sums}`);
      assert.is(await target.value("select count(*) from archive"), "819");
    });
  }),
);

test.run();
