/**
 * librocksdb makes small writes on the event loop, and RocksDB refuses them there while it waits for a
 * flush. They must then take the way through the pool.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KIB, MIB, utf8 } from "../../../src/base/index.js";
import { openEngine } from "../../../src/engine/index.js";
import { bindingPresent } from "../../support/engine/harness.js";
import { tmpDir } from "../../support/tmp.js";

const COUNT = 400;

if (bindingPresent("librocksdb")) {
  test("small writes that fill the memtables faster than they are flushed all arrive", async () => {
    const engine = await openEngine({
      path: tmpDir("stall"),
      binding: "librocksdb",
      blockCacheBytes: MIB,
      writeBufferBytes: 64 * KIB,
      onFatal: assert.unreachable,
    });
    const keys = Array.from({ length: COUNT }, (_, i) => utf8(`key${i}`));
    const value = new Uint8Array(15 * KIB);
    for (const key of keys) {
      const batch = engine.newWriteBatch();
      batch.put("default", key, value);
      await engine.write(batch, { sync: false });
    }
    const found = engine.multiGet("default", keys).filter((read) => read?.length === value.length);
    await engine.close();
    assert.is(found.length, COUNT);
  });
} else {
  test.skip("needs the library", () => {});
}

test.run();
