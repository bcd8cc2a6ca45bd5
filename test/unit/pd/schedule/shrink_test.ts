/** Stores that leave without a replacement, in whole clusters on virtual time. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { PEER_ROLE } from "../../../../src/format/region/index.js";
import { isRemoved, isRemoving, type StoreInfo } from "../../../../src/pd/core/index.js";
import type { Rule } from "../../../../src/pd/placement/index.js";
import type { ScheduleConfig } from "../../../../src/pd/schedule/index.js";
import { GrowingCluster, zoneRule } from "../../../support/pd/fake_growth.js";
import { seedOf } from "../../../support/seeds.js";

const seed = BigInt(seedOf(1));
const LIMIT_MS = 3_600_000;
const POLICIES = {
  "replication.*": undefined,
  "a rule": [zoneRule("v", "voter", 3, "z1", "z2", "z3", "z4", "z5")],
};

async function clusterOf(
  shape: string,
  rules?: readonly Rule[],
  config: Partial<ScheduleConfig> = {},
): Promise<GrowingCluster> {
  const cluster = await new GrowingCluster({ seed, config }, rules).found(shape.split(" ").length);
  await cluster.restsAt(shape);
  return cluster;
}

function metaOf(cluster: GrowingCluster, store: number): StoreInfo["meta"] {
  return (cluster.pd.basic.getStore(cluster.idOf(store)) as StoreInfo).meta;
}

/** Returns how long it takes. */
function buried(cluster: GrowingCluster, store: number): Promise<number> {
  return cluster.until(LIMIT_MS, "a tombstone", () => isRemoved(metaOf(cluster, store)));
}

/** Asserts that a check and a removal are refused alike, and change nothing. */
async function assertRefused(cluster: GrowingCluster, store: number, why: RegExp): Promise<void> {
  const text = await cluster.shrink(store, true);
  assert.match(text, why);
  assert.is(await cluster.shrink(store), text);
  assert.not.ok(isRemoving(metaOf(cluster, store)));
}

for (const [name, rules] of Object.entries(POLICIES)) {
  for (const [before, store, isDead, after] of [
    ["1 2 3", 1, false, "2 3"],
    ["1 2 3", 1, true, "2 3"],
    ["1 2l", 1, false, "2"],
    ["1 2l", 2, false, "1"],
    ["1 2l", 2, true, "1"],
  ] as const) {
    test(`${name}: ${before} without the ${isDead ? "dead" : "live"} store ${store} is ${after}`, async () => {
      const cluster = await clusterOf(before, rules);
      if (isDead) cluster.kill(cluster.idOf(store));
      assert.is(await cluster.shrink(store, true), "");
      await cluster.restsAt(before);
      assert.is(await cluster.shrink(store), "");
      assert.is(await cluster.shrink(store), "");
      await buried(cluster, store);
      await cluster.restsAt(after);
      assert.is(await cluster.shrink(store), "");
      assert.is(cluster.pd.basic.shrinking.size, 0);
    });
  }

  test(`${name}: replicas move to a store that is alive, and do not wait for a dead one`, async () => {
    const config = { regionScheduleLimit: 0, storeLimitAddPerMinute: 15 };
    const cluster = await clusterOf("1 2 3", rules, config);
    await cluster.grow();
    cluster.onChange = ({ meta }) => assert.ok(meta.peers.length >= 3, "no replica is dropped");
    assert.is(await cluster.shrink(1), "");
    await cluster.restsAt("2 3 4");
    cluster.onChange = () => {};
    cluster.kill(await cluster.grow());
    await cluster.run(21_000);
    assert.is(await cluster.shrink(2), "");
    await cluster.restsAt("3 4");
  });
}

for (const hasRule of [false, true]) {
  for (const shrinks of [false, true]) {
    test(`stores leave with more replicas than wanted; a rule: ${hasRule}, no replacement: ${shrinks}`, async () => {
      const ruleOf = (count: number) => zoneRule("v", "voter", count, "z1", "z2", "z3", "z4", "z5");
      for (const [had, wanted] of [
        [2, 1],
        [3, 1],
        [3, 2],
      ] as const) {
        for (let leaving = 1; leaving <= had; leaving++) {
          const rules = [ruleOf(had)];
          const config = { maxReplicas: had, avoidTwoVoters: had > 2, regionScheduleLimit: 0 };
          const cluster = await clusterOf([1, 2, 3].slice(0, had).join(" "), hasRule ? rules : undefined, config);
          while (cluster.stores.size < leaving + wanted) await cluster.grow();
          rules[0] = ruleOf(wanted);
          await cluster.pd.changeConfig({
            "replication.max-replicas": wanted,
            "schedule.replica-schedule-limit": 0,
          });
          for (let store = 1; store <= leaving; store++)
            assert.is(await cluster.pd.removeStore(cluster.idOf(store), { shrinks }), undefined);
          await cluster.pd.changeConfig({ "schedule.replica-schedule-limit": 64 });
          const what = `${leaving} of ${had} stores are gone, and ${wanted} replicas stay`;
          await cluster.until(LIMIT_MS, what, () => cluster.isReplicated(wanted));
          for (let store = 1; store <= leaving; store++) await buried(cluster, store);
        }
      }
    });
  }
}

test("two of three leave at once, also without enable-joint-consensus; the last one stays", async () => {
  const cluster = await clusterOf("1 2 3", undefined, { enableJointConsensus: false });
  assert.equal([await cluster.shrink(1), await cluster.shrink(2)], ["", ""]);
  await assertRefused(cluster, 3, /the last store.*add another store/);
  await cluster.restsAt("3");
});

test("the last store gets the leaders although it is drained", async () => {
  for (const shape of ["1 2l", "1 2 3"]) {
    const cluster = await clusterOf(shape);
    const drain = { store_id: cluster.idOf(2) };
    assert.is(cluster.pd.coordinator.schedulers.add("evict-leader-scheduler", drain), undefined);
    for (const store of [1, 3].slice(0, cluster.stores.size - 1)) assert.is(await cluster.shrink(store), "");
    await cluster.restsAt("2");
  }
});

test("dropping is not paced by the limits of stores", async () => {
  const cluster = await new GrowingCluster({ seed }).found(3, 200);
  await cluster.restsAt("1 2 3");
  cluster.pd.coordinator.operators.limits.setRate(cluster.idOf(2), "add-peer", 15);
  assert.is(await cluster.shrink(3), "");
  assert.ok((await buried(cluster, 3)) < 60_000, "in virtual time; 15 a minute would take 13 min");
});

test("it refuses what would cost a majority or the only copy, at once after a death", async () => {
  const three = await clusterOf("1 2 3");
  three.kill(three.idOf(2));
  await assertRefused(three, 3, /would have no live majority: start the dead store \d+ \(.+\), or remove/);
  three.kill(three.idOf(3));
  await assertRefused(three, 3, /has no majority without the dead stores .*host recover/);
  const two = await clusterOf("1 2l");
  two.kill(two.idOf(1));
  await assertRefused(two, 1, /only up-to-date copy on the dead store 1 \(.+\): .*remove-failed-stores/);
  two.revive(two.idOf(1));
  two.kill(two.idOf(2));
  await assertRefused(two, 1, /would lose its only up-to-date copy.*start or add a store/);
});

test("a new PD refuses until it has heard all regions, and carries on what the last one began", async () => {
  const cluster = await clusterOf("1 2 3");
  cluster.restartPd();
  await assertRefused(cluster, 3, /yet: PD has not heard from all Regions/);
  await cluster.run(61_000);
  assert.is(await cluster.shrink(3), "");
  cluster.restartPd();
  assert.is(await cluster.shrink(3), "");
  await buried(cluster, 3);
  await cluster.restsAt("1 2");
});

test("it waits while a store that must stay is dead, and `up` ends it for good", async () => {
  const cluster = await clusterOf("1 2 3");
  assert.is(await cluster.shrink(3), "");
  cluster.kill(cluster.idOf(2));
  await cluster.restsAt("1 2 3");
  await cluster.pd.restoreStore(cluster.idOf(3));
  cluster.revive(cluster.idOf(2));
  cluster.restartPd();
  await cluster.pd.removeStore(cluster.idOf(3), { physicallyDestroyed: true });
  await cluster.restsAt("1 2 3");
});

for (let round = 0n; round < 12n; round++) {
  test(`seed ${seed + round}: while stores come and go, the voters with all data keep a live majority`, async () => {
    const rules =
      round % 2n === 0n
        ? undefined
        : [zoneRule("v", "voter", 3, ...Array.from({ length: 40 }, (_, at) => `z${at + 1}`))];
    const cluster = await new GrowingCluster({ seed: seed + round }, rules).found(3);
    const { onChange, prng } = cluster;
    cluster.onChange = (region, before) => {
      onChange(region, before);
      const isSound = (id: number): boolean => {
        const peer = region.peerOn(id);
        return peer !== undefined && cluster.isAlive(id) && !region.isPending(peer, cluster.nowMs);
      };
      const votes = ({ peers }: typeof before): string =>
        peers
          .filter(({ role }) => role !== PEER_ROLE.learner)
          .map(({ id, role }) => `${id}:${role}`)
          .join();
      assert.ok(votes(before) === votes(region.meta) || region.hasQuorum(isSound), cluster.shapes);
    };
    const members = (): number[] =>
      [...cluster.stores.keys()]
        .map((_, at) => at + 1)
        .filter((at) => !isRemoving(metaOf(cluster, at)) && !isRemoved(metaOf(cluster, at)));
    const ordered: number[] = [];
    for (let step = 0; step < 30; step++) {
      const [action, store] = [prng.below(6), prng.pick(members())];
      if (action <= 1 && members().length < 5) await cluster.grow();
      else if (action === 2) await cluster.splitOne();
      else if (action === 3) cluster.restartPd();
      else if (action === 4 && (await cluster.shrink(store)) === "") ordered.push(store);
      else if (action === 5 && cluster.pd.coordinator.operators.all().length === 0) {
        cluster.kill(cluster.idOf(store));
        if ((await cluster.shrink(store)) === "") ordered.push(store);
        await cluster.run(60_000);
        if (!isRemoved(metaOf(cluster, store))) cluster.revive(cluster.idOf(store));
      }
      await cluster.run(prng.below(70_000));
    }
    for (const store of ordered) await buried(cluster, store);
    while (members().length < 3) await cluster.grow();
    await cluster.until(LIMIT_MS, "three voters", () => cluster.isReplicated(3));
  });
}

test.run();
