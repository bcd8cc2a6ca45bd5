/**
 * What a clean close leaves for the next start: no log to replay, and table files that it need not read.
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 */
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { equalBytes, KIB, MIB, TikvError, utf8 } from "../../../src/base/index.js";
import { type Engine, openEngine } from "../../../src/engine/index.js";
import { chooseClosingWork } from "../../../src/engine/tables/closing.js";
import { open } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { tmpDirInMemory } from "../../support/tmp.js";

const binding = bindingOfEnvironment();
const each = bindingPresent(binding) ? test : test.skip;
const values = Array.from({ length: 2000 }, () => randomBytes(KIB));
const keyOf = (i: number): Uint8Array => utf8(`key${1e6 + i}`);

function filesIn(path: string, ending: string): string[] {
  return readdirSync(path, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(ending))
    .map((name) => join(path, name));
}

function bytesIn(path: string, ending: string): number {
  return filesIn(path, ending).reduce((sum, file) => sum + statSync(file).size, 0);
}

async function using(path: string, work: (engine: Engine) => unknown): Promise<void> {
  const sizes = { blockCacheBytes: MIB, writeBufferBytes: 8 * MIB };
  const onFatal = (error: Error): void => assert.unreachable(error.message);
  const engine = await openEngine({ path, binding, flushAtClose: true, onFatal, ...sizes });
  try {
    await work(engine);
  } finally {
    await engine.close();
  }
}

function put(engine: Engine, from: number, to: number): Promise<void> {
  const batch = engine.newWriteBatch();
  for (let i = from; i < to; i++) batch.put("write", keyOf(i), values[i] as Uint8Array);
  return engine.write(batch, { sync: false });
}

const has = (engine: Engine, i: number): boolean =>
  equalBytes(engine.get("write", keyOf(i)) ?? utf8(""), values[i] as Uint8Array);

each("a close empties the log, and rewrites no large table for a small write", async () => {
  const path = tmpDirInMemory("closing");
  await using(path, (engine) => put(engine, 1, values.length));
  assert.is(bytesIn(path, ".log"), 0);
  const [large] = filesIn(path, ".sst");
  await using(path, (engine) => put(engine, 0, 2));
  assert.is(bytesIn(path, ".log"), 0);
  assert.ok(filesIn(path, ".sst").includes(large as string));
  await using(path, (engine) => assert.ok(values.every((_, i) => has(engine, i))));
});

each("a start reads no block of data, and a read of a damaged one says so", async () => {
  const path = tmpDirInMemory("closing");
  await using(path, (engine) => put(engine, 0, values.length));
  const [file = ""] = filesIn(path, ".sst");
  const bytes = readFileSync(file);
  const at = bytes.indexOf(values[1000] as Uint8Array);
  writeFileSync(file, bytes.fill(0, at, at + 16));
  await using(path, (engine) => {
    assert.ok(has(engine, 500));
    assert.throws(
      () => has(engine, 1000),
      (error: unknown) => error instanceof TikvError && error.code === "RUTILE:Engine:Corruption",
    );
  });
});

for (const writeBuffer of ["128MiB", "1MiB"]) {
  each(`a closed directory holds its data once, with memtables of ${writeBuffer}`, async () => {
    const path = tmpDirInMemory("closing");
    const config = {
      "engine.binding": binding,
      "rocksdb.defaultcf.write-buffer-size": writeBuffer,
    };
    const pairs = values.map((value, i) => ({ key: keyOf(i), value }));
    for (const half of [0, 1000]) {
      const db = await open(path, { config, ...PATIENT });
      assert.is((await db.scan({}).toArray()).length, half);
      for (let i = half; i < half + 1000; i += 100) await db.batchPut(pairs.slice(i, i + 100));
      await db.close();
      assert.is(bytesIn(path, ".log"), 0);
      const factor = bytesIn(path, ".sst") / ((half + 1000) * KIB);
      assert.ok(factor < 1.15, `the tables hold ${factor} times the data`);
    }
  });
}

test("a close does no work that could take long, or that may not fit on the disk", () => {
  const work = (
    tablesMib: number,
    writtenMib: number,
    freeMib: number,
    level0Files = 1,
  ): string => {
    const properties: Record<string, number> = {
      "rocksdb.total-sst-files-size": tablesMib * MIB,
      "rocksdb.cur-size-all-mem-tables": 10 * MIB,
      "rocksdb.num-files-at-level0": level0Files,
    };
    const property = (name: string): number => properties[name] ?? 0;
    return chooseClosingWork({
      property,
      bytesWritten: writtenMib * MIB,
      freeBytes: freeMib * MIB,
    });
  };
  assert.is(work(40, 100, 1000), "compact");
  assert.is(work(40, 5, 1000), "flush");
  assert.is(work(400, 1000, 1000), "flush");
  assert.is(work(40, 100, 50), "flush");
  assert.is(work(40, 100, 15), "nothing");
  assert.is(work(40, 100, 1000, 19), "nothing");
  assert.is(work(40, 0, 1000), "nothing");
});

test.run();
