/** The entries of a compacted log are deleted even if a crash came between. Virtual time. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { raftLogKey } from "../../../../../src/format/codec/index.js";
import { REGION_ID } from "../../../../support/raft/cluster.js";
import { SnapshotCluster } from "../../../../support/raft/snapshot_cluster.js";

test("a peer that starts deletes what is left of its compacted log", async () => {
  const cluster = await SnapshotCluster.start(1, 1, {
    raftLogGcTickIntervalMs: 0,
    maxApplyUnpersistedLogLimit: 0,
  });
  await cluster.fill("a", 300, "value");
  const store = cluster.store(1);
  store.live["logGc"].close();
  await cluster.compact();
  await cluster.pass(100);
  await store.engine.sync();
  const truncated = BigInt(store.peer()?.storage.applyState.truncatedIndex ?? 0);
  const isKept = (): boolean => store.engine.get("raft", raftLogKey(REGION_ID, truncated)) !== undefined;
  store.crash(0);
  store.open();
  assert.ok(isKept());
  store.start();
  await cluster.stepUntil("the entries are deleted", () => !isKept());
});

test.run();
