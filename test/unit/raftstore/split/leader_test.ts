/** Regions that a split creates have a leader without waiting for an election timeout. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import { RaftCluster } from "../../../support/raft/cluster.js";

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

test.run();
