/**
 * test/fixtures/continuous_1 and its encrypted twin are continuous backups of format 1, which every later
 * version must restore. `REWRITE=1` writes those that are missing.
 * @seconds 5
 */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import {
  backedUp,
  done,
  pairsOf,
  restored,
  spansOf,
  withRestored,
} from "../../support/backup/moments.js";
import { tmpDir } from "../../support/tmp.js";
import { ROOT } from "../../tidy/sources.js";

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
    assert.equal(await restored(target, ...flags, "--at", `${span?.first}`), [
      "changed=1",
      "deleted=1",
    ]);
    await withRestored([target, ...flags], async (db) => {
      assert.equal(await pairsOf(db), ["user,1=Ada", "changed=2"]);
      assert.ok(((await db.getKeyTtl(["user", 1])) ?? 0) > CENTURY_SECONDS / 2);
    });
  });
}

test.run();
