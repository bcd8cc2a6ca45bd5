/** Replicas and votes that count by host, in whole clusters on virtual time; fake_hosts.ts has the law. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MINUTE_MS } from "../../../../src/base/index.js";
import { addPeerOperator } from "../../../../src/pd/schedule/index.js";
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
    const store = cluster.pd.basic.getStore(id);
    assert.ok(store);
    cluster.pd.basic.putStore({ ...store, meta: { ...store.meta, labels: [{ key: "disk", value: `${id}` }] } });
  }
  await cluster.pd.changeConfig({ "location-labels": "disk" });
  for (const id of cluster.regions.keys()) {
    const region = cluster.pd.basic.getRegion(id);
    assert.ok(region);
    cluster.pd.coordinator.scatterer.scatter(region, "group");
  }
  assert.is(await cluster.rest(), "ABC");
});

test("voters that already share a host stay, can change stores, and move apart when hosts come", async () => {
  const cluster = new HostsCluster({ seed });
  cluster.countsHosts = false;
  await (await cluster.found("aaa")).rest();
  cluster.countsHosts = true;
  assert.is(await cluster.rest(), "AAA");
  const first = cluster.storesOn("a").slice(0, 1);
  assert.ok(await cluster.pd.removeStore(first[0] as number));
  await cluster.add("a");
  await cluster.remove(first, false);
  await cluster.add("bb");
  assert.is(await cluster.rest(), "AAB");
  await cluster.add("c");
  assert.is(await cluster.rest(), "ABC");
});

test.run();
