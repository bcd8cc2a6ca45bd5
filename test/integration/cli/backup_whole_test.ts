/**
 * A restored cluster has everything that the old one had, or the backup has said what it leaves out.
 *
 * @full
 * @alone
 */

import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8 } from "../../../src/base/index.js";
import { type Client, connect } from "../../../src/client/index.js";
import { FOR_BACKUPS } from "../../../src/client/internal.js";
import { keyAppendTs, keyFromRaw } from "../../../src/format/codec/index.js";
import type { Cluster } from "../../../src/testing/index.js";
import { openEtcd } from "../../../src/tools/backup/snapshot/etcd.js";
import { verifiedBackup } from "../../../src/tools/backup/snapshot/manifest.js";
import { withClient } from "../../../src/tools/import_export/index.js";
import { runCtl } from "../../support/client/ctl.js";
import { finite } from "../../support/client/ttl.js";
import { retryingPd } from "../../support/pd/retrying.js";
import { startRutile } from "../../support/process/rutile_process.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster, text, Wire, wiredClient } from "../../support/txn/cluster.js";
import { ROOT } from "../../tidy/sources.js";

const V2 = { "storage.api-version": 2, "storage.enable-ttl": true };

async function ctl(pd: string, ...args: string[]): Promise<{ out: string; error: string }> {
  const ran = await runCtl("--pd", pd, ...args);
  assert.is(ran.code, 0, `${args.join(" ")}: ${ran.error}`);
  return ran;
}

async function http(pd: string, method: string, path: string, body?: object): Promise<unknown> {
  const answer = await fetch(`http://${pd}/pd/api/${path}`, {
    method,
    body: body ? JSON.stringify(body) : null,
  });
  const told = await answer.text();
  assert.ok(answer.ok, told);
  return JSON.parse(told);
}

/** Backs up a cluster that `fill` has filled, and restores it into a new one for `check`. */
async function moved(
  config: Record<string, number | boolean>,
  fill: (pd: string, cluster: Cluster) => Promise<void>,
  check: (pd: string, leftOut: string, folder: string) => Promise<void>,
): Promise<void> {
  const folder = join(tmpDir("backup"), "whole");
  const onNew = async (work: (pd: string, cluster: Cluster) => Promise<void>): Promise<void> => {
    const { cluster, stop } = await startTxnCluster({ config });
    await work(cluster.pdEndpoints[0] as string, cluster).finally(stop);
  };
  let leftOut = "";
  await onNew(async (pd, cluster) => {
    await fill(pd, cluster);
    leftOut = (await ctl(pd, "backup", folder)).error;
  });
  await onNew(async (pd) => {
    const { error } = await ctl(pd, "restore", folder);
    assert.ok(error.includes(leftOut) && !error.includes("not restored"), error);
    await check(pd, leftOut, folder);
  });
}

async function withRaw<T>(pd: string, cf: string, work: (client: Client) => Promise<T>): Promise<T> {
  const client = await connect({ pdEndpoints: [pd], cf });
  return work(client).finally(() => client.close());
}

const encoded = (key: string): Uint8Array => keyFromRaw(utf8(key));

test("API V1: raw keys that look like versions stay, beside transactions and their locks", async () => {
  const long = "v".repeat(1000);
  const alike: Uint8Array[] = [keyAppendTs(encoded("a"), 5n), keyAppendTs(encoded("long"), 7n)];
  // Stores refuse such keys to all other clients; earlier versions took them.
  const unguarded = (pd: string) => ({ pdEndpoints: [pd], [FOR_BACKUPS]: true });
  await moved(
    {},
    async (pd, cluster) => {
      const wire = new Wire();
      const txn = await wiredClient(cluster, wire, { onePc: false, asyncCommit: false });
      for (const value of ["old", "new"]) await txn.transaction((writer) => writer.put("long", value + long));
      await txn.transaction(async (writer) => {
        // The very key under which this transaction would keep a long value.
        alike.push(keyAppendTs(encoded("short"), writer.startTs));
        await writer.put("short", "s");
      });
      const locking = await txn.begin({ pessimistic: true });
      await locking.lockKeys(["locked"]);
      // This commit stops between its phases, with a lock and a long value in the store.
      wire.lost.add("Commit");
      const open = await txn.begin();
      await open.put("open", long);
      const ending = new AbortController();
      wire.before = (command) => {
        if (command === "Commit") ending.abort();
      };
      await open.commit({ signal: ending.signal }).catch(() => {});
      await txn.close();
      await withClient(unguarded(pd), (raw) => raw.batchPut(alike.map((key) => ({ key, value: "raw" }))));
      assert.match((await ctl(pd, "export", join(tmpDir("export"), "a.bin"))).out, /, timestamp \d+$/);
    },
    async (pd, leftOut, folder) => {
      const values = await withClient(unguarded(pd), (raw) => raw.batchGet(alike));
      assert.equal(values.map(text), ["raw", "raw", "raw"]);
      assert.is((await ctl(pd, "get", "--txn", "long")).out, `new${long}`);
      const { files, format } = await verifiedBackup(folder);
      assert.equal([format, ...files.slice(0, 4).map(({ pairs }) => pairs)], [5, 3, 0, 0, 2]);
      assert.is(leftOut, "");
    },
  );
});

test("API V1: raw keys that look like locks and write records stay", async () => {
  const pairs = {
    default: keyAppendTs(encoded("a"), 5n),
    lock: encoded("a"),
    write: keyAppendTs(encoded("a"), 500n),
  };
  await moved(
    {},
    async (pd) => {
      for (const [cf, key] of Object.entries(pairs)) await withRaw(pd, cf, (raw) => raw.put(key, "Paris"));
      assert.is((await ctl(pd, "export", join(tmpDir("export"), "a.bin"))).error, "");
    },
    async (pd, leftOut) => {
      assert.is(leftOut, "");
      for (const [cf, key] of Object.entries(pairs)) {
        assert.is(text(await withRaw(pd, cf, (raw) => raw.get(key))), "Paris", `${cf} ${toHex(key)}`);
      }
    },
  );
});

test("PD: what lasts comes back, and what is temporary or names a store is named", async () => {
  const settings = async (pd: string): Promise<unknown[]> => [
    await http(pd, "GET", "v1/scheduler-config/balance-hot-region-scheduler/list"),
    await http(pd, "GET", "v1/scheduler-config/shuffle-region-scheduler/list"),
    await http(pd, "GET", "v2/keyspaces/shop").then((found) => (found as { id: number }).id),
  ];
  let before: unknown[] = [];
  const mine = { key: utf8("/pd/mine"), value: utf8("1"), expires: 0 };
  await moved(
    { "storage.enable-ttl": true },
    async (pd) => {
      await http(pd, "POST", "v1/config", { "schedule.leader-schedule-limit": 9 });
      await http(pd, "POST", "v1/config?ttlSecond=3600", { "schedule.leader-schedule-limit": 0 });
      await http(pd, "DELETE", "v1/schedulers/balance-leader-scheduler");
      await http(pd, "POST", "v1/schedulers", {
        name: "shuffle-region-scheduler",
        roles: ["learner"],
      });
      await http(pd, "POST", "v1/schedulers/balance-region-scheduler", { delay: 3600 });
      await http(pd, "POST", "v1/scheduler-config/balance-hot-region-scheduler/config", {
        "forbid-rw-type": "read",
      });
      const [{ id }] = JSON.parse((await ctl(pd, "--json", "stores")).out);
      await http(pd, "POST", "v1/schedulers", {
        name: "grant-leader-scheduler",
        store_id: Number(id),
      });
      await http(pd, "POST", `v1/store/${id}/weight`, { leader: 2, region: 2 });
      await http(pd, "POST", "v1/gc/leader", { leader: "external" });
      await http(pd, "POST", "v2/keyspaces", { name: "shop" });
      before = await settings(pd);
      await withRaw(pd, "", (raw) => raw.put("late", "1", { ttlSeconds: Number.MAX_SAFE_INTEGER }));
      const client = retryingPd([pd]);
      const etcd = await openEtcd(client);
      await etcd.write([mine]);
      etcd.close();
      await client.close();
    },
    async (pd, leftOut, folder) => {
      const config = (await http(pd, "GET", "v1/config/schedule")) as Record<string, unknown>;
      assert.is(config["leader-schedule-limit"], 9);
      const running = (await http(pd, "GET", "v1/schedulers")) as string[];
      const names = ["balance-hot-region", "balance-region", "evict-slow-store", "shuffle-region"];
      assert.equal(
        running.sort(),
        names.map((name) => `${name}-scheduler`),
      );
      assert.equal(await settings(pd), before);
      assert.ok(finite(await withRaw(pd, "", (raw) => raw.ttl("late"))) > 1e10);
      assert.is((await verifiedBackup(folder)).files.at(-1)?.pairs, 2, "PD's own etcd key, and ours");
      for (const named of [
        /temporary value \(ttlSecond\) of schedule\.leader-schedule-limit/,
        /the pause of balance-region-scheduler/,
        /grant-leader-scheduler, which names stores/,
        /the weights and limits of store \d+/,
        /a client leads GC/,
      ]) {
        assert.match(leftOut, named);
      }
    },
  );
});

async function tidbKeys(pd: string): Promise<(string | undefined)[]> {
  const tidb = await connect({ pdEndpoints: [pd], apiVersion: "V1" });
  const values = await tidb.transaction((txn) => txn.batchGet(["mDB", "t1"])).finally(() => tidb.close());
  return values.map(text);
}

test("API V2: the keys of TiDB come back, and an archived keyspace is named", () =>
  moved(
    V2,
    async (pd) => {
      const tidb = await connect({ pdEndpoints: [pd], apiVersion: "V1" });
      await tidb.transaction((txn) => txn.put("mDB", "schema").then(() => txn.put("t1", "row")));
      await tidb.close();
      await http(pd, "POST", "v2/keyspaces", { name: "gone" });
      for (const state of ["DISABLED", "ARCHIVED"]) await http(pd, "PUT", "v2/keyspaces/gone/state", { state });
      await ctl(pd, "put", "--txn", "k", "v");
      assert.match((await ctl(pd, "export", join(tmpDir("export"), "a.bin"))).out, /, timestamp \d+$/);
    },
    async (pd, leftOut) => {
      assert.equal(await tidbKeys(pd), ["schema", "row"]);
      assert.is(leftOut, "left out: the keys of the archived keyspace gone");
    },
  ));

for (const format of [1, 2, 3, 4, 5]) {
  test(`a stored backup of format ${format} is restored`, async () => {
    const folder = join(ROOT, `test/fixtures/backup_${format}`);
    assert.is((await verifiedBackup(folder)).format, format);
    // A prepared PD begins above the backup's timestamp, whatever this machine's clock says.
    const dataDir = join(tmpDir("restored"), "data");
    assert.is((await runCtl("restore", folder, "--pd-data-dir", join(dataDir, "pd"))).code, 0);
    const config = 'log.level = "warn"\nstorage.api-version = 2\nstorage.enable-ttl = true\n';
    const node = await startRutile({ config, dataDir });
    const { pd } = node.ready;
    try {
      await ctl(pd, "restore", folder);
      assert.is((await ctl(pd, "get", "--no-txn", "k")).out, "raw");
      assert.is((await ctl(pd, "get", "--txn", "k")).out, "txn");
      assert.is(((await http(pd, "GET", "v1/schedulers")) as string[]).length, 4);
      if (format === 2) assert.equal(await tidbKeys(pd), ["schema", "row"]);
      if (format >= 4) {
        await http(pd, "PUT", "v2/keyspaces/shop/state", { state: "ENABLED" });
        assert.is((await ctl(pd, "--keyspace", "shop", "get", "k")).out, "shop");
      }
      if (format === 3) assert.match((await ctl(pd, "mvcc", "k")).out, /expires at \d+ \(2[12]\d\d-/);
    } finally {
      assert.is(await node.stop(), 0);
    }
  });
}

test.run();
