/**
 * Where the history of a store begins, and whose clock an age goes by.
 * @full
 */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HOLD_AFTER_MS } from "../../../../src/client/txn/gc_hold.js";
import { type Client, open } from "../../../../src/open/index.js";
import { backedUp, done, pairsOf, reaches, refused } from "../../../support/backup/moments.js";
import { SMALL } from "../../../support/open/owner.js";
import { startRutile } from "../../../support/process/rutile_process.js";
import { setUp } from "../../../support/set_up.js";
import { passHour } from "../../../support/time/cluster_time.js";
import { tmpDir } from "../../../support/tmp.js";
import { ROOT } from "../../../tidy/sources.js";

const newDir = (): string => join(tmpDir("history"), "it");

async function using<T>(dir: string, work: (db: Client) => Promise<T>): Promise<T> {
  const db = await open(dir, { config: SMALL });
  return work(db).finally(() => db.close());
}

function failure(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "no error",
    (error) => `${error.code} ${error.message}`,
  );
}

/** The continuous backup of a store that had "a" and "b" at `good`, and only "b" at the end. */
const shop = { target: newDir(), good: 0n };

setUp(test, async () => {
  const db = await open(newDir(), { config: backedUp(shop.target) });
  await reaches(shop.target);
  await db.batchPut(["a", "b"].map((key) => ({ key, value: "1" })));
  shop.good = await db.timestamp();
  await db.delete("a");
  await reaches(shop.target, await db.timestamp());
  await db.close();
});

for (const [what, flags] of [
  ["all keys", []],
  ["a range", ["--end", "c"]],
] as const) {
  test(`a directory with ${what} of a backup refuses the moments before the end of its restore`, async () => {
    const dir = newDir();
    const ctl = ["--data-dir", dir];
    await done(...ctl, "restore", shop.target, ...flags);
    await using(dir, async (db) => {
      const begins = /begins with its restore at (\d+)/;
      const said = await refused(...ctl, "undo", "--at", `${shop.good}`, "--yes");
      assert.match(said, "--from");
      const first = BigInt(begins.exec(said)?.[1] ?? 0);
      assert.is(await (await db.snapshot(first)).count(), 1);
      for (const at of [`${shop.good}`, `${first - 1n}`, "1h"]) {
        for (const command of [
          ["undo"],
          ["export", "--txn", newDir(), "--format", "csv"],
          ["get", "b", "--txn"],
          ["scan", "--txn"],
        ])
          assert.match(await refused(...ctl, ...command, "--at", at), begins);
        assert.match(await refused(...ctl, "watch", "--since", at), begins);
      }
      for (const at of [shop.good, first - 1n, 5n, new Date(Date.now() - 3_600_000)])
        assert.match(await failure(db.snapshot(at)), new RegExp(`GcTooEarly .*restore at ${first}`));
      for (const since of [shop.good, 0n])
        assert.match(await failure(db.watch({ since }).next()), /WatchTooOld .*restore.*initial/);
      assert.not.match(await done(...ctl, "gc"), "rutile-backup");

      await done(...ctl, "undo", "--at", `${shop.good}`, "--from", shop.target, "--yes");
      assert.equal(await pairsOf(db), ["a=1", "b=1"]);
      assert.is((await db.text.watch({ since: first }).next()).value?.key, "a");
    });
  });
}

test("a new store is empty at small numbers and early dates, but refuses another store's timestamps", async () => {
  const dir = newDir();
  const ctl = ["--data-dir", dir];
  await using(dir, async (db) => {
    const first = await db.timestamp();
    await db.put("own", "1");
    for (const at of [0n, 5n, new Date(Date.now() - 60_000)]) assert.is(await (await db.snapshot(at)).count(), 0);
    for (const since of [0n, 5n]) assert.is((await db.text.watch({ since }).next()).value?.key, "own");
    assert.match(await done(...ctl, "watch", "--since", "1h", "--limit", "1"), '"own"');
    assert.match(await failure(db.snapshot(shop.good)), /GcTooEarly .*its creation/);
    assert.match(await failure(db.watch({ since: shop.good }).next()), /WatchTooOld .*its creation/);
    for (const at of ["0", "5"]) assert.match(await refused(...ctl, "undo", "--at", at, "--yes"), /its creation.*unit/);
    assert.match(await refused(...ctl, "undo", "--at", "1h", "--yes"), /its creation.*--from/);

    // A range joins the history of a store that has one.
    await done(...ctl, "restore", shop.target, "--end", "c");
    assert.match(await done(...ctl, "undo", "--at", `${first}`), "2 to delete");
  });
});

test("a directory of an earlier version knows its creation", async () => {
  const dir = newDir();
  cpSync(join(ROOT, "test/fixtures/open_0_3"), dir, { recursive: true });
  for (const at of ["5", "2001-01-01"])
    assert.match(await refused("--data-dir", dir, "undo", "--at", at, "--yes"), "its creation at");
});

test("a client and its watch refuse a restored server in the place of their own", async () => {
  const [backup, dataDir] = [newDir(), newDir()];
  let node = await startRutile();
  const { pd, store } = node.ready;
  const db = await open(`rutile://${pd}`);
  try {
    await done("--pd", pd, "backup", backup);
    const watch = db.watch();
    await db.put("lost", "1");
    await watch.next();
    await node.stop();
    await Promise.all([done("--data-dir", dataDir, "restore", backup), sleep(HOLD_AFTER_MS)]);
    const args = ["start", "--pd-addr", pd, "--addr", store, "--status-addr", "127.0.0.1:0"];
    node = await startRutile({ args, dataDir });
    for (const said of [await failure(watch.next()), await failure(db.put("late", "1"))])
      assert.match(said, /ClusterMismatch/, said);
  } finally {
    await db.close();
    await node.stop();
  }
});

test("a running cluster: ages interpreted by PD's time, and history begins anew with a restore", async () => {
  const node = await startRutile();
  const { pd } = node.ready;
  const ctl = ["--pd", pd];
  const db = await open(`rutile://${pd}`);
  try {
    await passHour(pd, db);
    await db.put("key", "good");
    await passHour(pd, db);
    await db.put("key", "bad");
    assert.match(await done(...ctl, "get", "key", "--txn", "--at", "30m"), /^good\n.*interpreted by PD's/);
    const file = `${newDir()}.jsonl`;
    await done(...ctl, "export", "--txn", "--at", "30m", file);
    assert.match(readFileSync(file, "utf8"), "good");
    assert.match(await done(...ctl, "watch", "--since", "30m", "--limit", "1"), '"value":"bad"');
    await done(...ctl, "undo", "--at", "30m", "--yes");
    assert.equal(await pairsOf(db), ["key=good"]);

    await done(...ctl, "restore", shop.target, "--force");
    assert.match(await refused(...ctl, "undo", "--at", "30m"), "begins with its restore");
  } finally {
    await db.close();
    await node.stop();
  }
});

test.run();
