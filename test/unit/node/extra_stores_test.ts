/**
 * The rules of `rutile start --stores` that need no process.
 * @alone
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loadConfig, shareMemory, usableMemoryBytes } from "../../../src/base/config/index.js";
import { runsStore } from "../../../src/cli/host/calls.js";
import { checkUpDir, IN_MEMORY, type NodeDirs } from "../../../src/node/layout.js";
import { planStores, variablesOf } from "../../../src/node/local/extra_plan.js";
import { mergeMetrics } from "../../../src/node/metrics/merge.js";
import { tmpDir } from "../../support/tmp.js";

function dirsWith(...folders: string[]): NodeDirs {
  const base = tmpDir("stores");
  for (const name of folders) mkdirSync(join(base, "extra-stores", name), { recursive: true });
  return { base, pd: join(base, "pd"), store: join(base, "store") };
}

test.after.each(() => shareMemory(1));

test("every store of the directory runs, whatever the flag says", () => {
  for (const [folders, count, expected] of [
    [[], undefined, ""],
    [[], 3, "2 new, 3 new"],
    [["2/store", "3/store", "4/removed-1", "5"], undefined, "2 stays, 3 stays"],
    [["2/store", "3/store"], 1, "2 leaves, 3 leaves"],
    [["10/store", "3/store"], 2, "3 stays, 10 leaves"],
    [["2/removed-1", "3/store"], 3, "3 stays, 2 new"],
  ] as const) {
    const plan = planStores(dirsWith(...folders), count);
    assert.is(plan.map(({ fate, number }) => `${number} ${fate}`).join(", "), expected, `${folders} to ${count}`);
  }
});

test("the stores share the memory, also those that leave", () => {
  const whole = usableMemoryBytes();
  planStores(dirsWith("2/store", "3/store"), 1);
  assert.is(usableMemoryBytes(), Math.floor(whole / 3));
});

test("new stores need a directory of their own and enough memory, and up refuses theirs", () => {
  const tooMany = Math.floor(usableMemoryBytes() / 2 ** 28) + 1;
  const dirs = dirsWith();
  assert.throws(() => planStores(IN_MEMORY, 2), /omit --memory/);
  assert.throws(() => planStores({ ...dirs, base: dirs.store }, 2), /give one --data-dir/);
  assert.throws(() => planStores(dirs, tooMany), /run fewer stores/);
  assert.throws(() => checkUpDir(dirsWith("2/store").base), /holds 2 stores of rutile start/);
});

test("a store gets its parent's keys and key mode, the next ports, and a label that names its host", () => {
  const parent = loadConfig("start", undefined, [], {
    RUTILE_SERVER_HOST: "::1",
    RUTILE_SERVER_LABELS: "zone=z1",
    RUTILE_SECRET_FILE: "secret",
    RUTILE_SECURITY_CERT_ALLOWED_CN: '["a", "b"]',
    RUTILE_SERVER_GRACEFUL_SHUTDOWN_TIMEOUT: "7s",
    RUTILE_LOG_FILE_FILENAME: "rutile.log",
  });
  const [, third] = planStores(dirsWith(), 3);
  assert.ok(parent.ok && third !== undefined);
  const first = { id: 4, address: "[::1]:20160", keyMode: "V2" } as const;
  const child = loadConfig("store", undefined, [], variablesOf(third, parent.config, { first, pdEndpoints: ["h:1"] }));
  assert.ok(child.ok, JSON.stringify(child.ok || child.problems));
  const { values, warnings } = child.config;
  assert.equal(warnings, []);
  const expected = {
    "server.addr": "[::1]:20162",
    "server.status-addr": "[::1]:20182",
    "security.secret-file": "secret",
    "security.cert-allowed-cn": ["a", "b"],
    "server.graceful-shutdown-timeout": 7000,
    "log.file.filename": "rutile.store-3.log",
    "storage.api-version": 2,
    "storage.data-dir": third.dir,
    "pd.endpoints": ["h:1"],
  };
  assert.equal(values, { ...values, ...expected });
  assert.is(values["server.labels"].zone, "z1");
  const labels = Object.entries(values["server.labels"]).map(([key, value]) => ({ key, value }));
  const isOf = (storeAddress: string): boolean =>
    runsStore([{ storeAddress }], [{ ...first, regions: 0 }], { id: 9, address: "[::1]:20162", labels, regions: 0 });
  assert.equal([first.address, "[::1]:30160", ""].map(isOf), [true, false, false]);
});

test("merged metrics have one head for each family, and name the member", () => {
  const [a, b] = ["# HELP a A.\n# TYPE a gauge\n", "# HELP b B.\n# TYPE b histogram\n"];
  const others = new Map([
    ["store-2", `${b}b_bucket{le="1"} 2\nb_count 2\n\n${a}a 3\n`],
    ["store-3", ""],
  ]);
  assert.is(
    mergeMetrics(`${a}a 1\n`, others),
    `${a}a 1\na{member="store-2"} 3\n\n${b}b_bucket{member="store-2",le="1"} 2\nb_count{member="store-2"} 2\n`,
  );
});

test.run();
