/**
 * The budget for bytes on three stores with TTL: large gets wait for it and get their own values, also across a
 * change of leader. One of the leaders has had to catch up.
 * @cluster
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB } from "../../../src/base/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { QUICK } from "../../support/cluster_load.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { eventually } from "../../support/eventually.js";
import { tmpDir } from "../../support/tmp.js";

const binding = bindingOfEnvironment();
const each = bindingPresent(binding) ? test : test.skip;
const VALUES = Array.from({ length: 24 }, (_, i) => Buffer.alloc(128 * KIB + i, 200 + i));

each("large gets wait for the budget on each leader, and give it back", async () => {
  const config = {
    ...QUICK,
    "engine.binding": binding,
    "storage.enable-ttl": true,
    "limits.stream-buffered-size": "1MiB",
  };
  const cluster = new Cluster({ stores: 3, mode: "inProcess", dataDir: tmpDir("budget"), config });
  await cluster.start();
  await cluster.ready();
  const db = await cluster.client({ ...PATIENT, kind: "raw" });
  const metricsOf = async (store: number): Promise<string> =>
    (await fetch(`http://${cluster.stores[store]?.statusAddress}/metrics`)).text();
  const lead = async (store: number): Promise<void> => {
    for (const { id } of await cluster.regions()) await cluster.transferLeader(id, store);
  };
  const get = async (value: Buffer, i: number): Promise<void> =>
    assert.ok(value.equals((await db.get(`k${i}`)) as Uint8Array), `value ${i}`);
  const burst = () => Promise.all(Array.from({ length: 6 }, () => VALUES.map(get)).flat());
  try {
    await lead(0);
    await cluster.stopStore(2);
    for (const [i, value] of VALUES.entries()) await db.put(`k${i}`, value, { ttlSeconds: 3600 });
    await cluster.restart(2);
    for (const [store, next] of [
      [0, 2],
      [2, 1],
    ] as const) {
      await eventually(`reads wait on store ${store}`, async () => {
        await lead(store);
        await burst();
        return /^rutile_read_budget_reads_total\{type="delayed"\} [1-9]/m.test(await metricsOf(store));
      });
      await Promise.all([burst(), lead(next)]);
      await eventually(
        "an empty budget",
        async () => (await metricsOf(store)).match(/^rutile_read_budget_bytes\S+ 0$/gm)?.length === 2,
      );
    }
  } finally {
    await cluster.stop();
  }
});

test.run();
