/**
 * Transactions and a watch whose store is lost with its connections open, over TLS.
 *
 * @full
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../../src/open/index.js";
import { NO_DEADLINES, PATIENT } from "../../../support/client/cluster.js";
import { onTxnCluster } from "../../../support/txn/cluster.js";

const run = onTxnCluster(test, {
  stores: 3,
  shortTicks: true,
  tls: true,
  config: { "schedule.leader-schedule-limit": 0 },
});

test("writes take effect once and are reported once, whether or not the lost store has executed them", () =>
  run(async ({ cluster }) => {
    const options = { ...NO_DEADLINES, ...PATIENT, tls: cluster.tls };
    const { json: db } = await open(cluster.pdEndpoints, options);
    const { json: witness } = await open(cluster.pdEndpoints, options);
    try {
      const watch = db.watch({ prefix: "n" });
      await watch.ready;
      const lost = await cluster.leaderOf("n", { kind: "txn" });
      cluster.cut({ from: lost, to: "clients", oneWay: true });
      const executed = db.increment("n1");
      // Either outcome is right; the pause makes it likely that the store commits.
      await new Promise((resolve) => setTimeout(resolve, 200));
      cluster.isolate(lost);
      const sums = await Promise.all([
        executed,
        db.increment("n2"),
        db.transaction((txn) => txn.increment("n3"), { pessimistic: true }),
        // This client has no connection to the store yet.
        witness.increment("n4"),
      ]);
      assert.equal(sums, [1, 1, 1, 1]);
      const seen: string[] = [];
      for await (const { key, value } of watch) {
        if (seen.push(`${key}=${value}`) === sums.length) break;
      }
      assert.equal(seen.sort(), ["n1=1", "n2=1", "n3=1", "n4=1"]);
      cluster.heal();
      await cluster.ready();
      for (const { id } of await cluster.regions()) await cluster.transferLeader(id, lost);
      assert.equal(await db.batchGet(["n1", "n2", "n3", "n4"]), sums);
    } finally {
      await Promise.all([db.close(), witness.close()]);
    }
  }));

test.run();
