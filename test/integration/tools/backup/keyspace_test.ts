/**
 * A disabled keyspace is backed up, and comes back disabled with its keys.
 * @full
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../../src/client/index.js";
import { done, reaches, refused } from "../../../support/backup/moments.js";
import { refusal, withBucket } from "../../../support/backup/s3_bucket.js";
import { KEY_MODES } from "../../../support/key_modes.js";
import { startRutile } from "../../../support/process/rutile_process.js";
import { tmpDir } from "../../../support/tmp.js";
import { startTxnCluster } from "../../../support/txn/cluster.js";

const PATIENT = { connectTimeoutMs: 120_000, timeoutMs: 120_000 };

async function keyspaces(pd: string, method: string, path: string, body?: object) {
  const request = { method, body: body ? JSON.stringify(body) : null };
  const answer = await fetch(`http://${pd}/pd/api/v2/keyspaces${path}`, request);
  assert.ok(answer.ok);
  return (await answer.json()) as { state: string };
}

const setState = (pd: string, name: string, state: string) => keyspaces(pd, "PUT", `/${name}/state`, { state });

/** Writes a raw and a transactional key, and returns a timestamp after that. */
async function write(pd: string, keyspace: string, key: string): Promise<bigint> {
  const client = await connect(pd, { keyspace, ...PATIENT });
  await client.put(key, "raw");
  await client.transaction((txn) => txn.put(key, "txn"));
  return client.timestamp().finally(() => client.close());
}

async function keysOfDisabledShop(pd: string): Promise<string[]> {
  assert.is((await keyspaces(pd, "GET", "/shop")).state, "DISABLED");
  assert.match(await refused("--pd", pd, "--keyspace", "shop", "get", "a"), "is not enabled");
  await setState(pd, "shop", "ENABLED");
  const client = await connect(pd, { keyspace: "shop", ...PATIENT });
  const raw = await client.text.scan().toArray();
  const txn = await client.text.transaction((it) => it.scan().toArray());
  await client.close();
  return [...raw, ...txn].map(({ key, value }) => `${key}=${value}`);
}

async function withCluster(work: (pd: string) => Promise<void>): Promise<void> {
  const { cluster, stop } = await startTxnCluster({ config: KEY_MODES.V2 });
  await work(cluster.pdEndpoints[0] as string).finally(stop);
}

test("an ordinary backup holds it, also in a bucket that refuses deletions", () =>
  withBucket(async (bucket, { location }) => {
    bucket.serve = ({ apply, operation }) => (operation === "delete" ? refusal(403, "AccessDenied") : apply());
    const url = `s3://bucket/a?endpoint=${location.endpoint}&access-key=ACCESS&secret-access-key=SECRET`;
    await withCluster(async (pd) => {
      await keyspaces(pd, "POST", "", { name: "shop" });
      await write(pd, "shop", "a");
      await setState(pd, "shop", "DISABLED");
      assert.not.match(await done("--pd", pd, "backup", url), /left out|^tidb/m);
    });
    assert.is(JSON.parse(`${bucket.objects.get("a/manifest.json")}`).format, 5);
    await withCluster(async (pd) => {
      await done("--pd", pd, "restore", url);
      assert.equal(await keysOfDisabledShop(pd), ["a=raw", "a=txn"]);
      await done("--pd", pd, "restore", url, "--force");
      assert.is((await keyspaces(pd, "GET", "/shop")).state, "DISABLED");
      await setState(pd, "shop", "ARCHIVED");
      assert.match(await refused("--pd", pd, "restore", url, "--force"), "shop is archived");
    });
  }));

test("the log goes on while keyspaces are disabled, enabled and archived", async () => {
  const target = join(tmpDir("continuous"), "it");
  const keys = { ...KEY_MODES.V2, "backup.continuous": target, "backup.interval": "200ms" };
  const config = Object.entries(keys).map(([key, value]) => `${key} = ${JSON.stringify(value)}\n`);
  const node = await startRutile({ config: config.join("") });
  try {
    const { pd } = node.ready;
    const first = await reaches(target);
    for (const name of ["shop", "gone"]) await keyspaces(pd, "POST", "", { name });
    await write(pd, "gone", "a");
    await write(pd, "shop", "a");
    for (const name of ["shop", "gone"]) await setState(pd, name, "DISABLED");
    await reaches(target, await write(pd, "DEFAULT", "a"));
    await setState(pd, "shop", "ENABLED");
    await write(pd, "shop", "b");
    await setState(pd, "shop", "DISABLED");
    // The writer subscribes anew for this, and then finds the shop disabled.
    await setState(pd, "gone", "ARCHIVED");
    assert.is(await reaches(target, await write(pd, "DEFAULT", "b")), first, "without a gap");
  } finally {
    assert.is(await node.stop(), 0, node.output());
  }
  await withCluster(async (pd) => {
    await done("--pd", pd, "restore", target);
    assert.equal(await keysOfDisabledShop(pd), ["a=raw", "b=raw", "a=txn", "b=txn"]);
    assert.is((await keyspaces(pd, "GET", "/gone")).state, "ARCHIVED");
  });
});

test.run();
