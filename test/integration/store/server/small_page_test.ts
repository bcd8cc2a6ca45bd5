/** A short scan pays only for its own values. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../../src/base/index.js";
import { rangeCacheLimits } from "../../../../src/engine/index.js";
import { coldEngine } from "../../../support/engine/cached_engine.js";
import { fetchesOf } from "../../../support/engine/fetches.js";
import { startServed, unary } from "../../../support/store/tikv_server.js";

test("a page does not fetch the old versions of one of its records", async () => {
  const served = await startServed({ engine: coldEngine({ hitPercent: 0, cutsShort: false }, rangeCacheLimits(0)) });
  try {
    const [client, { context }] = [served.connect(), served];
    const [all, hot] = [Array.from({ length: 100 }, (_, i) => utf8(`k${100 + i}`)), utf8("k101")];
    let version = 0;
    const put = async (keys: Uint8Array[], bytes: number): Promise<void> => {
      const [mutations, startVersion] = [keys.map((key) => ({ key, value: new Uint8Array(bytes) })), ++version];
      await unary(client, "KvPrewrite", { context, mutations, primaryLock: hot, startVersion });
      await unary(client, "KvCommit", { context, keys, startVersion, commitVersion: ++version });
    };
    for (let i = 0; i < 50; i++) await put([hot], 8000);
    await put(all, 400);
    const scan = () => unary(client, "KvScan", { context, version, limit: 256, bytesMax: MIB });
    // The engine's first scan takes its values for neighbours, and so teaches the next ones that they are not.
    await scan();
    const { bytes, result } = await fetchesOf(scan);
    assert.is(result.pairs.length, all.length);
    assert.ok(bytes < 2 * 400 * all.length, `${bytes} bytes`);
  } finally {
    await served.stop();
  }
});

test.run();
