/** A region with one replica stores no log entries for its writes, and nothing misses them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../../../src/base/index.js";
import { representationCount } from "../../../../../src/engine/index.js";
import { raftLogKey } from "../../../../../src/format/codec/index.js";
import { ConfChangeType } from "../../../../../src/store/raft/index.js";
import type { Peer } from "../../../../../src/store/raftstore/index.js";
import { type ClusterOptions, outcomes, RaftCluster, type TestStore } from "../../../../support/raft/cluster.js";

const LEFT = 100;

async function open(given: ClusterOptions = {}): Promise<[RaftCluster, TestStore]> {
  const cluster = await RaftCluster.open({ stores: 1, ...given });
  return [cluster, await cluster.mustLead()];
}

async function split(cluster: RaftCluster): Promise<void> {
  const parts = [{ splitKey: utf8("m"), newRegionId: LEFT, newPeerIds: [101] }];
  await cluster.mustAdmin(2, () => ({ kind: "split", rightDerive: true, parts }));
  await cluster.mustLead(LEFT);
}

/** Returns the indexes of region 2 that have a record. */
function stored(store: TestStore): number[] {
  const length = (store.peer(2) as Peer).rawNode.lastIndex + 1;
  return Array.from({ length }, (_, index) => index).filter(
    (index) => store.engine.get("raft", raftLogKey(2, BigInt(index))) !== undefined,
  );
}

for (const bytes of [1, 300_000, 5 * MIB]) {
  test(`values of ${bytes} bytes are written once, beside two states, and a crash keeps them`, async () => {
    const [cluster, store] = await open();
    await cluster.mustPut("first", "v");
    await cluster.until("the leader's first entry is deleted", () => stored(store).length === 0);
    const from = store.journal.length;
    const value = "x".repeat(bytes);
    const answers = ["a", "b", "c"].map((key) => cluster.put(store, key, value));
    await cluster.tick(20);
    assert.equal(answers.map(outcomes), ["ok", "ok", "ok"]);
    const batches = store.journal.slice(from);
    assert.ok(batches.reduce((sum, { length }) => sum + length, 0) < 3 * bytes + 300);
    if (bytes === 1) assert.equal(batches.map(representationCount), [5]);
    await cluster.restart(1, 0);
    for (const key of ["a", "b", "c"]) assert.ok((await cluster.mustGet(key)) === value, key);
  });
}

test("entries without a record stay in memory until Raft has them, however full the cache is", async () => {
  const [cluster, store] = await open();
  const { log } = (store.peer(2) as Peer).storage;
  log["reserve"].lend = () => 0;
  await cluster.mustPut("k", "x".repeat(2 * MIB));
  assert.equal([log.misses, log.cachedCount], [0, 0]);
});

test("only entries that have a record are deleted", async () => {
  const [cluster, store] = await open();
  const writeMany = async (): Promise<void> => {
    await cluster.mustPut("z", "v");
    await cluster.until("the log is empty", () => stored(store).length === 0);
    for (let i = 0; i < 30; i++) await cluster.mustPut("z", `${i}`);
  };
  await writeMany();
  await split(cluster);
  await writeMany();
  assert.is(store.live["logGc"].deletedEntries, 2, "the leader's first entry, and the split");
});

test("a start deletes the records that a crash has left before omitted entries", async () => {
  const [cluster, store] = await open();
  store.live["logGc"].close();
  for (const value of ["1", "2"]) await cluster.mustPut("k", value);
  const [left] = stored(store);
  assert.ok(left);
  await cluster.restart(1, 0);
  await cluster.until("the record is deleted", () => !stored(store).includes(left));
});

test("an entry that is not applied in its round gets a record", async () => {
  const [cluster, store] = await open({ options: { maxApplyUnpersistedLogLimit: 1 } });
  await cluster.mustPut("first", "v");
  store.holdWrites = true;
  const value = "x".repeat(300_000);
  for (const key of ["a", "b"]) cluster.put(store, key, value);
  await cluster.settle();
  assert.is(store.get("b"), undefined);
  store.holdWrites = false;
  await cluster.restart(1, 0);
  for (const key of ["a", "b"]) assert.ok((await cluster.mustGet(key)) === value, key);
});

test("a merge that is proposed right behind a write finds the log that it needs", async () => {
  const [cluster, store] = await open();
  await split(cluster);
  const answers = cluster.put(store, "a", "v", LEFT);
  const target = (store.peer(2) as Peer).region;
  const merged = cluster.admin(store, LEFT, { kind: "prepareMerge", target, minIndex: 0 });
  await cluster.until("one region is left", () => [...store.live.allPeers()].length === 1);
  assert.equal([outcomes(answers), outcomes(merged), await cluster.mustGet("a")], ["ok", "ok", "v"]);
});

test("a replica that is added between two writes gets both", async () => {
  const [cluster, store] = await open({ stores: 2, voters: 1 });
  const peer = { id: 12, storeId: 2, role: 1 } as const;
  const changes = [{ type: ConfChangeType.AddLearnerNode, peer }];
  cluster.put(store, "a", "1");
  cluster.admin(store, 2, { kind: "changePeer", changes });
  cluster.put(store, "b", "2");
  await cluster.until("the learner has the second", () => cluster.store(2).get("b") === "2");
  assert.is(cluster.store(2).get("a"), "1");
});

test.run();
