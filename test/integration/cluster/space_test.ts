/**
 * Space in a cluster: transactional deletes and GC, a removed replica, merges of emptied Regions, PD's
 * count of keys, and `rutile ctl compact`.
 * @cluster
 * @timeout 600
 * @full
 */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { connect } from "../../../src/client/index.js";
import { Cluster, type ClusterOptions } from "../../../src/testing/index.js";
import { runCtl } from "../../support/client/ctl.js";
import { QUICK } from "../../support/cluster_load.js";
import { eventually } from "../../support/eventually.js";
import { storedBytes } from "../../support/store/stored_bytes.js";
import { tmpDir } from "../../support/tmp.js";

const KEYS = Array.from({ length: 100 }, (_, i) => `k${1000 + i}`);
const VALUE_BYTES = 128 * 1024;
const DATA_BYTES = KEYS.length * VALUE_BYTES;

interface Rig {
  readonly cluster: Cluster;
  readonly client: Awaited<ReturnType<typeof connect>>;
  bytesOf(store: number): number;
  ctl(...args: string[]): ReturnType<typeof runCtl>;
  /** PD's count of keys, by Region. */
  keys(): Promise<number[]>;
}

async function withCluster(options: ClusterOptions, work: (rig: Rig) => Promise<void>) {
  const dataDir = tmpDir("space");
  const config = {
    ...QUICK,
    "replication.max-replicas": options.stores ?? 1,
    "rocksdb.defaultcf.write-buffer-size": "1MiB",
    "raftstore.raft-log-gc-tick-interval": "100ms",
    "raftstore.split-region-check-tick-interval": "200ms",
    "raftstore.region-compact-check-interval": "100ms",
    ...options.config,
  };
  const cluster = new Cluster({ stores: 1, mode: "inProcess", ...options, dataDir, config });
  await cluster.start();
  await cluster.ready();
  const client = await connect([...cluster.pdEndpoints]);
  const keys = async (): Promise<number[]> => {
    const answer = await fetch(`http://${cluster.pdEndpoints[0]}/pd/api/v1/regions`);
    const { regions } = (await answer.json()) as { regions: { approximate_keys?: number }[] };
    return regions.map((region) => region.approximate_keys ?? 0);
  };
  try {
    await work({
      cluster,
      client,
      keys,
      bytesOf: (store) => storedBytes(join(dataDir, `store-${store + 1}`, "db")),
      ctl: (...args) => runCtl("--pd", cluster.pdEndpoints.join(), "--json", ...args),
    });
  } finally {
    await client.close();
    await cluster.stop();
  }
}

test("transactional deletes: after GC the space comes back and the Regions merge", async () => {
  const config = {
    "coprocessor.region-split-size": "4MiB",
    "schedule.max-merge-region-size": 1,
    "schedule.split-merge-interval": "1s",
    "raftstore.merge-check-tick-interval": "100ms",
    "gc.life-time": "2s",
    "gc.run-interval": "1s",
    "gc.poll-interval": "100ms",
  };
  await withCluster({ config }, async ({ bytesOf, client, keys }) => {
    for (const key of KEYS) await client.transaction((t) => t.put(key, randomBytes(VALUE_BYTES)));
    await eventually("several Regions, which count each key once", async () => {
      const counts = await keys();
      // The write that is being applied when a Region is counted may be added to that count.
      const surplus = counts.reduce((a, b) => a + b) - KEYS.length;
      return counts.length > 1 && surplus >= 0 && surplus <= counts.length;
    });
    await client.transaction(async (t) => {
      for (const key of KEYS) await t.delete(key);
    });
    await eventually("the space", () => bytesOf(0) < DATA_BYTES / 4);
    await eventually("one empty Region", async () => (await keys()).join() === "0");
  });
});

test("a store gives back the space of a replica that is removed", async () => {
  await withCluster({ stores: 2 }, async ({ bytesOf, client, cluster, ctl }) => {
    for (const key of KEYS) await client.put(key, randomBytes(VALUE_BYTES));
    await eventually("two copies", () => Math.min(bytesOf(0), bytesOf(1)) >= DATA_BYTES);
    assert.is((await ctl("config", "set", "replication.max-replicas=1")).code, 0);
    await eventually("one copy", () => Math.min(bytesOf(0), bytesOf(1)) < DATA_BYTES / 4);
    assert.is((await client.get("k1000"))?.length, VALUE_BYTES);
    assert.equal(cluster.deaths, []);
  });
});

test("ctl compact frees what the store would leave, and says what it cannot do", async () => {
  const config = { "raftstore.region-compact-check-interval": "0s" };
  await withCluster({ config }, async ({ bytesOf, client, cluster, ctl }) => {
    for (const key of KEYS) await client.put(key, randomBytes(VALUE_BYTES));
    const [region] = await cluster.regions();
    assert.is((await ctl("compact", "--region", `${region?.id}`)).code, 0);
    await client.deleteRange("k1001", "l");
    assert.ok(bytesOf(0) >= DATA_BYTES);
    // The log may not be truncated yet at the first attempt.
    await eventually("the space", async () => {
      const { code, out } = await ctl("compact");
      assert.equal([code, JSON.parse(out)[0].result], [0, "compacted"]);
      return bytesOf(0) < MIB;
    });
    assert.is((await client.get("k1000"))?.length, VALUE_BYTES);
    const wrongCf = await ctl("--cf", "nope", "compact");
    assert.is(wrongCf.code, 1);
    assert.match(wrongCf.out, "invalid cf");
    assert.is((await ctl("compact", "999")).code, 1);
    assert.is((await ctl("compact", "--region", "999")).code, 1);
  });
});

test.run();
