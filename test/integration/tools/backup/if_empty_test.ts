/**
 * backup.restore-if-empty: a lone store restores itself, and never starts empty beside a backup that it cannot read.
 * @full
 * @timeout 900
 */
import { execSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { backupLocation, readBackupKey } from "../../../../src/engine/external_storage/index.js";
import { isRestoredAfter } from "../../../../src/format/region/index.js";
import { type Client, open } from "../../../../src/open/index.js";
import { verifiedBackup } from "../../../../src/tools/backup/index.js";
import { failureOf, LAST_FILE, Original, trap, upload, withDb } from "../../../support/backup/half_way.js";
import { backedUp, type Config, pairsOf, reaches, restored } from "../../../support/backup/moments.js";
import { refusal, withBucket } from "../../../support/backup/s3_bucket.js";
import { eventually } from "../../../support/eventually.js";
import { LogLines } from "../../../support/log_lines.js";
import { UserProgram } from "../../../support/open/program.js";
import { ANY_PORTS, Rutile } from "../../../support/process/rutile.js";
import { setUp } from "../../../support/set_up.js";
import { tmpDir } from "../../../support/tmp.js";

const MOMENT = ["a=1", "b=2", "gone=1"];

const newDir = (): string => join(tmpDir("if-empty"), "data");
const isMarked = (dir: string): boolean => existsSync(join(dir, "RESTORING"));
const ifEmpty = (target: string, more: Config = {}): Config =>
  backedUp(target, { "backup.restore-if-empty": true, ...more });

let original: Original;

setUp(test, async () => {
  original = await Original.make();
});

/** A store that has started may write to its target. */
function copyOf(target: string): string {
  const copy = newDir();
  cpSync(target, copy, { recursive: true });
  return copy;
}

function keyFile(): string {
  const path = join(tmpDir("key"), "key");
  writeFileSync(path, randomBytes(32).toString("hex"));
  return path;
}

function tomlFile(target: string, top = "", storage = ""): string {
  const path = join(tmpDir("config"), "rutile.toml");
  const backup = `[backup]\ncontinuous = "${target}"\nrestore-if-empty = true`;
  writeFileSync(path, `${top}\n[storage]\nreserve-space = "0B"\n${storage}\n${backup}\n`);
  return path;
}

/** A manifest names the cluster. */
async function clusterIdOf(db: Client, keyPath?: string): Promise<bigint> {
  const folder = newDir();
  await db.backup(folder);
  const key = keyPath === undefined ? undefined : readBackupKey(keyPath, "backup.key-path");
  return BigInt((await verifiedBackup(backupLocation(folder, { key }))).clusterId);
}

test("an empty directory takes the newest moment, the key mode and a new cluster id, and only once", async () => {
  const key = { "backup.key-path": keyFile() };
  const sealed = await Original.make({ ...key, "storage.api-version": 2 }, ...["--key-file", key["backup.key-path"]]);
  const dir = newDir();
  mkdirSync(join(dir, "lost+found"), { recursive: true });
  writeFileSync(join(dir, "notes.txt"), "mine");
  for (const [more, why] of [
    [{}, /is encrypted/],
    [{ "backup.key-path": keyFile() }, /another key/],
    [{ ...key, "storage.api-version": 1 }, /key mode is V2, but storage.api-version is 1/],
  ] as const)
    assert.match(await failureOf(open(dir, { config: ifEmpty(sealed.target, more) })), why);
  const config = ifEmpty(sealed.target, key);
  await withDb(
    dir,
    async (db) => {
      assert.equal(await pairsOf(db), MOMENT);
      await db.delete("gone");
    },
    { config },
  );
  assert.equal(await withDb(dir, pairsOf, { config, apiVersion: "V2" }), ["a=1", "b=2"]);
  const idOf = (db: Client) => clusterIdOf(db, key["backup.key-path"]);
  assert.ok(isRestoredAfter([await withDb(dir, idOf)], [await withDb(sealed.dir, idOf)]));
  assert.ok(existsSync(join(dir, "notes.txt")));
});

test("a target that cannot be read refuses the start; only a new one lets it begin empty", () =>
  withBucket(async (bucket, { url }) => {
    const dir = newDir();
    const without = (...names: string[]): string => {
      const copy = copyOf(original.target);
      for (const name of names) rmSync(join(copy, name), { recursive: true });
      return copy;
    };
    const [missing, unmounted, littered] = [newDir(), tmpDir("mount"), tmpDir("mount")];
    writeFileSync(join(littered, "NOT_MOUNTED"), "");
    const { serve } = bucket;
    bucket.serve = () => refusal(403, "SignatureDoesNotMatch");
    const damaged = without();
    for (const name of readdirSync(join(damaged, "log"))) writeFileSync(join(damaged, "log", name), "damaged");
    for (const [target, why] of [
      [missing, /holds no backup; mount its volume, or .* touch \S+RUTILE_NEW/],
      [unmounted, /holds no backup; mount its volume, or .* touch \S+RUTILE_NEW/],
      [littered, /holds no backup/],
      [url, /403|SignatureDoesNotMatch/],
      [damaged, /is damaged/],
      [without("bases"), /no complete base/],
      [without("bases", "log/000000000001.seg"), /lost its bases|no complete base/],
    ] as const) {
      const said = await failureOf(open(dir, { config: ifEmpty(target) }));
      assert.match(said, why);
      assert.match(said, "to begin with an empty store");
      assert.not.match(said, "SECRET");
      assert.equal(readdirSync(dir), []);
    }
    assert.equal(readdirSync(unmounted), []);
    execSync(`${(await failureOf(open(dir, { config: ifEmpty(missing) }))).split("`")[1]}`);
    writeFileSync(join(missing, ".DS_Store"), "");
    await withDb(dir, (db) => db.put("first", "1"), { config: ifEmpty(missing) });
    assert.equal(await restored(missing), ["first=1"]);
    // The file stays, and does not hide the backup.
    assert.equal(await withDb(newDir(), pairsOf, { config: ifEmpty(missing) }), ["first=1"]);
    bucket.serve = serve;
    assert.equal(await withDb(newDir(), pairsOf, { config: ifEmpty(url) }), []);
  }));

test("programs that share the directory wait beyond their time limit, and go on with a restore that was killed", () =>
  withBucket(async (bucket, { url }) => {
    const dir = newDir();
    const LIMIT_MS = 5000;
    const start = (config: Config): UserProgram =>
      new UserProgram(
        `const db = await open(args[0], JSON.parse(args[1]));
        console.log((await db.text.scan().toArray()).map(({ key, value }) => key + "=" + value).join());`,
        dir,
        JSON.stringify({ config, shared: true, connectTimeoutMs: LIMIT_MS }),
      );
    upload(original.target, bucket);
    let held = trap(bucket, "hold", LAST_FILE, () => isMarked(dir));
    const programs = [start(ifEmpty(url))];
    try {
      await held.reached();
      programs[0]?.child.kill("SIGKILL");
      await programs.pop()?.ended;
      assert.match(await failureOf(open(dir)), "a start with backup.restore-if-empty resumes");
      const objects = new Map(bucket.objects);
      bucket.objects.clear();
      assert.match(await failureOf(open(dir, { config: ifEmpty(url) })), "no longer holds a backup");
      for (const [name, bytes] of objects) bucket.objects.set(name, bytes);

      held = trap(bucket, "hold", LAST_FILE, () => existsSync(join(dir, "OWNER")));
      rmSync(join(dir, "OWNER"));
      programs.push(start(ifEmpty(url)), start(ifEmpty(url)));
      await held.reached();
      programs.push(start({}), start({}));
      await sleep(LIMIT_MS + 1500);
      assert.equal(new Set(programs.map(({ stdout }) => stdout)), new Set([""]));
      held.release();
      for (const program of programs) await program.printed(`${MOMENT}\n`);
    } finally {
      for (const { child } of programs) child.kill("SIGKILL");
    }
  }));

test("a container that starts before the last one stops waits for it, and the next has all writes", async () => {
  const config = ifEmpty(copyOf(original.target));
  const first = await open(newDir(), { config });
  await first.put("early", "1");
  await reaches(`${config["backup.continuous"]}`, await first.timestamp());
  const log = new LogLines();
  const second = withDb(newDir(), (db) => db.put("second", "1"), { config, log });
  await eventually("the wait", () => /waits until that store has stopped/.test(JSON.stringify(log.lines)));
  await first.put("late", "1");
  await first.close();
  await second;
  assert.equal(await withDb(newDir(), pairsOf, { config }), [...MOMENT, "early=1", "late=1", "second=1"].sort());
});

test("rutile start restores itself, also with PD and the store in two places", async () => {
  const [pd, store] = [newDir(), newDir()];
  const config = tomlFile(copyOf(original.target), `data-dir = "${pd}"`, `data-dir = "${store}"`);
  const server = new Rutile(["start", ...ANY_PORTS, "--config", config]);
  const address = (await server.ready()).pd ?? "";
  try {
    assert.equal(await withDb(`rutile://${address}`, pairsOf, { config: {} }), MOMENT);
    const id = await withDb(`rutile://${address}`, clusterIdOf, { config: {} });
    assert.ok(isRestoredAfter([id], [await withDb(original.dir, clusterIdOf)]));
    assert.match(server.stderr, "so the store is restored from");
  } finally {
    await server.stop();
  }
});

test("where the key cannot apply, it is refused or ignored with a warning", async () => {
  const config = ifEmpty(original.target);
  assert.match(await failureOf(open(":memory:", { config })), "in memory cannot be restored");
  assert.match(
    await failureOf(open(newDir(), { config: { "backup.restore-if-empty": true } })),
    "specify the backup in backup.continuous",
  );
  const file = tomlFile(copyOf(original.target));
  const [pdDir, hostDir] = [newDir(), newDir()];
  const pd = new Rutile([
    ...["pd", "--insecure", "--client-urls", "127.0.0.1:0"],
    ...["--config", file, "--data-dir", pdDir],
  ]);
  const join = ["--join", (await pd.ready()).pd ?? ""];
  const host = new Rutile(["start", "--insecure", ...ANY_PORTS, ...join, "--config", file, "--data-dir", hostDir]);
  try {
    for (const member of [pd, host])
      await eventually("the warning", () => member.stderr.includes("restore-if-empty is ignored"));
    assert.not.match(pd.stderr + host.stderr, "so the store is restored from");
  } finally {
    await Promise.all([pd.kill(), host.kill()]);
  }
});

test.run();
