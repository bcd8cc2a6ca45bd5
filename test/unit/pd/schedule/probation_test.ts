/** Stores that fail again and again, in a closed loop on virtual time. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { PdFakeCluster } from "../../../support/pd/fake_cluster.js";
import { scheduleStore } from "../../../support/pd/stores.js";
import { seedOf } from "../../../support/seeds.js";

async function balanced() {
  const cluster = new PdFakeCluster({ seed: BigInt(seedOf(1)), lossPercent: 0 });
  const [a, b, c] = [await cluster.bootstrap(), await cluster.join(), await cluster.join()];
  await cluster.until(120_000, "replicas", () => cluster.isReplicated(3));
  await cluster.splitInto(24);
  await cluster.run(60_000);
  const led = (storeId: number): number => cluster.leaderCounts().get(storeId) ?? 0;
  assert.ok([a, b, c].every((id) => led(id) >= 5 && !cluster.pd.coordinator.probation.has(id)));
  /** Leaders move without an order, and no heartbeat is missed. */
  const elect = (from: number, to: number, count = led(from)): void => {
    const lost = [...cluster.regions.values()].filter(({ leader }) => leader === from);
    for (const region of lost.slice(0, count)) cluster.elect(region, to);
  };
  const restart = (storeId: number) =>
    cluster.pd.putStore({ ...scheduleStore(storeId).meta, startTimestamp: BigInt(cluster.nowMs) });
  return { cluster, a, b, c, led, elect, restart };
}

test("a store that freezes briefly every 30 s seldom leads, and gets its share once it stays well", async () => {
  const { cluster, a, b, led, elect } = await balanced();
  let outages = 0;
  for (let round = 0; round < 16; round++) {
    if (led(a) > 0) outages++;
    elect(a, b);
    await cluster.run(30_000);
  }
  assert.is(outages, 4);
  await cluster.until(330_000, "its share", () => led(a) >= 5);
  await cluster.run(600_000);
  elect(a, b);
  await cluster.until(30_000, "its share after a single failure", () => led(a) >= 5);
});

test("no leader is sent to a store that has handed over, nor while it restarts again and again", async () => {
  const { cluster, a, b, led, elect, restart } = await balanced();
  elect(a, b);
  cluster.kill(a);
  cluster.orders.length = 0;
  await cluster.run(18_000);
  cluster.revive(a);
  for (let round = 0; round < 8; round++) {
    await restart(a);
    await cluster.run(8000);
  }
  assert.not(cluster.orders.some(({ transferLeader }) => transferLeader?.[0]?.storeId === a));
  await cluster.until(30_000, "its share", () => led(a) >= 5);
});

test("a store can be drained while all others are on probation", async () => {
  const { cluster, a, b, c, led, restart } = await balanced();
  for (const id of [b, c]) await restart(id);
  cluster.pd.coordinator.schedulers.add("evict-leader-scheduler", { store_id: a });
  await cluster.until(8000, "no leader", () => led(a) === 0);
});

test("one election among many leaders is no failure", async () => {
  const { cluster, a, b, c, elect } = await balanced();
  elect(a, b);
  elect(b, c, 1);
  assert.equal(
    [a, b].map((id) => cluster.pd.coordinator.probation.has(id)),
    [true, false],
  );
});

test.run();
