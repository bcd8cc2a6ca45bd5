/**
 * A base goes on where it was, in every kind of place, and needs no right to delete.
 * @full
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../../src/base/index.js";
import { type Client, open } from "../../../../src/open/index.js";
import { type BackupOptions, backUp } from "../../../../src/tools/backup/snapshot/backup.js";
import type { Manifest } from "../../../../src/tools/backup/snapshot/manifest.js";
import { ProgressLine } from "../../../../src/tools/import_export/progress.js";
import { done, withRestored } from "../../../support/backup/moments.js";
import { refusal, withBucket } from "../../../support/backup/s3_bucket.js";
import type { S3Mock } from "../../../support/backup/s3_mock.js";
import { retryingPd } from "../../../support/pd/retrying.js";
import { setUp } from "../../../support/set_up.js";
import { tmpDir } from "../../../support/tmp.js";
import { startTxnCluster } from "../../../support/txn/cluster.js";

/** Each fills a batch, so there are four batches wherever the store ends its pages. */
const PAIRS = Array.from({ length: 4 }, (_, i) => ({ key: `k${10 + i}`, value: Buffer.alloc(MIB, `${i}`) }));
/** With the older versions, the search for raw pairs passes three pages. */
const VERSIONS = 3;
const PIECES = ["txn.bin", "txn.2.bin", "txn.3.bin", "txn.4.bin"];
const KEY = Buffer.alloc(32, 7);
const keyFile = join(tmpDir("key"), "key");
writeFileSync(keyFile, KEY.toString("hex"));

let started: Awaited<ReturnType<typeof startTxnCluster>>;
let endpoint: string;
let db: Client;

setUp(test, async () => {
  started = await startTxnCluster({});
  endpoint = started.cluster.pdEndpoints[0] as string;
  db = await open(`rutile://${endpoint}`, { connectTimeoutMs: 120_000, timeoutMs: 120_000 });
  for (let version = 0; version < VERSIONS; version++) await db.batchPut(PAIRS);
});
test.after(async () => {
  await db.close();
  await started.stop();
});

/** Runs a base in the folder "base", and calls `onBatch` after each batch that it writes. */
async function run(where: string, options: BackupOptions, onBatch = () => {}): Promise<Manifest> {
  const progress = new ProgressLine();
  progress.show = onBatch;
  const pd = retryingPd([endpoint]);
  const config = { pdEndpoints: [endpoint], timeoutMs: 120_000, retryBudgetMs: 120_000 };
  const all = { folders: ["base"], takesFinished: true, saveMs: 0, ...options };
  return backUp(where, { config, pd, progress }, all).finally(() => pd.close());
}

const failureOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "no failure",
    (error: Error) => error.message,
  );

/** Each run fails in its second batch, and saves nothing on its way out. */
async function killed(where: string, options: BackupOptions = {}): Promise<Manifest | undefined> {
  let batches = 0;
  const onBatch = (): void => {
    if (++batches === 2) throw new Error("killed");
  };
  return run(where, options, onBatch).catch((error: Error) => {
    assert.is(error.message, "killed");
    return undefined;
  });
}

async function inKilledRuns(where: string, options: BackupOptions = {}): Promise<Manifest> {
  for (const _ of PIECES) assert.is(await killed(where, options), undefined);
  const manifest = await killed(where, options);
  assert.ok(manifest, "the fifth run has only etcd's keys left");
  assert.equal(namesOf(manifest), PIECES);
  return manifest;
}

const namesOf = ({ files }: Manifest): string[] => files.filter(({ kind }) => kind === "txn").map(({ name }) => name);

function urlOf({ location }: S3Mock, prefix: string): string {
  return `s3://bucket/${prefix}?endpoint=${location.endpoint}&access-key=ACCESS&secret-access-key=SECRET`;
}

/** Returns what the restore has printed. */
function assertRestores(...args: string[]): Promise<string> {
  return withRestored(args, async (copy, said) => {
    const found = await copy.scan().toArray();
    assert.is(found.length, PAIRS.length);
    for (const [i, { value }] of found.entries()) assert.ok(PAIRS[i]?.value.equals(value), `${i}`);
    return said;
  });
}

test("in a folder, killed runs add up to the totals of one file, and an undo reads all pieces", async () => {
  const [where, whole] = [tmpDir("bases"), tmpDir("whole")];
  assert.is((await inKilledRuns(where)).format, 4);
  const base = join(where, "base");
  assert.not(readdirSync(base).some((name) => name.includes(".part")));
  writeFileSync(join(whole, ".DS_Store"), "");
  const totals = /^txn\.bin +- +(4 +\d+ +\w{16})/m.exec(await done("--pd", endpoint, "backup", whole));
  assert.match(await assertRestores(base), new RegExp(`^txn\\.bin and 3 more +- +${totals?.[1]}`, "m"));
  await db.delete("k13");
  await done("--pd", endpoint, "undo", "--from", base, "--prefix", "k", "--yes");
  assert.is((await db.scan({ keyOnly: true }).toArray()).length, PAIRS.length);
});

test("in S3 and with a key that may not delete, no piece is read or written twice", () =>
  withBucket(async (bucket, mock) => {
    bucket.pageKeys = 100;
    bucket.objects.set("shop/base/", Buffer.of());
    bucket.serve = ({ apply, operation }) => (operation === "delete" ? refusal(403, "AccessDenied") : apply());
    const notes: string[] = [];
    const options = { key: KEY, note: (text: string) => void notes.push(text) };
    const manifest = await inKilledRuns(urlOf(mock, "shop"), options);
    assert.match(notes.at(-1) ?? "", /^the backup is complete, but .*AccessDenied/);
    assert.equal(await run(urlOf(mock, "shop"), options), manifest);
    assert.equal(
      mock.requests.filter((request) => /^(GET|PUT) .*\/txn\./.test(request)),
      PIECES.map((name) => `PUT /bucket/shop/base/${name}`),
    );
    await done("backup", "verify", urlOf(mock, "shop/base"), "--key-file", keyFile);
    await assertRestores(urlOf(mock, "shop/base"), "--key-file", keyFile);
  }));

test("a signal ends a run with all that it has written", async () => {
  const where = tmpDir("bases");
  const ending = new AbortController();
  let batches = 0;
  const options = { key: KEY, saveMs: Infinity };
  const first = run(where, { signal: ending.signal, ...options }, () => {
    batches++;
    ending.abort(new Error("ended"));
  });
  assert.is(await failureOf(first), "ended");
  const manifest = await run(where, options, () => void batches++);
  assert.equal([namesOf(manifest), batches], [PIECES.slice(0, 2), PIECES.length + 1]);
});

test("the search for raw pairs among the values of transactions goes on too", async () => {
  const where = tmpDir("bases");
  const journal = join(where, "base", "backup.part.json");
  const positions = new Set<string>();
  const rawNext = (): string | undefined => JSON.parse(readFileSync(journal, "utf8")).parts?.[0].next;
  // It is aborted as soon as the journal has a new position.
  const signal = Object.defineProperty(new AbortController().signal, "throwIfAborted", {
    value: () => {
      const next = rawNext();
      if (next === undefined || positions.has(next)) return;
      positions.add(next);
      throw new Error("ended");
    },
  });
  while ((await failureOf(run(where, { signal }))) === "ended");
  assert.ok(positions.size >= VERSIONS - 1, `one position for each page, not ${positions.size}`);
  assert.is((await run(where, {})).files.filter(({ kind }) => kind === "raw").length, 3);
});

test("neither a lost piece, a lost journal nor a forgotten lock stops a base", async () => {
  const where = tmpDir("bases");
  const [journal, lock] = ["json", "lock"].map((end) => join(where, "base", `backup.part.${end}`)) as [string, string];
  await killed(where);
  writeFileSync(journal, "damaged");
  await killed(where);
  writeFileSync(lock, `${process.pid}`);
  await killed(where);
  rmSync(join(where, "base", "txn.bin"));
  // The parent stands for a process that has got the id of the last writer.
  for (const path of [lock, join(where, "base", "txn.3.bin.part.lock")]) writeFileSync(path, `${process.ppid}`);
  const savedAgo = (ms: number): void => {
    const saved = JSON.parse(readFileSync(journal, "utf8"));
    writeFileSync(journal, JSON.stringify({ ...saved, savedMs: Date.now() - ms }));
  };
  savedAgo(0);
  assert.match(await failureOf(run(where, {})), `process ${process.ppid} is writing`);
  savedAgo(600_000);
  assert.equal(namesOf(await run(where, {})), PIECES);
  await done("backup", "verify", join(where, "base"));
  assert.match(await failureOf(run(where, { takesFinished: false })), "is not empty");
  rmSync(join(where, "base", "txn.2.bin"));
  assert.match(await failureOf(run(where, {})), "txn.2.bin was removed or changed");
});

test("it writes all parts again after a journal from before 0.4.0, which lists whole parts", async () => {
  const where = tmpDir("bases");
  const { files } = await run(where, { saveMs: Infinity });
  const base = join(where, "base");
  rmSync(join(base, "manifest.json"));
  const { timestamp, clusterId } = await run(tmpDir("bases"), { saveMs: Infinity });
  const parts = files.map(({ cf, keyspace, kind, name }) => ({ name, kind, cf, keyspace }));
  const finished = files.slice(0, -1).map((file) => ({ file, leftOut: [] }));
  const saved = { clusterId, layout: JSON.stringify(["V1", parts]), timestamp, finished };
  writeFileSync(join(base, "backup.part.json"), JSON.stringify(saved));
  assert.equal((await run(where, { saveMs: Infinity })).files, files);
  await done("backup", "verify", base);
});

test.run();
