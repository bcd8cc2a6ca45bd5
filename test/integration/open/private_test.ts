/**
 * Other users cannot read what Rutile writes, except the group of a setgid folder in which it lies.
 * @full
 */
import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { backupLocation } from "../../../src/engine/external_storage/backup_location.js";
import { LocalStorage } from "../../../src/engine/external_storage/local.js";
import { open } from "../../../src/open/index.js";
import { runCtl } from "../../support/client/ctl.js";
import { copyFixture } from "../../support/engine/fixture.js";
import { LogLines } from "../../support/log_lines.js";
import { canBeOthers, STRANGER } from "../../support/open/users.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const UMASK = 0o002;
const FOLDERS = ["", "pd", "store", "store/db", "store/snap"];

process.umask(UMASK);

const modeOf = (...path: string[]): string => (statSync(join(...path)).mode & 0o777).toString(8);
const modesOf = (dir: string, names: readonly string[]): string =>
  [...new Set(names.map((name) => modeOf(dir, name)))].sort().join();
const modesBelow = (dir: string): string =>
  modesOf(dir, ["", ...readdirSync(dir, { recursive: true, encoding: "utf8" })]);
const visit = (dir: string, readOnly = false): Promise<void> => open(dir, { readOnly }).then((db) => db.close());

function openToAll(dir: string): string {
  execFileSync("chmod", ["-R", "a+rX,go-w", dir]);
  return dir;
}

for (const [where, rootMode, folder, file] of [
  ["private", 0o755, "700", "600"],
  ["for the group alone below a setgid folder", 0o2775, "770", "660"],
] as const) {
  test(`data, backups, exports and logs are ${where}`, async () => {
    const root = tmpDir("private");
    chmodSync(root, rootMode);
    const at = (name: string): string => join(root, name);
    const db = await open(at("data"), { config: { "backup.continuous": at("continuous") } });
    await db.put("k", "v");
    await db.backup(at("backup")).finally(() => db.close());
    assert.is(process.umask(UMASK), UMASK);
    const server = new Rutile(["start", "--data-dir", at("served"), "--log-file", at("log/rutile.log"), ...ANY_PORTS]);
    const { pd } = await server.ready();
    const exported = await runCtl("--pd", `${pd}`, "export", at("export.jsonl")).finally(() => server.stop());
    assert.is(exported.code, 0, exported.error);
    const restored = await runCtl("--data-dir", at("restored"), "restore", at("backup"));
    assert.is(restored.code, 0, restored.error);
    await (
      await new LocalStorage(at("br"), { folders: [root], endpoints: [], isOneMachine: true }).create("1/a.sst")
    ).finish();
    await backupLocation(root).createNew("segment", new Uint8Array(1));

    for (const dir of ["data", "served", "restored"]) assert.is(modesOf(at(dir), FOLDERS), folder, dir);
    for (const dir of ["backup", "continuous", "log", "br"]) assert.is(modesBelow(at(dir)), `${file},${folder}`, dir);
    assert.is(modesOf(root, ["export.jsonl", "segment"]), file);
  });
}

test("the first writer closes an existing directory, and rights that are granted afterwards stay", async () => {
  const dir = openToAll(copyFixture("open_0_3"));
  await visit(dir, true);
  assert.is(modeOf(dir, "pd"), "755");
  await visit(dir);
  assert.is(modesOf(dir, FOLDERS), "700");
  await visit(openToAll(dir));
  assert.is(modesOf(dir, FOLDERS), "755");
});

test("an existing setgid directory stays open to its group alone, also if 0.8.0 has marked it", async () => {
  const dir = openToAll(copyFixture("open_0_3"));
  chmodSync(dir, 0o2755);
  for (const engine of ["pd", "store/db"]) writeFileSync(join(dir, engine, "RUTILE_PRIVATE"), "");
  await visit(dir);
  assert.is(modesOf(dir, FOLDERS.slice(0, -1)), "750");
  assert.is(statSync(dir).mode & 0o2000, 0o2000);
  for (const engine of ["pd", "store/db"]) assert.is(statSync(join(dir, engine, "RUTILE_GROUP")).size, 0);
});

test("a setgid directory with the stored mark RUTILE_GROUP keeps the rights that it has", async () => {
  const dir = openToAll(copyFixture("open_0_3"));
  chmodSync(dir, 0o2755);
  for (const engine of ["pd", "store/db"]) writeFileSync(join(dir, engine, "RUTILE_GROUP"), "");
  await visit(dir);
  assert.is(modesOf(dir, FOLDERS.slice(0, -1)), "755");
});

(canBeOthers() ? test : test.skip)("below a setgid folder, another group gets no rights", async () => {
  const root = tmpDir("private");
  chownSync(root, 0, STRANGER);
  chmodSync(root, 0o2775);
  mkdirSync(join(root, "plain"));
  execFileSync("chmod", ["g-s", join(root, "plain")]);
  await visit(join(root, "plain/data"));
  assert.is(modesOf(join(root, "plain/data"), FOLDERS), "700");
});

test("a folder that has other files, or is sticky, stays open around the private data", async () => {
  const [project, sticky] = [openToAll(tmpDir("project")), join(tmpDir("private"), "tmp")];
  writeFileSync(join(project, "index.html"), "");
  mkdirSync(sticky);
  chmodSync(sticky, 0o1777);
  for (const [dir, mode] of [
    [project, "755"],
    [sticky, "777"],
  ] as const) {
    await visit(dir);
    assert.equal([modeOf(dir), modesOf(dir, FOLDERS.slice(1))], [mode, "700"]);
  }
});

test("start and up close the directory that they are given, and a PD closes nothing around its own", async () => {
  for (const [command, member, wanted, ...ports] of [
    ["start", "", "700", ...ANY_PORTS],
    ["up", "", "700", "--stores", "1", "--base-port", "0"],
    ["pd", "pd", "755", "--client-urls", "http://127.0.0.1:0"],
  ] as const) {
    const dir = openToAll(tmpDir("private"));
    const server = new Rutile([command, "--data-dir", join(dir, member), ...ports]);
    await server.ready().finally(() => server.stop());
    assert.equal([modeOf(dir), modeOf(dir, "pd")], [wanted, "700"], command);
  }
});

test("an existing continuous backup is closed once, and a folder that is none stays as it is", async () => {
  const backUp = (dir: string, target: string): Promise<void> =>
    open(dir, { config: { "backup.continuous": target } }).then((db) => db.close());
  const [dir, target, other] = [tmpDir("private"), tmpDir("target"), tmpDir("other")];
  await backUp(dir, target);
  // As a version that kept no target has left them.
  rmSync(join(dir, "pd", "RUTILE_BACKUP"));
  await backUp(dir, openToAll(target));
  assert.is(modesOf(target, ["bases", "log"]), "700");
  await backUp(dir, openToAll(target));
  assert.is(modesOf(target, ["bases", "log"]), "755");
  mkdirSync(join(other, "log"));
  await backUp(tmpDir("private"), openToAll(other));
  assert.is(modeOf(other, "log"), "755");
});

test("the log of a store in the program shows keys only on request", async () => {
  for (const [settings, shown] of [
    [{}, "?"],
    [{ "security.redact-info-log": false }, "token"],
  ] as const) {
    const log = new LogLines();
    const db = await open(":memory:", { config: { "slow-log-threshold": "0s", ...settings }, log });
    await db.put("token", "1").finally(() => db.close());
    assert.ok(log.lines.some(({ fields }) => fields.first_key === shown));
    assert.is(
      log.lines.some(({ fields }) => fields.first_key === "token"),
      shown === "token",
    );
  }
});

test.run();
