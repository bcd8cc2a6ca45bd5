/**
 * An export gets the TTLs of its pairs with their scan, and asks for each only where a store does
 * not tell them.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { withCluster } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

const MODES = { V1TTL: {}, V2: { "storage.api-version": 2 } };
const HOUR = 3600;
/** Values as long as an expiry and shorter, and one that ends like the flags of API V2. */
const PAIRS = [
  { key: "a", value: "", ttlSeconds: Infinity },
  { key: "b", value: "", ttlSeconds: HOUR },
  { key: "c", value: "12345678", ttlSeconds: Infinity },
  { key: "d", value: "12345678\u0001", ttlSeconds: 24 * HOUR },
];

async function checkExport(pd: string, ...flags: string[]): Promise<void> {
  const file = join(tmpDir("ttl"), "pairs.jsonl");
  const { code, error } = await runCtl("--pd", pd, "--timeout", "60", "export", file, ...flags);
  assert.is(code, 0, error);
  const lines = readFileSync(file, "utf8").trim().split("\n");
  const found = lines.map((line) => {
    const { expires, key, value } = JSON.parse(line);
    const hours = expires === undefined ? Infinity : Math.round((expires - Date.now() / 1000) / HOUR);
    return { key, value, ttlSeconds: hours * HOUR };
  });
  assert.equal(found, PAIRS);
}

for (const [mode, config] of Object.entries(MODES)) {
  test(`${mode}: export and backup ask for no single TTL`, async () => {
    const { cluster, stop } = await startTxnCluster({
      config: { "storage.enable-ttl": true, ...config },
    });
    const pd = cluster.pdEndpoints[0] as string;
    const client = await connect({ pdEndpoints: [pd], apiVersion: "auto" });
    try {
      await client.batchPut(PAIRS);
      // A request for a TTL would fail for good.
      cluster.injectRegionError(0, "raftEntryTooLarge", { method: "RawGetKeyTTL" });
      await checkExport(pd);
      const { code, error } = await runCtl("--pd", pd, "--timeout", "60", "backup", tmpDir("ttl"));
      assert.is(code, 0, error);
    } finally {
      await client.close();
      await stop();
    }
  });
}

test("a store that tells no TTLs in a scan is asked for each", () =>
  withCluster(async ({ pd, stores }) => {
    const client = await connect({ pdEndpoints: [pd.address], apiVersion: "auto" });
    await client.batchPut(PAIRS).finally(() => client.close());
    await checkExport(pd.address, "--no-txn");
    const asked = stores.flatMap(({ log }) => log).filter((name) => name === "*RawGetKeyTTL");
    assert.is(asked.length, PAIRS.length);
  }));

test.run();
