/** Replicas and votes that count by host, in whole clusters on virtual time; fake_hosts.ts has the law. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MINUTE_MS } from "../../../../src/base/index.js";
import { type StoreInfo, voters } from "../../../../src/pd/core/index.js";
import { addPeerOperator, NO_PLACEMENT } from "../../../../src/pd/schedule/index.js";
import { zoneRule } from "../../../support/pd/fake_growth.js";
import { HostsCluster } from "../../../support/pd/fake_hosts.js";
import { seedOf } from "../../../support/seeds.js";

const seed = BigInt(seedOf(1));

async function resting(hosts: string, shape: string): Promise<HostsCluster> {
  const cluster = await new HostsCluster({ seed }).found(hosts);
  assert.is(await cluster.rest(), shape);
  return cluster;
}

for (const [hosts, shape] of [
  ["aaa", "A"],
  ["abba", "Ab"],
  ["aabbcc", "ABC"],
] as const) {
  test(`stores on ${hosts}: a host has one replica of each region, and its stores share them`, async () => {
    const cluster = await resting(hosts, shape);
    assert.ok(Math.min(...cluster.peerCounts().values()) >= 3, `${[...cluster.peerCounts()]}`);
  });

  for (const shrinks of [false, true]) {
    test(`stores on ${hosts}: a host that loses a store keeps its replicas and votes; shrink: ${shrinks}`, async () => {
      const cluster = await resting(hosts, shape);
      const { onChange } = cluster;
      cluster.onChange = (region, before) => {
        onChange(region, before);
        assert.ok(region.meta.peers.length >= shape.length, "no replica is dropped");
      };
      for (const host of new Set(hosts)) await cluster.remove(cluster.storesOn(host).slice(0, 1), shrinks);
      assert.is(await cluster.rest(), shape);
    });
  }
}

test("the last store of one of three hosts needs a shrink to leave, however many others there are", async () => {
  const cluster = await resting("aabbc", "ABC");
  const [last] = cluster.storesOn("c") as [number];
  assert.match((await cluster.pd.removeStore(last))?.message ?? "", /no extra up store.*a host holds one at most/);
  await cluster.remove([last], true);
  assert.is(await cluster.rest(), "AB");
});

test("the replicas of a dead host wait for another host, and those of a dead store stay on its host", async () => {
  const cluster = await new HostsCluster({ seed, config: { maxStoreDownTimeMs: MINUTE_MS } }).found("aabbc", 4);
  await cluster.rest();
  cluster.kill(cluster.storesOn("c")[0] as number);
  await cluster.run(12 * MINUTE_MS);
  assert.is(cluster.shapes, "ABC");
  await cluster.add("d");
  assert.is(await cluster.rest(), "ABD");
  cluster.kill(cluster.storesOn("b")[0] as number);
  await cluster.until(15 * MINUTE_MS, "live replicas", () => cluster.isReplicated(3));
  assert.is(cluster.shapes, "ABD");
});

test("a learner beside another replica of its host is removed, and gets no vote", async () => {
  const cluster = await resting("abb", "Ab");
  const { operators } = cluster.pd.coordinator;
  const region = cluster.pd.basic.getRegion([...cluster.regions.keys()][0] as number);
  assert.ok(region);
  const storeId = cluster.storesOn("b").find((id) => region.meta.peers.every((it) => it.storeId !== id)) as number;
  const built = addPeerOperator(operators.context, region, { storeId, role: "learner" }, { desc: "", kind: "admin" });
  assert.ok(built.ok);
  assert.is(operators.add(built.value), undefined);
  assert.is(await cluster.rest(), "Ab");
});

test("scatter keeps a region's replicas on different hosts, also where labels tell stores apart", async () => {
  const cluster = await resting("aaabc", "ABC");
  for (const id of cluster.stores.keys()) {
    await cluster.pd.setStoreLabels(id, [{ key: "disk", value: `${id}` }], false);
  }
  await cluster.pd.changeConfig({ "location-labels": "disk" });
  for (const id of cluster.regions.keys()) {
    const region = cluster.pd.basic.getRegion(id);
    assert.ok(region);
    cluster.pd.coordinator.scatterer.scatter(region, "group");
  }
  assert.is(await cluster.rest(), "ABC");
});

test("stores that were started by hand join the host at their address, so no second host becomes vital", async () => {
  const cluster = await new HostsCluster({ seed, isByHand: true }).found("aa");
  assert.is(await cluster.rest(), "A");
  await cluster.add("bb");
  assert.is(await cluster.rest(), "Ab");
  assert.not.ok(cluster.operatorDescs().has("balance-region"), "nothing moves within an address");
  const [holder] = cluster.storesOn("b").filter((id) => cluster.peerCounts().get(id)) as [number];
  assert.match((await cluster.pd.removeStore(holder))?.message ?? "", "--shrink");
  await cluster.remove([holder], true);
  assert.is(await cluster.rest(), "Ab");
  await cluster.add("c");
  assert.is(await cluster.rest(), "ABC");
});

test("a store that was started by hand takes the place of a lone host's store, also if PD restarts", async () => {
  for (const avoidTwoVoters of [false, true]) {
    const cluster = await new HostsCluster({ seed, isByHand: true, config: { avoidTwoVoters } }).found("aa", 3);
    await cluster.rest();
    const [first] = cluster.storesOn() as [number];
    assert.match((await cluster.pd.removeStore(first))?.message ?? "", "--shrink");
    await cluster.pd.removeStore(first, { shrinks: true });
    await cluster.until(MINUTE_MS, "a learner", () => cluster.shapes.includes("a"));
    cluster.restartPd();
    await cluster.remove([first], true);
    assert.is(await cluster.rest(), "A");
  }
});

test("an upgrade keeps a second copy at the same address, until three hosts have one each", async () => {
  let isUpgraded = false;
  const cluster = await new HostsCluster({ seed, isByHand: true, hasMachinePerHost: () => isUpgraded }).found("aa");
  cluster.onChange = ({ meta }) => assert.ok(!isUpgraded || meta.peers.length > 1);
  assert.is(await cluster.rest(), "Aa");
  isUpgraded = true;
  assert.is(await cluster.rest(), "Aa");
  await cluster.add("b");
  assert.is(await cluster.rest(), "AAB");
  await cluster.add("c");
  assert.is(await cluster.rest(), "ABC");
});

for (const [hosts, shape] of [
  ["aaa", "AAA"],
  ["aab", "AAB"],
] as const) {
  test(`an upgraded cluster on ${hosts} keeps three voters when disks are replaced, and spreads later`, async () => {
    let isUpgraded = false;
    const cluster = new HostsCluster({ seed, isByHand: true, hasMachinePerHost: () => isUpgraded });
    cluster.onChange = () => {};
    await (await cluster.found(hosts, 3)).rest();
    isUpgraded = true;
    for (const id of cluster.storesOn()) {
      await cluster.remove([id], true);
      await cluster.add(cluster.hostOf(id));
      assert.is(await cluster.rest(), shape);
    }
    await cluster.add("bc");
    assert.is(await cluster.rest(), "ABC");
  });
}

test("a region that is larger than the gap between two stores stays where it is", async () => {
  const cluster = await new HostsCluster({ seed }).found("a", 7);
  for (const [at, region] of [...cluster.regions.values()].entries()) region.sizeMiB = at === 0 ? 260n : 10n;
  await cluster.add("aa");
  assert.is(await cluster.rest(), "A");
});

test("the stores of a host stay together while only the first has reported a new address", async () => {
  const cluster = await new HostsCluster({ seed, hasMachinePerHost: () => true }).found("aa", 2);
  const first = cluster.pd.basic.getStores()[0] as StoreInfo;
  cluster.pd.basic.putStore({ ...first, meta: { ...first.meta, address: "moved:1" } });
  assert.is(await cluster.rest(), "A");
});

test("a store that a rebuilt PD knows only by its id gets no replica", async () => {
  const cluster = await new HostsCluster({ seed }).found("aa", 2);
  const second = cluster.pd.basic.getStores()[1] as StoreInfo;
  cluster.pd.basic.putStore({ ...second, meta: { ...second.meta, address: "", labels: [] } });
  assert.is(await cluster.rest(), "A");
});

test("either store may leave at each step of a move between them", async () => {
  const cluster = await new HostsCluster({ seed }).found("aa", 4);
  for (let step = 0; step < 600; step++) {
    await cluster.run(100);
    for (const id of cluster.storesOn()) assert.is(await cluster.pd.removeStore(id, { isCheck: true }), undefined);
  }
  assert.ok(Math.min(...cluster.peerCounts().values()) > 0, "a replica has moved");
});

test("location labels tell machines apart that have one name", async () => {
  const cluster = new HostsCluster({ seed, isByHand: true, config: { locationLabels: ["zone"] } });
  cluster.onChange = () => {};
  await cluster.found("aaa", 3);
  for (const id of cluster.storesOn()) await cluster.pd.setStoreLabels(id, [{ key: "zone", value: `z${id}` }], false);
  assert.is(await cluster.rest(), "AAA");
});

test("placement rules may ask for any store, also for two of a host", async () => {
  const cluster = await resting("aabbcc", "ABC");
  cluster.onChange = () => {};
  const seconds = [..."abc"].map((host) => cluster.storesOn(host)[1] as number);
  for (const id of cluster.storesOn())
    await cluster.pd.setStoreLabels(id, [{ key: "zone", value: seconds.includes(id) ? "fast" : "slow" }], false);
  const rules = [zoneRule("voters", "voter", 3, "fast"), zoneRule("reader", "learner", 1, "slow")];
  cluster.pd.obey({ ...NO_PLACEMENT, rulesOf: () => rules });
  await cluster.rest();
  for (const { meta } of cluster.regions.values())
    assert.equal([voters(meta).filter(({ storeId }) => seconds.includes(storeId)).length, meta.peers.length], [3, 4]);
});

test("stores that leave together are refused together, although each alone could go", async () => {
  const cluster = await resting("aab", "Ab");
  cluster.kill(cluster.storesOn("b")[0] as number);
  const fellows = cluster.storesOn("a");
  for (const id of fellows) {
    assert.is(await cluster.pd.removeStore(id, { shrinks: true, isCheck: true }), undefined);
    assert.match((await cluster.pd.removeStore(id, { shrinks: true, fellows }))?.message ?? "", "only up-to-date copy");
  }
});

test.run();
