/**
 * What a directory and its backups keep of the settings. `REWRITE=1` writes test/fixtures/backup_kept if it is missing.
 * test/fixtures/kept_target has the files in which a directory keeps its target, and PD's record of a wanted backup.
 * @full
 * @timeout 900
 */
import {
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { openEngine } from "../../../../src/engine/index.js";
import { keptKeyPath } from "../../../../src/node/continuous_backup/kept_key.js";
import { noteCopy, originalOf, readLastTarget } from "../../../../src/node/continuous_backup/kept_target.js";
import { open } from "../../../../src/open/index.js";
import { withPdDirectory } from "../../../../src/pd/index.js";
import { keyPath, loadClusterId, recordChange } from "../../../../src/pd/storage/index.js";
import { failureOf } from "../../../support/backup/half_way.js";
import { type Config, done, refused, restored } from "../../../support/backup/moments.js";
import { withBucket } from "../../../support/backup/s3_bucket.js";
import { Shop } from "../../../support/backup/shop.js";
import { LogLines } from "../../../support/log_lines.js";
import { runInline } from "../../../support/open/inline.js";
import { closeOwner, killOwners, SMALL, startOwner } from "../../../support/open/owner.js";
import { become, canBeOthers, STRANGER } from "../../../support/open/users.js";
import { startRutile } from "../../../support/process/rutile_process.js";
import { tmpDir } from "../../../support/tmp.js";
import { ROOT } from "../../../tidy/sources.js";

const KEPT = { "gc.enable": false, "gc.life-time": "2h", "backup.retention": "365d", "backup.gc-hold-time": "3d" };
const FIXTURE = join(ROOT, "test/fixtures/backup_kept");

/** Returns the settings in which a start without any differs from the defaults. */
async function keptBy(dir: string): Promise<Config> {
  const log = new LogLines();
  await (await open(dir, { config: SMALL, log })).close();
  const lines = log.lines.filter(({ message }) => message.includes("keeps its recorded value"));
  return Object.fromEntries(lines.map(({ fields }) => [fields.setting, JSON.parse(`${fields.value}`)]));
}

test("a restored directory has the kept settings of a continuous backup, and of a tool's full backup", async () => {
  const shop = new Shop(KEPT);
  await shop.with((db) => db.put("a", "1"));
  const full = join(shop.folder, "full");
  await done("--data-dir", shop.dir, "backup", full);
  if (process.env.REWRITE === "1" && !existsSync(FIXTURE)) await done("--data-dir", shop.dir, "backup", FIXTURE);
  for (const backup of [shop.target, full]) {
    const dir = join(tmpDir("restored"), "data");
    await done("--data-dir", dir, "restore", backup);
    assert.equal(await keptBy(dir), KEPT);
  }
  const dir = tmpDir("empty");
  await new Shop({ "backup.continuous": shop.target, "backup.restore-if-empty": true }).with(async () => {}, dir);
  assert.equal(await keptBy(dir), KEPT);
});

test("a restore into a running server takes effect at once, and leaves the server's own choices", async () => {
  const dir = tmpDir("server");
  await (await open(dir, { config: { ...SMALL, "backup.gc-hold-time": "9d" } })).close();
  const server = await startRutile({ dataDir: dir, env: { RUTILE_GC_LIFE_TIME: "10m" } });
  try {
    const { pd } = server.ready;
    await done("--pd", `${pd}`, "restore", FIXTURE);
    const api = `http://${pd}/pd/api/v1`;
    const wrong = await fetch(`${api}/backup/kept`, { method: "POST", body: '{"backup.retention":0}' });
    assert.is(wrong.status, 400);
    const { backup, gc } = (await (await fetch(`${api}/config`)).json()) as Record<string, Config>;
    const shown = [backup?.retention, backup?.["gc-hold-time"], gc?.enable, gc?.["life-time"]];
    assert.equal(shown, ["365d", "9d", false, "10m"]);
  } finally {
    await server.stop();
  }
});

test("a restore shortens no history of a directory that has run, but a new one takes short times", async () => {
  const short = { "gc.life-time": "1m", "backup.retention": "1h" };
  const [full, used, fresh] = [join(tmpDir("full"), "it"), tmpDir("used"), join(tmpDir("fresh"), "data")];
  const db = await open(":memory:", { config: short });
  await db.backup(full).finally(() => db.close());
  await keptBy(used);
  for (const dir of [used, fresh]) await done("--data-dir", dir, "restore", "--force", full);
  assert.equal([await keptBy(used), await keptBy(fresh)], [{}, short]);
});

const PATIENT = { ...SMALL, "server.graceful-shutdown-timeout": "5m" };
const fileOf = (dir: string): string => join(dir, "pd/RUTILE_BACKUP");

/** Puts `value` under "a", and returns the warnings about the backup. */
async function put(dir: string, value: string, config: Config = {}): Promise<string> {
  const log = new LogLines();
  const db = await open(dir, { config: { ...PATIENT, ...config }, log });
  await db.put("a", value).finally(() => db.close());
  const lines = log.lines.filter(({ level, message }) => level === "warn" && /backup (?!lags)/.test(message));
  return lines.map(({ fields, message }) => `${message}: ${fields.reason} ${fields.target}`).join("\n");
}

function newKeyFile(): string {
  const keyFile = join(tmpDir("key"), "key");
  writeFileSync(keyFile, "ab".repeat(32));
  return keyFile;
}

test.after(killOwners);

test("a program and a server without the setting continue with the same key, and ctl warns", async () => {
  const keyFile = newKeyFile();
  const shop = new Shop({ "backup.key-path": keyFile, "storage.api-version": 2 });
  await shop.with((db) => db.put("a", "1"));
  assert.match(await done("--data-dir", shop.dir, "put", "--txn", "b", "ctl"), /backup lacks what this command/);
  assert.not.match(await done("--data-dir", shop.dir, "get", "--txn", "b"), /backup/);
  assert.is(await put(shop.dir, "2"), "");
  assert.equal(await restored(shop.target, "--key-file", keyFile), ["a=2", "b=ctl"]);
  const server = await startRutile({ dataDir: shop.dir, config: 'server.graceful-shutdown-timeout = "10m"' });
  assert.is(await put(`rutile://${server.ready.pd}`, "3").finally(server.stop), "");
  assert.equal(await restored(shop.target, "--key-file", keyFile), ["a=3", "b=ctl"]);
  rmSync(keyFile);
  assert.match(await put(shop.dir, "4"), /has a fault: backup.key-path: cannot read/);
  const fault = await put(shop.dir, "5", { "backup.continuous": shop.target });
  assert.ok(fault.includes(`cannot read ${keyFile}`) && fault.includes('""'), fault);
});

test("a job's key path leaves the kept target alone, and once it is gone fails only full backups", async () => {
  const [dir, target, keyFile] = [tmpDir("job"), tmpDir("target"), newKeyFile()];
  const service = { "backup.continuous": target };
  await put(dir, "1", service);
  assert.match(await put(dir, "2", { "backup.key-path": keyFile }), "is not encrypted");
  assert.is(await put(dir, "3"), "");
  rmSync(keyFile);
  await put(dir, "4", { "backup.continuous": "" });
  assert.is(await put(dir, "5", service), "");
  assert.equal(await restored(target), ["a=5"]);
  const said = await refused("--data-dir", dir, "backup", tmpDir("full"));
  assert.ok(said.includes(`cannot read ${keyFile}`) && said.includes('""'), said);
});

test('a mistyped key path is not recorded, and "" removes the path while the target keeps its key', async () => {
  const [dir, target, full, keyFile] = [tmpDir("typo"), tmpDir("target"), tmpDir("full"), newKeyFile()];
  await put(dir, "1", { "backup.continuous": target, "backup.key-path": keyFile });
  assert.match(await put(dir, "2", { "backup.key-path": `${keyFile}x` }), "backup.key-path: cannot read");
  assert.is(keptKeyPath(join(dir, "pd")), keyFile);
  assert.match(await put(dir, "3", { "backup.key-path": "" }), "backup.key-path is given as");
  assert.is(readFileSync(join(dir, "pd/RUTILE_BACKUP_KEY_PATH"), "utf8"), '{"keyPath":""}\n');
  assert.is(await put(dir, "4"), "");
  assert.equal(await restored(target, "--key-file", keyFile), ["a=4"]);
  await done("--data-dir", dir, "backup", full);
  await done("backup", "verify", full);
});

test("a directory of 0.8.0 keeps its target's key path when the backup is turned off", async () => {
  const [dir, keyFile] = [tmpDir("old"), newKeyFile()];
  await put(dir, "1", { "backup.continuous": tmpDir("target"), "backup.key-path": keyFile });
  rmSync(join(dir, "pd/RUTILE_BACKUP_KEY_PATH"));
  await put(dir, "2", { "backup.continuous": "", "backup.key-path": `${keyFile}x` });
  assert.is(keptKeyPath(join(dir, "pd")), keyFile);
});

test("a backup without a key of its own uses that of the directory, and is refused by a server", async () => {
  const keyFile = newKeyFile();
  const shop = new Shop({ "backup.key-path": keyFile });
  await shop.with((db) => db.put("a", "1"));
  const at = (name: string): string => join(shop.folder, name);
  for (const readOnly of [false, true]) {
    const db = await open(shop.dir, { config: PATIENT, readOnly });
    await db.backup(at(`${readOnly}`)).finally(() => db.close());
  }
  await done("--data-dir", shop.dir, "backup", at("ctl"));
  const server = await startRutile({ dataDir: shop.dir });
  const db = await open(`rutile://${server.ready.pd}`);
  try {
    assert.match(await failureOf(db.backup(at("refused"))), /has backup.key-path, .* the option keyFile/);
    assert.match(await refused("--pd", `${server.ready.pd}`, "backup", at("refused")), /key-path, .* --key-file/);
    const pasted = await failureOf(db.backup(at("refused"), { keyFile: `${"ab".repeat(32)} ` }));
    assert.equal([/the key itself/.test(pasted), /abab/.test(pasted), existsSync(at("refused"))], [true, false, false]);
    await db.backup(at("served"), { keyFile });
  } finally {
    await db.close().finally(server.stop);
  }
  for (const name of ["false", "true", "ctl", "served"])
    await done("backup", "verify", at(name), "--key-file", keyFile);
});

test('a directory keeps its key path, with or without a continuous backup, until it is given as ""', async () => {
  const [dir, keyPath] = [tmpDir("keyed"), newKeyFile()];
  const [file, stored] = [join(dir, "pd/RUTILE_BACKUP_KEY_PATH"), `{"keyPath":${JSON.stringify(keyPath)}}\n`];
  const backUp = async (): Promise<string> => {
    const target = tmpDir("backup");
    await done("--data-dir", dir, "backup", target);
    return target;
  };
  const mustEncrypt = async () => assert.match(await refused("backup", "verify", await backUp()), "is encrypted");
  await put(dir, "1", { "backup.key-path": keyPath });
  assert.is(readFileSync(file, "utf8"), stored);
  await mustEncrypt();

  const continuous = { "backup.continuous": tmpDir("target") };
  assert.is(await put(dir, "2", continuous), "");
  // As version 0.8.0 leaves the directory.
  rmSync(file);
  assert.is(await put(dir, "3", continuous), "");
  assert.equal(await restored(continuous["backup.continuous"], "--key-file", keyPath), ["a=3"]);
  const owner = await startOwner(dir);
  await (await open(dir, { shared: true, config: continuous })).close();
  await closeOwner(owner);
  await put(dir, "4", { "backup.continuous": "" });
  await mustEncrypt();

  writeFileSync(file, "");
  assert.match(await failureOf(open(dir)), /RUTILE_BACKUP_KEY_PATH: .*; set backup.key-path/);
  assert.match(await refused("--data-dir", dir, "backup", tmpDir("plain")), "may have to be encrypted");
  await put(dir, "5", { "backup.key-path": "" });
  await done("backup", "verify", await backUp());
});

test('a copy does not write to the target, a moved directory needs the setting, and "" ends the backup', async () => {
  const shop = new Shop();
  const [copy, given] = [join(shop.folder, "copy"), { "backup.continuous": shop.target }];
  await shop.with((db) => db.put("a", "1"));
  cpSync(shop.dir, copy, { recursive: true });
  const files = shop.files();
  assert.match(await put(copy, "2", given), /has a fault: the directory is a copy/);
  renameSync(shop.dir, join(shop.folder, "old"));
  assert.match(await put(copy, "3"), /has a fault: the directory may be a copy/);
  assert.equal(shop.files(), files);
  assert.is(await put(copy, "4", given), "");
  assert.match(await done("--data-dir", copy, "gc", "state"), "rutile-backup");
  assert.match(await put(copy, "5", { "backup.continuous": "" }), /^the continuous backup is turned off: .*$/);
  assert.is(await put(copy, "5", { "backup.continuous": "" }), "");
  assert.is(await put(copy, "6"), "");
  assert.not.match(await done("--data-dir", copy, "gc", "state"), "rutile-backup");
  assert.equal(await restored(shop.target), ["a=4"]);
});

test("a copy leaves the original's backup alone under any spelling, also after its own or none", async () => {
  const shop = new Shop();
  const [copy, link, own] = [join(shop.folder, "copy"), join(shop.folder, "link"), join(shop.folder, "own")];
  await shop.with((db) => db.put("a", "1"));
  cpSync(shop.dir, copy, { recursive: true });
  symlinkSync(shop.target, link);
  const files = shop.files();
  assert.match(await put(copy, "2", { "backup.continuous": link }), /the directory is a copy/);
  await put(copy, "3", { "backup.continuous": "" });
  assert.match(await put(copy, "4", { "backup.continuous": link }), /the directory is a copy/);
  assert.is(await put(copy, "5", { "backup.continuous": own }), "");
  assert.is(await put(copy, "6"), "");
  assert.match(await put(copy, "7", { "backup.continuous": link }), /holds the backup of another store/);
  assert.equal(shop.files(), files);
  assert.is(await put(shop.dir, "original", { "backup.continuous": link }), "");
  assert.equal([await restored(shop.target), await restored(own)], [["a=original"], ["a=6"]]);
});

/** Copies `shop`, and checks that the copy leaves its backup alone after `prepare`, under two spellings. */
async function checkCopyOf(shop: Shop, prepare: (copy: string) => Promise<unknown>): Promise<void> {
  const [copy, link] = [join(shop.folder, "staging"), join(shop.folder, "link")];
  cpSync(shop.dir, copy, { recursive: true });
  symlinkSync(shop.target, link);
  await prepare(copy);
  const files = shop.files();
  for (const target of [link, shop.target])
    assert.match(await put(copy, "copy", { "backup.continuous": target }), /is a copy|backup of another store/);
  assert.equal(shop.files(), files);
  assert.is(await put(shop.dir, "original", { "backup.continuous": shop.target }), "");
  assert.equal(await restored(shop.target), ["a=original"]);
}

test("a copy leaves the backup alone after its original has moved behind a link", async () => {
  const shop = new Shop();
  await put(shop.dir, "1", { "backup.continuous": shop.target });
  await checkCopyOf(shop, async () => {
    renameSync(shop.dir, join(shop.folder, "moved"));
    symlinkSync(join(shop.folder, "moved"), shop.dir);
  });
});

test("a copy of a former copy leaves its original's backup alone", async () => {
  const shop = new Shop();
  const old = join(shop.folder, "old");
  await put(old, "1", { "backup.continuous": shop.target });
  cpSync(old, shop.dir, { recursive: true });
  assert.is(await put(shop.dir, "2", { "backup.continuous": join(shop.folder, "interim") }), "");
  for (const path of [old, shop.target]) rmSync(path, { recursive: true });
  await put(shop.dir, "3", { "backup.continuous": shop.target });
  await checkCopyOf(shop, async () => {});
});

test("another member of a copied cluster continues its backup once its file is deleted, as it is told", async () => {
  const shop = new Shop();
  const [copy, own] = [join(shop.folder, "copy"), { "backup.continuous": join(shop.folder, "own") }];
  await put(shop.dir, "1", { "backup.continuous": shop.target });
  cpSync(shop.dir, copy, { recursive: true });
  assert.is(await put(copy, "first", own), "");
  // Members share the ledger, and each has its own file.
  cpSync(fileOf(shop.dir), fileOf(copy));
  assert.match(await put(copy, "refused", own), `has begun the backup, delete ${fileOf(copy)} and restart`);
  rmSync(fileOf(copy));
  assert.is(await put(copy, "second", own), "");
  assert.equal([await restored(own["backup.continuous"]), await restored(shop.target)], [["a=second"], ["a=1"]]);
});

test("a copy of a member that has not led is a copy, although the first original is gone", async () => {
  const shop = new Shop();
  const [member, second] = [join(shop.folder, "member"), join(shop.folder, "second")];
  const given = { "backup.continuous": shop.target };
  await put(shop.dir, "1", given);
  cpSync(shop.dir, member, { recursive: true });
  await put(member, "2");
  await put(member, "3", { "backup.continuous": "" });
  renameSync(member, second);
  await noteCopy(join(second, "pd"));
  renameSync(second, member);
  await noteCopy(join(member, "pd"));
  assert.is(readLastTarget(join(member, "pd"))?.copies?.length, 1);
  rmSync(shop.dir, { recursive: true });
  cpSync(member, second, { recursive: true });
  assert.match(await put(second, "4", given), `a copy of ${member}`);
  assert.is(await put(member, "5", given), "");
  assert.equal(await restored(shop.target), ["a=5"]);
});

test("a copy of a directory that has moved while its backup was off leaves that backup alone", async () => {
  const shop = new Shop();
  const old = join(shop.folder, "old");
  await put(old, "1", { "backup.continuous": shop.target });
  renameSync(old, shop.dir);
  await put(shop.dir, "2", { "backup.continuous": "" });
  await checkCopyOf(shop, async () => {});
});

test("a directory that is filled again from its copy is a copy of that", async () => {
  const shop = new Shop();
  const [green, own] = [join(shop.folder, "green"), { "backup.continuous": join(shop.folder, "own") }];
  await put(shop.dir, "1", { "backup.continuous": shop.target });
  cpSync(shop.dir, green, { recursive: true });
  await put(green, "2");
  // The file of a member that does not lead.
  const follower = readFileSync(fileOf(green));
  assert.is(await put(green, "green", own), "");
  for (const name of readdirSync(join(shop.dir, "pd"))) rmSync(join(shop.dir, "pd", name), { recursive: true });
  for (const name of readdirSync(shop.dir)) if (name !== "pd") rmSync(join(shop.dir, name), { recursive: true });
  cpSync(green, shop.dir, { recursive: true });
  writeFileSync(fileOf(shop.dir), follower);
  for (const config of [own, {}]) assert.match(await put(shop.dir, "blue", config), `a copy of ${green}`);
  assert.equal(await restored(own["backup.continuous"]), ["a=green"]);
});

for (const state of ["emptied", "missing"]) {
  test(`a copy leaves the original's ${state} target alone behind a link`, async () => {
    const shop = new Shop();
    const [copy, link] = [join(shop.folder, "copy"), join(tmpDir("link"), "link")];
    await put(shop.dir, "1", { "backup.continuous": shop.target });
    cpSync(shop.dir, copy, { recursive: true });
    rmSync(shop.target, { recursive: true });
    if (state === "emptied") mkdirSync(shop.target);
    symlinkSync(dirname(shop.target), link);
    assert.match(await put(copy, "2", { "backup.continuous": join(link, basename(shop.target)) }), "is a copy");
    assert.equal(existsSync(shop.target) ? readdirSync(shop.target) : [], []);
  });
}

for (const when of ["before", "after"]) {
  test(`a copy leaves a backup alone that its original has turned off ${when} the copying`, async () => {
    const shop = new Shop();
    const turnOff = () => put(shop.dir, "2", { "backup.continuous": "" });
    await put(shop.dir, "1", { "backup.continuous": shop.target });
    if (when === "before") await turnOff();
    await checkCopyOf(shop, async () => when === "after" && turnOff());
    assert.not.ok(existsSync(`${fileOf(shop.dir)}_OFF`));
  });
}

test("a copy of a restored store has no way back to its original's backup", async () => {
  const shop = new Shop();
  await put(join(shop.folder, "first"), "1", { "backup.continuous": shop.target });
  await done("--data-dir", shop.dir, "restore", shop.target);
  await put(shop.dir, "2", { "backup.continuous": shop.target });
  const own = { "backup.continuous": join(shop.folder, "own") };
  await checkCopyOf(shop, async (copy) => assert.is(await put(copy, "3", own), ""));
});

(canBeOthers() ? test : test.skip)("a copy of another user, who cannot look at the original, is a copy", async () => {
  const shop = new Shop();
  await shop.with((db) => db.put("a", "1"));
  const copy = mkdtempSync(join(tmpdir(), "rutile-copy-"));
  cpSync(fileOf(shop.dir), join(copy, "RUTILE_BACKUP"));
  for (const path of [copy, join(copy, "RUTILE_BACKUP")]) chownSync(path, STRANGER, STRANGER);
  const from = new URL("../../../../src/node/continuous_backup/kept_target.js", import.meta.url);
  const code = `const kept = await import(from); ${become(STRANGER)} console.log(kept.originalOf(copy).refusal);`;
  const said = await runInline(code, { copy, from }).finally(() => rmSync(copy, { recursive: true }));
  assert.match(said, /the directory is a copy.*delete .*RUTILE_BACKUP/);
});

test("a copy from another host leaves the target alone though it is given, and a new container continues", async () => {
  const shop = new Shop();
  const [copy, given] = [join(shop.folder, "copy"), { "backup.continuous": shop.target }];
  const renameHost = (dir: string): void =>
    writeFileSync(fileOf(dir), readFileSync(fileOf(dir), "utf8").replace('"home":"', '"home":"other-'));
  await shop.with((db) => db.put("a", "1"));
  renameHost(shop.dir);
  assert.is(await put(shop.dir, "2", given), "");
  cpSync(shop.dir, copy, { recursive: true });
  renameHost(copy);
  const files = shop.files();
  assert.match(await put(copy, "3", given), /has a fault: the directory is a copy.* on other-.*delete .*RUTILE_BACKUP/);
  assert.equal(shop.files(), files);
  rmSync(fileOf(copy));
  assert.is(await put(copy, "4", given), "");
  assert.equal(await restored(shop.target), ["a=4"]);
});

test('a PD without the target warns even when the barrier is gone, until ""; a reader does not warn', async () => {
  const shop = new Shop();
  await shop.with((db) => db.put("a", "1"));
  const reader = await open(shop.dir, { readOnly: true, log: shop.log });
  assert.match(`${(await reader.backupStatus().finally(() => reader.close())).fault}`, "is open read-only");
  assert.not.match(shop.warnings().join(), "has stopped");
  // As on a host that has joined without the setting, a day later.
  rmSync(fileOf(shop.dir));
  await done("--data-dir", shop.dir, "gc", "barrier-delete", "rutile-backup");
  assert.match(await put(shop.dir, "2"), "the continuous backup has stopped");
  assert.is(await put(shop.dir, "3", { "backup.continuous": "" }), "");
  assert.is(await put(shop.dir, "4"), "");
  const stored: object = JSON.parse(readFileSync(join(ROOT, "test/fixtures/kept_target/ledger.json"), "utf8"));
  await withPdDirectory({ dataDir: join(shop.dir, "pd"), binding: "auto" }, openEngine, (kv) =>
    kv.save([recordChange(keyPath.backupPrefix(loadClusterId(kv) ?? 0n), "ledger", { ...stored })]),
  );
  assert.match(await put(shop.dir, "5"), "the continuous backup has stopped");
});

test("a directory keeps no credentials, and continues with those of the environment", () =>
  withBucket(async (_bucket, { requests, url }) => {
    const dir = tmpDir("s3");
    assert.is(await put(dir, "1", { "backup.continuous": `${url}&session-token=TOKEN` }), "");
    assert.not.match(readFileSync(fileOf(dir), "utf8"), /ACCESS|SECRET|TOKEN/);
    const count = requests.length;
    assert.match(await put(dir, "2"), /has a fault: .* without the credentials/);
    assert.is(requests.length, count);
    const env = { AWS_ACCESS_KEY_ID: "ACCESS", AWS_SECRET_ACCESS_KEY: "SECRET" };
    const server = await startRutile({ dataDir: dir, env, config: 'server.graceful-shutdown-timeout = "10m"' });
    await server.stop();
    assert.equal(await restored(url), ["a=2"]);
  }));

test("the stored file names its target, and a damaged one is refused until the setting is given", async () => {
  const dir = tmpDir("stored");
  await put(dir, "1");
  cpSync(join(ROOT, "test/fixtures/kept_target/RUTILE_BACKUP"), fileOf(dir));
  assert.match(await put(dir, "2"), /may be a copy.* \/backups\/shop/);
  rmSync(fileOf(dir));
  cpSync(join(ROOT, "test/fixtures/kept_target/RUTILE_BACKUP_OFF"), `${fileOf(dir)}_OFF`);
  assert.is(await put(dir, "2", { "backup.continuous": "" }), "");
  assert.match(`${originalOf(join(dir, "pd"))?.refusal}`, /on shop-1, .* delete .*RUTILE_BACKUP_OFF/);
  writeFileSync(fileOf(dir), "{}");
  assert.match(await failureOf(open(dir)), /RUTILE_BACKUP: it lacks target; set backup.continuous/);
  assert.match(await refused("--data-dir", dir, "backup", tmpDir("plain")), /may have to be encrypted.*RUTILE_BACKUP/);
  await done("--data-dir", dir, "backup", tmpDir("saved"), "--key-file", newKeyFile());
  assert.match(await failureOf(put(dir, "3", { "backup.continuous": "" })), "and backup.key-path");
  assert.match(await put(dir, "3", { "backup.continuous": "", "backup.key-path": "" }), "is turned off");
  assert.not.ok(existsSync(fileOf(dir)));
});

test("open() refuses a backup setting that the owner or a cluster would ignore", async () => {
  const { dir, folder, target } = new Shop();
  const visit = (to: string): Promise<void> =>
    open(dir, { shared: true, config: { "backup.continuous": to } }).then((db) => db.close());
  const plain = await startOwner(dir);
  assert.match(await failureOf(visit(target)), /cannot take effect, .* runs no continuous backup/);
  await visit("");
  await closeOwner(plain);
  await visit(target);
  const owner = await startOwner(dir);
  await visit(target);
  for (const other of ["", join(folder, "other")]) assert.match(await failureOf(visit(other)), /cannot take effect/);
  await closeOwner(owner);
  for (const config of [{ "backup.continuous": target }, { "backup.retention": "30d" }])
    assert.match(await failureOf(open("rutile://127.0.0.1:1", { config })), /cannot take effect, .* cluster/);
});

test.run();
