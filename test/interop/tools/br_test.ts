/**
 * A current BR on three stores: a round trip, and backups that the stores refuse.
 * @optional
 * @timeout 1800
 * @cluster
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fillArchive, tableSums, withCluster } from "../../support/backup/sql.js";
import { programsGiven, runProgram, tryProgram } from "../../support/tidb/programs.js";
import { checkTables } from "../../support/tidb/script.js";
import { Tidb } from "../../support/tidb/server.js";
import { tmpDir } from "../../support/tmp.js";

const check = programsGiven("br", "tidb-server") ? test : test.skip;

const flags = (pd: string, folder: string): string[] => [
  ...["--pd", pd, "--storage", `local://${folder}`],
  ...["--log-file", join(tmpDir("br"), "log")],
];

check("a database that BR has backed up is restored in another cluster", async () => {
  const folder = tmpDir("backup");
  const sums = await withCluster({}, async (_cluster, pd) => {
    const sql = await (await Tidb.start({ pd })).connect();
    await sql.run("create database shop", "use shop");
    await fillArchive(sql, 11);
    await runProgram("br", "backup", "db", "--db", "shop", ...flags(pd, folder));
    return tableSums(sql);
  });
  await withCluster({}, async (_cluster, pd) => {
    const tidb = await Tidb.start({ pd });
    await runProgram("br", "restore", "db", "--db", "shop", ...flags(pd, folder));
    const sql = await tidb.connect("root", "", "shop");
    await checkTables(sql);
    assert.equal(await tableSums(sql), sums);
  });
});

check("a backup that the stores refuse ends, in BR and in SQL", () => {
  const allowed = tmpDir("allowed");
  return withCluster({ config: { "backup.allowed-folders": [allowed] } }, async (_cluster, pd) => {
    const sql = await (await Tidb.start({ pd })).connect();
    await sql.run("create database shop", "use shop");
    await fillArchive(sql, 1);
    const failureOf = async (folder: string, ...args: string[]): Promise<string> => {
      const { code, stderr } = await tryProgram("br", "backup", ...args, ...flags(pd, folder));
      assert.is(code, 1, stderr);
      return stderr;
    };
    const denied = "I/O permission denied error occurs on TiKV Node";
    assert.match(await failureOf(tmpDir("other"), "db", "--db", "shop"), denied);
    const statement = `backup database shop to 'local://${tmpDir("other")}'`;
    assert.match(await sql.rows(statement).then(String, String), denied);
    // BR has no words for a wrong column family, so only the number of reports ends it.
    assert.match(await failureOf(allowed, "raw", "--cf", "other"), "retried too many times, give up");
  });
});

test.run();
