/**
 * Reads at and around many deleted entries, on both bindings: RocksDB is asked about them once at most.
 * @variants RUTILE_ENGINE=librocksdb,rocksdb
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../src/base/index.js";
import { type Engine, rangeCacheLimits, type WriteBatch } from "../../../src/engine/index.js";
import { apply, bounds, getText, scanNow, scanText } from "../../conformance/engine_case.js";
import { workOf } from "../../support/cliffs/work.js";
import { bindingOfEnvironment, bindingPresent, openDiskEngine } from "../../support/engine/harness.js";
import { tmpDir } from "../../support/tmp.js";

const KEYS = 6000;
const binding = process.env.RUTILE_ENGINE === undefined ? "rocksdb" : bindingOfEnvironment();
const check = bindingPresent(binding) ? test : test.skip;
const name = (i: number): string => `key${String(i).padStart(14, "0")}`;

async function withKeys(use: (engine: Engine) => Promise<void>): Promise<void> {
  const engine = await openDiskEngine(binding, tmpDir("gap"), undefined, rangeCacheLimits(8 * MIB));
  await forKeys(engine, 0, KEYS, (batch, key) => batch.put("write", key, utf8("v")));
  await use(engine);
  await engine.close();
}

function forKeys(
  engine: Engine,
  from: number,
  to: number,
  add: (batch: WriteBatch, key: Uint8Array) => void,
): Promise<void> {
  const batch = engine.newWriteBatch();
  for (let i = from; i < to; i++) add(batch, utf8(name(i)));
  return engine.write(batch, { sync: false });
}

function engineReads(engine: Engine): number {
  const { loads = 0, misses = 0 } = engine.stats().rangeCache ?? {};
  return loads + misses;
}

const LEFT = [0, 1, KEYS - 2, KEYS - 1].map((i) => `${name(i)}=v`);

check("a scan across a range delete reads at most the keys beside it", () =>
  withKeys(async (engine) => {
    await apply(engine, [["range", "write", name(2), name(KEYS - 2)]]);
    const before = engineReads(engine);
    await workOf(async () => assert.equal(scanNow(engine, "write"), LEFT));
    // The bundled engine would run through the range, so it has read those keys before the delete.
    // The other misses once, and loads a page on each side.
    assert.is(engineReads(engine) - before, binding === "rocksdb" ? 0 : 3);
  }),
);

check("keys that were deleted one by one are passed once", () =>
  withKeys(async (engine) => {
    await forKeys(engine, 2, KEYS - 2, (batch, key) => batch.delete("write", key));
    const readAll = async (): Promise<void> => {
      const snapshot = engine.snapshot();
      assert.is(getText(snapshot, "write", name(3000)), undefined);
      assert.is(getText(snapshot, "write", name(KEYS - 2)), "v");
      assert.equal(scanText(snapshot, "write", bounds(name(1), "")), LEFT.slice(1));
      snapshot.close();
    };
    await workOf(readAll);
    const before = engineReads(engine);
    await workOf(readAll);
    assert.is(engineReads(engine), before);
  }),
);

test.run();
