/** A whole cluster under placement rules, on virtual time: it gets where the rules want it and rests. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Rule, ruleFromJson } from "../../../../src/pd/placement/index.js";
import { fitRegion, isPlaced, NO_PLACEMENT } from "../../../../src/pd/schedule/index.js";
import { PdFakeCluster } from "../../../support/pd/fake_cluster.js";
import { seedOf } from "../../../support/seeds.js";

function rule(id: string, role: string, count: number, zone: string): Rule {
  const constraint = { key: "zone", op: "in", values: [zone] };
  const made = ruleFromJson({ group_id: "g", id, role, count, label_constraints: [constraint] });
  if (!made.ok) throw new Error(made.error);
  return made.value;
}

/** The leader and a follower in one zone, the third replica in another. */
const PRIMARY = [rule("l", "leader", 1, "z1"), rule("f", "follower", 1, "z1"), rule("r", "follower", 1, "z2")];
const MOVED = [rule("l", "leader", 1, "z3"), rule("f", "follower", 1, "z3"), rule("r", "learner", 1, "z2")];

test("replicas and leaders follow the rules, and follow them again when these change", async () => {
  const cluster = new PdFakeCluster({
    seed: BigInt(seedOf(3)),
    config: { storeLimitAddPerMinute: 600, storeLimitRemovePerMinute: 600 },
  });
  await cluster.bootstrap({ zone: "z1" });
  for (const zone of ["z1", "z2", "z2", "z3", "z3"]) await cluster.join({ zone });
  await cluster.splitInto(20, 10n);
  let rules = PRIMARY;
  cluster.pd.obey({ ...NO_PLACEMENT, rulesOf: () => rules });
  const { basic, coordinator } = cluster.pd;
  const isDone = (): boolean =>
    [...cluster.regions.keys()].every((id) => {
      const region = basic.getRegion(id);
      return region !== undefined && isPlaced(fitRegion(coordinator.operators.context, region, rules));
    });
  await cluster.until(3_600_000, "placed by the first rules", isDone);
  rules = MOVED;
  await cluster.until(3_600_000, "placed by the other rules", isDone);
  await cluster.run(120_000);
  const before = cluster.orders.length;
  await cluster.run(300_000);
  assert.is(cluster.orders.length, before, "it rests");
  assert.ok(isDone());
});

test.run();
