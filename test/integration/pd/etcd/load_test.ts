/**
 * 1,000 watches and 10,000 leases. Clients that do not read hold up nobody and cost no memory; later
 * they go on where they were, or hear that the revision is compacted.
 * @alone
 * @full
 * @timeout 600
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../../src/base/index.js";
import { eventually } from "../../../support/eventually.js";
import { PdTestClient, startTestPd } from "../../../support/pd/embedded.js";
import { EtcdWatch } from "../../../support/pd/etcd_watch.js";

const KV = "etcdserverpb.KV";
const LEASE = "etcdserverpb.Lease";

test("1,000 watches on one stream all get everything", async () => {
  const pd = await startTestPd();
  const watch = new EtcdWatch(pd.client);
  for (let id = 0; id < 1000; id++) watch.create("k");
  await watch.take(999, 1);
  for (let value = 0; value < 5; value++) {
    await pd.client.callRaw(KV, "Put", { key: utf8("k"), value: utf8(String(value)) });
  }
  const expected = [0, 1, 2, 3, 4].map((value) => `put k=${value} 2,${value + 2},${value + 1},0`);
  for (let id = 0; id < 1000; id++) {
    const lines = await watch.take(id, id === 999 ? 5 : 6);
    assert.equal(lines.slice(-5), expected, `watch ${id}`);
  }
  watch.close();
  await pd.stop();
});

test("40 clients that do not read 15 MiB each cost no memory, and lose nothing", async () => {
  const pd = await startTestPd();
  // Connections of their own: HTTP/2 lets the streams of one connection wait for each other.
  const clients = Array.from({ length: 40 }, () => new PdTestClient(pd.pd.address, 0n));
  const slow = clients.map((client) => new EtcdWatch(client));
  const quick = new EtcdWatch(pd.client);
  try {
    for (const watch of [...slow, quick]) watch.create("k");
    for (const watch of [...slow, quick]) await watch.take(0, 1);
    for (const watch of slow) watch.stopReading();
    const value = new Uint8Array(50 * 1024).fill(120);
    const before = process.memoryUsage().rss;
    for (let count = 0; count < 300; count++) {
      await pd.client.callRaw(KV, "Put", { key: utf8("k"), value });
    }
    await quick.take(0, 300);
    const grown = process.memoryUsage().rss - before;
    // The history, its disk and the client's side are here too; 40 copies would be 600 MiB more.
    assert.ok(grown < 400 * MIB, `${Math.round(grown / MIB)} MiB`);
    const [first, second] = slow;
    first?.readOn();
    const lines = await first?.take(0, 300);
    assert.match(lines?.at(-1)?.slice(-20) ?? "", / 2,301,300,0$/);
    await pd.client.callRaw(KV, "Compact", { revision: 301 });
    second?.readOn();
    await eventually("the end of a slow watch", async () => {
      const [line = ""] = (await second?.take(0, 1)) ?? [];
      return line === "canceled, compacted 301";
    });
  } finally {
    for (const watch of [...slow, quick]) watch.close();
    for (const client of clients) client.close();
    await pd.stop();
  }
});

test("10,000 leases are granted, renewed and listed, and end", async () => {
  const pd = await startTestPd();
  const { client } = pd;
  for (let first = 1; first <= 10_000; first += 500) {
    const ids = Array.from({ length: 500 }, (_, at) => first + at);
    await Promise.all(ids.map((ID) => client.callRaw(LEASE, "LeaseGrant", { ID, TTL: 600 })));
  }
  const alive = client.duplex(LEASE, "LeaseKeepAlive");
  const renewed = new Set<number>();
  alive.on("data", ({ ID, TTL }) => Number(TTL) === 600 && renewed.add(Number(ID)));
  alive.on("error", () => {});
  for (let ID = 20; ID <= 10_000; ID += 20) alive.write({ ID });
  await eventually("500 are renewed", () => renewed.size === 500);
  alive.end();
  assert.is((await client.callRaw(LEASE, "LeaseLeases", {})).leases.length, 10_000);
  await client.callRaw(KV, "Put", { key: utf8("k"), lease: 10_000 });
  await client.callRaw(LEASE, "LeaseRevoke", { ID: 10_000 });
  assert.is(Number((await client.callRaw(KV, "Range", { key: utf8("k") })).count), 0);
  await pd.stop();
});

test.run();
