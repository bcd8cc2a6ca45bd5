/** `replication.avoid-two-voters` in whole clusters on virtual time; fake_growth.ts has the law. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { voters } from "../../../../src/pd/core/index.js";
import { SCHEDULE_DEFAULTS } from "../../../../src/pd/schedule/index.js";
import { changedConfig } from "../../../../src/pd/server/scheduling/config.js";
import { memoryKv } from "../../../support/pd/fake_cluster.js";
import { GrowingCluster, zoneRule } from "../../../support/pd/fake_growth.js";
import { seedOf } from "../../../support/seeds.js";

const seed = BigInt(seedOf(1));
const ZONES = ["z1", "z2", "z3", "z4", "z5"];
const POLICIES = {
  "replication.*": undefined,
  "one rule": [zoneRule("v", "voter", 3, ...ZONES)],
  "a leader and followers": [zoneRule("l", "leader", 1, ...ZONES), zoneRule("f", "follower", 2, ...ZONES)],
  "a wide rule before a narrow one": [
    zoneRule("wide", "voter", 1, ...ZONES),
    zoneRule("narrow", "voter", 2, "z1", "z2"),
  ],
};

for (const [name, rules] of Object.entries(POLICIES)) {
  test(`${name}: the second replica is a learner until a third has caught up`, async () => {
    const cluster = await new GrowingCluster({ seed }, rules).found(2);
    await cluster.restsAt("1 2l");
    await cluster.splitOne();
    await cluster.restsAt("1 2l");
    assert.not.ok(cluster.orders.some(({ transferLeader }) => transferLeader !== undefined));
    await cluster.grow();
    await cluster.restsAt("1 2 3");
  });

  test(`${name}: a third store that dies before it has caught up costs nothing`, async () => {
    const cluster = await new GrowingCluster({ seed }, rules).found(2, 1);
    await cluster.restsAt("1 2l");
    const third = await cluster.grow();
    while (cluster.shapes !== "1 2l 3l") await cluster.run(100);
    cluster.kill(third);
    await cluster.restsAt("1 2l 3l");
    await cluster.grow();
    await cluster.restsAt("1 2 4");
  });
}

for (const restarts of [false, true]) {
  test(`a store that just died gets no vote${restarts ? " from a new PD" : ""}, and keeps its copy`, async () => {
    const cluster = await new GrowingCluster({ seed }).found(2);
    await cluster.restsAt("1 2l");
    cluster.kill(cluster.idOf(2));
    if (restarts) cluster.restartPd();
    await cluster.grow();
    await cluster.restsAt("1 2l 3l");
    cluster.revive(cluster.idOf(2));
    await cluster.restsAt("1 2 3");
  });
}

test("a third store gets its learner while the second one still copies", async () => {
  const cluster = await new GrowingCluster({ seed }).found(1, 1);
  cluster.copyMs = 60_000;
  await cluster.grow();
  await cluster.until(cluster.copyMs, "a learner", () => cluster.shapes === "1 2l");
  await cluster.grow();
  await cluster.until(cluster.copyMs / 2, "two learners", () => cluster.shapes === "1 2l 3l");
  await cluster.run(cluster.copyMs / 2);
  assert.is(cluster.shapes, "1 2l 3l", "no vote before the copies have ended");
  await cluster.restsAt("1 2 3");
});

test("both come at once also without enable-joint-consensus; five replicas come after three", async () => {
  const config = { enableJointConsensus: false, maxReplicas: 5 };
  await (await new GrowingCluster({ seed, config }).found(5)).restsAt("1 2 3 4 5");
});

test("a learner that a rule wants as such is not one of the two", async () => {
  const rules = [zoneRule("a", "learner", 1, "z2"), zoneRule("v", "voter", 3, "z1", "z3", "z4")];
  const cluster = await new GrowingCluster({ seed }, rules).found(3);
  await cluster.restsAt("1 2l 3l");
  await cluster.grow();
  await cluster.restsAt("1 2l 3 4");
});

test("two voters stay, come when two are wanted, and come when the switch is turned off", async () => {
  const cluster = await new GrowingCluster({ seed }).found(2);
  await cluster.restsAt("1 2l");
  await cluster.pd.changeConfig({ "avoid-two-voters": false });
  await cluster.restsAt("1 2");
  await cluster.pd.changeConfig({ "avoid-two-voters": true });
  await cluster.restsAt("1 2");
  const pair = await new GrowingCluster({ seed, config: { maxReplicas: 2 } }).found(2);
  pair.onChange = () => {};
  await pair.restsAt("1 2");
});

test("the switch outlasts PD, and its last spelling wins", async () => {
  const kv = memoryKv();
  const cluster = await new GrowingCluster({ seed, kv, config: { avoidTwoVoters: false } }).found(1);
  await cluster.pd.changeConfig({ "replication.avoid-two-voters": "true", "max-replicas": 5 });
  await cluster.pd.changeConfig({ "avoid-two-voters": false });
  await cluster.pd.changeConfig({ "replication.avoid-two-voters": true });
  cluster.restartPd();
  assert.is(cluster.pd.config.avoidTwoVoters, true);
  assert.is(cluster.pd.config.maxReplicas, 5);
  assert.not.ok(changedConfig(SCHEDULE_DEFAULTS, { "avoid-two-voters": 2 }).ok);
});

for (let round = 0n; round < 12n; round++) {
  test(`seed ${seed + round}: no join, death, split, merge or new PD costs a region a voter`, async () => {
    const config = { mergeScheduleLimit: 8, splitMergeIntervalMs: 0 };
    const rules = Object.values(POLICIES)[Number(round) % 3];
    const cluster = await new GrowingCluster({ seed: seed + round, config }, rules).found(1);
    const { onChange, prng } = cluster;
    cluster.onChange = (region, before) => {
      onChange(region, before);
      const [was, is] = [voters(before).length, voters(region.meta).length];
      assert.ok(is >= Math.min(was, 3), `${was} voters become ${is}`);
    };
    for (let step = 0; step < 40; step++) {
      const action = prng.below(6);
      if (action === 0 && cluster.stores.size < 5) await cluster.grow();
      else if (action === 1) await cluster.splitOne();
      else if (action === 2 && prng.ratio(1, 3)) cluster.restartPd();
      else if (action === 3 && cluster.stores.size > 1) {
        // The fake stores take any order, so nothing else happens until PD has noticed the death.
        const id = cluster.idOf(2 + prng.below(cluster.stores.size - 1));
        cluster.kill(id);
        await cluster.run(21_000 + prng.below(60_000));
        cluster.revive(id);
      }
      await cluster.run(prng.below(15_000));
    }
    while (cluster.stores.size < 3) await cluster.grow();
    await cluster.until(3_600_000, "three voters", () => cluster.isReplicated(3));
  });
}

test.run();
