/**
 * Disks that hang or are slow, under real processes with both bindings. No call of a client may fail.
 * @full
 * @timeout 600
 * @cluster
 */
import * as assert from "uvu/assert";
import { canShimSyncs, SyncShim } from "../../support/engine/sync_shim.js";
import { type Host, THIS_PROGRAM } from "../../support/procedures/host.js";
import { proceduresOn } from "../../support/procedures/procedure.js";
import { Site, until } from "../../support/procedures/site.js";
import { requires } from "../../support/requires.js";

const site = new Site({ mode: "V2", store: { "raftstore.disk-stall-timeout": '"1s"' } });
const test = proceduresOn("bad disks", site);
const { procedure } = test;
const disks = new Map<Host, SyncShim>();
const INCREMENTS = 4;

async function page({ status }: Host, path: string): Promise<string> {
  const answer = await fetch(`http://${status}${path}`);
  return `${answer.status} ${await answer.text()}`;
}

async function leadAll({ id: storeId }: Host): Promise<void> {
  await until(`store ${storeId} leads all`, async () => {
    const others = (await site.regions()).filter(({ leader }) => leader?.storeId !== storeId);
    await Promise.all(others.map(({ id }) => site.operate("transfer-leader", id, storeId)));
    return others.length === 0;
  });
}

async function isNoted({ id }: Host, state: string): Promise<void> {
  const note = `the disk of store ${id} is ${state}`;
  await until(note, async () => (await site.tryCtl("stores")).error.includes(note));
}

async function hangs(store: Host): Promise<void> {
  const { client } = site.load;
  const key = `count-${store.id}`;
  await leadAll(store);
  const watch = client.watch(key);
  await watch.ready;
  disks.get(store)?.hang();
  // One of them reaches the log, and the others wait for its latch.
  const increment = () => client.transaction(async (txn) => txn.put(key, `${(await txn.get(key)) ?? ""}+`));
  await Promise.all(Array.from({ length: INCREMENTS }, increment));
  await client.put(key, "seen");
  for await (const { value } of watch) if (value === "seen") break;
  await site.load.goesOn();
  await store.logs(/the disk is stalled/);
  assert.match(await page(store, "/ready"), /^503 .*stalled/);
  assert.match(await page(store, "/metrics"), /^rutile_raftstore_disk_stalled 1$/m);
  await isNoted(store, "stalled");

  disks.get(store)?.heal();
  await until("it is ready", async () => (await page(store, "/ready")).startsWith("200"));
  await leadAll(store);
  assert.is(await client.transaction((txn) => txn.get(key)), "+".repeat(INCREMENTS));
}

async function isSlow(store: Host): Promise<void> {
  store.settings["raftstore.inspect-interval"] = '"10ms"';
  await store.restart();
  await leadAll(store);
  await site.ctl("scheduler", "add", "evict-slow-store-scheduler");
  disks.get(store)?.slowBy(100);
  await until("its leaders are gone", async () => (await site.share(store)).leaders === 0);
  await isNoted(store, "slow");
  disks.get(store)?.heal();
}

procedure(["A disk that hangs or is slow"], async () => {
  await site.newPd().start();
  const [first, second] = ["rocksdb", "auto", "auto"].map((binding) => {
    const disk = new SyncShim();
    const store = site.newStore({ ...THIS_PROGRAM, env: disk.env });
    store.settings["engine.binding"] = `"${binding}"`;
    store.settings["raftstore.inspect-interval"] = '"0s"';
    disks.set(store, disk);
    return store;
  }) as [Host, Host];
  await site.start();
  for (const name of ["balance-leader", "balance-hot-region", "evict-slow-store"])
    await site.ctl("scheduler", "remove", `${name}-scheduler`);
  await hangs(first);
  await hangs(second);
  await isSlow(first);
  assert.equal(site.load.errors, []);
});

if (requires("a C compiler on Linux", canShimSyncs)) test.run();
