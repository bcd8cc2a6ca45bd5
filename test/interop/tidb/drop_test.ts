/**
 * A table of TiDB comes back from a continuous backup, as it was just before its DROP.
 * @full
 * @timeout 600
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { done, reaches } from "../../support/backup/moments.js";
import { withCluster } from "../../support/backup/sql.js";
import { runCtl } from "../../support/client/ctl.js";
import { Tidb, tidbPresent } from "../../support/tidb/server.js";
import { tmpDir } from "../../support/tmp.js";

const ROWS = "select id, name from shop.people order by name";

(tidbPresent() ? test : test.skip)("a dropped table comes back with its last rows and its index", async () => {
  const target = tmpDir("continuous");
  const config = { "backup.continuous": target, "backup.interval": "500ms" };
  const { at, rows } = await withCluster({ stores: 1, config }, async (_cluster, pd) => {
    const now = async (): Promise<string> => JSON.parse((await runCtl("--pd", pd, "--json", "tso")).out)[0].timestamp;
    await reaches(target);
    const sql = await (await Tidb.start({ pd })).connect();
    await sql.run(
      "create database shop",
      "create table shop.people (id int primary key auto_increment, name varchar(400), key (name))",
      "insert into shop.people (name) values ('Ada'), ('Grace'), (repeat('long', 99))",
      "delete from shop.people where name = 'Grace'",
    );
    const before = { rows: await sql.rows(ROWS), at: await now() };
    await sql.run("drop table shop.people");
    await reaches(target, BigInt(await now()));
    return before;
  });
  await withCluster({ stores: 1 }, async (_cluster, pd) => {
    await done("--pd", pd, "restore", target, "--at", at);
    const sql = await (await Tidb.start({ pd })).connect();
    assert.equal([rows.length, await sql.rows(ROWS)], [2, rows]);
    await sql.run("admin check table shop.people", "insert into shop.people (name) values ('Alan')");
  });
});

test.run();
