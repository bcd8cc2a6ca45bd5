/**
 * A continuous backup that cannot do its work says so: to a program without a log, to health checks, and in its
 * metric. One that can do it says nothing.
 * @full
 * @timeout 600
 */
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../../src/open/index.js";
import { backedUp, type Config, done, reaches, refused, restored, spansOf } from "../../../support/backup/moments.js";
import { refusal, withBucket } from "../../../support/backup/s3_bucket.js";
import { Shop } from "../../../support/backup/shop.js";
import { eventually } from "../../../support/eventually.js";
import { LogLines } from "../../../support/log_lines.js";
import { scrape } from "../../../support/metrics/page.js";
import { SMALL } from "../../../support/open/owner.js";
import { UserProgram } from "../../../support/open/program.js";
import { startRutile } from "../../../support/process/rutile_process.js";

const FAULT = `while ((await db.backupStatus()).fault === undefined) await new Promise((go) => setTimeout(go, 50));`;
const PATIENT = { "server.graceful-shutdown-timeout": "5m" };

/** Returns what a program without a log prints on stderr. */
async function heardBy(dir: string, config: Config, code: string): Promise<string> {
  const opening = "const db = await open(args[0], { config: JSON.parse(args[1]) });";
  const program = new UserProgram(opening + code, dir, JSON.stringify(config));
  assert.is(await program.ended, 0, program.stderr);
  return program.stderr;
}

test("a program without a log hears of a stranger's target and a new key", async () => {
  const shop = new Shop();
  const config = backedUp(shop.target, PATIENT);
  const work = `await db.put("a", "1"); await db.close();`;
  assert.is(await heardBy(shop.dir, config, work), "");
  const empty = await heardBy(join(shop.folder, "empty"), config, work);
  assert.match(empty, /RutileWarning: .* holds the backup of another store/);
  assert.match(empty, /RutileWarning: the continuous backup lacks the last changes/);
  const keyFile = join(shop.folder, "key");
  writeFileSync(keyFile, "ab".repeat(32));
  const keyed = await heardBy(shop.dir, { ...config, "backup.key-path": keyFile }, work);
  assert.match(keyed, /is not encrypted.*a new key needs a new target/);
  assert.match(await heardBy(shop.dir, SMALL, FAULT + work), /has a fault: .*a new key needs a new target/);
  assert.match(await heardBy(shop.dir, { ...SMALL, "backup.continuous": "" }, work), "backup is turned off");
  assert.is(await heardBy(shop.dir, SMALL, work), "");
});

test("wrong keys for S3 are a warning and a fault, and neither shows them", () =>
  withBucket(async (bucket, { url }) => {
    bucket.serve = () => refusal(403, "InvalidAccessKeyId");
    const config = backedUp(url, { "server.graceful-shutdown-timeout": "1s" });
    const code = `${FAULT} console.error(await db.backupStatus()); await db.close();`;
    const heard = await heardBy(new Shop().dir, config, code);
    assert.match(heard, /RutileWarning: the continuous backup has a fault: .*403/);
    assert.match(heard, /timestamp: undefined,[^}]*fault: .*403/, heard);
    assert.not.match(heard, /SECRET/);
  }));

test("a natural exit catches up, also with what another listener writes; process.exit() warns", async () => {
  const shop = new Shop();
  const config = backedUp(shop.target, { ...PATIENT, "backup.interval": "1h" });
  const late = `process.once("beforeExit", () => setTimeout(() => db.put("b", "late"), 1));`;
  assert.is(await heardBy(shop.dir, config, `db.unref(); ${late} await db.put("a", "1");`), "");
  assert.equal(await restored(shop.target), ["a=1", "b=late"]);
  assert.match(
    await heardBy(shop.dir, config, `await db.put("a", "2"); process.exit(0);`),
    /RutileWarning: .* may lack the last changes/,
  );
});

const LOSSES: Readonly<Record<string, (files: string[]) => (string | undefined)[]>> = {
  "a segment": (files) => [files.filter((path) => path.endsWith(".seg")).at(-2)],
  "the log": (files) => files.filter((path) => path.endsWith(".seg")),
  "a file of the base": (files) => [files.findLast((path) => path.endsWith(".bin"))],
  everything: (files) => files,
};

for (const [what, loss] of Object.entries(LOSSES)) {
  test(`after the loss of ${what}, a running writer says what is missing, and takes a new base`, async () => {
    const shop = new Shop({ ...PATIENT, "backup.interval": "100ms" });
    await shop.with(async (db) => {
      for (const value of ["1", "2", "3"]) await shop.mark(db, "a", value);
      for (const path of loss(shop.files())) rmSync(path ?? "");
      await db.put("b", "4");
      await shop.warned(/(is missing|has lost its bases); it takes a new base/);
      await eventually("the fault is over", () => sleep(100).then(async () => !(await db.backupStatus()).fault));
    });
    assert.equal(await restored(shop.target), ["a=3", "b=4"]);
    await done("backup", "status", shop.target, "--max-age", "10m");
  });
}

test("after the loss of log/, the retention keeps the new log; short runs renew the base and prune", async () => {
  const shop = new Shop({ ...PATIENT, "backup.retention": "1s" });
  await shop.with(async (db) => {
    for (const value of ["1", "2", "3"]) await shop.mark(db, "a", value);
  });
  const bases = (): string[] => readdirSync(join(shop.target, "bases"));
  const old = bases();
  rmSync(join(shop.target, "log"), { recursive: true });
  await eventually("the old bases are gone", async () => {
    await sleep(1000);
    await shop.with((db) => db.increment("runs"));
    return !bases().some((name) => old.includes(name));
  });
  await shop.with((db) => db.put("runs", "all"));
  await done("backup", "verify", shop.target);
  assert.equal(await restored(shop.target), ["a=3", "runs=all"]);
});

test("keys that may not delete cost a warning, and no further base", () =>
  withBucket(async (bucket, { url }) => {
    bucket.pageKeys = 1000;
    bucket.serve = ({ apply, operation }) => (operation === "delete" ? refusal(403, "AccessDenied") : apply());
    const [dir, log] = [new Shop().dir, new LogLines()];
    const run = async (value: string): Promise<void> => {
      const db = await open(dir, { config: backedUp(url, PATIENT), log });
      await db.put("a", value).finally(() => db.close());
    };
    await run("1");
    bucket.objects.set(`some/prefix/bases/base-${"1".repeat(18)}/txn.bin`, Buffer.alloc(1));
    await run("2");
    const warned = log.lines.filter(({ level }) => level === "warn").map(({ message }) => message);
    // On a busy machine, the backup may also lag while it starts.
    assert.equal(
      warned.filter((message) => message !== "the continuous backup lags"),
      ["the continuous backup cannot remove old files, so its target keeps growing"],
    );
    assert.equal(
      (await spansOf(url)).map(({ bases }) => bases),
      [1],
    );
    assert.equal(await restored(url), ["a=2"]);
  }));

test("the lag outlives a restart, and --max-age and backupStatus() agree with the files", () =>
  withBucket(async (bucket, { url }) => {
    bucket.pageKeys = 1000;
    const shop = new Shop();
    const db = await open(shop.dir, { config: backedUp(url) });
    await reaches(url);
    await db.close();
    const last = (await spansOf(url)).at(-1)?.last;
    await done("backup", "status", url, "--max-age", "10m");
    await sleep(3000);
    assert.match(await refused("backup", "status", url, "--max-age", "2s"), /the newest point in time, .* s old/);
    bucket.serve = () => refusal(503, "SlowDown");
    const config = `backup.continuous = ${JSON.stringify(url)}\n`;
    const node = await startRutile({ dataDir: shop.dir, config });
    try {
      assert.ok((await scrape(node.ready.pd)).get("rutile_backup_lag_seconds") >= 3);
      const client = await open(`rutile://${node.ready.pd}`);
      const { lagMs, timestamp } = await client.backupStatus().finally(() => client.close());
      assert.ok(lagMs >= 3000 && timestamp === last, `${lagMs} ${timestamp} ${last}`);
    } finally {
      await node.stop();
    }
  }));

test.run();
