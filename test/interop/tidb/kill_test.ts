/**
 * A store of three is killed and comes back while clients of TiDB order and pay: no acknowledged payment
 * is lost, and all tables agree.
 * @full
 * @timeout 1800
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Cluster } from "../../../src/testing/index.js";
import { QUICK } from "../../support/cluster_load.js";
import { eventually } from "../../support/eventually.js";
import { seedOf } from "../../support/seeds.js";
import { OrderLoad } from "../../support/tidb/order_load.js";
import { underLaws } from "../../support/tidb/relay/checked.js";
import type { Relay } from "../../support/tidb/relay/relay.js";
import { checkTables } from "../../support/tidb/script.js";
import { Tidb, tidbPresent } from "../../support/tidb/server.js";

const TRANSACTIONS = 40;

async function orderWhileStoresDie(relay: Relay): Promise<void> {
  const seed = seedOf(1);
  const cluster = new Cluster({ config: QUICK });
  try {
    await cluster.start();
    await cluster.ready();
    const tidb = await relay.startTidb(cluster.pdEndpoints[0] as string);
    const load = new OrderLoad(tidb, seed);
    await load.start();
    const progress = async (): Promise<void> => {
      const aim = load.committed + TRANSACTIONS;
      await eventually(`${aim} transactions`, () => load.committed >= aim);
    };
    await progress();
    for (const store of [0, 1]) {
      await cluster.kill(store);
      const killed = performance.now();
      await progress();
      const seconds = Math.round((performance.now() - killed) / 1000);
      console.log(`store ${store} killed: ${TRANSACTIONS} transactions in ${seconds} s`);
      await cluster.restart(store);
      await cluster.ready();
    }
    await load.finish();
    await checkTables(await tidb.connect("root", "", "shop"));
    console.log(`${load.committed} transactions committed, ${load.failed} failed, ${load.hungUp} undetermined`);
    assert.equal(cluster.deaths, []);
  } finally {
    await Tidb.killAll();
    await cluster.stop();
  }
}

(tidbPresent() ? test : test.skip)("orders and payments while stores are killed", () => underLaws(orderWhileStoresDie));

test.run();
