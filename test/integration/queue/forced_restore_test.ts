/**
 * A forced restore of a whole backup meets the jobs of its target.
 * @full
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, open } from "../../../src/open/index.js";
import { done } from "../../support/backup/moments.js";
import { Shop } from "../../support/backup/shop.js";
import { SMALL } from "../../support/open/owner.js";
import { tmpDir } from "../../support/tmp.js";
import { areRetried } from "./support.js";

test("it leaves the keys of newer jobs alone, so that they are retried", async () => {
  const shop = new Shop();
  const queueOf = (db: Client) => db.json.queue<string>("mail");
  const dir = join(tmpDir("forced"), "data");
  await shop.with(async (db) => {
    await shop.mark(db, "begun", "1");
    for (const key of ["ended", "shared", "free"]) await queueOf(db).add(`old ${key}`, { key });
    await queueOf(db).cancel({ key: "ended" });
    const at = await shop.mark(db, "marked", "1");
    {
      await using live = await open(dir, { config: SMALL });
      for (const key of ["ended", "shared"]) await queueOf(live).add(`new ${key}`, { key });
    }
    await done("--data-dir", dir, "restore", shop.target, "--force", "--at", `${at}`);
  });
  await using live = await open(dir, { config: SMALL });
  const holders = await Promise.all(["ended", "shared", "free"].map((key) => queueOf(live).get({ key })));
  assert.equal(
    holders.map((job) => job?.value),
    ["new ended", "new shared", "old free"],
  );
  await areRetried(queueOf(live), ["new ended", "new shared", "old free", "old shared"]);
});

test.run();
