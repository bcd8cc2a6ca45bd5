/**
 * What a binding does to its process and its directory.
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @alone
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, type TikvError } from "../../../src/base/index.js";
import { RocksdbBridge } from "../../../src/engine/rocksdb/bridge.js";
import { bindingOfEnvironment, bindingPresent, openDiskEngine } from "../../support/engine/harness.js";
import { tmpDir } from "../../support/tmp.js";

const binding = bindingOfEnvironment();
const root = tmpDir("one-process");
const ifPresent = bindingPresent(binding) ? test : test.skip;

ifPresent("RocksDB keeps no LOG in the directory", async () => {
  const path = join(root, "log");
  const engine = await openDiskEngine(binding, path);
  const names = readdirSync(path);
  await engine.close();
  assert.ok(names.includes("CURRENT"));
  assert.equal(
    names.filter((name) => name.startsWith("LOG")),
    [],
  );
});

ifPresent('the other binding is refused, also after a close; "auto" is the loaded one', async () => {
  await (await openDiskEngine(binding, join(root, "first"))).close();
  const other = binding === "rocksdb" ? "librocksdb" : "rocksdb";
  const path = join(root, "second");
  const code = await openDiskEngine(other, path).catch((error: TikvError) => error.code);
  assert.is(code, "RUTILE:Engine:Unavailable");
  assert.not(existsSync(path));
  const engine = await openDiskEngine("auto", path);
  await engine.close();
  assert.is(engine.binding, binding);
});

if (binding === "rocksdb") {
  test("seekArena asks the worker once for all keys", async () => {
    const engine = await openDiskEngine(binding, join(root, "seek"));
    const snapshot = engine.snapshot();
    const iter = snapshot.iterate("default", { lower: EMPTY_BYTES, upper: EMPTY_BYTES });
    // Eight rows of a key table, each with the same key of one byte.
    const memory = new Uint8Array(4096);
    new Uint32Array(memory.buffer).set(Array(8).fill([64, 1]).flat());
    const { read } = RocksdbBridge.prototype;
    let trips = 0;
    RocksdbBridge.prototype.read = function (request) {
      trips++;
      return read.call(this, request);
    };
    const { items } = iter.seekArena({
      memory,
      count: 8,
      keyTable: 0,
      table: 128,
      out: 1024,
      outEnd: 4096,
    });
    RocksdbBridge.prototype.read = read;
    iter.close();
    snapshot.close();
    await engine.close();
    assert.equal([items, trips], [8, 1]);
  });
}

test.run();
