/** A region with one replica needs one synced batch for a write. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import { WriteBatchBuilder } from "../../../../../src/engine/index.js";
import { dataKey } from "../../../../../src/format/codec/index.js";
import { ConfChangeType } from "../../../../../src/store/raft/index.js";
import type { AdminCommand, CommandResult, Peer } from "../../../../../src/store/raftstore/index.js";
import { type ClusterOptions, outcomes, RaftCluster, type TestStore } from "../../../../support/raft/cluster.js";

const SECOND = { id: 12, storeId: 2, role: 0 } as const;
const TOGETHER = "1 of 1 synced";
const APART = "1 of 2 synced";
/** A value that fills a log entry, so that the writes before it wait no longer for company. */
const FULL = "x".repeat(256 * 1024);

function change(type: ConfChangeType): AdminCommand {
  const role = type === ConfChangeType.AddLearnerNode ? 1 : 0;
  return { kind: "changePeer", changes: [{ type, peer: { ...SECOND, role } }] };
}

async function open(given: ClusterOptions = {}): Promise<[RaftCluster, TestStore, Peer]> {
  const cluster = await RaftCluster.open({ stores: 1, ...given });
  const store = await cluster.mustLead();
  // Older entries are deleted in writes of their own, which log/sole_test.ts counts.
  store.live["logGc"].close();
  return [cluster, store, store.peer(2) as Peer];
}

/** Returns the engine writes that a command costs on a store. It must succeed. */
async function costOf(store: TestStore, send: () => CommandResult<unknown>[]): Promise<string> {
  const { syncs, writes } = store;
  const answers = send();
  await store.cluster.settle();
  assert.is(outcomes(answers), "ok");
  return `${store.syncs - syncs} of ${store.writes - writes} synced`;
}

function costOfPut(store: TestStore, key = "k", regionId = 2): Promise<string> {
  return costOf(store, () => store.cluster.put(store, key, "v", regionId));
}

function write(store: TestStore, batch: WriteBatchBuilder, onCommitted = (): void => {}) {
  const answers: CommandResult<unknown>[] = [];
  const header = store.cluster.header(store.peer(2) as Peer);
  const done = (result: CommandResult<unknown>): void => void answers.push(result);
  const command = { header, data: batch.bytes().slice(), frees: false, onCommitted, done };
  store.live.send(2, { kind: "write", command });
  return answers;
}

/** Ends the oldest `count` writes that were held, and lets the store react. */
async function release(store: TestStore, count = store.held.length): Promise<void> {
  for (const done of store.held.splice(0, count)) done();
  await store.cluster.settle();
}

test("a put is one synced write, which a crash keeps; Raft follows without reading the log", async () => {
  const [cluster, store, peer] = await open();
  const { misses } = peer.storage.log;
  assert.is(await costOfPut(store), TOGETHER);
  assert.is(store.get("k"), "v");
  const { applied, committed, lastIndex } = peer.rawNode.status();
  assert.equal([applied, committed, peer.applied], [lastIndex, lastIndex, lastIndex]);
  assert.equal([peer.storage.log.misses, peer.storage.log.cachedCount], [misses, 0]);
  await cluster.restart(1, 0);
  assert.is(await cluster.mustGet("k"), "v");
});

test("a limit of 0 turns it off", async () => {
  const [, store] = await open({ options: { maxApplyUnpersistedLogLimit: 0 } });
  assert.is(await costOfPut(store), APART);
});

test("nobody is told of a write before its batch has ended", async () => {
  const [cluster, store] = await open();
  store.holdWrites = true;
  const batch = new WriteBatchBuilder();
  batch.put("default", dataKey(utf8("k")), utf8("v"));
  let isCommitted = false;
  const answers = write(store, batch, () => {
    isCommitted = true;
  });
  await cluster.tick(2);
  assert.equal([store.held.length, answers, isCommitted], [1, [], false]);
  await release(store);
  assert.is(outcomes(answers), "ok");
});

test("writes that arrive during a log write share the next entry", async () => {
  const [cluster, store, peer] = await open();
  const { lastIndex } = peer.rawNode;
  store.holdWrites = true;
  const answers: CommandResult<unknown>[][] = [];
  for (const value of ["1", "2", "3", "4"]) {
    answers.push(cluster.put(store, "k", value));
    await cluster.tick(1);
  }
  assert.equal([peer.rawNode.lastIndex, answers.flat()], [lastIndex + 1, []]);
  store.holdWrites = false;
  await release(store);
  assert.equal([answers.map(outcomes), store.get("k")], [["ok", "ok", "ok", "ok"], "4"]);
  assert.is(peer.rawNode.lastIndex, lastIndex + 2);
});

test("with a second replica no write waits for a log write of unknown length", async () => {
  const [cluster, store, peer] = await open({ stores: 2, voters: 2 });
  const { lastIndex } = peer.rawNode;
  store.holdWrites = true;
  for (const value of ["1", "2", "3"]) {
    cluster.put(store, "k", value);
    await cluster.settle();
  }
  assert.is(peer.rawNode.lastIndex, lastIndex + 3);
});

test("no more entries than the limit are ahead", async () => {
  const [cluster, store, peer] = await open({ options: { maxApplyUnpersistedLogLimit: 2 } });
  store.holdWrites = true;
  const answers: CommandResult<unknown>[][] = [];
  for (const value of ["1", "2", "3", "4"]) {
    answers.push(cluster.put(store, "k", value + FULL));
    await cluster.settle();
  }
  const { committed, lastIndex } = peer.rawNode;
  assert.equal([peer.ready.lastApplyingIndex, lastIndex], [committed + 2, committed + 3]);
  store.holdWrites = false;
  await release(store);
  assert.equal(answers.map(outcomes), ["ok", "ok", "ok", "ok"]);
  assert.ok(store.get("k") === `4${FULL}`, "the last value is stored whole");
});

for (const cf of ["default", "lock"] as const) {
  test(`a range delete in CF ${cf} waits for its log write`, async () => {
    const [, store] = await open();
    const batch = new WriteBatchBuilder();
    batch.put(cf, dataKey(utf8("a")), utf8("v"));
    batch.delete(cf, dataKey(utf8("b")));
    batch.deleteRange(cf, dataKey(utf8("c")), dataKey(utf8("d")));
    assert.is(await costOf(store, () => write(store, batch)), APART);
  });
}

test("writes behind an admin command wait for its commit, but not for a pause in the load", async () => {
  const [cluster, store, peer] = await open();
  await cluster.mustPut("k", "1");
  store.holdWrites = true;
  const compact = { kind: "compactLog", index: peer.applied - 1, term: peer.rawNode.term } as const;
  cluster.admin(store, 2, compact);
  await cluster.settle();
  const answers = cluster.put(store, "k", "2");
  cluster.put(store, "other", FULL);
  await cluster.settle();
  assert.is(peer.ready.lastApplyingIndex, peer.rawNode.lastIndex - 2);
  await release(store, 1);
  assert.is(peer.rawNode.committed, peer.rawNode.lastIndex - 1);
  assert.equal([peer.ready.lastApplyingIndex, answers], [peer.rawNode.lastIndex, []]);
  store.holdWrites = false;
  await release(store);
  assert.equal([outcomes(answers), store.get("k")], ["ok", "2"]);
});

test("nothing is applied ahead behind a change of members that is committed but not applied", async () => {
  const [cluster, store, peer] = await open({ stores: 2, voters: 1 });
  store.holdWrites = true;
  cluster.admin(store, 2, change(ConfChangeType.AddLearnerNode));
  await cluster.settle();
  await release(store, 1);
  assert.equal([peer.ready.confChangeIndex, peer.region.peers.length], [peer.applied + 1, 1]);
  const answers = cluster.put(store, "k", "v");
  await cluster.settle();
  assert.is(peer.ready.lastApplyingIndex, peer.rawNode.lastIndex - 1);
  store.holdWrites = false;
  await release(store);
  await cluster.until("the new replica has the write", () => cluster.store(2).get("k") === "v");
  assert.is(outcomes(answers), "ok");
});

test("it ends when a learner joins, and begins again when the last other replica leaves", async () => {
  const [cluster, store] = await open({ stores: 2, voters: 1 });
  assert.is(await costOfPut(store, "a"), TOGETHER);
  await cluster.mustAdmin(2, () => change(ConfChangeType.AddLearnerNode));
  await cluster.until("the learner has its data", () => cluster.store(2).get("a") === "v");
  assert.is(await costOfPut(store, "b"), APART);
  await cluster.mustAdmin(2, () => change(ConfChangeType.AddNode));
  assert.is(await costOfPut(store, "c"), APART);
  await cluster.mustAdmin(2, () => change(ConfChangeType.RemoveNode));
  assert.is(await costOfPut(store, "d"), TOGETHER);
});

test("the regions of a split share one batch, and a write behind the split is refused", async () => {
  const [cluster, store] = await open();
  const parts = [{ splitKey: utf8("m"), newRegionId: 100, newPeerIds: [101] }];
  const before = cluster.put(store, "a", "1");
  cluster.admin(store, 2, { kind: "split", rightDerive: true, parts });
  const behind = cluster.put(store, "a", "2");
  await cluster.mustLead(100);
  assert.equal([outcomes(before), outcomes(behind), store.get("a")], ["ok", "epochNotMatch", "1"]);
  const both = (): CommandResult<unknown>[] => {
    cluster.put(store, "z", "v", 2);
    return cluster.put(store, "b", "v", 100);
  };
  assert.is(await costOf(store, both), TOGETHER);
  assert.equal([store.get("b"), store.get("z")], ["v", "v"]);
});

test.run();
