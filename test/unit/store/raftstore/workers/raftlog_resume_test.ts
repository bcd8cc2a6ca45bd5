/** The entries of a compacted log are deleted even if a crash came between. Virtual time. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { raftLogKey } from "../../../../../src/format/codec/index.js";
import { REGION_ID, SnapshotCluster } from "../../../../support/raft/snapshot_cluster.js";

test("a peer that starts deletes what is left of its compacted log", async () => {
  const cluster = new SnapshotCluster(1, 1, {
    raftLogGcTickIntervalMs: 0,
    maxApplyUnpersistedLogLimit: 0,
  });
  await cluster.boot();
  await cluster.fill("a", 300, "value");
  const node = cluster.node(1);
  node.up["logGc"].close();
  await cluster.compact();
  await cluster.pass(100);
  await node.engine.sync();
  const truncated = BigInt(node.peer()?.storage.applyState.truncatedIndex ?? 0);
  const isKept = (): boolean => node.engine.get("raft", raftLogKey(REGION_ID, truncated)) !== undefined;
  cluster.crash(node);
  assert.ok(isKept());
  cluster.start(node);
  await cluster.until("the entries are deleted", () => !isKept());
});

test.run();
