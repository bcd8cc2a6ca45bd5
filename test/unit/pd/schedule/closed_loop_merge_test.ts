/**
 * Small regions in a closed loop on virtual time: they merge until none is small, and then nothing moves.
 * @alone
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HOUR_MS, MINUTE_MS } from "../../../../src/base/index.js";
import { PdFakeCluster } from "../../../support/pd/fake_cluster.js";
import { seedsFrom } from "../../../support/seeds.js";

const SEEDS = [...seedsFrom(1, 1)].map(BigInt);
const REGIONS = 200;
const REST_MS = 5 * MINUTE_MS;

/** Five stores with 200 regions of `sizeMiB`, spread by balancing before they may merge. */
async function smallRegions(seed: bigint, sizeMiB: bigint): Promise<PdFakeCluster> {
  const config = { mergeScheduleLimit: 8, splitMergeIntervalMs: REST_MS };
  const cluster = new PdFakeCluster({ seed, config });
  await cluster.bootstrap();
  await cluster.splitInto(REGIONS, sizeMiB);
  for (let i = 0; i < 4; i++) await cluster.join();
  await cluster.until(REST_MS, "three replicas", () => cluster.isReplicated(3));
  return cluster;
}

function spread(counts: ReadonlyMap<number, number>): number {
  return Math.max(...counts.values()) - Math.min(...counts.values());
}

for (const seed of SEEDS) {
  test(`seed ${seed}: 200 small regions end as few, on balanced stores, and orders cease`, async () => {
    const cluster = await smallRegions(seed, 5n);
    await cluster.run(REST_MS - cluster.nowMs - 1000);
    assert.is(cluster.regions.size, REGIONS, "they rest after the split");
    assert.is(cluster.orders.filter(({ merge }) => merge !== undefined).length, 0);
    const isSmall = (): boolean => [...cluster.regions.values()].some((region) => region.sizeMiB <= 54n);
    await cluster.until(2 * HOUR_MS, "no region is small", () => !isSmall());
    assert.ok(cluster.regions.size <= 1000 / 55, `${cluster.regions.size} regions`);
    await cluster.run(30 * MINUTE_MS);
    assert.ok(cluster.isReplicated(3));
    const before = cluster.orders.length;
    await cluster.run(HOUR_MS);
    assert.is(cluster.orders.length, before, "orders go out though nothing is left to do");
    assert.ok(spread(cluster.peerCounts()) <= 4, `${[...cluster.peerCounts().values()]}`);
    assert.ok(spread(cluster.leaderCounts()) <= 4, `${[...cluster.leaderCounts().values()]}`);
    assert.is(cluster.pd.basic.regionCount, cluster.regions.size, "PD knows what there is");
    const sizes = [...cluster.regions.values()].reduce((sum, region) => sum + region.sizeMiB, 0n);
    assert.is(sizes, 1000n);
    const held = [...cluster.stores.keys()].map((id) => cluster.pd.basic.storeLoad(id));
    assert.is(
      held.reduce((sum, load) => sum + load.regionSizeMiB, 0),
      3000,
      "three replicas of it all",
    );
  });
}

test("regions that split while others merge: none is lost, every key has one region", async () => {
  const cluster = await smallRegions(7n, 1n);
  await cluster.run(REST_MS - cluster.nowMs);
  for (let i = 0; i < 30; i++) {
    await cluster.run(5000);
    await cluster.splitOne();
  }
  await cluster.run(2 * REST_MS);
  const whole = cluster.pd.basic.scanRegions(new Uint8Array(0), new Uint8Array(0), 0, true);
  assert.ok(Array.isArray(whole), "no key is without a region");
  assert.is(whole.length, cluster.regions.size);
  assert.ok(cluster.regions.size < REGIONS / 4, `${cluster.regions.size} regions`);
  const ended = cluster.pd.coordinator.operators.all().filter(({ kinds }) => kinds.includes("merge"));
  assert.is(ended.length % 2, 0, "operators of merges come and go in pairs");
});

test.run();
