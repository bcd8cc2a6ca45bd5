/**
 * Random tables and random queries: TiDB on Rutile answers as TiDB on its own store, and each request
 * keeps the laws of the relay. `SEED=1..50` before the command runs other seeds; random.ts runs many.
 * @full
 * @timeout 1800
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { IS_REPLAY, seedOf, seedsFrom } from "../../support/seeds.js";
import { hasNewCollations, Rig } from "../../support/tidb/random/rig.js";
import { tidbPresent } from "../../support/tidb/server.js";
import { Tally } from "../../support/tidb/tally.js";

const FIRST_SEED = 0;
const TABLES = 36;
const QUERY_SEEDS = 6;

(tidbPresent() ? test : test.skip)("random tables and queries, as on TiDB's own store", () =>
  Rig.with(hasNewCollations(seedOf(FIRST_SEED)), async (rig) => {
    const findings = [
      await rig.run("tables", seedsFrom(FIRST_SEED, TABLES)),
      await rig.run("queries", seedsFrom(FIRST_SEED, QUERY_SEEDS)),
    ];
    const differences = findings.flatMap((each) => each.differences);
    const tally = new Tally();
    for (const { counts } of findings) tally.addAll(counts);
    console.log(String(tally));
    const texts = differences.map(({ kind, seed, text }) => `-- ${kind}, SEED=${seed}\n${text}`);
    assert.is(texts.join("\n"), "");
    if (IS_REPLAY) return;
    assert.ok(tally.of("tables") > 0.9 * TABLES, "TiDB accepts the tables");
    assert.ok(tally.of("requests checked") > tally.of("reads of tables"), "the relay sees them");
    assert.ok(tally.of("asked after a split") > 0);
  }),
);

test.run();
