/**
 * No version takes an intact base for a damaged one, and then restores an older state as the newest.
 * @full
 */
import { cpSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { backupLocation } from "../../../../src/engine/external_storage/index.js";
import { continuousAt } from "../../../../src/tools/backup/index.js";
import { baseNameAt, LogTarget } from "../../../../src/tools/backup/log/target.js";
import { survey } from "../../../../src/tools/backup/restore/spans.js";
import { readManifest, writeManifest } from "../../../../src/tools/backup/snapshot/manifest.js";
import { refused, restored } from "../../../support/backup/moments.js";
import { Shop } from "../../../support/backup/shop.js";
import { runCtl } from "../../../support/client/ctl.js";

/** Returns a stopped store whose target has one base, with a pair in it. */
async function backedUpShop() {
  const shop = new Shop({ "backup.restore-if-empty": true });
  await new Shop({ "backup.continuous": "" }).with((db) => db.put("a", "1"), shop.dir);
  await shop.with((db) => shop.mark(db, "b", "2"));
  const target = new LogTarget(backupLocation(shop.target));
  const [mark] = (await target.listBases()).marks;
  assert.ok(mark);
  const base = target.bases.below(mark.name);
  return { shop, target, mark, base, manifest: await readManifest(base) };
}

test("a base has the formats that 0.8.0 reads", async () => {
  const { base, manifest, shop } = await backedUpShop();
  assert.is(manifest.format, 4);
  const heads = manifest.files.map(({ name }) => readFileSync(base.pathOf(name)).toString("latin1", 0, 8));
  assert.equal([...new Set(heads)], ["RUTILE\n\x01"]);
  assert.equal(await restored(shop.target), ["a=1", "b=2"]);
});

test("a restore and the status refuse a base of a newer format, although an older base is there", async () => {
  const { base, manifest, mark, shop, target } = await backedUpShop();
  const firstTs = mark.firstTs + 1n;
  const name = baseNameAt(firstTs);
  cpSync(base.pathOf(), target.bases.pathOf(name), { recursive: true });
  await writeManifest(target.bases.below(name), { ...manifest, format: 99 });
  await target.addMark({ ...mark, name, firstTs });
  const [copy, reason] = [join(shop.folder, "copy"), /has format 99; use the version of Rutile that wrote it/];
  assert.match(await refused("--data-dir", copy, "restore", shop.target), reason);
  assert.match(await refused("backup", "status", shop.target, "--max-age", "5m"), reason);
  const { spans } = await survey(target, false);
  assert.equal(
    spans.map(({ firstTs, lastTs }) => [firstTs, lastTs]),
    [[mark.firstTs, firstTs - 1n]],
  );
  assert.match(await shop.with(async () => "started", copy).catch((error: Error) => error.message), reason);
});

test("the status refuses a target whose newest generation has only a base that is too new or incomplete", async () => {
  const { shop } = await backedUpShop();
  await shop.with((db) => shop.mark(db, "c", "3"), join(shop.folder, "second"));
  const [, second] = await continuousAt(backupLocation(shop.target));
  assert.ok(second);
  for (const { name } of (await second.files.listBases()).marks) {
    const base = second.files.bases.below(name);
    await writeManifest(base, { ...(await readManifest(base)), format: 99 });
  }
  assert.match(await refused("backup", "status", shop.target, "--max-age", "5m"), /has format 99/);
  for (const { name } of (await second.files.listBases()).marks)
    rmSync(second.files.bases.pathOf(name), { recursive: true });
  await refused("backup", "status", shop.target, "--max-age", "5m");
  // The first generation still shows that this machine's clock is behind.
  const yesterday = Date.now() - 86_400_000;
  const now = mock.method(Date, "now", () => yesterday);
  const restore = ["--data-dir", join(shop.folder, "copy"), "restore", shop.target, "--generation", "1", "--at", "1h"];
  const { error } = await runCtl(...restore).finally(() => now.mock.restore());
  assert.match(error, /ahead of this machine's clock/);
});

test.run();
