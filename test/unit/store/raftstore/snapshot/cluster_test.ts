/**
 * Snapshots between stores with all of raftstore: who lags behind a compacted log, or is new, gets
 * the region's data, whatever happens meanwhile.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import { beforeSnapshotKey, regionStateKey, snapshotRaftStateKey } from "../../../../../src/format/codec/index.js";
import type { Peer } from "../../../../../src/store/raftstore/index.js";
import { encodeRegionLocalState, PEER_STATE } from "../../../../../src/store/raftstore/types/local_state.js";
import { peerOn, REGION_ID } from "../../../../support/raft/cluster.js";
import { SnapshotCluster } from "../../../../support/raft/snapshot_cluster.js";

const LEARNER = 1;

/** Held streams begin, and stay where they are. */
async function underWay(cluster: SnapshotCluster): Promise<void> {
  const isSending = (): boolean => cluster.store(1).live.snapshots.stats().sendingCount === 1;
  await cluster.stepUntil("the stream is under way", isSending);
  await cluster.pass(30);
}

/** Three voters, the third without what was written since, and no log that has it. */
async function lagging(count = 600): Promise<SnapshotCluster> {
  const cluster = await SnapshotCluster.start(4, 3);
  await cluster.fill("a", 100, "first");
  await cluster.caughtUp(cluster.store(3));
  cluster.isLost = ({ toPeer, fromPeer }) => toPeer.storeId === 3 || fromPeer.storeId === 3;
  await cluster.fill("b", count, "x".repeat(500));
  await cluster.fill("a", 100, "second");
  await cluster.compact();
  assert.is(cluster.store(3).get("a00000"), "first 0");
  return cluster;
}

function goodStreams(cluster: SnapshotCluster): number {
  return cluster.streams.filter((line) => line.endsWith(" good")).length;
}

/** Nothing is left over on any store: no handle, no file, no state of applying. */
async function mustBeClean(cluster: SnapshotCluster): Promise<void> {
  await cluster.stepUntil(
    "nothing is left over",
    () =>
      cluster.stores.every(({ engine, snapDisk, store }) => {
        const { sendingCount, receivingCount, applyingCount } = store?.snapshots.stats() ?? {
          sendingCount: 0,
          receivingCount: 0,
          applyingCount: 0,
        };
        const busy = sendingCount + receivingCount + applyingCount;
        return busy === 0 && engine.stats().snapshotsOpen === 0 && snapDisk.files.size === 0;
      }),
    120_000,
  );
  for (const store of cluster.stores) assert.equal(store.fatal, [], `store ${store.id}`);
}

test("a follower behind a compacted log catches up by a snapshot", async () => {
  const cluster = await lagging();
  cluster.heal();
  await cluster.caughtUp(cluster.store(3));
  assert.is(goodStreams(cluster), 1, cluster.show());
  const store = cluster.store(3);
  assert.is(store.get("a00000"), "second 0");
  assert.is(store.stateOnDisk(), PEER_STATE.Normal);
  assert.is(store.engine.get("raft", snapshotRaftStateKey(REGION_ID)), undefined);
  await cluster.write({ after: "it follows" });
  await cluster.caughtUp(store);
  await mustBeClean(cluster);
  store.crash(0);
  store.open();
  store.start();
  await cluster.caughtUp(store);
});

test("a learner gets its data by a snapshot, then votes", async () => {
  const cluster = await SnapshotCluster.start(4, 3);
  await cluster.fill("a", 300, "v".repeat(200));
  const store = cluster.store(4);
  const learner = { ...peerOn(4), role: 1 as const };
  const change = { type: 2 as const, peer: learner };
  assert.is(await cluster.propose({ kind: "changePeer", changes: [change] }), undefined);
  await cluster.caughtUp(store);
  assert.is(store.peer()?.self.role, LEARNER);
  assert.ok(goodStreams(cluster) >= 1);
  const promote = { type: 0 as const, peer: peerOn(4) };
  assert.is(await cluster.propose({ kind: "changePeer", changes: [promote] }), undefined);
  await cluster.write({ after: "promoted" });
  await cluster.caughtUp(store);
  assert.is(store.peer()?.self.role, 0);
  await cluster.lead(4);
  await mustBeClean(cluster);
});

test("a stream that is cut anywhere is sent again", async () => {
  for (let cutAt = 0; cutAt < 4; cutAt++) {
    const cluster = await lagging();
    let cuts = 0;
    cluster.onChunk = ({ chunk }) => (chunk === cutAt && cuts++ < 2 ? "cut" : "go");
    cluster.heal();
    await cluster.caughtUp(cluster.store(3));
    assert.is(cuts >= 2, true, `cut at ${cutAt}`);
    assert.ok(cluster.streams.length >= 3, cluster.show());
    assert.is(goodStreams(cluster), 1);
    await mustBeClean(cluster);
  }
});

test("a receiver that is busy is asked again", async () => {
  const cluster = await lagging();
  const sinks = [50, 51].map((index) => ({ index }));
  const store = cluster.store(3);
  const { receive } = store.live.snapshots;
  let refusals = 0;
  store.live.snapshots.receive = (message) =>
    refusals++ < sinks.length ? "too many" : receive.call(store.live.snapshots, message);
  cluster.heal();
  await cluster.caughtUp(store);
  assert.is(refusals, 3);
  await mustBeClean(cluster);
});

test("a receiver that crashes after any event ends with the data", async () => {
  const reference = await lagging(300);
  reference.heal();
  const from = reference.fired;
  await reference.caughtUp(reference.store(3));
  const events = reference.fired - from;
  assert.ok(events > 30, `${events} events`);
  const states = new Set<number | undefined>();
  for (let at = 1; at <= events; at += 3) {
    const cluster = await lagging(300);
    cluster.heal();
    const start = cluster.fired;
    await cluster.stepUntil("the crash", () => cluster.fired - start >= at);
    const store = cluster.store(3);
    store.crash(at % 4, at % 2 === 0);
    store.open();
    states.add(store.stateOnDisk());
    await cluster.pass((at % 5) * 100);
    store.start();
    await cluster.caughtUp(store);
    await cluster.write({ after: `crash at ${at}` });
    await cluster.caughtUp(store);
    await mustBeClean(cluster);
  }
  assert.ok(states.has(PEER_STATE.Applying), "some crashes hit the application");
  assert.ok(states.has(PEER_STATE.Normal), "some before or after it");
});

test("a sender that crashes in the middle is replaced by the next leader", async () => {
  const cluster = await lagging();
  cluster.onChunk = ({ from, chunk }) => (from === 1 && chunk === 2 ? "hold" : "go");
  cluster.heal();
  await underWay(cluster);
  cluster.store(1).crash(0);
  cluster.store(1).open();
  await cluster.stepUntil("another leader", () => cluster.leader() !== undefined);
  await cluster.caughtUp(cluster.store(3));
  cluster.store(1).start();
  await cluster.write({ after: "the crash" });
  await cluster.caughtUp(cluster.store(1));
  await mustBeClean(cluster);
});

test("the region splits while its snapshot travels", async () => {
  const cluster = await lagging();
  let held = true;
  cluster.onChunk = ({ chunk }) => (held && chunk === 1 ? "hold" : "go");
  cluster.heal();
  await underWay(cluster);
  const newPeerIds = [201, 202, 203];
  const part = { splitKey: utf8("b00100"), newRegionId: 20, newPeerIds };
  const error = await cluster.propose({ kind: "split", parts: [part], rightDerive: false });
  assert.is(error, undefined);
  await cluster.write({ a: "left, after the split" });
  await cluster.stepUntil("the right region has a leader", () => cluster.leader(20) !== undefined);
  await cluster.write({ b00500: "right, after the split" }, 20);
  held = false;
  await cluster.caughtUp(cluster.store(3));
  await cluster.caughtUp(cluster.store(3), 20);
  assert.is(cluster.store(3).get("b00500"), "right, after the split");
  assert.is(cluster.store(3).get("a"), "left, after the split");
  await mustBeClean(cluster);
});

test("a snapshot from before a split does not replace the half that arrived first", async () => {
  const cluster = await SnapshotCluster.start(4, 3);
  await cluster.fill("b", 600, "x".repeat(500));
  let held = true;
  cluster.onChunk = ({ chunk, regionId }) => (held && regionId === REGION_ID && chunk === 1 ? "hold" : "go");
  const change = { type: 2 as const, peer: { ...peerOn(4), role: 1 as const } };
  assert.is(await cluster.propose({ kind: "changePeer", changes: [change] }), undefined);
  await underWay(cluster);
  const part = { splitKey: utf8("b00100"), newRegionId: 20, newPeerIds: [201, 202, 203, 204] };
  assert.is(await cluster.propose({ kind: "split", parts: [part], rightDerive: false }), undefined);
  await cluster.stepUntil("the right region has a leader", () => cluster.leader(20) !== undefined);
  await cluster.write({ b00500: "after the split" }, 20);
  await cluster.caughtUp(cluster.store(4), 20);
  held = false;
  await cluster.caughtUp(cluster.store(4));
  assert.is(cluster.store(4).get("b00500"), "after the split");
  await mustBeClean(cluster);
});

test("a store that missed the split gets both halves", async () => {
  const cluster = await lagging();
  const newPeerIds = [201, 202, 203];
  const part = { splitKey: utf8("b"), newRegionId: 20, newPeerIds };
  const error = await cluster.propose({ kind: "split", parts: [part], rightDerive: true });
  assert.is(error, undefined);
  await cluster.stepUntil("the left region has a leader", () => cluster.leader(20) !== undefined);
  await cluster.write({ a00000: "third" }, 20);
  await cluster.compact();
  cluster.heal();
  await cluster.caughtUp(cluster.store(3));
  await cluster.caughtUp(cluster.store(3), 20);
  assert.is(cluster.store(3).get("a00000"), "third");
  await mustBeClean(cluster);
});

test("a crash does not leave data behind that the smaller region had before", async () => {
  const cluster = await lagging();
  const part = { splitKey: utf8("b"), newRegionId: 20, newPeerIds: [201, 202, 203] };
  const error = await cluster.propose({ kind: "split", parts: [part], rightDerive: true });
  assert.is(error, undefined);
  await cluster.write({ b00000: "after the split" });
  await cluster.compact();
  cluster.isLost = ({ regionId, toPeer }) => regionId === 20 && toPeer.storeId === 3;
  const store = cluster.store(3);
  await cluster.stepUntil("it is being applied", () => store.stateOnDisk() === PEER_STATE.Applying);
  assert.is(store.get("a00000"), "first 0");
  store.crash(0);
  store.open();
  store.start();
  await cluster.caughtUp(store);
  await cluster.stepUntil("the rest goes", () => store.get("a00000") === undefined);
  cluster.heal();
  await cluster.caughtUp(store, 20);
  assert.is(store.get("a00000"), "second 0");
  await mustBeClean(cluster);
});

test("a crash in a snapshot does not delete data that its region never had", async () => {
  const cluster = await lagging();
  cluster.heal();
  const store = cluster.store(3);
  const part = { splitKey: utf8("b"), newRegionId: 20, newPeerIds: [201, 202, 203] };
  await cluster.caughtUp(store);
  // With a state under its id the split does not create region 20 here, so nothing owns the keys below "b".
  const seen = { ...(store.peer() as Peer).region, id: 20, peers: [{ ...peerOn(3), id: 999 }] };
  const batch = store.engine.newWriteBatch();
  const state = encodeRegionLocalState({ state: PEER_STATE.Tombstone, region: seen });
  batch.put("raft", regionStateKey(20), state);
  await store.engine.write(batch, { sync: true });
  assert.is(await cluster.propose({ kind: "split", parts: [part], rightDerive: true }), undefined);
  await cluster.caughtUp(store);
  cluster.isLost = ({ toPeer, fromPeer }) => toPeer.storeId === 3 || fromPeer.storeId === 3;
  await cluster.fill("c", 600, "x".repeat(500));
  await cluster.compact();
  cluster.heal();
  await cluster.stepUntil("it is being applied", () => store.stateOnDisk() === PEER_STATE.Applying);
  store.crash(0);
  store.open();
  store.start();
  await cluster.caughtUp(store);
  await cluster.pass(1000);
  assert.equal([store.peer(20), store.get("a00000")], [undefined, "second 0"]);
  assert.is(store.engine.get("raft", beforeSnapshotKey(REGION_ID)), undefined);
});

test("members change while a snapshot travels", async () => {
  const cluster = await lagging();
  let held = true;
  cluster.onChunk = ({ chunk, to }) => (held && to === 3 && chunk === 1 ? "hold" : "go");
  cluster.heal();
  await underWay(cluster);
  const change = { type: 2 as const, peer: { ...peerOn(4), role: 1 as const } };
  assert.is(await cluster.propose({ kind: "changePeer", changes: [change] }), undefined);
  await cluster.caughtUp(cluster.store(4));
  held = false;
  await cluster.caughtUp(cluster.store(3));
  assert.is(cluster.store(3).peer()?.region.peers.length, 4);
  await mustBeClean(cluster);
});

test("the receiver is removed while its snapshot travels, and comes back", async () => {
  const cluster = await lagging();
  let held = true;
  cluster.onChunk = ({ chunk, to }) => (held && to === 3 && chunk === 1 ? "hold" : "go");
  cluster.heal();
  await underWay(cluster);
  const removal = { type: 1 as const, peer: peerOn(3) };
  assert.is(await cluster.propose({ kind: "changePeer", changes: [removal] }), undefined);
  held = false;
  await cluster.pass(2_000);
  const back = { id: 33, storeId: 3, role: 1 as const };
  const added = await cluster.propose({
    kind: "changePeer",
    changes: [{ type: 2 as const, peer: back }],
  });
  assert.is(added, undefined);
  await cluster.stepUntil("the new peer is there", () => cluster.store(3).peer()?.peerId === 33);
  await cluster.caughtUp(cluster.store(3));
  await mustBeClean(cluster);
});

test("two snapshots in a short time", async () => {
  const cluster = await lagging();
  cluster.heal();
  await cluster.stepUntil("the first is applied", () => {
    return (cluster.store(3).peer()?.applied ?? 0) > 20 && cluster.store(3).peer()?.dataReady === true;
  });
  cluster.isLost = ({ toPeer, fromPeer }) => toPeer.storeId === 3 || fromPeer.storeId === 3;
  await cluster.fill("c", 200, "third");
  await cluster.compact();
  cluster.heal();
  await cluster.caughtUp(cluster.store(3));
  assert.is(goodStreams(cluster), 2, cluster.show());
  await mustBeClean(cluster);
});

test("the log moves on while a snapshot is applied", async () => {
  const cluster = await lagging(2000);
  cluster.heal();
  await cluster.stepUntil("it is applied", () => {
    return cluster.store(3).live.snapshots.stats().applyingCount === 1;
  });
  for (let i = 0; i < 20; i++) await cluster.write({ [`d${i}`]: "meanwhile" });
  await cluster.compact();
  await cluster.caughtUp(cluster.store(3));
  assert.is(cluster.store(3).get("d19"), "meanwhile");
  await mustBeClean(cluster);
});

test("a follower that waits for a read index answers from the snapshot's data, not from before", async () => {
  const cluster = await lagging(2000);
  const store = cluster.store(3);
  const seen: (string | undefined)[] = [];
  const read = (): void => {
    const peer = store.peer();
    if (peer === undefined) return;
    const done = ({ ok }: { readonly ok: boolean }): void => {
      if (ok) seen.push(store.get("a00000"));
    };
    const command = { header: cluster.header(peer), replicaRead: true, done };
    store.live.send(REGION_ID, { kind: "read", command });
  };
  cluster.heal();
  // A read that comes at every moment: one of them waits while the snapshot arrives.
  for (let ms = 0; ms < 3000 && !seen.includes("second 0"); ms++) {
    read();
    await cluster.pass(1);
  }
  assert.ok(seen.length > 0, cluster.show());
  assert.equal([...new Set(seen)], ["second 0"]);
  await cluster.caughtUp(store);
  await mustBeClean(cluster);
});

test.run();
