/** A store's part in an unsafe recovery, with a PD whose plans the test makes. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ok } from "../../../../src/base/index.js";
import type { RecoveryPlan, ReplicaReport } from "../../../../src/format/region/index.js";
import type { RecoveryPort } from "../../../../src/store/raftstore/types/pd_port.js";
import { outcomes, RaftCluster } from "../../../support/raft/cluster.js";

const NO_ORDERS = { freezes: [], commits: [], replacements: [], creates: [] };

test("a survivor offers and applies an acknowledged write that it never heard was committed", async () => {
  const cluster = await RaftCluster.open({ stores: 2 });
  await cluster.mustTransfer(2, 1);
  const [leader, survivor] = [cluster.store(1), cluster.store(2)];
  const known = leader.peer(2)?.rawNode.committed as number;
  cluster.filter = (from, _to, { message }) => from !== 1 || (message?.commit ?? 0) <= known;
  const answers = cluster.put(leader, "k", "acknowledged");
  await cluster.settle();
  assert.equal([outcomes(answers), survivor.get("k")], ["ok", undefined]);
  leader.crash();

  let plan: RecoveryPlan = { ...NO_ORDERS, step: 1, freezes: [2] };
  let reported: ReplicaReport | undefined;
  const recovery: RecoveryPort = {
    onRunning: (join) => join(),
    report: async ({ replicas, step }) => {
      reported = step === plan.step ? replicas[0] : undefined;
      return ok(plan);
    },
  };
  Object.assign(cluster.pd, { recovery });
  survivor.live.startHeartbeats();
  await cluster.until("the frozen replica reports", () => reported !== undefined);
  assert.is(reported?.canCommit, true);

  plan = { ...NO_ORDERS, step: 2, commits: [2] };
  await cluster.until("nothing is left to commit", () => reported?.canCommit === false);
  assert.is(survivor.get("k"), "acknowledged");
  cluster.shutdown();
});

test.run();
