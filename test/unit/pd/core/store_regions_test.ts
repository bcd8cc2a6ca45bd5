/** What stores hold, the random picks from it, location and scores. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, Prng } from "../../../../src/base/index.js";
import { PEER_ROLE, type PeerInfo } from "../../../../src/format/region/index.js";
import { IdSet } from "../../../../src/pd/core/id_set.js";
import {
  BasicCluster,
  balanceSize,
  distinctScore,
  isLowSpace,
  type RegionInfo,
  regionFromMeta,
  regionScore,
  type StoreInfo,
} from "../../../../src/pd/core/index.js";
import { scheduleStats, scheduleStore } from "../../../support/pd/stores.js";
import { testPrng } from "../../../support/seeds.js";

function region(id: number, at: number, storeIds: readonly number[], sizeMiB = 10n): RegionInfo {
  const peers: PeerInfo[] = storeIds.map((storeId) => ({
    id: id * 100 + storeId,
    storeId,
    role: PEER_ROLE.voter,
  }));
  const start = at === 0 ? EMPTY_BYTES : Uint8Array.of(at);
  const known = regionFromMeta({
    id,
    startKey: start,
    endKey: Uint8Array.of(at + 1),
    confVer: 1,
    version: 1,
    peers,
  });
  const stats = { ...known.stats, approximateSizeMiB: sizeMiB };
  return { ...known, stats, leader: peers[0] };
}

test("a set of ids against a model: members, size, samples without repetition", () => {
  const prng = testPrng(7);
  const set = new IdSet();
  const model = new Set<number>();
  for (let round = 0; round < 2000; round++) {
    const id = prng.below(40);
    if (prng.ratio(1, 2)) {
      set.add(id);
      model.add(id);
    } else {
      set.delete(id);
      model.delete(id);
    }
    assert.is(set.size, model.size);
    const sample = set.sample(prng, 10);
    assert.is(new Set(sample).size, sample.length, "no id twice");
    assert.is(sample.length, Math.min(10, model.size));
    assert.ok(sample.every((member) => model.has(member) && set.has(member)));
  }
});

test("counts by role follow reports, evictions and changes of leader", () => {
  const cluster = new BasicCluster();
  const first = region(1, 0, [1, 2, 3]);
  cluster.putRegion(first);
  cluster.putRegion(region(2, 1, [2, 3, 1], 0n));
  assert.equal(cluster.storeLoad(1), {
    leaderCount: 1,
    regionCount: 2,
    learnerCount: 0,
    pendingCount: 0,
    leaderSizeMiB: 10,
    regionSizeMiB: 10,
    balanceSizeMiB: 11,
  });
  const [follower, leader, learner] = first.meta.peers as [PeerInfo, PeerInfo, PeerInfo];
  const peers = [follower, leader, { ...learner, role: PEER_ROLE.learner }];
  const meta = { ...first.meta, peers, confVer: 2 };
  cluster.putRegion({ ...first, meta, leader, pendingPeers: [learner] });
  assert.is(cluster.storeLoad(1).leaderCount, 0);
  assert.is(cluster.storeLoad(2).leaderCount, 2);
  assert.is(cluster.storeLoad(3).learnerCount, 1);
  assert.is(cluster.storeLoad(3).pendingCount, 1);
  const picked = cluster.sampleRegions(3, "learner", new Prng(1n), 5);
  assert.equal(
    picked.map((found) => found.meta.id),
    [1],
  );
  assert.is(cluster.leaderlessCount, 0);
  const whole = region(3, 0, [1]);
  cluster.putRegion({ ...whole, meta: { ...whole.meta, endKey: EMPTY_BYTES, version: 5 } });
  assert.is(cluster.storeLoad(2).regionCount, 0, "both regions were evicted");
  assert.is(cluster.storeLoad(3).pendingCount, 0);
  assert.is(balanceSize(region(4, 0, [1], 0n)), 1);
});

test("the distinct score counts 100 to the power of the levels below the difference", () => {
  const at = (id: number, zone: string, host: string): StoreInfo => scheduleStore(id, { zone, host });
  const labels = ["zone", "host"];
  const others = [at(1, "a", "x"), at(2, "b", "x")];
  assert.is(distinctScore(labels, others, at(3, "c", "x")), 200);
  assert.is(distinctScore(labels, others, at(3, "a", "y")), 101);
  assert.is(distinctScore(labels, others, at(3, "a", "x")), 100);
  assert.is(distinctScore(labels, others, at(3, "A", "X")), 100, "values compare without case");
  assert.is(distinctScore(labels, others, at(1, "a", "x")), 100, "itself does not count");
  assert.is(distinctScore(labels, others, scheduleStore(3, {})), 200, "no label: on its own");
});

test("where labels are missing, the host of an address is the failure domain", () => {
  const at = (id: number, address: string, labels = {}) => {
    const store = scheduleStore(id, labels);
    return { ...store, meta: { ...store.meta, address } };
  };
  const others = [at(1, "a:20160", { zone: "x" }), at(2, "[::1]:20160", { zone: "y" })];
  const scores = (labels: string[]) =>
    ["b:20160", "A:20161", "localhost:20161", ""].map((address) => distinctScore(labels, others, at(3, address)));
  assert.equal(scores([]), [2, 1, 1, 2]);
  assert.equal(scores(["zone"]), [2, 1, 1, 2]);
  assert.is(distinctScore(["zone"], others, at(3, "a:20161", { zone: "z" })), 2, "labels decide");
});

test("region scores grow with size and as the disk fills up", () => {
  const score = (sizeMiB: number, availableGiB: number, delta = 0): number =>
    regionScore(scheduleStats(500, availableGiB), sizeMiB, delta, 0.8);
  assert.ok(score(100, 400) > score(50, 400));
  assert.ok(score(100, 200) > score(100, 400));
  assert.ok(score(100, 90) > 1e8, "below the free minimum the space rules");
  assert.ok(score(100, 400, 10) > score(100, 400));
  assert.is(regionScore(undefined, 100, -30, 0.8), 70);
  assert.is(regionScore(undefined, 10, -30, 0.8), 10, "never below zero");
});

test("low on space: a fifth of the disk, or 1 GiB while there are few regions", () => {
  assert.not.ok(isLowSpace(undefined, 1000, 0.8));
  assert.ok(isLowSpace(scheduleStats(100, 19), 1000, 0.8));
  assert.not.ok(isLowSpace(scheduleStats(100, 21), 1000, 0.8));
  assert.not.ok(isLowSpace(scheduleStats(100, 2), 10, 0.8));
  assert.ok(isLowSpace(scheduleStats(100, 1), 10, 0.8));
});

test.run();
