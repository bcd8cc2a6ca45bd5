/**
 * A backup and an export read everything once, so they must leave the range cache alone.
 * @full
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../../src/client/index.js";
import { open } from "../../../../src/open/index.js";
import { done } from "../../../support/backup/moments.js";
import { eventually } from "../../../support/eventually.js";
import { KEY_MODES } from "../../../support/key_modes.js";
import { scrape } from "../../../support/metrics/page.js";
import { startRutile } from "../../../support/process/rutile_process.js";
import { tmpDir } from "../../../support/tmp.js";

/** Transactions keep short values in their versions, and long ones apart. */
const PAIRS = Array.from({ length: 6000 }, (_, i) => ({
  key: `k${10_000 + i}`,
  value: "v".repeat(i % 2 ? 200 : 2000),
}));

for (const [mode, reach, binding] of [
  ["V1", open, "rocksdb"],
  ["V1", connect, "auto"],
  ["V1TTL", connect, "rocksdb"],
  ["V2", open, "auto"],
  ["V2", connect, "rocksdb"],
] as const) {
  test(`${mode}, the pairs of ${reach.name}(), binding ${binding}: only a program's scan is cached`, async () => {
    const keys = { ...KEY_MODES[mode], "engine.binding": binding };
    const config = Object.entries(keys).map(([key, value]) => `${key} = ${JSON.stringify(value)}\n`);
    const node = await startRutile({ config: config.join("") });
    const pd = node.ready.pd as string;
    const cached = async () =>
      (await scrape(node.ready.status as string)).get("tikv_in_memory_engine_memory_usage_bytes");
    try {
      const db = await reach(pd);
      await db.batchPut(PAIRS);
      const before = await cached();
      await done("--pd", pd, "backup", join(tmpDir("cache"), "backup"));
      await done("--pd", pd, "export", ...(reach === open ? ["--txn"] : []), join(tmpDir("cache"), "all.jsonl"));
      const added = (await cached()) - before;
      for await (const _ of db.scan());
      await db.close();
      assert.ok(added < 500_000, `${added} bytes were cached`);
      await eventually("one scan fills the cache", async () => (await cached()) - before > 5_000_000);
    } finally {
      await node.stop();
    }
  });
}

test.run();
