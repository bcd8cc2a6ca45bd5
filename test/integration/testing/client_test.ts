/** A test cluster as a new user meets it: its client, its ticks, and require(). */
import { execFileSync } from "node:child_process";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Client, ClientError } from "../../../src/client/index.js";
import { Cluster, type ClusterOptions } from "../../../src/testing/index.js";
import { clusterConfig } from "../../../src/testing/options.js";

async function withCluster(
  config: NonNullable<ClusterOptions["config"]>,
  work: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const cluster = new Cluster({ mode: "inProcess", stores: 1, memory: true, config });
  await cluster.start();
  try {
    await work(cluster);
  } finally {
    await cluster.stop();
  }
}

const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "no error",
    (error: ClientError) => error.code,
  );

test("the client has text, JSON and transactions in API V2, and stop closes it", async () => {
  await withCluster({ "storage.api-version": 2, "storage.enable-ttl": true }, async (cluster) => {
    const client: Client = await cluster.client();
    await client.text.put("k", "v", { ttlSeconds: 3600 });
    await client.json.transaction((txn) => txn.put("visits", { count: 1 }));
    assert.is(await client.text.get("k"), "v");
    assert.equal(await (await client.json.snapshot()).get("visits"), { count: 1 });
    await cluster.stop();
    assert.is(await codeOf(client.get("k")), "RUTILE:Client:Closed");
    assert.is(await codeOf(client.timestamp()), "RUTILE:Client:Closed");
  });
});

test("the client of raw keys has the ids of the cluster, and needs no store to connect", async () => {
  await withCluster({ "storage.enable-ttl": true }, async (cluster) => {
    const raw = await cluster.client();
    assert.is(raw.apiVersion, "V1TTL");
    assert.is((await raw.compareAndSwap("k", undefined, "v")).swapped, true);
    assert.equal(await raw.get("k"), Uint8Array.of(0x76));
    const id = cluster.stores[0]?.id as number;
    const store = await raw.pd.getStore(id);
    assert.is(store.ok && store.value?.id, id);
    const refused = await raw.pd.getStore(BigInt(id) as never);
    assert.is(refused.ok || refused.error.message, `the id: given the bigint ${id}n, expected a number`);
    await raw.close();
    assert.is(await codeOf(raw.put("k", "late")), "RUTILE:Client:Closed");
    await cluster.kill(0);
    assert.is((await cluster.client()).apiVersion, "V1TTL");
  });
});

test("ticks are short unless the options have other timing in mind", () => {
  const tickMs = (options: ClusterOptions): number =>
    clusterConfig(options).values["raftstore.raft-base-tick-interval"];
  assert.is(tickMs({}), 100);
  assert.is(tickMs({ mode: "inProcess", config: { "storage.enable-ttl": true } }), 50);
  assert.is(tickMs({ shortTicks: false }), 1000);
  assert.is(tickMs({ config: { "raftstore.raft-base-tick-interval": "2s" } }), 2000);
  assert.is(tickMs({ config: { "raftstore.raft-store-max-leader-lease": "5s" } }), 1000);
});

test("rutile/testing exports only what a test needs", async () => {
  const published = await import("../../../src/testing/index.js");
  assert.equal(Object.keys(published), ["Cluster", "ClusterError", "REGION_ERROR_KINDS"]);
});

test("CommonJS can require both exports of the package", () => {
  const program = 'console.log(typeof require("rutile/testing").Cluster, typeof require("rutile/client").connect)';
  const options = { cwd: new URL("../../../../../", import.meta.url), encoding: "utf8" } as const;
  assert.is(execFileSync(process.execPath, ["-e", program], options), "function function\n");
});

test.run();
