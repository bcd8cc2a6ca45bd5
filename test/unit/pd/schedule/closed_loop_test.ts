/**
 * PD and fake stores in a closed loop on virtual time: what the cluster comes to without a human.
 * @alone
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MINUTE_MS } from "../../../../src/base/index.js";
import { PdFakeCluster } from "../../../support/pd/fake_cluster.js";
import { seedOf, seedsFrom } from "../../../support/seeds.js";

const SEEDS = [...seedsFrom(1, 2)].map(BigInt);

function values(counts: ReadonlyMap<number, number>): number[] {
  return [...counts.values()].sort((a, b) => a - b);
}

function spread(counts: ReadonlyMap<number, number>): number {
  const sorted = values(counts);
  return (sorted.at(-1) ?? 0) - (sorted[0] ?? 0);
}

async function threeStores(seed: bigint, regions: number): Promise<PdFakeCluster> {
  const cluster = new PdFakeCluster({ seed });
  await cluster.bootstrap();
  await cluster.splitInto(regions);
  await cluster.join();
  await cluster.join();
  await cluster.until(5 * MINUTE_MS, "three replicas", () => cluster.isReplicated(3));
  return cluster;
}

/** Nothing is left to do: no operator starts for a while. */
async function assertQuiet(cluster: PdFakeCluster): Promise<void> {
  await cluster.run(MINUTE_MS);
  const before = cluster.orders.length;
  await cluster.run(10 * MINUTE_MS);
  assert.is(cluster.orders.length, before, "orders go out though nothing is left to do");
}

for (const seed of SEEDS) {
  test(`seed ${seed}: a store alone is quiet and grows to three replicas as stores join`, async () => {
    const cluster = new PdFakeCluster({ seed });
    await cluster.bootstrap();
    await cluster.run(MINUTE_MS);
    assert.is(cluster.orders.length, 0, "one store, nothing to order");
    await cluster.join();
    await cluster.until(MINUTE_MS, "two replicas", () => cluster.isReplicated(2));
    await cluster.join();
    await cluster.until(MINUTE_MS, "three replicas", () => cluster.isReplicated(3));
    await assertQuiet(cluster);
    const peers = [...cluster.regions.values()][0]?.meta.peers ?? [];
    assert.is(new Set(peers.map(({ storeId }) => storeId)).size, 3);
  });

  for (const regions of [3, 4, 10, 31]) {
    test(`seed ${seed}: with ${regions} regions no store stays at 0 leaders`, async () => {
      const cluster = await threeStores(seed, regions);
      await cluster.until(2 * MINUTE_MS, "leaders everywhere", () => {
        return values(cluster.leaderCounts()).every((count) => count > 0);
      });
      await assertQuiet(cluster);
      assert.ok(values(cluster.leaderCounts()).every((count) => count > 0));
    });
  }

  test(`seed ${seed}: a store that was gone for a while leads again`, async () => {
    const cluster = await threeStores(seed, 6);
    await cluster.run(2 * MINUTE_MS);
    const [lost] = cluster.stores.keys();
    cluster.kill(lost as number);
    await cluster.run(5 * MINUTE_MS);
    assert.is(cluster.leaderCounts().get(lost as number), 0);
    cluster.revive(lost as number);
    const tookMs = await cluster.until(2 * MINUTE_MS, "it leads", () => {
      return (cluster.leaderCounts().get(lost as number) ?? 0) > 0;
    });
    assert.ok(tookMs <= 60_000, `${tookMs} ms`);
    await assertQuiet(cluster);
    assert.ok(cluster.isReplicated(3));
  });

  test(`seed ${seed}: a dead store is replaced after max-store-down-time, not before`, async () => {
    const cluster = await threeStores(seed, 8);
    const fourth = await cluster.join();
    await cluster.run(5 * MINUTE_MS);
    const [dead] = cluster.stores.keys();
    const held = cluster.peerCounts().get(dead as number) ?? 0;
    assert.ok(held > 0, "the store holds something");
    cluster.kill(dead as number);
    await cluster.run(25 * MINUTE_MS);
    assert.is(cluster.peerCounts().get(dead as number), held, "still within the time");
    await cluster.until(20 * MINUTE_MS, "replaced", () => cluster.isReplicated(3));
    assert.is(cluster.peerCounts().get(dead as number), 0);
    assert.ok((cluster.leaderCounts().get(fourth) ?? 0) > 0);
    assert.ok((cluster.operatorDescs().get("replace-down-replica") ?? 0) > 0);
    await assertQuiet(cluster);
  });

  test(`seed ${seed}: a deleted store drains and is a tombstone in the end`, async () => {
    const cluster = await threeStores(seed, 8);
    await cluster.join();
    await cluster.run(3 * MINUTE_MS);
    const [leaving] = cluster.stores.keys();
    assert.is(await cluster.pd.removeStore(leaving as number), undefined);
    await cluster.until(10 * MINUTE_MS, "tombstone", () => {
      return cluster.pd.basic.getStore(leaving as number)?.meta.state === 2;
    });
    assert.is(cluster.peerCounts().get(leaving as number), 0);
    assert.ok(cluster.isReplicated(3));
    cluster.kill(leaving as number);
    await assertQuiet(cluster);
    const [, second] = cluster.stores.keys();
    const refused = await cluster.pd.removeStore(second as number);
    assert.match(refused?.message ?? "", /no extra up store/);
  });

  test(`seed ${seed}: three zones of two stores: a replica a zone, also after a death`, async () => {
    const cluster = new PdFakeCluster({ seed, config: { locationLabels: ["zone"] } });
    const zones = new Map<number, string>();
    zones.set(await cluster.bootstrap({ zone: "a" }), "a");
    await cluster.splitInto(12);
    for (const zone of ["a", "b", "b", "c", "c"]) zones.set(await cluster.join({ zone }), zone);
    const onePerZone = (): boolean =>
      [...cluster.regions.values()].every(
        ({ meta }) => new Set(meta.peers.map(({ storeId }) => zones.get(storeId))).size === 3,
      );
    await cluster.until(10 * MINUTE_MS, "a replica a zone", () => {
      return cluster.isReplicated(3) && onePerZone();
    });
    await cluster.run(10 * MINUTE_MS);
    assert.ok(onePerZone(), "balancing keeps the zones");
    assert.ok(
      values(cluster.peerCounts()).every((count) => count > 0),
      "each store is used",
    );
    assert.ok(
      values(cluster.leaderCounts()).every((count) => count > 0),
      "each store leads",
    );
    const [dead] = cluster.stores.keys();
    cluster.kill(dead as number);
    await cluster.until(60 * MINUTE_MS, "replaced", () => cluster.isReplicated(3));
    await assertQuiet(cluster);
    assert.ok(onePerZone(), "the replicas of the dead store went to its zone");
  });

  test(`seed ${seed}: balance converges and does not oscillate`, async () => {
    const cluster = await threeStores(seed, 60);
    await cluster.join();
    await cluster.join();
    await cluster.run(90 * MINUTE_MS);
    assert.ok(spread(cluster.peerCounts()) <= 4, `${values(cluster.peerCounts())}`);
    assert.ok(spread(cluster.leaderCounts()) <= 8, `${values(cluster.leaderCounts())}`);
    await assertQuiet(cluster);
    const { operators } = cluster.pd.coordinator;
    const failed = operators.records.since(0).filter(({ status }) => status !== "success");
    assert.is(failed.map(({ desc, reason }) => `${desc}: ${reason}`).join("\n"), "");
  });
}

test("leaders stay while regions split, then spread with no more moves than it takes", async () => {
  const cluster = await threeStores(4n, 1);
  await cluster.run(MINUTE_MS);
  const before = cluster.orders.length;
  await cluster.splitInto(60, 1n);
  for (let i = 0; i < 20; i++) {
    await cluster.run(1000);
    await cluster.splitOne();
  }
  assert.is(cluster.orders.length, before, "nothing is ordered for regions that just split");
  await cluster.run(2 * MINUTE_MS);
  assert.ok(spread(cluster.leaderCounts()) <= 10, `${values(cluster.leaderCounts())}`);
  const moved = new Set(cluster.orders.slice(before).map(({ regionId }) => regionId)).size;
  const elsewhere = cluster.regions.size - Math.max(...values(cluster.leaderCounts()));
  assert.ok(moved <= elsewhere, `${moved} regions had orders, ${elsewhere} are led elsewhere`);
});

test("a store that leaves gives up its regions as fast as the others take them", async () => {
  const cluster = new PdFakeCluster({ seed: BigInt(seedOf(3)) });
  await cluster.bootstrap();
  await cluster.splitInto(40);
  for (let i = 0; i < 7; i++) await cluster.join();
  await cluster.until(5 * MINUTE_MS, "three replicas", () => cluster.isReplicated(3));
  // Regions of this size cost a whole one of the limits.
  for (const region of cluster.regions.values()) region.sizeMiB = 100n;
  await cluster.run(MINUTE_MS);
  const [leaving] = cluster.stores.keys();
  const held = cluster.peerCounts().get(leaving as number) ?? 0;
  assert.ok(held >= 12, `it holds ${held} regions`);
  assert.is(await cluster.pd.removeStore(leaving as number), undefined);
  const tookMs = await cluster.until(10 * MINUTE_MS, "empty", () => {
    return cluster.peerCounts().get(leaving as number) === 0;
  });
  // Seven stores take 15 regions a minute each; a limit of its own would let go of 15 in all.
  assert.ok(held / (tookMs / MINUTE_MS) > 30, `${held} regions in ${tookMs} ms`);
});

test("without joint consensus the same end is reached by single changes", async () => {
  const cluster = new PdFakeCluster({
    seed: BigInt(seedOf(9)),
    config: { enableJointConsensus: false },
  });
  await cluster.bootstrap();
  await cluster.splitInto(6);
  for (let i = 0; i < 3; i++) await cluster.join();
  await cluster.until(10 * MINUTE_MS, "three replicas", () => cluster.isReplicated(3));
  const [leaving] = cluster.stores.keys();
  assert.is(await cluster.pd.removeStore(leaving as number), undefined);
  await cluster.until(10 * MINUTE_MS, "tombstone", () => {
    return cluster.pd.basic.getStore(leaving as number)?.meta.state === 2;
  });
  assert.ok(cluster.orders.every(({ changePeers }) => (changePeers ?? [0]).length === 1));
});

test("the same seed gives the same orders", async () => {
  const seed = BigInt(seedOf(5));
  const runs = await Promise.all(
    [1, 2].map(async () => {
      const cluster = await threeStores(seed, 12);
      await cluster.join();
      await cluster.run(10 * MINUTE_MS);
      return cluster.orders.map(({ regionId, confVer, version }) => [regionId, confVer, version]);
    }),
  );
  assert.ok((runs[0]?.length ?? 0) > 20);
  assert.equal(runs[0], runs[1]);
});

test.run();
