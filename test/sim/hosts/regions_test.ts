/** When the Regions of `open()` split and merge, in whole clusters on virtual time. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MINUTE_MS } from "../../../src/base/index.js";
import { seedOf } from "../../support/seeds.js";
import { IDLE, TablesCluster, type Workload } from "./tables.js";

const seed = seedOf(1);
const evenReads = (rate: number): Workload => ({ rate, draw: (random) => [random()] });

test("three hosts keep one Region below 2 GiB, and the Regions of an upgraded cluster merge", async () => {
  const cluster = await new TablesCluster(seed, 1400).begin("abc", 6);
  await cluster.settle();
  assert.is(cluster.regions.size, 1);
});

test("Regions stay apart if the user has set sizes, in a store or in PD", async () => {
  const cluster = await new TablesCluster(seed, 600).begin("abc", 3);
  cluster.openMaxMiB = 0;
  await cluster.settle();
  cluster.openMaxMiB = 2048;
  await cluster.pd.changeConfig({ "max-merge-region-size": 20 });
  await cluster.settle();
  assert.is(cluster.regions.size, 3);
});

for (const [before, added, sizeMiB, count] of [
  ["abc", "de", 2000, 1],
  ["abc", "d", 6000, 3],
  ["a", "aa", 2000, 1],
  ["abc", "de", 3000, 12],
] as const) {
  test(`${added} beside ${before} take their share of ${sizeMiB} MiB in ${count} Regions, and all rests`, async () => {
    const cluster = await new TablesCluster(seed, sizeMiB).begin(before, count);
    await cluster.add(added);
    await cluster.settle();
    const [most, least] = [Math.max(...cluster.sizes), Math.min(...cluster.sizes)];
    assert.ok(least > 0 && most - least <= Math.max(1024, most / 5), `${cluster.sizes}`);
    assert.ok(cluster.regions.size <= Math.max(count, sizeMiB / 250), `${cluster.regions.size} Regions`);
  });
}

for (const [hosts, limitMs] of [
  ["abc", MINUTE_MS],
  ["aaa", 2 * MINUTE_MS],
] as const) {
  test(`a table that is read evenly spreads over ${hosts}, stays so, and merges when the load has gone`, async () => {
    const cluster = await new TablesCluster(seed, 100).begin(hosts);
    cluster.workload = evenReads(6000);
    await cluster.until(limitMs, "three leaders", () => cluster.leaders === 3);
    await cluster.settle();
    assert.equal([cluster.regions.size, cluster.leaders], [3, 3]);
    cluster.workload = IDLE;
    await cluster.settle();
    assert.is(cluster.regions.size, 1);
  });
}

test("a table stays spread although the faster hosts could each serve it all", async () => {
  const cluster = await new TablesCluster(seed, 100).begin("abc");
  cluster.others = { speed: 10 };
  cluster.workload = evenReads(4000);
  await cluster.settle();
  assert.is(cluster.regions.size, 3);
});

test("transfers get their Region back after a burst of reads has split it", async () => {
  const cluster = await new TablesCluster(seed, 300).begin("abc");
  cluster.workload = evenReads(12_000);
  await cluster.until(MINUTE_MS, "a split", () => cluster.regions.size > 1);
  cluster.workload = { rate: 1500, draw: (random) => [random(), random()] };
  await cluster.settle();
  assert.is(cluster.regions.size, 1);
});

test("Regions merge on two hosts too, but not beyond a small size for open()", async () => {
  const cluster = await new TablesCluster(seed, 120).begin("ab", 4);
  cluster.openMaxMiB = 100;
  await cluster.settle();
  assert.is(cluster.regions.size, 2);
});

test("a store gets only Regions of which it has room for two, so larger ones are halved and stay so", async () => {
  const cluster = await new TablesCluster(seed, 1500).begin("abc");
  cluster.others = { freeMiB: 2900 };
  cluster.onChange = ({ meta, sizeMiB }, before) =>
    assert.ok(meta.peers.length <= before.peers.length || sizeMiB < 1450);
  await cluster.remove(cluster.storesOn("c"), true);
  await cluster.add("d");
  assert.is(await cluster.rest(), "ABD");
  await cluster.add("e");
  await cluster.settle();
  cluster.kill(cluster.storesOn("b")[0] as number);
  await cluster.until(45 * MINUTE_MS, "three live replicas", () => cluster.isReplicated(3));
});

test("halves stay apart while a small store goes in and out of low space", async () => {
  const cluster = await new TablesCluster(seed, 1400).begin("a", 4);
  cluster.others = { freeMiB: 1100 };
  await cluster.add("bc");
  for (const freeMiB of [900, 1100]) {
    cluster.others = { freeMiB };
    await cluster.settle();
    assert.is(cluster.regions.size, 4);
  }
});

test("a Region that is a large part of a small disk does not move back and forth", async () => {
  for (const diskRatio of [1, 3]) {
    const cluster = Object.assign(new TablesCluster(seed, 700), { diskRatio, disksMiB: Array(4).fill(10_240) });
    await cluster.begin("abc");
    await cluster.add("d");
    await cluster.settle();
  }
});

test("the copies under way count against the room of a store", async () => {
  for (const diskMiB of [1400, 2000, 3300]) {
    const cluster = new TablesCluster(seed, 6000);
    cluster.disksMiB = [1e5, 1e5, 1e5, diskMiB];
    await cluster.begin("abc", 4);
    await cluster.remove(cluster.storesOn("c"), true);
    await cluster.add("d");
    await cluster.run(10 * MINUTE_MS);
    const held = cluster.sizes.at(-1) as number;
    assert.ok(held > 0 && held < diskMiB, `${held} MiB`);
  }
});

test("a Region is halved if a store that holds it has no room for its snapshot", async () => {
  const cluster = await new TablesCluster(seed, 1500).begin("abc");
  cluster.others = { freeMiB: 1200 };
  await cluster.settle();
  assert.is(cluster.regions.size, 4);
});

test("hot neighbours merge if one loop has room for both", async () => {
  const cluster = await new TablesCluster(seed, 300).begin("abc", 3);
  cluster.workload = { rate: 500, draw: (random) => [random(), random()] };
  await cluster.settle();
  assert.is(cluster.regions.size, 1);
});

const tenantOf = (random: () => number): number => Math.floor(random() * 3);

for (const [name, regions, workload] of [
  ["a loop with room", 1, evenReads(3100)],
  ["transfers between any two accounts", 1, { rate: 4000, draw: (random) => [random(), random()] }],
  [
    "a few transfers among many reads",
    1,
    { rate: 6000, draw: (random) => (random() < 0.1 ? [random(), random()] : [random()]) },
  ],
  ["one hot key", 1, { rate: 6000, draw: (random) => [random() < 0.95 ? 0.5 : random()] }],
  ["ascending keys", 1, { rate: 6000, draw: (_, nowMs) => [nowMs / (100 * MINUTE_MS)] }],
  [
    "transfers within each of three tenants",
    3,
    {
      rate: 6000,
      draw: (random) =>
        Array(2)
          .fill(tenantOf(random))
          .map((tenant) => (tenant + random()) / 3),
    },
  ],
] satisfies [string, number, Workload][]) {
  test(`${name}: ${regions} Regions`, async () => {
    const cluster = await new TablesCluster(seed, 100).begin("abc");
    cluster.workload = workload;
    await cluster.run(10 * MINUTE_MS);
    assert.equal([cluster.regions.size, cluster.leaders], [regions, regions]);
  });
}

test.run();
