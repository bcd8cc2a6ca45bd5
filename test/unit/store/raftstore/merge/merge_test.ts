/** A region is merged into its neighbour, on three stores: with lagging replicas, and restarts. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../../src/base/index.js";
import type { Region } from "../../../../../src/format/region/index.js";
import { MessageType } from "../../../../../src/store/raft/index.js";
import { type AdminCommand, type Peer, regionMeta } from "../../../../../src/store/raftstore/index.js";
import { outcomes, RaftCluster } from "../../../../support/raft/cluster.js";

/** Region 2 has the keys from "m" on, region 100 those before. */
const [LEFT, RIGHT] = [100, 2];

/** Opens a cluster with two regions, both led by store 1, and a few keys in each. */
async function twoRegions(options = {}): Promise<RaftCluster> {
  const cluster = await RaftCluster.open(options);
  const part = { splitKey: utf8("m"), newRegionId: LEFT, newPeerIds: [101, 102, 103] };
  await cluster.mustAdmin(RIGHT, () => ({ kind: "split", parts: [part], rightDerive: true }));
  await cluster.mustTransfer(LEFT, 1);
  await cluster.mustTransfer(RIGHT, 1);
  for (const key of ["a", "b", "x", "y"]) await cluster.mustPut(key, key);
  await cluster.tick(2);
  return cluster;
}

function merge(cluster: RaftCluster, into: number): (peer: Peer) => AdminCommand {
  return () => {
    const target = cluster.leaderOf(into)?.peer(into)?.region as Region;
    return { kind: "prepareMerge", target, minIndex: 0 };
  };
}

function show(region: Region | undefined): string {
  if (region === undefined) return "none";
  const { confVer, endKey, startKey, version } = region;
  return `[${utf8Decode(startKey)},${utf8Decode(endKey)}) ${confVer}/${version}`;
}

/** Waits until all stores have one region with everything. */
async function mustBeMerged(cluster: RaftCluster, into: number): Promise<void> {
  await cluster.until("every store has one region", () =>
    cluster.stores.every(({ store }) => [...(store?.allPeers() ?? [])].length === 1),
  );
  for (const store of cluster.stores) {
    assert.ok(show(store.peer(into)?.region).startsWith("[,) "), show(store.peer(into)?.region));
  }
}

for (const [from, into, side] of [
  [LEFT, RIGHT, "right"],
  [RIGHT, LEFT, "left"],
] as const) {
  test(`a region is merged into its ${side} neighbour; data and epochs are right`, async () => {
    const cluster = await twoRegions();
    const versions = [from, into].map((id) => cluster.store(1).peer(id)?.region.version as number);
    await cluster.mustAdmin(from, merge(cluster, into));
    await mustBeMerged(cluster, into);
    const leader = await cluster.mustLead(into);
    // PrepareMerge raises the source's version, the merge goes above both.
    const version = Math.max((versions[0] as number) + 1, versions[1] as number) + 1;
    assert.is(leader.peer(into)?.region.version, version);
    for (const key of ["a", "b", "x", "y"]) assert.is(await cluster.mustGet(key), key);
    for (const key of ["a", "x"]) await cluster.mustPut(key, "new");
    await cluster.tick(2);
    for (const store of cluster.stores) assert.is(store.get("a"), "new");
    cluster.shutdown();
  });
}

test("a source replica that lags gets the rest of its log from the target", async () => {
  const cluster = await twoRegions();
  const lagging = cluster.store(3);
  // Store 3 hears nothing of the source from here on; what it lacks comes with CommitMerge.
  cluster.filter = (_, to, { regionId }) => to !== 3 || regionId !== LEFT;
  await cluster.mustPut("a", "late");
  assert.is(lagging.get("a"), "a");
  await cluster.mustAdmin(LEFT, merge(cluster, RIGHT));
  await mustBeMerged(cluster, RIGHT);
  assert.is(lagging.get("a"), "late");
  cluster.shutdown();
});

/** Proposes a merge of LEFT into RIGHT that stays prepared, because RIGHT can commit nothing. */
async function prepared(): Promise<RaftCluster> {
  const cluster = await twoRegions();
  cluster.filter = (_, __, { regionId }) => regionId !== RIGHT;
  await cluster.mustAdmin(LEFT, merge(cluster, RIGHT));
  return cluster;
}

test("while a merge is prepared the source refuses everything", async () => {
  const cluster = await prepared();
  const store = cluster.store(1);
  assert.is(store.peer(LEFT)?.isLeader, true);
  assert.is(store.peer(LEFT)?.canReadLocally(), false);
  const { region_state } = regionMeta(store.peer(LEFT) as Peer) as {
    region_state: { merge_state: unknown };
  };
  const commit = store.peer(LEFT)?.applied as number;
  assert.equal(region_state.merge_state, { min_index: commit, commit, region_id: RIGHT });
  const split = { splitKey: utf8("c"), newRegionId: 200, newPeerIds: [201, 202, 203] };
  const answers = [
    cluster.put(store, "a", "2", LEFT),
    cluster.read(store, LEFT, false),
    cluster.read(cluster.store(2), LEFT),
    cluster.admin(store, LEFT, { kind: "split", parts: [split], rightDerive: true }),
    cluster.admin(store, LEFT, { kind: "changePeer", changes: [] }),
  ];
  await cluster.tick(2);
  assert.equal(answers.map(outcomes), [
    "proposalInMergingMode",
    "readIndexNotReady",
    "readIndexNotReady",
    "proposalInMergingMode",
    "proposalInMergingMode",
  ]);
  cluster.heal();
  await mustBeMerged(cluster, RIGHT);
  assert.is(await cluster.mustGet("a"), "a");
  cluster.shutdown();
});

test("a merge is rolled back when its target has changed, and the source serves again", async () => {
  const cluster = await twoRegions();
  await cluster.mustTransfer(RIGHT, 2);
  // Only the source's peer beside the target's leader can propose CommitMerge; it hears nothing.
  cluster.filter = (_, to, { regionId }) => regionId !== LEFT || to !== 2;
  await cluster.mustAdmin(LEFT, merge(cluster, RIGHT));
  const part = { splitKey: utf8("t"), newRegionId: 300, newPeerIds: [301, 302, 303] };
  await cluster.mustAdmin(RIGHT, () => ({ kind: "split", parts: [part], rightDerive: true }));
  cluster.heal();
  await cluster.until("the source serves", () => cluster.leaderOf(LEFT) !== undefined);
  for (const store of cluster.stores) {
    assert.is(show(store.peer(LEFT)?.region).slice(0, 4), "[,m)");
  }
  await cluster.mustPut("a", "2");
  // The next attempt succeeds.
  await cluster.mustTransfer(300, 1);
  await cluster.tick(2);
  await cluster.mustAdmin(LEFT, merge(cluster, 300));
  await cluster.until("merged", () => cluster.stores.every((store) => !store.peer(LEFT)));
  assert.is(await cluster.mustGet("a"), "2");
  cluster.shutdown();
});

test("a store that loses power after any write finishes the merge when it is back", async () => {
  let crashes = 0;
  for (let writes = 1; writes <= 16; writes++) {
    const cluster = await twoRegions({ seed: writes });
    const store = cluster.store(2);
    const from = store.journal.length;
    cluster.onWritten = (at, number) => {
      if (at !== store || number !== from + writes) return;
      crashes++;
      // Of the writes that were not synced all survive, or none.
      store.crash(writes % 2 === 0 ? 0 : undefined);
    };
    await cluster.mustAdmin(LEFT, merge(cluster, RIGHT));
    for (const key of ["a", "x"]) await cluster.mustPut(key, "new");
    if (store.store === undefined) {
      store.open();
      store.start();
    }
    await mustBeMerged(cluster, RIGHT);
    await cluster.until("the data is there", () => store.get("a") === "new");
    assert.is(store.get("b"), "b", `crash after write ${writes}`);
    cluster.shutdown();
  }
  assert.ok(crashes >= 8, `${crashes} crashes`);
});

test("all stores lose power while the merge is prepared, and finish it", async () => {
  const cluster = await prepared();
  for (const store of cluster.stores) store.crash(0);
  cluster.heal();
  for (const store of cluster.stores) {
    store.open();
    store.start();
  }
  await mustBeMerged(cluster, RIGHT);
  for (const key of ["a", "b", "x", "y"]) assert.is(await cluster.mustGet(key), key);
  cluster.shutdown();
});

async function compact(cluster: RaftCluster, regionId: number): Promise<void> {
  await cluster.mustAdmin(regionId, ({ applied, rawNode }) => {
    return { kind: "compactLog", index: applied, term: rawNode.termAt(applied) as number };
  });
}

for (const heard of ["nothing", "the source's PrepareMerge"]) {
  test(`a snapshot from after the merge replaces the source; its store heard ${heard}`, async () => {
    const cluster = await twoRegions();
    const blocked = heard === "nothing" ? [LEFT, RIGHT] : [RIGHT];
    cluster.filter = (from, to, { regionId }) => (from !== 3 && to !== 3) || !blocked.includes(regionId);
    await cluster.mustAdmin(LEFT, merge(cluster, RIGHT));
    await cluster.until("merged on two stores", () => [1, 2].every((id) => cluster.store(id).peer(LEFT) === undefined));
    for (const key of ["a", "z"]) await cluster.mustPut(key, "new");
    await compact(cluster, RIGHT);
    assert.ok(cluster.store(3).peer(LEFT));
    cluster.heal();
    await mustBeMerged(cluster, RIGHT);
    await cluster.until("the data is there", () => cluster.store(3).get("a") === "new");
    await cluster.restart(3);
    assert.is(cluster.store(3).peer(LEFT), undefined);
    assert.is(cluster.store(3).get("a"), "new");
    cluster.shutdown();
  });
}

test("a learner that heard nothing learns from other stores that it was merged", async () => {
  const cluster = await twoRegions({ stores: 4, voters: 3 });
  for (const [regionId, id] of [
    [LEFT, 104],
    [RIGHT, 14],
  ] as const) {
    const peer = { id, storeId: 4, role: 1 } as const;
    await cluster.mustAdmin(regionId, () => ({ kind: "changePeer", changes: [{ type: 2, peer }] }));
  }
  const learner = cluster.store(4);
  await cluster.until("the learner has all", () => learner.get("a") === "a");
  await cluster.until("and the other region", () => learner.get("x") === "x");
  cluster.partition([1, 2, 3], [4]);
  await cluster.mustAdmin(LEFT, merge(cluster, RIGHT));
  await cluster.until("merged without it", () => cluster.store(1).peer(LEFT) === undefined);
  await cluster.mustPut("a", "new");
  await compact(cluster, RIGHT);
  cluster.heal();
  await mustBeMerged(cluster, RIGHT);
  await cluster.until("the learner has the new data", () => learner.get("a") === "new");
  cluster.shutdown();
});

const SOON_STALE = {
  peerStaleStateCheckIntervalMs: 20_000,
  abnormalLeaderMissingDurationMs: 40_000,
  maxLeaderMissingDurationMs: 60_000,
};

test("a learner that has missed its removal is destroyed, although its region is merged and PD lacks it", async () => {
  const cluster = await twoRegions({ stores: 4, voters: 3, options: SOON_STALE });
  const peer = { id: 104, storeId: 4, role: 1 } as const;
  await cluster.mustAdmin(LEFT, () => ({ kind: "changePeer", changes: [{ type: 2, peer }] }));
  const learner = cluster.store(4);
  await cluster.until("the learner has all", () => learner.get("a") === "a");
  cluster.partition([1, 2, 3], [4]);
  await cluster.mustAdmin(LEFT, () => ({ kind: "changePeer", changes: [{ type: 1, peer }] }));
  await cluster.mustAdmin(LEFT, merge(cluster, RIGHT));
  await cluster.until("merged without it", () => cluster.store(1).peer(LEFT) === undefined);
  cluster.heal();
  await cluster.until("its data is deleted", () => learner.get("a") === undefined, 200);
  assert.is(learner.peer(LEFT), undefined);
  cluster.shutdown();
});

for (const [name, role, type] of [
  ["learner", 1, 2],
  ["voter", 0, 0],
] as const) {
  test(`a ${name} without data that has missed its removal and a merge is destroyed`, async () => {
    const cluster = await twoRegions({ stores: 4, voters: 3, options: SOON_STALE });
    cluster.filter = (_, to, { message }) => to !== 4 || message?.type === MessageType.Heartbeat;
    const peer = { id: 104, storeId: 4, role };
    await cluster.mustAdmin(LEFT, () => ({ kind: "changePeer", changes: [{ type, peer }] }));
    const empty = () => cluster.store(4).peer(LEFT);
    await cluster.until("it is created", () => empty() !== undefined);
    cluster.partition([1, 2, 3], [4]);
    await cluster.mustAdmin(LEFT, () => ({ kind: "changePeer", changes: [{ type: 1, peer }] }));
    await cluster.mustAdmin(LEFT, merge(cluster, RIGHT));
    await cluster.until("merged without it", () => cluster.store(1).peer(LEFT) === undefined);
    assert.is(empty()?.storage.isInitialized, false);
    cluster.heal();
    await cluster.until("it is destroyed", () => empty() === undefined, 200);
    cluster.shutdown();
  });
}

/** The region between LEFT and RIGHT. */
const MIDDLE = 300;

/** Merges LEFT into MIDDLE, while store 3 has not heard of the split that makes MIDDLE. */
async function mergedWithoutSplit() {
  const cluster = await twoRegions();
  cluster.filter = (_, to, { regionId }) => to !== 3 || regionId === LEFT;
  const part = { splitKey: utf8("t"), newRegionId: MIDDLE, newPeerIds: [301, 302, 303] };
  await cluster.mustAdmin(RIGHT, () => ({ kind: "split", parts: [part], rightDerive: true }));
  await cluster.mustTransfer(MIDDLE, 1);
  await cluster.mustAdmin(LEFT, merge(cluster, MIDDLE));
  return cluster;
}

test("a store on which the target does not exist yet merges when its split is applied", async () => {
  const cluster = await mergedWithoutSplit();
  const [late, middle] = [cluster.store(3), MIDDLE];
  await cluster.until("merged on two stores", () => [1, 2].every((id) => cluster.store(id).peer(LEFT) === undefined));
  await cluster.tick(10);
  assert.ok(late.peer(LEFT)?.merge.prepared, "it waits for its target");
  cluster.heal();
  await cluster.until("merged", () => late.peer(LEFT) === undefined && late.peer(middle) !== undefined);
  assert.is(show(late.peer(middle)?.region).slice(0, 4), "[,t)");
  for (const key of ["a", "x"]) await cluster.mustPut(key, "new");
  await cluster.until("the data is there", () => late.get("a") === "new");
  cluster.shutdown();
});

test("a source that made way for its target is not asked for when the split comes after all", async () => {
  const cluster = await mergedWithoutSplit();
  const [late, middle] = [cluster.store(3), MIDDLE];
  // Store 3 hears of the target, but not of the split that creates it.
  cluster.filter = (_, to, { regionId }) => to !== 3 || regionId !== RIGHT;
  await cluster.until("the source makes way", () => late.peer(LEFT) === undefined, 200);
  cluster.heal();
  await cluster.until("merged", () => show(late.peer(middle)?.region).startsWith("[,t)"));
  for (const key of ["a", "x"]) await cluster.mustPut(key, "new");
  await cluster.until("the data is there", () => late.get("a") === "new");
  assert.is(late.get("b"), "b");
  cluster.shutdown();
});

test("a store whose target was removed after the merge destroys what is left of the source", async () => {
  const cluster = await twoRegions();
  cluster.partition([1, 2], [3]);
  await cluster.mustAdmin(LEFT, merge(cluster, RIGHT));
  await cluster.until("merged on two stores", () => cluster.store(1).peer(LEFT) === undefined);
  // Store 3 is silent for long enough to be replaced.
  await cluster.tick(60);
  const peer = { id: 13, storeId: 3, role: 0 } as const;
  await cluster.mustAdmin(RIGHT, () => ({ kind: "changePeer", changes: [{ type: 1, peer }] }));
  cluster.heal();
  const late = cluster.store(3);
  await cluster.until("nothing is left", () => [...late.live.allPeers()].length === 0, 200);
  await cluster.until("the data is deleted", () => late.get("a") === undefined);
  cluster.shutdown();
});

test("a snapshot from after a rollback ends the merge on a store that missed it", async () => {
  const cluster = await twoRegions();
  await cluster.mustTransfer(RIGHT, 2);
  cluster.filter = (_, to, { regionId }) => regionId !== LEFT || to !== 2;
  await cluster.mustAdmin(LEFT, merge(cluster, RIGHT));
  await cluster.until("store 3 prepares it", () => !!cluster.store(3).peer(LEFT)?.merge.prepared);
  cluster.filter = (_, to, { regionId }) => regionId !== LEFT || to !== 3;
  const part = { splitKey: utf8("t"), newRegionId: 300, newPeerIds: [301, 302, 303] };
  await cluster.mustAdmin(RIGHT, () => ({ kind: "split", parts: [part], rightDerive: true }));
  await cluster.until("it is rolled back", () => cluster.leaderOf(LEFT) !== undefined);
  await cluster.mustPut("a", "2");
  await compact(cluster, LEFT);
  cluster.heal();
  const late = cluster.store(3);
  await cluster.until("store 3 has the data", () => late.get("a") === "2");
  assert.is(late.peer(LEFT)?.isMerging, false);
  cluster.shutdown();
});

test("a snapshot replaces regions that were merged one after the other", async () => {
  const cluster = await twoRegions();
  const part = { splitKey: utf8("t"), newRegionId: 300, newPeerIds: [301, 302, 303] };
  await cluster.mustAdmin(RIGHT, () => ({ kind: "split", parts: [part], rightDerive: true }));
  await cluster.mustTransfer(RIGHT, 1);
  await cluster.mustTransfer(300, 1);
  await cluster.tick(2);
  const late = cluster.store(3);
  // Store 3 gets CommitMerge, without which region 300 could not be merged in turn, but never learns
  // that it is committed.
  const committed = late.peer(300)?.rawNode.committed as number;
  cluster.filter = (_, to, { message, regionId }) =>
    to !== 3 || (regionId === 300 && (message?.commit ?? 0) <= committed);
  for (const [from, into] of [
    [LEFT, 300],
    [300, RIGHT],
  ] as const) {
    await cluster.mustAdmin(from, merge(cluster, into));
    await cluster.until("merged on two stores", () => [1, 2].every((id) => cluster.store(id).peer(from) === undefined));
  }
  await cluster.mustPut("a", "new");
  await compact(cluster, RIGHT);
  assert.is(late.live.delegates().length, 3);
  cluster.heal();
  await mustBeMerged(cluster, RIGHT);
  await cluster.until("the data is there", () => late.get("a") === "new");
  cluster.shutdown();
});

test("sizes add up, and both regions write what storage keeps in memory", async () => {
  const cluster = await twoRegions();
  const leader = cluster.store(1);
  const keysOf = (id: number): number => leader.peer(id)?.split.counted.keys as number;
  const before = keysOf(LEFT) + keysOf(RIGHT);
  assert.ok(before >= 4);
  const asked: number[] = [];
  leader.live.beforeHandover(({ regionId }) => {
    asked.push(regionId);
    return undefined;
  });
  await cluster.mustAdmin(LEFT, merge(cluster, RIGHT));
  await mustBeMerged(cluster, RIGHT);
  assert.is(keysOf(RIGHT), before);
  assert.is(asked[0], LEFT);
  assert.ok(asked.includes(RIGHT));
  cluster.shutdown();
});

test("a merge is refused unless the target is a neighbour on the same stores, as PD knows it", async () => {
  const cluster = await twoRegions();
  const part = { splitKey: utf8("t"), newRegionId: 300, newPeerIds: [301, 302, 303] };
  await cluster.mustAdmin(RIGHT, () => ({ kind: "split", parts: [part], rightDerive: true }));
  await cluster.mustTransfer(RIGHT, 1);
  const store = cluster.store(1);
  const middle = store.peer(300)?.region as Region;
  const attempt = async (target: Region): Promise<string> => {
    const answers = cluster.admin(store, LEFT, { kind: "prepareMerge", target, minIndex: 0 });
    await cluster.settle();
    const [answer] = answers;
    return answer === undefined || answer.ok ? "ok" : answer.error.message;
  };
  assert.match(await attempt({ ...middle, id: 999 }), /doesn't exist/);
  assert.match(await attempt({ ...middle, version: middle.version - 1 }), /not matched/);
  assert.match(await attempt(store.peer(RIGHT)?.region as Region), /not sibling/);
  const peer = { id: 303, storeId: 3, role: 0 } as const;
  await cluster.mustAdmin(300, () => ({ kind: "changePeer", changes: [{ type: 1, peer }] }));
  assert.match(await attempt(store.peer(300)?.region as Region), /peers .* don't match/);
  cluster.shutdown();
});

test.run();
