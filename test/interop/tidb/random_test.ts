/**
 * Random queries over columns of all types: TiDB on Rutile answers as TiDB on its own store, whether the
 * stores compute or only hand out rows. `SEED=1..50` before the command runs more of them.
 * @full
 * @timeout 900
 * @seconds 60
 * @waits
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { startRutile } from "../../support/process/rutile_process.js";
import { seedsFrom } from "../../support/seeds.js";
import { compareQueries } from "../../support/tidb/random/compare.js";
import { Tidb, tidbPresent } from "../../support/tidb/server.js";

const FIRST_SEED = 1000;
const SEEDS = 3;
const QUERIES = 150;

(tidbPresent() ? test : test.skip)("random queries, as on TiDB's own store", async () => {
  const node = await startRutile();
  try {
    const servers = await Promise.all([
      Tidb.start({ pd: node.ready.pd, newCollations: true }),
      Tidb.start({ newCollations: true }),
    ]);
    const [tidb, oracle] = await Promise.all(servers.map((server) => server.connect()));
    assert.ok(tidb !== undefined && oracle !== undefined);
    for (const seed of seedsFrom(FIRST_SEED, SEEDS)) {
      const differences = await compareQueries(tidb, oracle, { seed, count: QUERIES });
      for (const { script, answers } of differences) {
        console.log(`-- differs\n${script};\n${JSON.stringify(answers, null, 1)}`);
      }
      assert.equal(
        differences.map(({ sql }) => sql),
        [],
      );
    }
  } finally {
    await Tidb.killAll();
    assert.is(await node.stop(), 0, node.output());
  }
});

test.run();
