/** Regions that a split creates have a leader without waiting for an election timeout. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import { outcomes, RaftCluster } from "../../../../support/raft/cluster.js";

const PART = { splitKey: utf8("m"), newRegionId: 20, newPeerIds: [21, 22, 23] };

test("also if leadership moves while the split is applied", async () => {
  const cluster = await RaftCluster.open();
  await cluster.mustTransfer(2, 1);
  const old = cluster.store(1);
  // The others have the split in their logs; the leader's own disk is slow.
  old.holdWrites = true;
  cluster.admin(old, 2, { kind: "split", parts: [PART], rightDerive: true });
  await cluster.settle();
  assert.not.ok(old.peer(20));
  cluster.admin(old, 2, { kind: "transferLeader", peer: { id: 12, storeId: 2, role: 0 } });
  await cluster.settle();
  old.holdWrites = false;
  for (const done of old.held.splice(0)) done();
  await cluster.settle();
  assert.is(cluster.leaderOf(2)?.id, 2);
  assert.is(cluster.leaderOf(20)?.id, 2);
});

for (const [wins, outcome] of [
  [true, "ok"],
  [false, "notLeader"],
] as const) {
  test(`a read waits for the first election, and ends with ${outcome}`, async () => {
    const cluster = await RaftCluster.open();
    const leader = await cluster.mustLead();
    cluster.filter = (_from, _to, { regionId }) => {
      if (wins && regionId === 20) cluster.holdMessages = true;
      return wins || regionId === 2;
    };
    cluster.admin(leader, 2, { kind: "split", parts: [PART], rightDerive: true });
    await cluster.settle();
    const answers = cluster.read(leader, 20, false);
    await cluster.settle();
    assert.is(outcomes(answers), "");
    cluster.heal();
    cluster.holdMessages = false;
    await (wins ? cluster.settle() : cluster.tick(2));
    assert.is(outcomes(answers), outcome);
  });
}

test("a read waits until the split is applied, and then learns the new epoch", async () => {
  const cluster = await RaftCluster.open();
  const leader = await cluster.mustLead();
  cluster.onWritten = (store) => {
    if (store === leader) leader.holdWrites = true;
  };
  cluster.admin(leader, 2, { kind: "split", parts: [PART], rightDerive: true });
  await cluster.settle();
  assert.ok(leader.peer(2)?.isSplitting);
  const answers = cluster.read(leader, 2, false);
  await cluster.settle();
  assert.is(outcomes(answers), "");
  for (const done of leader.held.splice(0)) done();
  await cluster.settle();
  assert.is(outcomes(answers), "epochNotMatch");
});

test("a split that fits into no entry is refused with its size", async () => {
  const cluster = await RaftCluster.open({ options: { raftEntryMaxSizeBytes: 1000 } });
  const parts = [{ ...PART, splitKey: new Uint8Array(3000).fill(0x6d) }];
  const answers = cluster.admin(await cluster.mustLead(), 2, { kind: "split", parts, rightDerive: true });
  await cluster.settle();
  const [answer] = answers;
  assert.match(
    answer?.ok === false ? answer.error.message : "",
    /^raft entry is too large, region 2, entry size 30\d\d$/,
  );
});

test.run();
