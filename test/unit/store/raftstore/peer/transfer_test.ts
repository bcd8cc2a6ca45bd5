/** A leader takes no writes while it hands over, so it does not try to with a dead follower. Virtual time. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { peerOn } from "../../../../support/raft/cluster.js";
import { SnapshotCluster } from "../../../../support/raft/snapshot_cluster.js";

test("a transfer to a silent follower is refused, and goes through once it answers", async () => {
  const cluster = await SnapshotCluster.start(3, 3);
  await cluster.write({ a: "1" });
  const to = cluster.leader()?.id === 2 ? 3 : 2;
  const handOver = () => cluster.propose({ kind: "transferLeader", peer: peerOn(to) });
  cluster.isLost = ({ fromPeer, toPeer }) => fromPeer.storeId === to || toPeer.storeId === to;
  await cluster.pass(15_000);
  assert.match((await handOver())?.message ?? "started", /has been silent/);
  assert.is(cluster.leader()?.peer()?.rawNode.status().leadTransferee, 0);
  cluster.heal();
  await cluster.pass(5000);
  assert.is(await handOver(), undefined);
  await cluster.stepUntil("the follower leads", () => cluster.leader()?.id === to);
});

test.run();
