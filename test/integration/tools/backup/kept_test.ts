/**
 * What a directory and its backups keep of the settings. `REWRITE=1` writes test/fixtures/backup_kept if it is missing.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../../src/open/index.js";
import { type Config, done } from "../../../support/backup/moments.js";
import { Shop } from "../../../support/backup/shop.js";
import { LogLines } from "../../../support/log_lines.js";
import { SMALL } from "../../../support/open/owner.js";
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

test.run();
