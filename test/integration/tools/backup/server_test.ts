/**
 * The continuous backup of a server in each key mode: raw keys, keyspaces, and the writes that the change feed misses.
 * @full
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import { connect } from "../../../../src/client/index.js";
import { methodInfo } from "../../../../src/format/pb/index.js";
import { open } from "../../../../src/open/index.js";
import { callUnary, openChannel } from "../../../../src/pd_client/index.js";
import { done, reaches, refused, restored, spansOf } from "../../../support/backup/moments.js";
import { withBucket } from "../../../support/backup/s3_bucket.js";
import { runCtl } from "../../../support/client/ctl.js";
import { eventually } from "../../../support/eventually.js";
import { KEY_MODES, type KeyModeName } from "../../../support/key_modes.js";
import { scrape } from "../../../support/metrics/page.js";
import { type RutileProcess, startRutile } from "../../../support/process/rutile_process.js";
import { tmpDir } from "../../../support/tmp.js";

const newDir = (): string => join(tmpDir("continuous"), "it");

async function withServer(
  mode: KeyModeName,
  target: string,
  work: (node: RutileProcess) => Promise<void>,
  // A stop ends once the backup has all, however slow the machine is.
  grace = "10m",
): Promise<string> {
  const keys = {
    ...{ ...KEY_MODES[mode], "server.graceful-shutdown-timeout": grace },
    ...{ "backup.continuous": target, "backup.interval": "200ms" },
  };
  const config = Object.entries(keys).map(([key, value]) => `${key} = ${JSON.stringify(value)}\n`);
  const node = await startRutile({ config: config.join("") });
  try {
    await reaches(target);
    await work(node);
  } finally {
    assert.is(await node.stop(), 0, node.output());
  }
  return node.output();
}

/** Returns the pairs of a restored directory, as `scan` with these flags shows them. */
async function scanned(dir: string, ...flags: string[]): Promise<string[]> {
  const rows: { key: string; value: string }[] = JSON.parse((await runCtl("--data-dir", dir, "--json", ...flags)).out);
  return rows.map(({ key, value }) => `${key}=${value}`);
}

async function restoredAt(target: string, at?: bigint): Promise<string> {
  const dir = newDir();
  await done("--data-dir", dir, "restore", target, ...(at === undefined ? [] : ["--at", `${at}`]));
  return dir;
}

/** Resolves when a base has followed a gap, and the log has gone on from it. */
async function mended(target: string, after: bigint): Promise<void> {
  await eventually("a new base", async () => (await reaches(target)) > after);
}

test("API V2: raw keys and new keyspaces are logged; a raw range delete ends the moments just before it", async () => {
  const target = newDir();
  const at = { shop: 0n, beforeDelete: 0n, afterDelete: 0n };
  await withServer("V2", target, async ({ ready: { pd } }) => {
    const raw = await connect(pd);
    await raw.batchPut([
      { key: "a", value: "1" },
      { key: "b", value: "2", ttlSeconds: 9000 },
      { key: "c", value: "3" },
    ]);
    await raw.delete("c");
    const body = JSON.stringify({ name: "shop", config: {} });
    assert.ok((await fetch(`http://${pd}/pd/api/v2/keyspaces`, { method: "POST", body })).ok);
    const shop = await open(`rutile://${pd}`, { keyspace: "shop" });
    await shop.put("t", "in the shop");
    at.shop = await shop.timestamp();
    await shop.close();
    await reaches(target, at.shop);
    await sleep(1500);
    await raw.put("a", "just before");
    at.beforeDelete = await raw.timestamp();
    await raw.deleteRange({ start: "a", end: "z" });
    at.afterDelete = await raw.timestamp();
    await mended(target, at.afterDelete);
    await raw.put("d", "just before the stop");
    await raw.close();
  });
  const early = await restoredAt(target, at.shop);
  assert.equal(await scanned(early, "scan", "--no-txn"), ["a=1", "b=2"]);
  const file = join(tmpDir("export"), "pairs.jsonl");
  await done("--data-dir", early, "export", "--no-txn", "--prefix", "b", file);
  assert.ok(Math.abs(JSON.parse(readFileSync(file, "utf8")).expires - Date.now() / 1000 - 9000) < 300);
  assert.equal(await scanned(early, "--keyspace", "shop", "scan", "--txn"), ["t=in the shop"]);
  assert.equal(await scanned(await restoredAt(target, at.beforeDelete), "scan", "--no-txn"), ["a=just before", "b=2"]);
  assert.match(await refused("--data-dir", newDir(), "restore", target, "--at", `${at.afterDelete}`), /a range delete/);
  const newest = await restoredAt(target);
  assert.equal(await scanned(newest, "scan", "--no-txn"), ["d=just before the stop"]);
  await done("--data-dir", newest, "undo", "--no-txn", "--from", target, "--at", `${at.beforeDelete}`, "--yes");
  assert.equal(await scanned(newest, "scan", "--no-txn"), ["a=just before", "b=2"]);
});

test("a stop right after a raw range delete takes a new base, although nothing more is written", async () => {
  const target = newDir();
  const work = async ({ ready: { pd } }: RutileProcess): Promise<void> => {
    const raw = await connect(pd);
    await raw.put("a", "deleted");
    await raw.put("z", "kept");
    // Until the change feed rests.
    await sleep(2500);
    await raw.deleteRange({ start: "a", end: "b" });
    await raw.close();
  };
  assert.not.match(await withServer("V2", target, work, "40s"), /lacks the last changes/);
  assert.equal(await scanned(await restoredAt(target), "scan", "--no-txn"), ["z=kept"]);
});

test("API V1: no moment has the keys that UnsafeDestroyRange has taken", async () => {
  const target = newDir();
  await withServer("V1", target, async ({ ready: { pd, store } }) => {
    const db = await open(`rutile://${pd}`);
    await db.batchPut([
      { key: "a", value: "1" },
      { key: "b", value: "2" },
    ]);
    await reaches(target, await db.timestamp());
    const channel = openChannel(store);
    const range = { startKey: utf8("b"), endKey: utf8("c") };
    const reply = await callUnary(channel, methodInfo("tikvpb.Tikv", "UnsafeDestroyRange"), range, 10_000);
    channel.close();
    assert.ok(reply.ok && reply.value.error === "");
    const after = await db.timestamp();
    await db.close();
    await mended(target, after);
    await refused("--data-dir", newDir(), "restore", target, "--at", `${after}`);
  });
  const [before] = await spansOf(target);
  assert.equal(await restored(target, "--at", `${before?.last}`), ["a=1", "b=2"]);
  assert.equal(await restored(target), ["a=1"]);
});

for (const mode of ["V1", "V1TTL"] as const) {
  test(`${mode}: raw keys come by bases, also under constant writes, and a restore says what it has`, async () => {
    const target = newDir();
    await withServer(mode, target, async ({ ready: { pd } }) => {
      const raw = await connect(pd);
      const began = await raw.timestamp();
      await eventually("a base amid the writes", async () => {
        await raw.put("a", "busy").then(() => sleep(100));
        return (await spansOf(target)).some(({ first, last }) => first > began && first === last);
      });
      assert.match(await done("--data-dir", newDir(), "restore", target), /a base without its log/);
      await raw.put("a", "last");
      await raw.close();
    });
    assert.equal(await scanned(await restoredAt(target), "scan", "--no-txn"), ["a=last"]);
  });

  test(`${mode}: a stop that has no time for the base of the last raw keys warns`, async () => {
    const target = newDir();
    const write = async ({ ready: { pd } }: RutileProcess) => {
      const raw = await connect(pd);
      await raw.put("a", "last");
      await raw.close();
    };
    const output = await withServer(mode, target, write, "4s");
    const isKept = (await scanned(await restoredAt(target), "scan", "--no-txn")).length > 0;
    assert.ok(isKept || output.includes("backup lacks the last changes"), output);
  });
}

test("a lag shows in the metric and on the page, and no key of S3 does", () =>
  withBucket(async (bucket, { location }) => {
    bucket.pageKeys = 1000;
    const target = `s3://bucket/shop?endpoint=${location.endpoint}&access-key=ACCESS&secret-access-key=VERYSECRET`;
    await withServer("V1", target, async (node) => {
      const { pd } = node.ready;
      const { serve } = bucket;
      const text = async (path: string): Promise<string> => (await fetch(`http://${pd}${path}`)).text();
      bucket.serve = () => ({ status: 503 });
      await done("--pd", pd, "put", "--txn", "a", "1");
      await eventually(
        "the metric",
        async () => (await sleep(200).then(() => scrape(pd))).get("rutile_backup_lag_seconds") > 4,
      );
      const shown = await text("/dashboard/api/tolerance");
      assert.match(shown, /The continuous backup is \d+ s behind: .*503/);
      assert.is((await scrape(pd)).get('rutile_host_findings{kind="backup"}'), 1);
      assert.not.match(shown + (await text("/pd/api/v1/config")) + node.output(), /VERYSECRET/);
      bucket.serve = serve;
    });
    assert.equal(await restored(target), ["a=1"]);
  }));

test.run();
