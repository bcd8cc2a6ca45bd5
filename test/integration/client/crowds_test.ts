/**
 * Runs each feature of the client with N and with 10 N callers at once. No function of the client, the store or PD may
 * do much more for each caller in the larger crowd.
 * @full
 * @alone
 * @timeout 1800
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BlockCounts } from "../../support/scale/block_counts.js";
import { type Crowd, ON_PAIRS, ON_TRANSACTIONS } from "../../support/scale/crowds.js";

const counts = await BlockCounts.start();
const { connect, open } = await import("../../../src/open/index.js");
const { NO_DEADLINES, PATIENT } = await import("../../support/client/cluster.js");
const { startTxnCluster } = await import("../../support/txn/cluster.js");

/** The larger crowd exceeds the window of calls that run at once. */
const [FEW, MANY] = [200, 2000];
/** Quadratic work for each caller grows tenfold, and N log N by half. */
const GROWTH_MAX = 4;
/** Fewer runs for each caller prove nothing: timers and retries depend on the speed of the machine. */
const RUNS_MIN = 100;
/** Their loops count the bytes of keys. Whoever calls them too often is found by its own count. */
const BYTE_LOOPS = "src/base/bytes.js";
const OPTIONS = { ...PATIENT, ...NO_DEADLINES, retryBudgetMs: Infinity };
const V2 = { "storage.api-version": 2, "storage.enable-ttl": true };

type Db = Parameters<Crowd>[0];

/** Returns the functions that do too much in the larger crowd, with their runs for each caller. */
async function outgrowing(db: Db, crowd: Crowd): Promise<string[]> {
  const measure = async (count: number) => {
    await counts.take();
    await crowd(db, count, `${count}/`);
    return counts.take();
  };
  const [few, many] = [await measure(FEW), await measure(MANY)];
  assert.ok(
    [...many.keys()].some((name) => /^src\/(store|pd)\//.test(name)),
    "the server is counted",
  );
  return [...many].flatMap(([name, runs]) => {
    const [before, after] = [(few.get(name) ?? 0) / FEW, runs / MANY];
    const isSteep = !name.startsWith(BYTE_LOOPS) && after > RUNS_MIN && after > GROWTH_MAX * before;
    return isSteep ? `${name}: from ${before.toFixed(1)} to ${after.toFixed(1)}` : [];
  });
}

for (const [name, crowd] of Object.entries({ ...ON_PAIRS, ...ON_TRANSACTIONS })) {
  test(`embedded: ${name}`, async () => {
    await using db = await open(":memory:", OPTIONS);
    assert.equal(await outgrowing(db.text, crowd), []);
  });
}

for (const [name, crowd] of Object.entries(ON_PAIRS)) {
  test(`raw: ${name}`, async () => {
    const { cluster, stop } = await startTxnCluster({ config: V2 });
    try {
      await using db = await connect(cluster.pdEndpoints, OPTIONS);
      assert.equal(await outgrowing(db.text, crowd), []);
    } finally {
      await stop();
    }
  });
}

test.after(() => counts.stop());
test.run();
