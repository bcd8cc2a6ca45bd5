/** The shortest way through both kinds of backup: a program writes, and a restore has what it wrote. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../../src/open/index.js";
import { backedUp, restored } from "../../../support/backup/moments.js";
import { tmpDir } from "../../../support/tmp.js";

test("a backup restores its moment, and a continuous one the last commit", async () => {
  const [once, continuous] = [tmpDir("backup"), tmpDir("backup")];
  const db = await open(tmpDir("data"), { config: backedUp(continuous) });
  await db.put("deleted", "1");
  await db.backup(once);
  await db.delete("deleted");
  await db.put("later", "2");
  await db.close();
  assert.equal(await restored(once), ["deleted=1"]);
  assert.equal(await restored(continuous), ["later=2"]);
});

test.run();
