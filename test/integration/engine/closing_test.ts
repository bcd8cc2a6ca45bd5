/**
 * What a clean close leaves for the next start: no log to replay, and table files that it need not read.
 * @full
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 */
import { randomBytes } from "node:crypto";
import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { equalBytes, KIB, MIB, TikvError, utf8, utf8Decode } from "../../../src/base/index.js";
import { type Engine, type EngineOptions, openEngine } from "../../../src/engine/index.js";
import { isNotedUnlocked } from "../../../src/engine/locks/unlocked_note.js";
import { chooseClosingWork } from "../../../src/engine/tables/closing.js";
import { open } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { eventually } from "../../support/eventually.js";
import { Subprocess } from "../../support/process/subprocess.js";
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

async function using(
  path: string,
  work: (engine: Engine) => unknown,
  options: Partial<EngineOptions> = {},
): Promise<void> {
  const sizes = { blockCacheBytes: MIB, writeBufferBytes: 8 * MIB };
  const onFatal = (error: Error): void => assert.unreachable(error.message);
  const engine = await openEngine({
    path,
    binding,
    flushAtClose: true,
    onFatal,
    ...sizes,
    ...options,
  });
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

const isCorruption = (error: unknown): boolean =>
  error instanceof TikvError && error.code === "RUTILE:Engine:Corruption";

/** Returns a directory in which the block of key 1000 is damaged. */
async function damagedDirectory(): Promise<string> {
  const path = tmpDirInMemory("closing");
  await using(path, (engine) => put(engine, 0, values.length));
  const [file = ""] = filesIn(path, ".sst");
  const bytes = readFileSync(file);
  const at = bytes.indexOf(values[1000] as Uint8Array);
  writeFileSync(file, bytes.fill(0, at, at + 16));
  return path;
}

each("an older copy that is written over a closed directory opens", async () => {
  const [path, copy] = [tmpDirInMemory("closing"), tmpDirInMemory("copy")];
  for (const i of [0, 1, 2]) {
    await using(path, async (engine) => {
      const batch = engine.newWriteBatch();
      batch.put("write", keyOf(i), values[i] as Uint8Array);
      await engine.write(batch, { sync: true });
    });
    if (i === 0) cpSync(path, copy, { recursive: true });
  }
  cpSync(copy, path, { recursive: true });
  await using(path, (engine) => assert.equal([has(engine, 0), has(engine, 2)], [true, false]));
});

each("a close does not hide that a log was deleted while the directory was open", async () => {
  const path = tmpDirInMemory("closing");
  // The next close flushes, because a compaction would rewrite too much.
  await using(path, (engine) => put(engine, 1, values.length));
  await using(path, async (engine) => {
    const batch = engine.newWriteBatch();
    batch.put("write", keyOf(0), values[0] as Uint8Array);
    await engine.write(batch, { sync: true });
    for (const log of filesIn(path, ".log")) rmSync(log);
  });
  const reopened = using(path, (engine) => assert.ok(has(engine, 0), "an acknowledged write is lost"));
  // Only librocksdb flushes from its memory.
  if (binding === "librocksdb") await reopened;
  else assert.match(`${await reopened.catch(String)}`, "the write-ahead log is missing");
});

each("a start reads no block of data, and the merge of a close does not hide a damaged one", async () => {
  const path = await damagedDirectory();
  await using(path, (engine) => put(engine, 0, 900));
  await using(path, (engine) => {
    assert.ok(has(engine, 500) && has(engine, 1500));
    assert.throws(() => has(engine, 1000), isCorruption);
  });
});

each("a compaction that meets damage ends the writes, and says why", async () => {
  const failures: Error[] = [];
  const work = (engine: Engine) =>
    eventually("a write fails", () =>
      put(engine, 0, 20).then(
        () => sleep(200, false),
        () => true,
      ),
    );
  // Small memtables soon make RocksDB compact by itself.
  await using(await damagedDirectory(), work, {
    writeBufferBytes: 64 * KIB,
    onFatal: (error) => failures.push(error),
  });
  assert.equal(failures.map(isCorruption), [true]);
  assert.match(String(failures[0]), ".sst");
});

each("a kill during a close loses nothing", async () => {
  const path = tmpDirInMemory("closing");
  await using(path, (engine) => put(engine, 0, values.length));
  const program = fileURLToPath(new URL("../../support/engine/closer.js", import.meta.url));
  for (const delayMs of [0, 2, 5, 10, 20, 40]) {
    const closer = new Subprocess([process.execPath, program, path]);
    closer.onLine = () => setTimeout(() => closer.kill(), delayMs);
    assert.is(await closer.ended, "SIGKILL", closer.stderr);
    await using(path, (engine) => {
      const count = Number(utf8Decode(engine.get("default", utf8("count")) ?? utf8("0")));
      assert.ok(count >= Number(closer.lines.at(-1)) && has(engine, 1000));
    });
  }
});

each("the note that there are no locks is void after any write", async () => {
  for (const isCompacted of [false, true]) {
    const path = tmpDirInMemory("closing");
    await using(path, (engine) => put(engine, 0, 1));
    assert.match(readFileSync(join(path, "RUTILE_UNLOCKED"), "utf8"), /^MANIFEST-\d{6} \d+ [0-9a-f]{1,8}\n$/);
    assert.ok(isNotedUnlocked(path));
    const lock = async (engine: Engine): Promise<void> => {
      const batch = engine.newWriteBatch();
      batch.put("lock", keyOf(0), utf8("lock"));
      await engine.write(batch, { sync: false });
      if (isCompacted) await engine.compact();
    };
    // An older version leaves the note as it is.
    await using(path, lock, { flushAtClose: false });
    for (let start = 0; start < 2; start++) await using(path, (engine) => assert.is(engine.stats().lockKeys, 1));
  }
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
  const work = (tablesMib: number, writtenMib: number, freeMib: number, level0Files = 1): string => {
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
