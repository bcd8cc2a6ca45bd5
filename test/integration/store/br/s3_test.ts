/**
 * Backups on SeaweedFS: those of a store, and those of `rutile ctl`.
 * @full
 */
import { createHash, randomBytes } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex } from "../../../../src/base/index.js";
import { Cluster } from "../../../../src/testing/index.js";
import { backUp } from "../../../../src/tools/backup/snapshot/backup.js";
import { ProgressLine } from "../../../../src/tools/import_export/progress.js";
import { filesOf, withTwoStores } from "../../../support/backup/rig.js";
import { BUCKET, KEYS, type Seaweed, seaweedPresent, startSeaweed } from "../../../support/backup/seaweed.js";
import { NO_DEADLINES } from "../../../support/client/cluster.js";
import { runCtl } from "../../../support/client/ctl.js";
import { KEY_MODES } from "../../../support/key_modes.js";
import { retryingPd } from "../../../support/pd/retrying.js";
import { setUp } from "../../../support/set_up.js";

const isPresent = seaweedPresent();
const check = isPresent ? test : test.skip;
let s3: Seaweed;

setUp(test, async () => {
  if (isPresent) s3 = await startSeaweed();
});

test.after(() => s3?.stop());

check("a store uploads small files whole and large ones in parts, and another reads them by ranges", () => {
  const backup = { allowed: { folders: [], endpoints: [s3.endpoint], isOneMachine: false } };
  return withTwoStores([{ backup }, { backup }], async (from, to) => {
    for (let i = 0; i < 6; i++) await from.store.put({ [`k${i}`]: randomBytes(2_000_000).toString("base64") });
    const prefix = "a folder/ä+&%=?#";
    const place = {
      endpoint: s3.endpoint,
      bucket: BUCKET,
      prefix,
      forcePathStyle: true,
      ...KEYS,
    };
    const storageBackend = { s3: place };
    const cipherInfo = { cipherType: 4, cipherKey: randomBytes(32) };
    const files = filesOf(await from.backUp({ storageBackend, cipherInfo }));
    const etags: string[] = [];
    for (const { name, sha256 } of files) {
      const stored = await s3.fetch(`/${`${prefix}/${name}`.split("/").map(encodeURIComponent).join("/")}`);
      assert.is(
        createHash("sha256")
          .update(Buffer.from(await stored.arrayBuffer()))
          .digest("hex"),
        toHex(sha256),
      );
      etags.push(stored.headers.get("etag") ?? "");
    }
    assert.equal(
      etags.map((etag) => /-\d+"$/.test(etag)),
      [true, false],
      "only the first file has parts",
    );
    await to.restore(files, { storageBackend, cipherInfo });
    assert.ok((await to.scan(from.store.ts())).join() === (await from.scan()).join());
    const wrong = { s3: { ...place, secretAccessKey: "wrong" } };
    const [refused] = await from.backUp({ storageBackend: wrong });
    assert.match(refused?.error?.msg ?? "", /failed to put object s3:\/\/backups\/.*HTTP 403.*check the credentials/);
    const missing = await to.download({ name: "missing.sst" }, { storageBackend });
    assert.match(missing.answer.error?.message ?? "", `s3://backups/${prefix}/missing.sst does not exist`);
  });
});

async function withCluster(work: (cluster: Cluster, pd: string) => Promise<void>): Promise<void> {
  const cluster = new Cluster({ mode: "inProcess", stores: 1, memory: true, config: KEY_MODES.V2 });
  try {
    await cluster.start();
    await work(cluster, cluster.pdEndpoints[0] as string);
  } finally {
    await cluster.stop();
  }
}

/** Runs a backup that fails when it has finished the raw pairs. */
async function interruptBackup(url: string, endpoint: string): Promise<void> {
  const progress = new ProgressLine();
  progress.show = ({ pairs }) => {
    if (pairs === 1) throw new Error("interrupted");
  };
  const pd = retryingPd([endpoint]);
  const config = { pdEndpoints: [endpoint], ...NO_DEADLINES };
  const outcome = await backUp(url, { config, pd, progress }).catch((error: Error) => error.message);
  pd.close();
  assert.is(outcome, "interrupted");
}

check("rutile ctl backs up to S3, goes on after an interruption, verifies and restores", async () => {
  const url = s3.url("ctl/monday");
  const pairs = Array.from({ length: 100 }, (_, i) => ({
    key: `k${100 + i}`,
    value: randomBytes(100_000),
  }));
  await withCluster(async (cluster, pd) => {
    const client = await cluster.client({ ...NO_DEADLINES, kind: "raw" });
    await client.batchPut(pairs);
    await client.transaction((txn) => txn.put("t", "1"));
    await interruptBackup(url, pd);
    const resumed = await runCtl("--pd", pd, "backup", url);
    assert.is(resumed.code, 0, resumed.error);
    assert.match(resumed.error, /resuming the backup/);
    const again = await runCtl("--pd", pd, "backup", url);
    assert.match(again.error, "s3://backups/ctl/monday/ is not empty");
  });
  assert.is((await runCtl("backup", "verify", url)).code, 0);
  await withCluster(async (cluster, pd) => {
    const restored = await runCtl("--pd", pd, "restore", url);
    assert.is(restored.code, 0, restored.error);
    const client = await cluster.client({ ...NO_DEADLINES, kind: "raw" });
    for (const { key, value } of pairs) assert.ok(value.equals((await client.get(key)) ?? Buffer.of()), key);
    assert.is(Buffer.from((await client.transaction((txn) => txn.get("t"))) ?? []).toString(), "1");
  });
  await s3.fetch("/ctl/monday/txn-0.bin", { method: "PUT", body: "other" });
  await s3.fetch("/br/backupmeta", { method: "PUT", body: "meta" });
  for (const [place, message] of [
    [url, "s3://backups/ctl/monday/txn-0.bin has 5 bytes"],
    [s3.url("br"), "is a BR backup"],
    [url.replace("s3cr3t", "s3cr3tWrong"), "check the credentials"],
  ] as const) {
    const { code, error } = await runCtl("backup", "verify", place);
    assert.is(code, 1);
    assert.match(error, message);
    assert.not.match(error, "s3cr3t");
  }
});

test.run();
