/**
 * `rutile ctl` backup and restore: everything is deleted, PD included, and comes back in a new cluster.
 * @full
 */

import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8 } from "../../../src/base/index.js";
import { connect } from "../../../src/client/index.js";
import { backupLocation } from "../../../src/engine/external_storage/backup_location.js";
import { composeTs, keyFromRaw } from "../../../src/format/codec/index.js";
import { isRestoredAfter } from "../../../src/format/region/index.js";
import { openEtcd } from "../../../src/tools/backup/snapshot/etcd.js";
import { verifiedBackup, writeManifest } from "../../../src/tools/backup/snapshot/manifest.js";
import { runCtl } from "../../support/client/ctl.js";
import { retryingPd } from "../../support/pd/retrying.js";
import { type RutileProcess, startRutile } from "../../support/process/rutile_process.js";
import { tmpDir } from "../../support/tmp.js";

const QUIET = 'log.level = "warn"\n';
const V2 = `${QUIET}storage.api-version = 2\nstorage.enable-ttl = true\n`;

async function ctl(node: RutileProcess, ...args: string[]): Promise<string> {
  const ran = await runCtl("--pd", node.ready.pd, ...args);
  assert.is(ran.code, 0, `${args.join(" ")}: ${ran.error}`);
  return ran.out;
}

async function refusal(node: RutileProcess, ...args: string[]): Promise<string> {
  const ran = await runCtl("--pd", node.ready.pd, ...args);
  assert.is(ran.code, 1, ran.out);
  return ran.error;
}

async function post(node: RutileProcess, path: string, body: object, method = "POST"): Promise<void> {
  const url = `http://${node.ready.pd}/pd/api/${path}`;
  const answer = await fetch(url, { method, body: JSON.stringify(body) });
  assert.ok(answer.ok, await answer.text());
}

/** Stops a node, deletes its directory, and starts an empty one. */
async function startedAnew(node: RutileProcess, config: string): Promise<RutileProcess> {
  assert.is(await node.stop(), 0);
  rmSync(node.ready.data_dir, { recursive: true });
  return startRutile({ config });
}

/** Returns what must be the same in the backup of a cluster and in one of its restored twin. */
async function contentOf(folder: string): Promise<object> {
  const { files, pd } = await verifiedBackup(folder);
  const sums = files.map(({ bytes, checksum, name, pairs }) => [name, pairs, bytes, checksum]);
  const barriers = pd.barriers.map(({ id, ts }) => [id, ts]);
  const keyspaces = pd.keyspaces.map(({ config, id, name, state }) => [id, name, state, config]);
  // PD notes when a rule was written.
  const rules = JSON.stringify(pd.placementRules).replace(/,"(create_timestamp|version)":\d+/g, "");
  return { ...pd, sums, barriers, keyspaces, placementRules: rules };
}

test("API V2: keyspaces, both kinds of keys and PD's state come back; damage is refused", async () => {
  let node = await startRutile({ config: V2 });
  const folder = join(tmpDir("backup"), "monday");
  try {
    await post(node, "v2/keyspaces", { name: "gone", config: {} });
    for (const state of ["DISABLED", "ARCHIVED"]) await post(node, "v2/keyspaces/gone/state", { state }, "PUT");
    await post(node, "v2/keyspaces", { name: "shop", config: { a: "b" } });
    for (const keyspace of ["DEFAULT", "shop"]) {
      const options = { pdEndpoints: [node.ready.pd], apiVersion: "V2", keyspace } as const;
      const raw = await connect(options);
      const txn = await connect(options);
      await raw.batchPut([
        { key: "k", value: `raw of ${keyspace}` },
        { key: "session", value: "s", ttlSeconds: 9000 },
        { key: Uint8Array.of(0xff, 0), value: Uint8Array.of(0xfe) },
      ]);
      await txn.transaction((writer) => writer.put("k", "old"));
      await txn.transaction((writer) => writer.put("k", `txn of ${keyspace}`));
      await raw.close();
      await txn.close();
    }
    const pd = retryingPd([node.ready.pd]);
    const etcd = await openEtcd(pd);
    const safePoint = "/tidb/store/gcworker/saved_safe_point";
    for (const key of ["/tidb/ddl/version", safePoint])
      await etcd.write([{ key: utf8(key), value: utf8("7"), expires: 0 }]);
    etcd.close();
    pd.close();
    const label = { key: "zone", value: "z" };
    const data = [{ start_key: "", end_key: toHex(keyFromRaw(Uint8Array.of(0xff))) }];
    await post(node, "v1/config/region-label/rule", {
      id: "r",
      labels: [label],
      rule_type: "key-range",
      data,
    });
    await post(node, "v1/config/rule_group", { id: "mine", index: 7, override: false });
    await ctl(node, "config", "set", "schedule.leader-schedule-limit=9");
    const [{ timestamp }] = JSON.parse(await ctl(node, "--json", "tso"));
    await ctl(node, "gc", "barrier-set", "mine", timestamp);

    const printed = await ctl(node, "backup", folder);
    assert.match(printed, /^raw-2\.bin +shop +3 /m);
    assert.is(await ctl(node, "backup", "verify", folder), printed);
    assert.match(await refusal(node, "backup", folder), /monday is not empty; use a new directory/);
    const before = await verifiedBackup(folder);
    assert.match(await refusal(node, "restore", folder), /^error: the cluster is not empty: it contains/);

    node = await startedAnew(node, V2);
    for (const [name, damage] of [
      ["txn-2.bin", (path: string) => rmSync(path)],
      ["raw-0.bin", (path: string) => writeFileSync(path, "x", { flag: "a" })],
      ["etcd.bin", (path: string) => flip(path)],
      ["manifest.json", (path: string) => flip(path)],
    ] as const) {
      const copy = join(tmpDir("damaged"), "copy");
      cpSync(folder, copy, { recursive: true });
      damage(join(copy, name));
      for (const command of [["restore"], ["backup", "verify"]]) {
        const message = await refusal(node, ...command, copy);
        assert.ok(message.startsWith(`error: ${join(copy, name)} `), message);
      }
    }
    assert.is(await ctl(node, "--api-version", "V2", "scan"), "(none)", "nothing was written");

    const dataDir = join(tmpDir("restored"), "data");
    const prepare = ["restore", folder, "--pd-data-dir", join(dataDir, "pd")];
    const clusterId = (await ctl(node, ...prepare)).replace("cluster ", "");
    assert.ok(isRestoredAfter([BigInt(clusterId)], [BigInt(before.clusterId)]));
    assert.match(await refusal(node, ...prepare), /belongs to the cluster \d+; specify an empty/);
    assert.is(await node.stop(), 0);
    node = await startRutile({ config: V2, dataDir });
    assert.is(await ctl(node, "restore", folder), printed);
    const v2 = ["--api-version", "V2", "--keyspace", "shop"];
    assert.is(await ctl(node, ...v2, "get", "--no-txn", "k"), "raw of shop");
    assert.is(await ctl(node, ...v2, "get", "--txn", "k"), "txn of shop");
    const again = join(tmpDir("backup"), "again");
    await ctl(node, "backup", again);
    assert.equal(await contentOf(again), await contentOf(folder));
    assert.match(await ctl(node, "gc", "leader"), /builtin/, "PD goes on collecting garbage");

    const after = await verifiedBackup(again);
    assert.ok(BigInt(after.timestamp) > BigInt(before.timestamp));
    assert.ok(BigInt(after.nextId) > BigInt(before.nextId));
    assert.is(after.clusterId, clusterId);
    const [region] = JSON.parse(await ctl(node, "--json", "regions"));
    assert.ok(region.id > Number(before.nextId), "no id means two things");
    await ctl(node, ...v2, "put", "--txn", "k", "newer");
    assert.is(await ctl(node, ...v2, "get", "--txn", "k"), "newer");
    await ctl(node, "restore", "--force", folder);
    assert.is(await ctl(node, ...v2, "get", "--txn", "k"), "txn of shop");
  } finally {
    assert.is(await node.stop(), 0);
  }
});

/** Changes one byte in the middle of a file. */
function flip(path: string): void {
  const bytes = readFileSync(path);
  const at = bytes.length >> 1;
  bytes[at] = (bytes[at] as number) ^ 1;
  writeFileSync(path, bytes);
}

test("API V1: raw keys beside transactional ones, and those of all column families", async () => {
  let node = await startRutile({ config: QUIET });
  const backups = tmpDir("backup");
  const [mixed, raw, again] = ["mixed", "raw", "again"].map((name) => join(backups, name));
  assert.ok(mixed && raw && again);
  try {
    await ctl(node, "put", "--no-txn", "hello", "world");
    const txn = await connect({ pdEndpoints: [node.ready.pd] });
    // Long values and short ones are stored in different column families.
    await txn.transaction(async (writer) => {
      for (let i = 0; i < 300; i++) await writer.put(`t${i}`, "v".repeat(i * 3));
    });
    await txn.transaction((writer) => writer.delete("t7"));
    await txn.close();
    const printed = await ctl(node, "backup", mixed);
    assert.match(printed, /^raw-default\.bin +- +1 /m);
    assert.match(printed, /^txn\.bin +- +299 /m);

    node = await startedAnew(node, QUIET);
    for (const cf of ["default", "lock", "write"]) await ctl(node, "--cf", cf, "put", "k", cf);
    await ctl(node, "backup", raw);
    assert.match(await refusal(node, "restore", mixed), /it contains the raw key k;/);

    node = await startedAnew(node, QUIET);
    await ctl(node, "restore", mixed);
    await ctl(node, "backup", again);
    // The restore has recorded an id of the family that it replaces.
    const { lineage } = (await verifiedBackup(again)).pd;
    const familyOf = (id: string): bigint => BigInt.asUintN(20, BigInt(id));
    assert.equal(lineage?.map(familyOf), [familyOf((await verifiedBackup(mixed)).clusterId)]);
    assert.equal(await contentOf(again), { ...(await contentOf(mixed)), lineage });

    node = await startedAnew(node, QUIET);
    await ctl(node, "restore", raw);
    for (const cf of ["default", "lock", "write"]) assert.is(await ctl(node, "--cf", cf, "get", "k"), cf);

    node = await startedAnew(node, V2);
    assert.match(await refusal(node, "restore", raw), /the backup has key mode V1, but the stores have V2/);
  } finally {
    assert.is(await node.stop(), 0);
  }
});

test("a new PD begins above the backup, though its clock is a day behind", async () => {
  const [folder, dataDir] = [tmpDir("backup"), join(tmpDir("behind"), "data")];
  const tomorrow = composeTs(BigInt(Date.now() + 24 * 3600 * 1000), 0n);
  const pd = { keyspaces: [], config: {}, placementRules: [], regionLabels: [], barriers: [] };
  const content = {
    format: 5,
    mode: "V1",
    clusterId: "77",
    timestamp: `${tomorrow}`,
    nextId: "5000",
  } as const;
  await writeManifest(backupLocation(folder), { ...content, files: [], pd });
  const before = await startRutile({ config: QUIET });
  assert.match(await refusal(before, "restore", folder), /timestamps are behind the backup's timestamps/);
  await ctl(before, "restore", folder, "--pd-data-dir", join(dataDir, "pd"));
  assert.is(await before.stop(), 0);
  const node = await startRutile({ config: QUIET, dataDir });
  try {
    const [{ timestamp }] = JSON.parse(await ctl(node, "--json", "tso"));
    assert.ok(BigInt(timestamp) > tomorrow, timestamp);
    const [region] = JSON.parse(await ctl(node, "--json", "regions"));
    assert.ok(region.id > 5000, `${region.id}`);
    await ctl(node, "put", "--txn", "a", "1");
    assert.is(await ctl(node, "get", "--txn", "a"), "1");
  } finally {
    assert.is(await node.stop(), 0);
  }
});

test.run();
