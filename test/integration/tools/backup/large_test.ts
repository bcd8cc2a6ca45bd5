/**
 * Whatever a backup holds can be restored, also if a client with default options could not write it.
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../../src/open/index.js";
import { backedUp, reaches, withRestored } from "../../../support/backup/moments.js";
import { SMALL } from "../../../support/open/owner.js";
import { tmpDir } from "../../../support/tmp.js";

test("pairs above the client's own limits come back from a base and from the log", async () => {
  const [dir, target] = [tmpDir("large"), tmpDir("continuous")];
  const config = { ...SMALL, "raftstore.raft-entry-max-size": "256MiB" };
  const most = 200 << 20;
  const limits = {
    entryBytesMax: most,
    requestBytesMax: most,
    txnBytesMax: most,
    timeoutMs: 120_000,
  };
  const values = { base: Buffer.alloc(129 << 20, "base"), log: Buffer.alloc(129 << 20, "log") };
  const plain = await open(dir, { config, ...limits });
  await plain.put("base", values.base).finally(() => plain.close());
  const db = await open(dir, { config: backedUp(target, config), ...limits });
  try {
    await reaches(target);
    await db.put("log", values.log);
    await reaches(target, await db.timestamp());
  } finally {
    await db.close();
  }
  await withRestored([target], async (copy) => {
    for (const [key, value] of Object.entries(values))
      assert.ok(value.equals((await copy.get(key)) ?? Buffer.of()), key);
  });
});

test.run();
