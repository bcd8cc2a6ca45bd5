/**
 * The procedures of docs/operate for transactions and for stores that are lost, on transactional
 * keys. Most of the time goes by until PD calls a store Disconnected.
 * @full
 * @timeout 1800
 * @cluster
 */

import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { GcTooEarlyError } from "../../../src/client/index.js";
import { retryingPd } from "../../support/pd/retrying.js";
import type { Host } from "../../support/procedures/host.js";
import { connectPatiently } from "../../support/procedures/load.js";
import { proceduresOn } from "../../support/procedures/procedure.js";
import { Site, until } from "../../support/procedures/site.js";

const site = new Site({
  mode: "V1 txn",
  pd: { "gc.run-interval": '"1s"', "gc.life-time": '"1h"' },
  store: { "gc.poll-interval": '"500ms"', "raftstore.max-peer-down-duration": '"10s"' },
});
const suite = proceduresOn("losses", site);
const { procedure } = suite;
const store = (at: number): Host => site.stores[at] as Host;

const put = (key: string, value: string) => site.load.client.transaction((txn) => txn.put(key, value));
const readAt = async (ts: bigint | undefined, key: string) => (await site.load.client.snapshot(ts)).get(key);

async function gcSafePoint(): Promise<bigint> {
  const rows = await site.ctl("gc", "state");
  return BigInt(String(rows.find(({ what }) => what === "gc_safe_point")?.timestamp));
}

procedure(["Transactions and locks"], async () => {
  await site.start();
  await put("y-account", "100");
  const dying = await connectPatiently(site.endpoints);
  const holder = await dying.begin({ pessimistic: true });
  // A lock that lives only in its leader's memory is lost with a change of leader.
  await until("the lock is shown", async () => {
    await holder.lockKeys([`y-${performance.now()}`]);
    return (await site.ctl("locks", "y")).length > 0;
  });
  await site.ctl("resolve-locks");
  assert.ok((await site.ctl("txn")).length === 3);
  await holder.rollback();
  await dying.close();
  await until("no lock is left", async () => {
    await site.ctl("resolve-locks");
    return (await site.ctl("locks", "y")).length === 0;
  });
  await site.shows(/"value":"100"/, "mvcc", "y-account");
});

procedure(
  [
    "Garbage collection",
    "read old versions for longer",
    "keep everything since a timestamp, for a backup",
    "see GC's progress, and what holds it back",
    "let another program lead GC, like TiDB",
  ],
  async () => {
    const { client } = site.load;
    await put("y-gc", "first");
    const first = await client.timestamp();
    await put("y-gc", "second");
    const second = await client.timestamp();
    await put("y-gc", "third");
    await until("GC has run", async () => (await gcSafePoint()) > 0n);
    assert.ok((await gcSafePoint()) < first, "the life time holds GC back");
    await site.ctl("gc", "barrier-set", "backup", `${second}`);
    await site.shows(/barrier backup/, "gc", "state");

    // Another program moves the safe points as far as it may.
    const pd = retryingPd(site.endpoints);
    await until("GC reaches the barrier", async () => {
      await pd.advanceTxnSafePoint(await client.timestamp());
      return (await pd.advanceGcSafePoint(second)).ok;
    }).finally(() => pd.close());
    await site.shows(/external/, "gc", "leader");
    await until("stores refuse reads below it", () =>
      readAt(first, "y-gc").then(
        () => false,
        (error) => error instanceof GcTooEarlyError,
      ),
    );
    assert.is(await readAt(second, "y-gc"), "second");
    await site.ctl("gc", "barrier-delete", "backup");
    await site.ctl("gc", "leader", "builtin");
    await site.shows(/builtin/, "gc", "leader");
    assert.is(await readAt(undefined, "y-gc"), "third");
  },
);

procedure(["An old copy of a store"], async () => {
  const turnedBack = store(0);
  await turnedBack.stop();
  const putBack = site.copyOf(turnedBack);
  await turnedBack.start();
  await site.check();
  await turnedBack.stop();
  putBack();
  assert.match(await turnedBack.refusal(), /was started on an old copy/);
  await site.ctl("store", "delete", turnedBack.id, "--force");
  await site.addStore();
  await site.replicated();
  await site.hasState(turnedBack, "Tombstone");
});

procedure(["A damaged directory", "replace a dead host", "States of a store"], async () => {
  const damaged = store(1);
  await damaged.kill();
  const db = join(damaged.dir, "db");
  const manifests = readdirSync(db).filter((name) => name.startsWith("MANIFEST"));
  for (const name of manifests) writeFileSync(join(db, name), "what a broken disk returns");
  assert.match(await damaged.refusal(), /keep/i);
  await site.addStore();
  await site.hasState(damaged, "Disconnected");
  await site.shows(/"0 ranges have lost/, "unsafe", "remove-failed-stores", damaged.id);

  // Without a word from anybody, PD replaces the replicas of a store that is Down.
  await site.ctl("config", "set", "schedule.max-store-down-time=20s");
  await site.hasState(damaged, "Down");
  await site.replicated();
  await site.ctl("config", "set", "schedule.max-store-down-time=30m");
  await site.ctl("store", "delete", damaged.id, "--force");
  await site.hasState(damaged, "Tombstone");
});

procedure(["Permanently lost stores"], async () => {
  const [survivor, ...lost] = site.runningStores as [Host, Host, Host];
  // The survivor has every acknowledged write, so the recovery may lose none.
  await site.load.pause();
  await site.ctl("consistency-check");
  await Promise.all(lost.map((each) => each.kill()));
  site.load.resume();
  const spares = await Promise.all([site.addStore(), site.addStore()]);
  for (const each of lost) await site.hasState(each, "Disconnected");
  const command = ["unsafe", "remove-failed-stores", lost.map(({ id }) => id).join()];
  await site.shows(new RegExp(`continues from store ${survivor.id}.*nothing is changed`), ...command);
  await site.shows(/Unsafe recovery Finished"/, ...command, "--yes");
  await site.shows(/Unsafe recovery Finished"/, "unsafe", "remove-failed-stores", "show");
  await site.replicated();
  for (const spare of spares) assert.ok((await site.share(spare)).replicas > 0);
  assert.match(await (lost[0] as Host).refusal(0), /tombstone/i);
});

suite.run();
