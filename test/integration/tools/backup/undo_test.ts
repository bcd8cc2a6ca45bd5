/**
 * `rutile ctl undo`, `restore --prefix`, and the recipes of the manual.
 * @full
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, open } from "../../../../src/open/index.js";
import { backedUp, type Config, done, pairsOf, reaches, refused, restored } from "../../../support/backup/moments.js";
import { runCtl } from "../../../support/client/ctl.js";
import { finite } from "../../../support/client/ttl.js";
import { sectionOf } from "../../../support/docs/pages.js";
import { eventually } from "../../../support/eventually.js";
import { KEY_MODES } from "../../../support/key_modes.js";
import { SMALL } from "../../../support/open/owner.js";
import { MAIN } from "../../../support/process/rutile.js";
import { startRutile } from "../../../support/process/rutile_process.js";
import { Subprocess } from "../../../support/process/subprocess.js";
import { passHour } from "../../../support/time/cluster_time.js";
import { tmpDir } from "../../../support/tmp.js";

const USERS = ["--prefix", '["user"]'];

async function withShop(
  config: Config,
  work: (db: Client, dir: string, target: string) => Promise<void>,
): Promise<void> {
  const [dir, target] = [tmpDir("undo"), tmpDir("undo-backup")];
  const db = await open(dir, { config: backedUp(target, config) });
  await reaches(target);
  await work(db, dir, target).finally(() => db.close());
}

for (const mode of ["V1", "V2"] as const) {
  test(`${mode}: an undo says what it would do, does it under a watch, and is undone`, () =>
    withShop(KEY_MODES[mode], async (db, dir) => {
      const undo = (...args: string[]): Promise<string> => done("--data-dir", dir, "undo", ...USERS, ...args);
      for (const id of [1, 2, 3]) await db.put(["user", id], `old ${id}`);
      await db.put(["user", 4], "expires", { ttlSeconds: 9000 });
      await db.put(["user", 5], "has expired", { ttlSeconds: 1 });
      const [at, good] = [await db.timestamp(), (await pairsOf(db)).slice(0, 4)];
      await db.delete(["user", 1]);
      await db.batchPut([2, 5, 6].map((id) => ({ key: ["user", id], value: "new" })));
      await db.put(["user", 4], "expires");
      await db.put(["zone"], "outside");
      await sleep(1100);
      const bad = await pairsOf(db);
      assert.match(
        await undo("--at", `${at}`),
        `1 to restore, 2 to change, 2 to delete.\nNothing was written. To apply the changes, pass --at ${at} --yes.`,
      );
      assert.equal(await pairsOf(db), bad);

      const watch = db.text.watch({ prefix: ["user"] });
      await watch.ready;
      const [, back = ""] = /--at (\d+) undoes it/.exec(await undo("--at", `${at}`, "--yes")) ?? [];
      assert.equal(await pairsOf(db), [...good, "zone=outside"]);
      assert.ok(finite(await db.ttl(["user", 4])) > 8900);
      const seen: string[] = [];
      for await (const { key, type } of watch) if (seen.push(`${type} ${key[1]}`) === 5) break;
      assert.equal(seen.sort(), ["delete 5", "delete 6", "put 1", "put 2", "put 4"]);
      assert.match(await undo("--at", `${at}`, "--yes"), "0 to restore, 0 to change, 0 to delete");
      await undo("--at", back, "--yes");
      assert.equal(await pairsOf(db), bad);
    }));
}

test("after a kill, the same command goes on with its moment although the age means another", async () => {
  const node = await startRutile();
  const { pd } = node.ready;
  const db = await open(`rutile://${pd}`);
  try {
    const pairs = Array.from({ length: 30_000 }, (_, id) => ({
      key: ["user", id],
      value: "x".repeat(100),
    }));
    await db.batchPut(pairs);
    await passHour(pd, db);
    await db.deleteRange({ prefix: ["user"] });
    const args = ["--pd", pd, "undo", ...USERS, "--at", "30m", "--yes"];
    const undo = new Subprocess([process.execPath, MAIN, "ctl", ...args]);
    const [first] = await undo.until("it says where it goes", () => /goes back to .*\n/.exec(undo.stderr));
    await eventually("it has begun", async () => (await db.count({ limit: 1 })) > 0);
    await undo.kill();
    await passHour(pd, db);
    const said = await done(...args);
    assert.ok(said.includes("the interrupted undo") && said.includes(first.trim()), said);
    assert.is(await db.count(), pairs.length);
    assert.not.match(await done("--pd", pd, "gc"), /rutile-undo-(?!done)/);
  } finally {
    await db.close();
    await node.stop();
  }
});

test("gc.life-time changes while PD runs; what GC has taken comes from the backup", () =>
  withShop({ "gc.run-interval": "100ms", "gc.poll-interval": "50ms" }, async (db, dir, target) => {
    const ctl = ["--data-dir", dir];
    await db.batchPut([1, 2].map((id) => ({ key: ["user", id], value: "old" })));
    await db.put("other", "old");
    const at = await db.timestamp();
    await db.deleteRange({ prefix: ["user"] });
    await sleep(2500);
    await done(...ctl, "undo", ...USERS, "--at", `${at}`);
    await done(...ctl, "config", "set", "gc.life-time=100ms");
    await eventually("GC has passed", async () => {
      await db.put("other", "new").then(() => sleep(200));
      return /GC has passed .*--from/.test((await runCtl(...ctl, "undo", ...USERS, "--at", `${at}`)).error);
    });
    await done(...ctl, "config", "set", "gc.life-time=configured");
    assert.match(await done(...ctl, "config", "show"), /gc.life-time +10m/);
    await done(...ctl, "undo", ...USERS, "--at", `${at}`, "--from", target, "--yes");
    const users = ["user,1=old", "user,2=old"];
    assert.equal(await pairsOf(db), [...users, "other=new"]);

    const moment = [target, ...USERS, "--at", `${at}`];
    assert.equal(await restored(...moment), users);
    assert.match(await refused(...ctl, "restore", ...moment), /the range is not empty/);
    await db.deleteRange({ prefix: ["user"] });
    await done(...ctl, "restore", ...moment);
    assert.is((await pairsOf(db)).length, 3);
  }));

test("each request with a body gets its answer through a directory's socket", () =>
  withShop({}, async (_db, dir) => {
    for (let count = 0; count < 200; count++)
      assert.match(await refused("--data-dir", dir, "config", "set", "gc.life-time=soon"), "not a valid value");
  }));

test("wrong flags are refused before anything is opened", async () => {
  const wrong = [
    [],
    ["--at", "soon"],
    ["--at", "5m", "--prefix", ""],
    ["--at", "5m", "--no-txn"],
    ["--at", "5m", "--start", "b", "--end", "a"],
  ];
  for (const flags of wrong) assert.is((await runCtl("--data-dir", "/no/such", "undo", ...flags)).code, 2, `${flags}`);
});

/** Runs the commands of a recipe, with this test's places and moment for those of the manual. */
async function follow(heading: string, words: Record<string, string>): Promise<void> {
  const recipes = sectionOf("docs/operate/backup.md", "After a mistake").split("\n### ");
  const recipe = recipes.find((text) => text.startsWith(heading)) ?? "";
  const lines = recipe.split("\n").filter((line) => line.startsWith("rutile ctl "));
  assert.ok(lines.length > 0, heading);
  for (const line of lines) {
    const args = line.replace(/ +#.*/, "").split(" ").slice(2);
    await done(...args.map((word) => words[word] ?? word.replace(/^'|'$/g, "")));
  }
}

test("the manual's recipes mend a deleted prefix, a bad deployment and a lost disk", async () => {
  const [dir, target] = [tmpDir("recipes"), tmpDir("recipes-backup")];
  const db = await open(dir, { config: backedUp(target) });
  await reaches(target);
  await db.batchPut(
    [
      ["user", 1],
      ["order", 1],
    ].map((key) => ({ key, value: "good" })),
  );
  const [good, at] = [await pairsOf(db), `${await db.timestamp()}`];
  const words = {
    "./data": dir,
    "./look": join(tmpDir("look"), "it"),
    "s3://backups/shop": target,
    "5m": at,
    "2026-03-01T14:05:00Z": at,
  };
  await db.deleteRange({ prefix: ["user"] });
  await follow("A deleted prefix", words);
  assert.equal(await pairsOf(db), good);
  await db.batchPut(
    [
      ["user", 1],
      ["order", 1],
      ["order", 2],
    ].map((key) => ({ key, value: "bad" })),
  );
  await reaches(target, await db.timestamp());
  await follow("A bad deployment", words);
  assert.equal(await pairsOf(db), good);
  await db.close();
  rmSync(dir, { recursive: true });
  await follow("A lost disk", words);
  const again = await open(dir, { config: SMALL });
  assert.equal(await pairsOf(again).finally(() => again.close()), good);
});

test.run();
