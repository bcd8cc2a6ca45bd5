/**
 * A queue through the life of a cluster: a sole replica drops its log at a stop and then gets company, each
 * leader learns where the head is, and a former leader notices jobs that have come back meanwhile.
 * @cluster
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { QUICK } from "../../support/cluster_load.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { eventually } from "../../support/eventually.js";
import { tmpDir } from "../../support/tmp.js";

const binding = bindingOfEnvironment();
const each = bindingPresent(binding) ? test : test.skip;
const JOBS = Array.from({ length: 2000 }, (_, i) => `job/${1000 + i}`);

each("the head is right, and is learned again, after a restart and changes of leader", async () => {
  const config = { ...QUICK, "engine.binding": binding, "replication.max-replicas": 2 };
  const cluster = new Cluster({ stores: 1, mode: "inProcess", dataDir: tmpDir("queue"), config });
  await cluster.start();
  await cluster.ready();
  const db = (await open(`rutile://${cluster.pdEndpoints[0]}`, PATIENT)).text;
  const learns = async (store: number, head: string): Promise<void> => {
    await eventually(`store ${store} has a dead span`, async () => {
      for (const { id } of await cluster.regions()) await cluster.transferLeader(id, store);
      const metrics = await (await fetch(`http://${cluster.stores[store]?.statusAddress}/metrics`)).text();
      const found = await db.scan({ prefix: "job/", limit: 1 }).toArray();
      assert.equal(
        found.map(({ key }) => key),
        [head],
      );
      return /^rutile_dead_spans [1-9]/m.test(metrics);
    });
  };
  try {
    await db.batchPut(JOBS.map((key) => ({ key, value: "work" })));
    await db.batchDelete(JOBS.slice(0, -1));
    await learns(0, "job/2999");
    await cluster.stopStore(0);
    await cluster.restart(0);
    await learns(0, "job/2999");
    await cluster.addStore();
    await cluster.ready();
    await learns(1, "job/2999");
    await db.put("job/1010", "again");
    await learns(1, "job/1010");
    await learns(0, "job/1010");
  } finally {
    await db.close();
    await cluster.stop();
  }
});

test.run();
