/**
 * The bridge to the worker of the npm RocksDB binding: deadlines, death, frames in pieces, snapshots
 * while a write is under way, range deletes in chunks, the bound on snapshots.
 */

import { execFileSync } from "node:child_process";
import { pbkdf2 } from "node:crypto";
import { closeSync, openSync, read, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { equalBytes, MIB, TikvError, utf8, utf8Decode } from "../../../src/base/index.js";
import { lockDirectory } from "../../../src/engine/directory/lock.js";
import type { Engine } from "../../../src/engine/index.js";
import { BatchRecords, mergeRepresentations } from "../../../src/engine/index.js";
import { RocksdbBridge } from "../../../src/engine/rocksdb/bridge.js";
import { openRocksdbEngine, ROCKSDB_TUNING, type RocksdbTuning } from "../../../src/engine/rocksdb/engine.js";
import { sharedWorker } from "../../../src/engine/rocksdb/thread.js";
import { codeOf, NO_BOUNDS } from "../../conformance/engine_case.js";
import { hasProgram, requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

const NO_RECORDS = new BatchRecords(mergeRepresentations([]));
const SILENT = new URL("../../support/engine/silent_worker.js", import.meta.url);

function rethrow(error: Error): never {
  throw error;
}

function open(
  tuning: Partial<RocksdbTuning> = {},
  path = tmpDir("bridge"),
  onFatal: (error: Error) => void = rethrow,
): Promise<Engine> {
  return openRocksdbEngine(
    {
      path,
      binding: "rocksdb",
      blockCacheBytes: MIB,
      writeBufferBytes: 8 * MIB,
      onFatal,
    },
    lockDirectory(path, false),
    { ...ROCKSDB_TUNING, ...tuning },
  );
}

function silentBridge(fatal: Error[]): RocksdbBridge {
  return new RocksdbBridge(SILENT, {
    areaBytes: 4096,
    readDeadlineMs: 50,
    writeDeadlineMs: 50,
    onFatal: (error) => fatal.push(error),
  });
}

function codeThrown(work: () => unknown): string {
  try {
    work();
    return "returned";
  } catch (error) {
    return error instanceof TikvError ? error.code : String(error);
  }
}

/** As a slow disk would, it occupies all threads of libuv's pool. */
const clog = () => Promise.all(Array.from({ length: 4 }, () => promisify(pbkdf2)("", "", 50_000, 32, "sha256")));

/** As a disk that hangs would, it occupies all threads of libuv's pool until the returned function is called. */
function blockPool(): () => Promise<void> {
  const fifo = join(tmpDir("bridge"), "fifo");
  execFileSync("mkfifo", [fifo]);
  const fd = openSync(fifo, "r+");
  const reads = Array.from({ length: 4 }, () => promisify(read)(fd, Buffer.alloc(1), 0, 1, null));
  return async () => {
    writeSync(fd, Buffer.alloc(reads.length));
    await Promise.all(reads);
    closeSync(fd);
  };
}

const withFifo = requires("mkfifo", () => hasProgram("mkfifo")) ? test : test.skip;

const key = (i: number): Uint8Array => utf8(`key${String(i).padStart(6, "0")}`);

test("a read of a worker that gives no sign of life is fatal, once, for every later call", async () => {
  const fatal: Error[] = [];
  const bridge = silentBridge(fatal);
  assert.is(
    codeThrown(() => bridge.read(utf8("x"))),
    "RUTILE:Engine:Deadline",
  );
  assert.is(
    codeThrown(() => bridge.read(utf8("x"))),
    "RUTILE:Engine:Deadline",
  );
  assert.is(await codeOf(() => bridge.write(NO_RECORDS, true, 0)), "RUTILE:Engine:Deadline");
  assert.is(fatal.length, 1);
  await bridge.close();
});

test("a write to a worker that gives no sign of life is fatal", async () => {
  const fatal: Error[] = [];
  const bridge = silentBridge(fatal);
  assert.is(await codeOf(() => bridge.write(NO_RECORDS, true, 0)), "RUTILE:Engine:Deadline");
  assert.match(fatal[0]?.message ?? "", "did not answer a write within 50 ms");
  await bridge.close();
});

test("a worker that lives may take longer than both deadlines", async () => {
  const engine = await open({ readDeadlineMs: 1, writeDeadlineMs: 1 });
  const batch = engine.newWriteBatch();
  batch.put("default", key(1), key(2));
  await Promise.all([clog(), engine.write(batch, { sync: true })]);
  const clogged = clog();
  assert.equal(engine.get("default", key(1)), key(2));
  await clogged;
  await engine.close();
});

test("a worker that dies ends the wait for a write, and every later call", async () => {
  const fatal: Error[] = [];
  process.env.RUTILE_TEST_WORKER = "throw";
  const bridge = new RocksdbBridge(SILENT, {
    areaBytes: 4096,
    readDeadlineMs: 1_000,
    writeDeadlineMs: 60_000,
    onFatal: (error) => fatal.push(error),
  });
  const write = codeOf(() => bridge.write(NO_RECORDS, true, 0));
  assert.is(await write, "KV:Engine:Engine");
  delete process.env.RUTILE_TEST_WORKER;
  assert.match(fatal[0]?.message ?? "", "the RocksDB worker is gone: thrown by the test's worker");
  assert.is(
    codeThrown(() => bridge.read(utf8("x"))),
    "KV:Engine:Engine",
  );
});

test("a failed assertion in the worker is fatal, and reaches a read that waits for it", async () => {
  const fatal: Error[] = [];
  const bridge = new RocksdbBridge(ROCKSDB_TUNING.workerUrl, {
    areaBytes: 4096,
    readDeadlineMs: 60_000,
    writeDeadlineMs: 60_000,
    onFatal: (error) => fatal.push(error),
  });
  // Only a bug can send a frame that is no request.
  assert.is(
    codeThrown(() => bridge.read(Uint8Array.of(99, 0, 0, 0))),
    "KV:Engine:Engine",
  );
  assert.is(
    codeThrown(() => bridge.read(Uint8Array.of(98, 0, 0, 0))),
    "KV:Engine:Engine",
  );
  assert.is(fatal.length, 1);
  await bridge.close();
});

function put(engine: Engine, i: number): Promise<void> {
  const batch = engine.newWriteBatch();
  batch.put("default", key(i), key(i));
  return engine.write(batch, { sync: true });
}

test("engines that share the worker keep their own data while others open, are refused and close", async () => {
  const damaged = tmpDir("bridge");
  writeFileSync(join(damaged, "CURRENT"), "MANIFEST-000009\n");
  const staying = await open();
  const snapshot = staying.snapshot();
  for (let i = 0; i < 3; i++) {
    // Each gets the shared memory of the one before.
    const [passing] = await Promise.all([open(), put(staying, i)]);
    await Promise.all([put(passing, 100 + i), put(staying, 10 + i)]);
    assert.equal([passing.get("default", key(i)), passing.get("default", key(100 + i))], [undefined, key(100 + i)]);
    await passing.close();
  }
  const [code] = await Promise.all([codeOf(() => open({}, damaged)), put(staying, 3)]);
  assert.is(code, "RUTILE:Engine:Corruption");
  assert.equal(staying.multiGet("default", [key(3), key(12), key(100)]), [key(3), key(12), undefined]);
  assert.is(snapshot.get("default", key(0)), undefined);
  snapshot.close();
  await staying.close();
});

withFifo("a bridge that has missed a deadline closes its database, and leaves the worker to the others", async () => {
  const [other, path, fatal] = [await open(), tmpDir("bridge"), [] as Error[]];
  const deadlines = { readDeadlineMs: 60_000, writeDeadlineMs: 1 };
  const onFatal = (error: Error): void => void fatal.push(error);
  const bridge = new RocksdbBridge(ROCKSDB_TUNING.workerUrl, { areaBytes: 4096, ...deadlines, onFatal });
  const options = { createIfMissing: true, readOnly: false, cacheSize: MIB, writeBufferSize: MIB, maxOpenFiles: 100 };
  await bridge.call({ kind: "open", path, pinnedPath: path, options });
  // As after a failed flush, and with a write that is still in flight at the close.
  bridge.property = () => "1";
  const unblock = blockPool();
  const code = await codeOf(() => bridge.write(NO_RECORDS, true, 0));
  await Promise.all([bridge.close(), sleep(20).then(unblock), put(other, 1)]);
  assert.is(code, "RUTILE:Engine:Deadline");
  assert.equal([fatal.length, other.get("default", key(1))], [1, key(1)]);
  await other.close();
  await (await open({}, path)).close();
});

test("a bridge that closes refuses calls at once, because nobody would answer them", async () => {
  const path = tmpDir("bridge");
  const bridge = new RocksdbBridge(ROCKSDB_TUNING.workerUrl, { ...ROCKSDB_TUNING, onFatal: rethrow });
  const options = { createIfMissing: true, readOnly: false, cacheSize: MIB, writeBufferSize: MIB, maxOpenFiles: 100 };
  await bridge.call({ kind: "open", path, pinnedPath: path, options });
  const closing = bridge.close();
  const late = codeOf(() => bridge.propertyLater("rocksdb.sstables"));
  assert.is(await Promise.race([late, closing]), "RUTILE:Engine:Closed");
  assert.is(
    codeThrown(() => bridge.property("rocksdb.sstables")),
    "RUTILE:Engine:Closed",
  );
  await closing;
});

test("the end of the worker fails all its engines, and their directories open again with all writes", async () => {
  const paths = [tmpDir("bridge"), tmpDir("bridge")];
  const failed = new Set<string>();
  const engines = await Promise.all(paths.map((path) => open({}, path, () => failed.add(path))));
  await Promise.all(engines.map(put));
  await sharedWorker(ROCKSDB_TUNING.workerUrl).terminate();
  assert.is(failed.size, 2);
  for (const [i, engine] of engines.entries()) {
    await engine.close();
    const again = await open({}, paths[i]);
    assert.equal(again.get("default", key(i)), key(i));
    await again.close();
  }
});

test("requests and answers larger than the shared area cross in pieces", async () => {
  const engine = await open({ areaBytes: 1000 });
  const batch = engine.newWriteBatch();
  const large = new Uint8Array(3 * MIB).map((_, i) => i % 251);
  batch.put("default", utf8("large"), large);
  for (let i = 0; i < 500; i++) batch.put("default", key(i), utf8(`value${i}`));
  await engine.write(batch, { sync: false });
  assert.ok(equalBytes(engine.get("default", utf8("large")) ?? new Uint8Array(0), large));
  const values = engine.multiGet(
    "default",
    Array.from({ length: 501 }, (_, i) => key(i)),
  );
  for (let i = 0; i < 500; i++) assert.is(utf8Decode(values[i] ?? utf8("-")), `value${i}`, `${i}`);
  assert.is(values[500], undefined);
  const snapshot = engine.snapshot();
  const iter = snapshot.iterate("default", NO_BOUNDS);
  iter.seekToFirst();
  assert.is(iter.take(1000, 100 * MIB).keys.length, 501);
  iter.close();
  snapshot.close();
  await engine.close();
});

/** Returns the distinct values that a snapshot shows through gets, forward and in reverse. */
function valuesOf(engine: Engine): Set<string> {
  const snapshot = engine.snapshot();
  const iter = snapshot.iterate("default", NO_BOUNDS);
  const seen = new Set<string>();
  for (let on = iter.seekToFirst(); on; on = iter.next()) seen.add(utf8Decode(iter.value()));
  for (let on = iter.seekToLast(); on; on = iter.prev()) seen.add(utf8Decode(iter.value()));
  for (const value of snapshot.multiGet("default", [key(0), key(7)])) {
    seen.add(utf8Decode(value ?? utf8("-")));
  }
  iter.close();
  snapshot.close();
  return seen;
}

test("a snapshot taken while a write is under way shows one state in all directions", async () => {
  const engine = await open();
  const write = (round: number): Promise<void> => {
    const batch = engine.newWriteBatch();
    for (let i = 0; i < 8; i++) batch.put("default", key(i), utf8(`${round}`));
    return engine.write(batch, { sync: false });
  };
  await write(0);
  let underWay = 0;
  for (let round = 1; round <= 400; round++) {
    let answered = false;
    const written = write(round).then(() => {
      answered = true;
    });
    const seen = valuesOf(engine);
    assert.is(seen.size, 1, `round ${round} shows ${[...seen]}`);
    const [value] = [...seen];
    assert.ok(value === `${round}` || value === `${round - 1}`, `round ${round} shows ${value}`);
    if (!answered) underWay++;
    await written;
    assert.equal([...valuesOf(engine)], [`${round}`]);
  }
  assert.is(underWay, 400, "the snapshots were taken while a write was under way");
  await engine.close();
});

test("a snapshot taken during a write and first read after later ones shows none of those", async () => {
  const engine = await open();
  const put = (value: number): Promise<void> => {
    const batch = engine.newWriteBatch();
    batch.put("default", key(0), Uint8Array.of(value));
    return engine.write(batch, { sync: false });
  };
  await put(1);
  const writes = [put(2), put(3)];
  const [early, late] = [engine.snapshot(), engine.snapshot()];
  await Promise.all(writes);
  const running = put(4);
  const first = engine.snapshot();
  const seenFirst = first.get("default", key(0));
  // The main thread learns of the write's end only in a later turn.
  while (engine.get("default", key(0))?.[0] !== 4);
  const second = engine.snapshot();
  assert.equal(second.get("default", key(0)), Uint8Array.of(4));
  await running;
  assert.equal(first.get("default", key(0)), seenFirst);
  for (const snapshot of [early, late]) assert.ok((snapshot.get("default", key(0))?.[0] ?? 3) < 3);
  for (const snapshot of [early, late, first, second]) snapshot.close();
  await engine.close();
});

test("a large range delete goes in chunks; an older snapshot keeps the range", async () => {
  const engine = await open();
  const keys = 20_000;
  const fill = engine.newWriteBatch();
  for (let i = 0; i < keys; i++) fill.put("default", key(i), utf8("v"));
  await engine.write(fill, { sync: false });
  const before = engine.snapshot();
  const batch = engine.newWriteBatch();
  batch.put("default", utf8("key000001x"), utf8("put before the range delete"));
  batch.deleteRange("default", key(1), key(keys - 1));
  batch.put("default", key(5), utf8("put after it"));
  await engine.write(batch, { sync: true });
  const left = engine.multiGet("default", [key(0), key(1), utf8("key000001x"), key(5)]);
  assert.equal(
    left.map((value) => (value === undefined ? "-" : utf8Decode(value))),
    ["v", "-", "-", "put after it"],
  );
  const iter = before.iterate("default", NO_BOUNDS);
  iter.seekToFirst();
  assert.is(iter.take(2 * keys, 100 * MIB).keys.length, keys);
  iter.close();
  before.close();
  const after = engine.snapshot();
  const rest = after.iterate("default", NO_BOUNDS);
  rest.seekToFirst();
  assert.is(rest.take(keys, 100 * MIB).keys.length, 3);
  rest.close();
  after.close();
  await engine.close();
});

test("snapshots beyond the bound are refused with Busy; closing one makes room", async () => {
  const engine = await open({ snapshotsMax: 2 });
  const first = engine.snapshot();
  const second = engine.snapshot();
  assert.is(
    codeThrown(() => engine.snapshot()),
    "RUTILE:Engine:Busy",
  );
  first.close();
  const third = engine.snapshot();
  third.close();
  second.close();
  await engine.close();
});

test("reads are served while synced writes wait for the disk", async () => {
  const engine = await open({ readDeadlineMs: 60_000 });
  let answered = 0;
  const writes = Array.from({ length: 50 }, (_, i) => {
    const batch = engine.newWriteBatch();
    batch.put("default", key(i), utf8("v"));
    return engine.write(batch, { sync: true }).then(() => answered++);
  });
  for (let i = 0; i < 200; i++) engine.get("default", key(0));
  assert.is(answered, 0, "no promise settles inside synchronous reads");
  await Promise.all(writes);
  assert.is.not(engine.get("default", key(49)), undefined);
  await engine.close();
});

test.run();
