/**
 * A backup that was interrupted goes on where it stopped, and ends as if it had not been.
 */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { backUp } from "../../../src/tools/backup/snapshot/backup.js";
import { type Manifest, verifiedBackup } from "../../../src/tools/backup/snapshot/manifest.js";
import { ProgressLine } from "../../../src/tools/import_export/progress.js";
import { runCtl } from "../../support/client/ctl.js";
import { retryingPd } from "../../support/pd/retrying.js";
import { setUp } from "../../support/set_up.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

/** Two batches of each kind. */
const KEYS = Array.from({ length: 1100 }, (_, i) => `k${i}`);
const V2 = { "storage.api-version": 2, "storage.enable-ttl": true };

let started: Awaited<ReturnType<typeof startTxnCluster>>;
let endpoint: string;
let whole: Manifest;

/** Runs a backup that fails after it has written `batches` batches; returns how many it wrote. */
async function backUpSome(folder: string, batches: number, notes: string[] = []): Promise<number> {
  let written = 0;
  const progress = new ProgressLine();
  progress.show = () => {
    if (++written === batches) throw new Error("interrupted");
  };
  const pd = retryingPd([endpoint]);
  const config = { pdEndpoints: [endpoint], timeoutMs: 120_000, retryBudgetMs: 120_000 };
  try {
    await backUp(folder, { config, pd, progress }, { saveMs: 0, note: (text) => notes.push(text) });
  } catch (error) {
    if (written !== batches) throw error;
  } finally {
    pd.close();
  }
  return written;
}

const sums = ({ files }: Manifest) => files.map(({ checksum, name, pairs }) => [name, pairs, checksum]);

setUp(test, async () => {
  started = await startTxnCluster({ config: V2 });
  endpoint = started.cluster.pdEndpoints[0] as string;
  const client = await connect(endpoint, { connectTimeoutMs: 60_000, timeoutMs: 120_000 });
  await client.batchPut(KEYS.map((key) => ({ key, value: "raw" })));
  await client.transaction((txn) => Promise.all(KEYS.map((key) => txn.put(key, "txn"))));
  await client.close();
  const tidb = await connect({ pdEndpoints: [endpoint], apiVersion: "V1" });
  await tidb.transaction((txn) => txn.put("mDB", "schema").then(() => txn.put("t1", "row")));
  await tidb.close();
  const folder = tmpDir("whole");
  await backUpSome(folder, Infinity);
  whole = await verifiedBackup(folder);
});
test.after(() => started.stop());

test("interrupted within each part, it reads nothing twice and keeps its timestamp", async () => {
  const folder = tmpDir("resumed");
  mkdirSync(join(folder, "lost+found"));
  await backUpSome(folder, 1);
  const { timestamp } = JSON.parse(readFileSync(join(folder, "backup.part.json"), "utf8"));
  await runCtl("--pd", endpoint, "put", "--txn", "later", "1");
  await backUpSome(folder, 2);
  const { ino } = statSync(join(folder, "raw-0.bin"));
  await backUpSome(folder, 2);
  assert.ok(readdirSync(folder).includes("tidb.bin.part.json"));
  const notes: string[] = [];
  assert.is(await backUpSome(folder, Infinity, notes), 2, "TiDB's second key, and etcd's");
  assert.match(notes.join(), /^resuming the backup that began at \d{4}-/);
  const resumed = await verifiedBackup(folder);
  assert.equal([sums(resumed), resumed.timestamp], [sums(whole), timestamp]);
  assert.is(statSync(join(folder, "raw-0.bin")).ino, ino);
  const names = [...whole.files.map(({ name }) => name), "lost+found", "manifest.json"];
  assert.equal(readdirSync(folder).sort(), names.sort());
  assert.match((await runCtl("--pd", endpoint, "backup", folder)).error, "is not empty");
  await runCtl("--pd", endpoint, "delete", "--txn", "later");
});

test("a finished file that was damaged meanwhile is written again", async () => {
  const folder = tmpDir("damaged");
  await backUpSome(folder, 3);
  writeFileSync(join(folder, "raw-0.bin"), "damaged");
  assert.is((await runCtl("--pd", endpoint, "backup", folder)).code, 0);
  assert.equal(sums(await verifiedBackup(folder)), sums(whole));
});

test("a backup that 0.8.0 has begun starts over, as 0.8.0 does with one of this version", async () => {
  const folder = tmpDir("older");
  await backUpSome(folder, 3);
  const journal = join(folder, "backup.part.json");
  const saved = JSON.parse(readFileSync(journal, "utf8"));
  const [mode, parts] = JSON.parse(saved.layout);
  writeFileSync(journal, JSON.stringify({ ...saved, layout: JSON.stringify([mode, parts]) }));
  const notes: string[] = [];
  await backUpSome(folder, Infinity, notes);
  assert.match(notes.join(), /^starting over: .* or the format, differ/);
  assert.equal(sums(await verifiedBackup(folder)), sums(whole));
});

test("the unfinished backup of another cluster stays as it is", async () => {
  const folder = tmpDir("other");
  await backUpSome(folder, 3);
  const journal = join(folder, "backup.part.json");
  const saved = JSON.parse(readFileSync(journal, "utf8"));
  writeFileSync(journal, JSON.stringify({ ...saved, clusterId: "7" }));
  const before = readdirSync(folder);
  const { error } = await runCtl("--pd", endpoint, "backup", folder);
  assert.match(error, "an unfinished backup of the cluster 7; use a new directory");
  assert.equal(readdirSync(folder), before);
});

test("a directory with only lost+found is empty for a new PD too", async () => {
  const [folder, pdDir] = [tmpDir("backup"), tmpDir("pd")];
  await backUpSome(folder, Infinity);
  mkdirSync(join(pdDir, "lost+found"));
  const { code, error } = await runCtl("restore", folder, "--pd-data-dir", pdDir);
  assert.is(code, 0, error);
});

test("when GC has passed its timestamp, it begins anew and says so", async () => {
  const folder = tmpDir("late");
  await backUpSome(folder, 3);
  // A backup that has rested for an hour, in which GC has moved on.
  const journal = join(folder, "backup.part.json");
  const saved = JSON.parse(readFileSync(journal, "utf8"));
  const hour = 3_600_000n << 18n;
  const old = BigInt(saved.timestamp) - hour;
  writeFileSync(journal, JSON.stringify({ ...saved, timestamp: `${old}` }));
  const pd = retryingPd([endpoint]);
  assert.ok((await pd.advanceTxnSafePoint(old + hour / 2n)).ok);
  pd.close();
  const notes: string[] = [];
  await backUpSome(folder, Infinity, notes);
  assert.match(notes.join("\n"), /^starting over: GC has passed/m);
  const fresh = await verifiedBackup(folder);
  assert.equal(sums(fresh), sums(whole));
  assert.ok(BigInt(fresh.timestamp) > BigInt(saved.timestamp));
});

test.run();
