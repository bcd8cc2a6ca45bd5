/**
 * A store that was restored from a target goes on there, beside strangers, copies and originals that come back.
 * @full
 * @timeout 600
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { sleep } from "../../../../src/base/timers/index.js";
import { tsPhysical } from "../../../../src/format/codec/index.js";
import { open } from "../../../../src/open/index.js";
import { backedUp, done, pairsOf, reaches, refused, restored, spansOf } from "../../../support/backup/moments.js";
import { Shop } from "../../../support/backup/shop.js";
import { eventually } from "../../../support/eventually.js";
import { startRutile } from "../../../support/process/rutile_process.js";

const generationsOf = async ({ target }: Shop): Promise<string[]> =>
  (await spansOf(target)).map(({ generation, isBranch }) => `${generation}${isBranch ? " branch" : ""}`);

test("after each lost disk the same setting goes on, and all earlier moments stay", async () => {
  const shop = new Shop();
  const good = await shop.with(async (db) => {
    const ts = await shop.mark(db, "a", "good");
    await db.put("a", "mistake");
    return ts;
  });
  const [first] = await spansOf(shop.target);
  rmSync(shop.dir, { recursive: true });
  await done("--data-dir", shop.dir, "restore", shop.target, "--at", `${good}`);
  await shop.with((db) => db.put("b", "second life"));
  rmSync(shop.dir, { recursive: true });
  const config = backedUp(shop.target, { "backup.restore-if-empty": true });
  const db = await open(shop.dir, { config, log: shop.log });
  assert.equal(await pairsOf(db), ["a=good", "b=second life"]);
  await db.put("c", "third life");
  await db.close();

  assert.equal(await generationsOf(shop), ["1", "2", "3"]);
  assert.equal(
    shop.warnings().filter((text) => !/so the store is restored from|this is generation/.test(text)),
    [],
  );
  assert.match(await done("backup", "verify", shop.target), `generation 2 continues from the state at ${good}`);
  assert.equal(await restored(shop.target), ["a=good", "b=second life", "c=third life"]);
  assert.equal(await restored(shop.target, "--at", `${first?.last}`), ["a=mistake"]);
  assert.equal(await restored(shop.target, "--generation", "2"), ["a=good", "b=second life"]);
  const never = ["--data-dir", join(shop.folder, "never"), "restore", shop.target];
  assert.match(await refused(...never, "--generation", "4"), /has no generation 4/);
  await done("--data-dir", shop.dir, "undo", "--from", shop.target, "--generation", "1", "--at", `${good}`, "--yes");
  assert.equal(await shop.with(pairsOf), ["a=good"]);
});

test("a restored copy never displaces an original that runs, even an idle one, and hears of it", async () => {
  const [shop, laptop] = [new Shop({ "backup.interval": "5s" }), join(new Shop().folder, "laptop")];
  await shop.with(async (db) => {
    await db.put("a", "original");
    await reaches(shop.target, await db.timestamp());
    await done("--data-dir", laptop, "restore", shop.target);
    const { fault } = await shop.with(async (copy) => {
      await copy.put("a", "laptop");
      await shop.warned(/generation 2, which is a branch/);
      return copy.backupStatus();
    }, laptop);
    assert.match(fault ?? "", /Only --generation 2 restores this store/);
    assert.is((await db.backupStatus()).fault, undefined);
    assert.equal(await restored(shop.target), ["a=original"]);
  });
  assert.equal(await generationsOf(shop), ["1", "2 branch"]);
  assert.equal(await restored(shop.target, "--generation", "2"), ["a=laptop"]);
});

test("an original that was only stopped takes its target back, and both are told", async () => {
  const shop = new Shop();
  const laptop = join(shop.folder, "laptop");
  await shop.with((db) => db.put("a", "1"));
  await done("--data-dir", laptop, "restore", shop.target);
  await shop.with((db) => db.put("a", "laptop"), laptop);
  // An age has whole seconds.
  await shop.with((db) => db.put("a", "2").then(() => sleep(1000)));
  assert.match(shop.warnings().join(), /takes its target back .* generation 2 becomes a branch/);
  await shop.with((db) => db.put("a", "laptop again"), laptop);
  assert.match(shop.warnings().join(), /generation 2, which is a branch/);
  assert.equal(await restored(shop.target), ["a=2"]);
  const spans = await spansOf(shop.target);
  const endMs = (number: number) => Number(tsPhysical(spans.findLast((it) => it.generation === number)?.last ?? 0n));
  const age = `${Math.ceil((endMs(2) - endMs(1)) / 1000)}s`;
  // Only the branch shows how far this machine's clock is behind.
  const slowMs = Date.now() - 3_600_000;
  const now = mock.method(Date, "now", () => slowMs);
  try {
    assert.match(`${await restored(shop.target, "--generation", "2", "--at", "0s")}`, /^a=laptop/);
    // The branch's clock might as well be ahead.
    const refusal = await refused("--data-dir", join(shop.folder, "aged"), "restore", shop.target, "--at", age);
    assert.match(refusal, /an age is ambiguous .* belongs to generation 2/);
  } finally {
    now.mock.restore();
  }
});

test("a restore of another backup is a stranger, and a slip in the target can be taken back", async () => {
  const [shop, other] = [new Shop(), new Shop()];
  await shop.with((db) => db.put("a", "1"));
  await other.with((db) => db.put("a", "other"));
  const stranger = join(shop.folder, "stranger");
  await done("--data-dir", stranger, "restore", other.target);
  const files = shop.files();
  await shop.with(() => shop.warned(/holds the backup of another store/), stranger);
  assert.equal(shop.files(), files);
  await new Shop().with((db) => db.put("a", "2"), shop.dir);
  await shop.with((db) => db.put("b", "3"));
  assert.equal(await restored(shop.target), ["a=2", "b=3"]);
});

test("a server of API V2 that runs with the setting goes on in the target once it has been restored", async () => {
  const shop = new Shop({ "storage.api-version": 2 });
  await shop.with((db) => db.put("a", "1"));
  const node = await startRutile({
    config: `storage.api-version = 2\nbackup.continuous = ${JSON.stringify(shop.target)}\nbackup.interval = "200ms"\n`,
  });
  try {
    const { pd } = node.ready;
    await done("--pd", pd, "restore", shop.target);
    const db = await open(`rutile://${pd}`);
    await db.put("b", "2");
    await reaches(shop.target, await db.timestamp());
    await eventually("PD knows the moment", async () => (await db.backupStatus()).timestamp);
    await db.close();
  } finally {
    assert.is(await node.stop(), 0, node.output());
  }
  assert.equal(await generationsOf(shop), ["1", "2"]);
  assert.equal(await restored(shop.target), ["a=1", "b=2"]);
});

test.run();
