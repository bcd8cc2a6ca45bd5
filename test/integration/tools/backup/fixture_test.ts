/**
 * test/fixtures/continuous_1 and its encrypted twin are continuous backups of format 1, which every later
 * version must restore. continuous_1_program is such a backup with the directory that acddc42e wrote it from.
 * continuous_2_program has generations: the first, the second with its directory, and a branch.
 * `REWRITE=1` writes those that are missing, but for that of acddc42e.
 * @full
 */
import { cpSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../../src/open/index.js";
import { backedUp, done, pairsOf, restored, spansOf, withRestored } from "../../../support/backup/moments.js";
import { Shop } from "../../../support/backup/shop.js";
import { finite } from "../../../support/client/ttl.js";
import { tmpDir } from "../../../support/tmp.js";
import { ROOT } from "../../../tidy/sources.js";

const keyFile = join(tmpDir("key"), "key");
writeFileSync(keyFile, "0123456789abcdef".repeat(4));
const CENTURY_SECONDS = 100 * 365 * 86_400;

async function write(target: string, keyPath: string): Promise<void> {
  const [dir, config] = [tmpDir("fixture"), backedUp(target, { "backup.key-path": keyPath })];
  const first = await open(dir, { config: { ...config, "backup.continuous": "" } });
  await first.batchPut([
    { key: "changed", value: "1" },
    { key: "deleted", value: "1" },
  ]);
  await first.close();
  await (await open(dir, { config })).close();
  const db = await open(dir, { config });
  await db.put("changed", "2");
  await db.delete("deleted");
  await db.put(["user", 1], "Ada", { ttlSeconds: CENTURY_SECONDS });
  await db.close();
}

for (const [name, flags] of [
  ["continuous_1", []],
  ["continuous_1_sealed", ["--key-file", keyFile]],
] as const) {
  test(`${name} gives its first and its last moment`, async () => {
    const target = join(ROOT, "test/fixtures", name);
    if (process.env.REWRITE === "1" && !existsSync(target)) await write(target, flags[1] ?? "");
    await done("backup", "verify", target, ...flags);
    const [span] = await spansOf(target, ...flags);
    assert.equal(await restored(target, ...flags, "--at", `${span?.first}`), ["changed=1", "deleted=1"]);
    await withRestored([target, ...flags], async (db) => {
      assert.equal(await pairsOf(db), ["user,1=Ada", "changed=2"]);
      assert.ok(finite(await db.ttl(["user", 1])) > CENTURY_SECONDS / 2);
    });
  });
}

/** On a busy machine, the first base of a generation can take longer than close() waits by default. */
const KEPT = { "backup.retention": "3650d", "server.graceful-shutdown-timeout": "5m" };

function shopOf(fixture: string): Shop {
  const shop = new Shop(KEPT);
  cpSync(join(ROOT, "test/fixtures", fixture), shop.folder, { recursive: true });
  return shop;
}

test("a target of acddc42e goes on, with its own directory and with a restored one", async () => {
  const shop = shopOf("continuous_1_program");
  const twin = join(shop.folder, "twin");
  const [old] = await spansOf(shop.target);
  await done("--data-dir", twin, "restore", shop.target);
  await shop.with((db) => db.put("b", "3"));
  assert.equal(await restored(shop.target), ["a=2", "b=3"]);
  await shop.with((db) => db.put("c", "4"), twin);
  assert.equal(shop.warnings(), []);
  assert.equal(await restored(shop.target), ["a=2", "c=4"]);
  assert.equal(await restored(shop.target, "--at", `${old?.first}`), ["a=1"]);
});

async function writeGenerations(fixture: string): Promise<void> {
  const shop = new Shop(KEPT);
  const [first, laptop] = [join(tmpDir("first"), "data"), join(tmpDir("laptop"), "data")];
  await shop.with((db) => db.put("a", "1"), first);
  for (const [dir, value] of [
    [shop.dir, "2"],
    [laptop, "branch"],
  ] as const) {
    await done("--data-dir", dir, "restore", shop.target);
    await shop.with((db) => db.put("a", value), dir);
  }
  await shop.with((db) => db.put("b", "2"));
  cpSync(shop.folder, fixture, {
    recursive: true,
    filter: (path) => !/OPTIONS-|\/LO(CK|G)/.test(path),
  });
}

test("continuous_2_program gives each of its generations, and its directory goes on in the second", async () => {
  const fixture = join(ROOT, "test/fixtures/continuous_2_program");
  if (process.env.REWRITE === "1" && !existsSync(fixture)) await writeGenerations(fixture);
  const shop = shopOf("continuous_2_program");
  assert.match(await done("backup", "verify", shop.target), /generation 3 .* is a branch/);
  assert.equal(await restored(shop.target, "--generation", "1"), ["a=1"]);
  assert.equal(await restored(shop.target, "--generation", "3"), ["a=branch"]);
  await shop.with((db) => db.put("c", "3"));
  assert.equal(await restored(shop.target), ["a=2", "b=2", "c=3"]);
  assert.is((await spansOf(shop.target)).findLast(({ isBranch }) => !isBranch)?.generation, 2);
  assert.equal(shop.warnings(), []);
});

test.run();
