/**
 * The statements of the page about SQL answer as it says. A comment `-- → a b` promises a row.
 * @full
 * @cluster
 */
import { dirname } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { newSecretFile } from "../../support/certificates.js";
import { blocksOf, sectionOf } from "../../support/docs/pages.js";
import { Rutile } from "../../support/process/rutile.js";
import { startRutile, THREE_STORES } from "../../support/process/rutile_process.js";
import { underLaws } from "../../support/tidb/relay/checked.js";
import { Tidb, tidbPresent } from "../../support/tidb/server.js";

const PAGE = "docs/guide/tidb.md";
const withTidb = tidbPresent() ? test : test.skip;

withTidb("docs/guide/tidb.md: each query answers as the page says", async () => {
  const node = await startRutile();
  try {
    await underLaws(async (relay) => {
      const tidb = await relay.startTidb(node.ready.pd);
      const client = await tidb.connect("root", "", "test");
      let promised = 0;
      for (const { text } of blocksOf(PAGE, "sql")) {
        for (const [, sql = "", answer = ""] of text.matchAll(/([^;]+);(?: -- → (.*))?$/gm)) {
          const rows = (await client.rows(sql)).map((row) => row.join(" "));
          assert.is(rows.join(" → "), answer, sql);
          promised += rows.length;
        }
      }
      assert.ok(promised > 0);
    });
  } finally {
    assert.is(await node.stop(), 0, node.output());
  }
});

withTidb("docs/guide/tidb.md: TiDB runs on a cluster with a secret, with the files of `rutile cert`", async () => {
  const secretFile = newSecretFile();
  const cwd = dirname(secretFile);
  const section = sectionOf(PAGE, "A cluster with a secret");
  const [, command = "", toml = ""] = /^rutile (cert .*?)$.*```toml\n(.*?)```/ms.exec(section) ?? [];
  const cert = new Rutile(command.split(" "), { isServer: false, cwd });
  assert.is((await cert.exited).code, 0, cert.stderr);
  const node = await startRutile({ args: [...THREE_STORES, "--secret-file", secretFile] });
  try {
    const tidb = await Tidb.start({ pd: node.ready.pd, config: toml.replaceAll('"certs/', `"${cwd}/certs/`) });
    const sql = await tidb.connect("root", "", "test");
    await sql.run("create table t (id int primary key, n int, key (n))", "insert into t values (1, 10), (2, 20)");
    await sql.run("admin check table t");
    assert.is(`${await sql.rows("select sum(n) from t")}`, "30");
    // TiDB reads these from the HTTP ports of PD and the stores.
    const members = "select type, count(*) from information_schema.cluster_config where `key` = 'log.level'";
    const counts = await sql.rows(`${members} and type in ('pd', 'tikv') group by type order by type`);
    assert.equal([counts.join(" "), await sql.rows("show warnings")], ["pd,1 tikv,3", []]);
  } finally {
    await Tidb.killAll();
    assert.is(await node.stop(), 0, node.output());
  }
});

test.run();
