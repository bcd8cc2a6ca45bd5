/**
 * Fifty stores and two thousand regions: whatever happens, scheduling comes to an end, everything is in
 * its place, and the moves are not many more than needed. REGIONS=100000 runs a larger cluster.
 * @full
 * @timeout 600
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BigCluster, type Outcome } from "../../../support/pd/big_cluster.js";
import { seedOf } from "../../../support/seeds.js";

const STORES = 50;
const REGIONS = Number(process.env.REGIONS ?? 2000);
const SCALE = REGIONS / 2000;

function show(what: string, outcome: Outcome): Outcome {
  const { leastMoved, leastTransfers, minutes, moved, transfers } = outcome;
  const replicas = `${moved} replicas moved (even: ${leastMoved})`;
  const leaders = `${transfers} leaders (even: ${leastTransfers})`;
  console.log(`${what}: ${replicas}, ${leaders}, ${minutes} min`);
  return outcome;
}

function spread(counts: Iterable<number>): number {
  const all = [...counts];
  return Math.max(...all) - Math.min(...all);
}

test("skewed start, then a store joins, one is lost, a zone is lost", () => {
  const seed = seedOf(1);
  const cluster = new BigCluster({ seed, stores: STORES, regions: REGIONS, filled: 30 });
  const skewed = show("skewed start", cluster.settle());
  assert.ok(cluster.isApart());
  assert.ok(skewed.moved <= skewed.leastMoved * 1.3, "replicas take few detours");
  assert.ok(spread(cluster.counts("peer").values()) <= 40 * SCALE);
  assert.ok(spread(cluster.counts("leader").values()) <= 20 * SCALE);
  const joined = cluster.addStore();
  const added = show("store added", cluster.settle());
  assert.ok((cluster.counts("peer").get(joined) ?? 0) > 80 * SCALE, "it gets its share");
  assert.ok(added.moved <= added.leastMoved * 2 + 50);
  cluster.kill((_, id) => id === 7);
  const lost = show("store lost", cluster.settle());
  assert.ok(cluster.isApart());
  assert.ok(lost.moved >= lost.leastMoved && lost.moved <= lost.leastMoved * 2 + 50);
  cluster.kill((zone) => zone === 3);
  const zone = show("zone lost", cluster.settle());
  assert.ok(cluster.isApart());
  assert.ok(zone.moved >= zone.leastMoved && zone.moved <= zone.leastMoved * 1.5);
});

test("hot keys on three of fifty stores spread, and then rest", () => {
  const cluster = new BigCluster({
    seed: seedOf(2),
    stores: STORES,
    regions: SCALE === 1 ? 500 : REGIONS,
  });
  cluster.settle();
  cluster.heat(60);
  const before = Math.max(...cluster.hotLoads());
  show("hot keys", cluster.settle(7));
  const after = Math.max(...cluster.hotLoads());
  assert.ok(after < before / 5, `${after} KiB/s of ${before} on the busiest store`);
  assert.ok(cluster.isApart());
});

test.run();
