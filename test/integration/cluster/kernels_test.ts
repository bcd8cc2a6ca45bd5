/**
 * The hot paths run in WebAssembly: kernel_calls_total of three store processes under an ordinary
 * client shows key encoding, version scans, the codec of log entries and the aggregation of Readies.
 */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { KERNEL_NAMES, type KernelName } from "../../../src/base/kernel/index.js";
import { Cluster } from "../../../src/testing/index.js";
import { NO_DEADLINES } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { scrape } from "../../support/metrics/page.js";
import { setUp } from "../../support/set_up.js";

const STORES = [0, 1, 2];
const KEYS = Array.from({ length: 64 }, (_, i) => `key/${String(i).padStart(2, "0")}`);
const KEY_KERNELS = KERNEL_NAMES.filter((name) => /^(key|memcomparable)/.test(name));

const test = suite("kernels");
const cluster = new Cluster({
  config: {
    "storage.api-version": 2,
    "storage.enable-ttl": true,
    // The log must still have its entries when a store starts again.
    "raftstore.raft-log-gc-tick-interval": "1h",
  },
});
setUp(test, async () => {
  await cluster.start();
  await cluster.ready();
});
test.after(() => cluster.stop());

/** Returns how often these stores together have called a kernel in WebAssembly. */
async function callsOf(kernel: KernelName, stores: readonly number[] = STORES): Promise<number> {
  const pages = await Promise.all(stores.map((store) => scrape(cluster.stores[store]?.statusAddress as string)));
  const name = `kernel_calls_total{kernel="${kernel}",impl="wasm"}`;
  return pages.reduce((sum, page) => sum + page.get(name), 0);
}

test("raw commands and transactions run all four hot paths in WebAssembly", async () => {
  const { text } = await cluster.client({ ...NO_DEADLINES, kind: "raw" });
  await Promise.all(KEYS.map((key) => text.put(key, key)));
  assert.equal(await Promise.all(KEYS.map((key) => text.get(key))), KEYS);
  await Promise.all(KEYS.map((key) => text.transaction(async (txn) => txn.put(key, key))));
  await text.transaction(async (txn) => {
    for (const key of KEYS) await txn.put(key, `${key}!`);
  });
  const written = KEYS.map((key) => `${key}!`);
  await text.transaction(async (txn) => {
    assert.equal(await Promise.all(KEYS.map((key) => txn.get(key))), written);
  });
  await text.transaction(async (txn) => assert.equal(await txn.batchGet(KEYS), written));
  await text.transaction(async (txn) => {
    const values: string[] = [];
    for await (const { value } of txn.scan({ prefix: "key/" })) values.push(value);
    assert.equal(values, written);
  });

  assert.ok(KEY_KERNELS.length > 0, "there is a kernel for keys");
  const hot: readonly KernelName[] = [
    ...KEY_KERNELS,
    ...(["mvccPoint", "mvccScan"] as const),
    ...(["raftEntryEncode", "raftEntryDecode"] as const),
    ...(["readyBatch", "readyGroup"] as const),
  ];
  for (const kernel of hot) assert.ok((await callsOf(kernel)) > 0, kernel);
});

test("every follower decodes the entries that it receives by kernel", async () => {
  const leader = await cluster.leaderOf("");
  for (const store of STORES.filter((store) => store !== leader)) {
    await eventually(`store ${store}`, async () => (await callsOf("raftEntryDecode", [store])) > 0);
  }
});

test("a store that starts again decodes its stored log by kernel", async () => {
  await cluster.kill(1);
  const client = await cluster.client({ ...NO_DEADLINES, kind: "raw" });
  await client.put("missed", "by store 1");
  await Promise.all([cluster.kill(0), cluster.kill(2)]);
  // Store 1 lacks entries. So store 0 leads, receives none, and reads those from its log.
  await Promise.all([cluster.restart(0), cluster.restart(1)]);
  await eventually("a call", async () => (await callsOf("raftEntryDecode", [0])) > 0);
});

test.run();
