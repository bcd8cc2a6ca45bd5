/** The file of an older TiKV or PD starts. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { formatProblem, loadConfig } from "../../../../src/base/config/index.js";
import { tmpDir } from "../../../support/tmp.js";

function loaded(role: "store" | "pd", key: string) {
  const file = join(tmpDir("older"), "old.toml");
  writeFileSync(file, `${key} = true`);
  return loadConfig(role, file, []);
}

test("a key that they knew is a warning, and a misspelt one stays an error", () => {
  for (const [role, key] of [
    ["store", "raftstore.sync-log"],
    ["store", "server.snap-max-write-bytes-per-sec"],
    ["store", "pessimistic-txn.enabled"],
    ["store", "rocksdb.lockcf.titan.sample-ratio"],
    ["pd", "schedule.store-balance-rate"],
    ["pd", "namespace-classifier"],
  ] as const) {
    const result = loaded(role, key);
    assert.ok(result.ok, key);
    assert.match(result.config.warnings.map(formatProblem).join(), `${key} is a setting of TiKV or PD`);
  }
  assert.not.ok(loaded("store", "raftstore.sync-logs").ok);
});

test.run();
