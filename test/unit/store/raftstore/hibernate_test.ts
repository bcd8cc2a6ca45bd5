/** Idle regions stop their ticks and heartbeats, and wake for everything that concerns them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ConfChangeType } from "../../../../src/store/raft/index.js";
import type { Peer } from "../../../../src/store/raftstore/index.js";
import { type ClusterOptions, outcomes, RaftCluster } from "../../../support/raft/cluster.js";

const peerOn = (cluster: RaftCluster, id: number) => cluster.store(id).peer(2) as Peer;
const hibernated = (cluster: RaftCluster) =>
  cluster.stores.filter((store) => store.peer(2)?.isHibernating).map(({ id }) => id);
const fallAsleep = (cluster: RaftCluster) =>
  cluster.until("all sleep", () => hibernated(cluster).length === cluster.stores.length);

/** A cluster whose region is led by store 1. */
async function led(given: ClusterOptions = {}): Promise<RaftCluster> {
  const options = { hibernateRegions: true, storeLivenessTimeoutMs: 5000, ...given.options };
  const cluster = await RaftCluster.open({ ...given, options });
  await cluster.mustTransfer(2, 1);
  await cluster.mustPut("k", "v");
  return cluster;
}

/** The same, asleep for longer than a lease lasts. */
async function asleep(given: ClusterOptions = {}): Promise<RaftCluster> {
  const cluster = await led(given);
  await fallAsleep(cluster);
  await cluster.tick(30);
  return cluster;
}

test("sleeping peers get no ticks, and their stores send only beats", async () => {
  const cluster = await asleep();
  const ticks = () => [1, 2, 3].map((id) => peerOn(cluster, id).time.ticks);
  const before = ticks();
  const sent: string[] = [];
  cluster.filter = (_from, _to, { extra }) => sent.push(extra) > 0;
  await cluster.tick(50);
  assert.equal(sent, Array(6 * 50).fill("beat"));
  assert.equal(ticks(), before);
  assert.is(peerOn(cluster, 1).canReadLocally(), false, "the lease has ended");
  assert.is(peerOn(cluster, 1).silentMs(12), 0, "no follower counts as down");
});

for (const stores of [1, 3]) {
  test(`writes and reads are answered without a tick, on ${stores} stores`, async () => {
    const cluster = await asleep({ stores });
    const { term } = peerOn(cluster, 1);
    for (const ask of [
      () => cluster.put(cluster.store(1), "k", "w"),
      () => cluster.read(cluster.store(1), 2, false),
      () => cluster.read(cluster.store(stores)),
    ]) {
      const answers = ask();
      await cluster.settle();
      assert.is(outcomes(answers), "ok");
      assert.equal(hibernated(cluster), []);
      await fallAsleep(cluster);
      await cluster.tick(30);
    }
    assert.is(peerOn(cluster, 1).term, term);
  });
}

test("a sleeping region changes its members and its leader at once", async () => {
  const cluster = await asleep();
  cluster.admin(cluster.store(1), 2, { kind: "transferLeader", peer: peerOn(cluster, 2).self });
  await cluster.settle();
  assert.ok(peerOn(cluster, 2).isLeader);
  await fallAsleep(cluster);
  await cluster.tick(100);
  const changes = [{ type: ConfChangeType.RemoveNode, peer: peerOn(cluster, 3).self }];
  const answers = cluster.admin(cluster.store(2), 2, { kind: "changePeer", changes });
  await cluster.settle();
  assert.is(outcomes(answers), "ok");
  await cluster.until("the peer is gone", () => cluster.store(3).peer(2) === undefined);
});

test("reads under the lease keep a leader awake", async () => {
  const cluster = await led();
  for (let i = 0; i < 10; i++) {
    peerOn(cluster, 1).onRead(1, 1);
    await cluster.tick(10);
    assert.equal(hibernated(cluster), []);
  }
});

test("a leader sleeps although its store has the log confirm it at intervals", async () => {
  const cluster = await led();
  for (let i = 0; i < 10 && hibernated(cluster).length === 0; i++) {
    cluster.read(cluster.store(1), 2, false);
    await cluster.tick(7);
  }
  assert.equal(hibernated(cluster), [1, 2, 3]);
});

test("a region stays awake while a follower is away, so that PD hears of it", async () => {
  const cluster = await asleep();
  cluster.partition([1, 2], [3]);
  await cluster.tick(100);
  assert.equal(hibernated(cluster), []);
  assert.ok(peerOn(cluster, 1).silentMs(13) > 90_000);
  cluster.heal();
  await fallAsleep(cluster);
});

test("a store that does not know hibernation keeps the leader awake and leading", async () => {
  const cluster = await led();
  const { term } = peerOn(cluster, 1);
  cluster.filter = (_from, to, { extra }) => to !== 3 || extra === "none";
  for (let i = 0; i < 100; i++) {
    await cluster.tick();
    assert.ok(peerOn(cluster, 1).canReadLocally(), `tick ${i}`);
  }
  assert.is(peerOn(cluster, 1).term, term);
});

test("the leader asks again at intervals, and all sleep on", async () => {
  const cluster = await asleep({ options: { peerStaleStateCheckIntervalMs: 20_000 } });
  let requests = 0;
  cluster.filter = (_from, to, { extra }) => {
    if (to === 2 && extra === "hibernateRequest") requests++;
    return true;
  };
  for (let i = 0; i < 110; i++) {
    await cluster.tick();
    assert.equal(hibernated(cluster), [1, 2, 3], `tick ${i}`);
  }
  assert.is(requests, 5);
});

test("the log is compacted before the region sleeps", async () => {
  const cluster = await led({ options: { raftLogGcTickIntervalMs: 5_000 } });
  for (let i = 0; i < 10; i++) await cluster.mustPut("k", `${i}`);
  await fallAsleep(cluster);
  const { firstIndex, lastIndex } = peerOn(cluster, 3).rawNode.status();
  assert.ok(lastIndex - firstIndex < 3, `${firstIndex} to ${lastIndex}`);
});

test("switched off, nobody sleeps", async () => {
  const cluster = await led({ options: { hibernateRegions: false } });
  await cluster.tick(100);
  assert.equal(hibernated(cluster), []);
});

test.run();
