/**
 * The statements of the page about SQL answer as it says. A comment `-- → a b` promises a row.
 * @full
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { blocksOf } from "../../support/docs/pages.js";
import { startRutile } from "../../support/process/rutile_process.js";
import { underLaws } from "../../support/tidb/relay/checked.js";
import { tidbPresent } from "../../support/tidb/server.js";

(tidbPresent() ? test : test.skip)("docs/guide/tidb.md: each query answers as the page says", async () => {
  const node = await startRutile();
  try {
    await underLaws(async (relay) => {
      const tidb = await relay.startTidb(node.ready.pd);
      const client = await tidb.connect("root", "", "test");
      let promised = 0;
      for (const { text } of blocksOf("docs/guide/tidb.md", "sql")) {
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

test.run();
