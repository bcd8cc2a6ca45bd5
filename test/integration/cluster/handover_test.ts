/**
 * A store that is stopped hands over first, with Raft's default timers. unit/store/storage/handover_test.ts has the
 * rules.
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { NO_DEADLINES, PATIENT, rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { scrape } from "../../support/metrics/page.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

const OPTIONS = { ...PATIENT, ...NO_DEADLINES, retryBudgetMs: Infinity };
/** PD makes replicas when it has heard from the stores. */
const CONFIG = { "raftstore.pd-store-heartbeat-tick-interval": "500ms" };
const LEADERS = 'tikv_raftstore_region_count{type="leader"}';

test("without PD, another store leads when the stop is over, and has the locks that were in memory", async () => {
  const { cluster, stop } = await startTxnCluster({ stores: 3, memory: false, config: CONFIG });
  const db = await open(cluster.pdEndpoints, OPTIONS);
  try {
    const holder = await db.begin({ pessimistic: true });
    await holder.put("k", "held");
    const leader = await cluster.leaderOf("k");
    const others = cluster.stores.filter((_, at) => at !== leader);
    await cluster.killPd();
    await cluster.stopStore(leader);
    const pages = await Promise.all(others.map(({ statusAddress }) => scrape(`${statusAddress}`)));
    assert.equal(pages.map((page) => page.get(LEADERS)).sort(), [0, 1]);
    await cluster.startPd();
    await eventually("PD serves", () =>
      db.get("other").then(
        () => true,
        () => false,
      ),
    );
    const rival = await db.begin({ pessimistic: true, lockWaitMs: 0 });
    assert.match(String(await rejection(rival.put("k", "rival"))), /lock/i);
    await holder.commit();
    assert.is(await db.text.get("k"), "held");
  } finally {
    await db.close();
    await stop();
  }
});

test.run();
