/** A change of peers is committed, and those who stay do not learn of it from a leader. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES } from "../../../../src/base/index.js";
import { ConfChangeType, MessageType, newMessage } from "../../../../src/store/raft/index.js";
import type { AdminCommand, Peer, RaftMessage } from "../../../../src/store/raftstore/index.js";
import { NewerPeers } from "../../../../src/store/raftstore/peer/newer_peers.js";
import { firstRegion, RaftCluster } from "../../../support/raft/cluster.js";

const { AddLearnerNode: DEMOTE, AddNode: PROMOTE, RemoveNode: REMOVE } = ConfChangeType;

function change(type: ConfChangeType, ...stores: number[]): AdminCommand {
  const role = type === DEMOTE ? 1 : 0;
  const changes = stores.map((storeId) => ({ type, peer: { id: 10 + storeId, storeId, role } }) as const);
  return { kind: "changePeer", changes };
}

const peerOn = (cluster: RaftCluster, id: number): Peer => cluster.store(id).peer(2) as Peer;

async function ledByFirst(stores: number): Promise<RaftCluster> {
  const cluster = await RaftCluster.open({ stores });
  await cluster.mustTransfer(2, 1);
  await cluster.mustPut("before", "1");
  return cluster;
}

const commits = ({ message }: RaftMessage, index: number): boolean => (message?.commit ?? 0) >= index;

/** Store 1 proposes a change and loses its quorum. `successor` commits it, and tells nobody. */
async function commitBy(cluster: RaftCluster, successor: number, command: AdminCommand): Promise<void> {
  const index = peerOn(cluster, 1).rawNode.lastIndex + 1;
  const { confVer } = peerOn(cluster, 1).region;
  cluster.filter = (from) => from === 1;
  cluster.admin(cluster.store(1), 2, command);
  await cluster.until("the leader steps down", () => !peerOn(cluster, 1).isLeader);
  cluster.filter = (from, _to, sent) =>
    from === successor
      ? !commits(sent, index) && sent.message?.type !== MessageType.TimeoutNow
      : sent.message?.type !== MessageType.RequestPreVote;
  await cluster.until("it is applied", () => cluster.store(successor).peer(2)?.region.confVer !== confVer);
  assert.is(peerOn(cluster, 1).rawNode.committed, index - 1);
}

async function mustServe(cluster: RaftCluster): Promise<void> {
  cluster.heal();
  await cluster.mustPut("after", "1");
  assert.is(await cluster.mustGet("before"), "1");
  cluster.shutdown();
}

for (const restarts of [false, true]) {
  for (const [stores, down] of [
    [2, []],
    [4, [3]],
    [6, [3, 4]],
  ] as const) {
    test(`one of ${stores} voters commits its own removal, ${down.length} down, restarts: ${restarts}`, async () => {
      const cluster = await ledByFirst(stores);
      await commitBy(cluster, 2, change(REMOVE, 2));
      for (const { id } of restarts ? cluster.stores : []) await cluster.restart(id, 0);
      for (const id of down) cluster.store(id).crash();
      await mustServe(cluster);
    });
  }
}

for (const isJoint of [false, true]) {
  test(`a demoted leader has the longest log and refuses its vote, joint: ${isJoint}`, async () => {
    const cluster = await ledByFirst(isJoint ? 3 : 2);
    if (isJoint) {
      await cluster.mustAdmin(2, () => change(DEMOTE, 2, 3));
      cluster.store(3).crash();
    }
    // The successor takes a write while it applies the change. Nobody else gets the entry.
    const { rawNode } = peerOn(cluster, 2);
    const index = rawNode.lastIndex + 1;
    cluster.onWritten = () => {
      if (rawNode.committed < index) return;
      cluster.partition();
      rawNode.propose(EMPTY_BYTES);
    };
    await commitBy(cluster, 2, isJoint ? change(DEMOTE) : change(DEMOTE, 2));
    cluster.onWritten = () => {};
    assert.ok(rawNode.lastIndex > peerOn(cluster, 1).rawNode.lastIndex);
    await mustServe(cluster);
  });
}

test("the leader removes the other voter and loses power; that store never answers again", async () => {
  const cluster = await ledByFirst(2);
  await cluster.mustAdmin(2, () => change(REMOVE, 2));
  assert.is(cluster.store(2).peer(2), undefined);
  cluster.store(2).crash();
  await cluster.restart(1, 0);
  await mustServe(cluster);
});

test("the leader tells only the removed one of four voters, and is lost", async () => {
  const cluster = await ledByFirst(4);
  const index = peerOn(cluster, 1).rawNode.lastIndex + 1;
  cluster.filter = (_from, _to, sent) => sent.isTombstone || sent.epoch.confVer === 1;
  await cluster.mustAdmin(2, () => change(REMOVE, 4));
  assert.is(cluster.store(4).peer(2), undefined);
  assert.is(peerOn(cluster, 2).rawNode.committed, index - 1);
  cluster.store(1).crash();
  await mustServe(cluster);
});

test("a learner has the longest log and does not know of its promotion", async () => {
  const cluster = await ledByFirst(3);
  await cluster.mustAdmin(2, () => change(DEMOTE, 3));
  const index = peerOn(cluster, 1).rawNode.lastIndex + 1;
  cluster.filter = (_from, to, sent) =>
    to === 3 ? !commits(sent, index) : !sent.message?.entries.some((it) => it.index > index);
  cluster.admin(cluster.store(1), 2, change(PROMOTE, 3));
  cluster.put(cluster.store(1), "late", "1");
  await cluster.until("store 2 knows", () => peerOn(cluster, 2).applied === index);
  assert.is(peerOn(cluster, 3).rawNode.lastIndex, index + 1);
  cluster.store(1).crash();
  await mustServe(cluster);
});

test("a change that has lost its place in the log is not committed", async () => {
  const cluster = await ledByFirst(5);
  const { committed } = peerOn(cluster, 1).rawNode;
  cluster.partition([1, 2], [3, 4, 5]);
  cluster.admin(cluster.store(1), 2, change(REMOVE, 5));
  await cluster.until("another leads", () => (cluster.leaderOf(2)?.id ?? 0) > 2);
  await cluster.mustAdmin(2, () => change(DEMOTE, 2));
  cluster.filter = (_from, _to, { message }) =>
    message?.type === MessageType.RequestPreVote || message?.type === MessageType.RequestPreVoteResponse;
  await cluster.tick(80);
  const { newerPeers, rawNode, region } = peerOn(cluster, 1);
  assert.ok(newerPeers.existFor(region));
  assert.equal([rawNode.committed, rawNode.lastIndex], [committed, committed + 1]);
  await mustServe(cluster);
});

test("a pre-vote that may have been granted before the commit is not an endorser", () => {
  const [first, second] = [firstRegion(4), { ...firstRegion(4), confVer: 2 }];
  const newer = new NewerPeers();
  newer.onHeard({ confVer: 3, version: 1 });
  const plain = newMessage(MessageType.RequestPreVoteResponse, 11);
  const answer = { ...plain, context: newer.question(first) };
  assert.ok(newer.isEndorser(first, answer));
  assert.not.ok(newer.isEndorser(first, plain));
  assert.not.ok(newer.isEndorser(second, answer));
  assert.equal(
    [11, 99, 12].map((id) => newer.addEndorser(first, id)),
    [false, false, true],
  );
  assert.not.ok(newer.addEndorser(second, 11));
});

test.run();
