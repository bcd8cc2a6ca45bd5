/** A leader does not wait for a follower that cannot take over yet. Virtual time. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { peerOn } from "../../../../support/raft/cluster.js";
import { SnapshotCluster } from "../../../../support/raft/snapshot_cluster.js";

const ADD_LEARNER = { type: 2, peer: peerOn(2, 1) } as const;
const PROMOTE = { type: 0, peer: peerOn(2) } as const;
const HAND_OVER = { kind: "transferLeader", peer: peerOn(2) } as const;

/** Holds the calls of a method back; the returned function makes them. */
function hold<K extends string>(object: Record<K, (...args: never[]) => unknown>, name: K): () => void {
  const original = object[name];
  const calls: never[][] = [];
  object[name] = (...args) => void calls.push(args);
  return () => {
    object[name] = original;
    for (const args of calls) original.apply(object, args);
  };
}

async function oneVoter(): Promise<SnapshotCluster> {
  const cluster = await SnapshotCluster.start(2, 1);
  await cluster.fill("a", 100, "value");
  return cluster;
}

function pendingOf(cluster: SnapshotCluster): number[] | undefined {
  const pending = cluster.leader()?.peer()?.pendingPeers();
  return pending?.map(({ storeId }) => storeId);
}

async function acknowledged(cluster: SnapshotCluster): Promise<void> {
  await cluster.stepUntil("the learner has acknowledged the whole log", () => {
    const status = cluster.store(1).peer()?.rawNode.status();
    if (status?.progress.length !== 2) return false;
    return status.progress.every(({ match }) => match === status.lastIndex);
  });
}

/** Adds store 2 as a learner, which acknowledges its snapshot and does not get to apply it. */
async function stuckLearner(cluster: SnapshotCluster): Promise<() => void> {
  const release = hold(cluster.store(2).live.snapshots, "apply");
  assert.is(await cluster.propose({ kind: "changePeer", changes: [ADD_LEARNER] }), undefined);
  await acknowledged(cluster);
  return release;
}

test("a follower is pending until its snapshot is applied", async () => {
  const cluster = await oneVoter();
  const release = await stuckLearner(cluster);
  await cluster.pass(3000);
  assert.equal(pendingOf(cluster), [2]);
  // Without heartbeats: the follower says by itself that it is done.
  cluster.isLost = ({ toPeer }) => toPeer.storeId === 2;
  release();
  await cluster.stepUntil("it is not pending", () => pendingOf(cluster)?.length === 0);
});

test("a leader does not hand over to a voter that applies a snapshot, and takes writes", async () => {
  const cluster = await oneVoter();
  const release = await stuckLearner(cluster);
  assert.is(await cluster.propose({ kind: "changePeer", changes: [PROMOTE] }), undefined);
  await cluster.write({ b: "committed by both" });
  assert.match((await cluster.propose(HAND_OVER))?.message ?? "accepted", /snapshot/);
  assert.is(cluster.store(1).peer()?.rawNode.status().leadTransferee, 0);
  await cluster.write({ c: "not held up" });
  release();
  await cluster.lead(2);
  assert.is(cluster.store(2).get("c"), "not held up");
});

test("a follower that has not applied its promotion takes over as soon as it has", async () => {
  const cluster = await oneVoter();
  assert.is(await cluster.propose({ kind: "changePeer", changes: [ADD_LEARNER] }), undefined);
  await cluster.caughtUp(cluster.store(2));
  await acknowledged(cluster);
  const release = hold(cluster.store(2).live["apply"], "send");
  assert.is(await cluster.propose({ kind: "changePeer", changes: [PROMOTE] }), undefined);
  await cluster.write({ b: "committed by both" });
  assert.is(await cluster.propose(HAND_OVER), undefined);
  await cluster.pass(100);
  assert.is(cluster.leader()?.id, 1);
  release();
  await cluster.stepUntil("store 2 leads", () => cluster.leader()?.id === 2);
});

test.run();
