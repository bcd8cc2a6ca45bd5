/**
 * A store inside a program that takes all of libuv's threads, all file descriptors, or much memory.
 * @variants RUTILE_ENGINE=librocksdb,rocksdb
 */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TikvError } from "../../../src/base/index.js";
import { startWorker } from "../../../src/base/os/index.js";
import { librocksdbPresent } from "../../../src/engine/librocksdb/api.js";
import { ThreadPool } from "../../../src/engine/thread_pool.js";
import { ClientError, open } from "../../../src/open/index.js";
import { eventually } from "../../support/eventually.js";
import { runInline } from "../../support/open/inline.js";
import { tmpDir } from "../../support/tmp.js";

const isNpm = process.env.RUTILE_ENGINE === "rocksdb" || !librocksdbPresent();
const config = {
  "engine.binding": isNpm ? "rocksdb" : "librocksdb",
  "rocksdb.defaultcf.write-buffer-size": "1MiB",
};

/** Leaves `db` open on table files that it has not read yet. */
const REOPENED = `
  let db = await open(dir, { config });
  const pairs = Array.from({ length: 300 }, (_, i) => ({ key: "k" + i, value: crypto.randomBytes(5000) }));
  await db.batchPut(pairs);
  await db.close();
  db = await open(dir, { config });
  const readCold = async (i) => assert.deepEqual(Buffer.from(await db.get(pairs[i].key)), pairs[i].value);
  const fillMemtables = async (count) => {
    for (let i = 0; i < count * 4; i++) await db.put("large" + i, crypto.randomBytes(300_000));
  };`;

test(`while libuv's threads are taken, ${isNpm ? "a warning names them" : "reads and writes go on"}`, async () => {
  const fifo = join(tmpDir("pool"), "fifo");
  execFileSync("mkfifo", [fifo]);
  const meanwhile = isNpm
    ? `const warned = once(process, "warning"), put = db.put("k", "v");
       assert.match((await warned)[0].message, /libuv's thread pool.*install librocksdb.*UV_THREADPOOL_SIZE/);`
    : `const put = await db.put("k", "v");
       await readCold(7);
       await fillMemtables(5);`;
  // To open a pipe for reading takes a thread until somebody opens it for writing.
  const program = `${REOPENED}
    for (let i = 0; i < 8; i++) fs.open(fifo, "r", () => {});
    try {
      ${meanwhile}
      fs.openSync(fifo, "w");
      await put;
    } finally {
      fs.openSync(fifo, "r+");
    }
    await db.close();`;
  await runInline(program, { config, dir: tmpDir("pool"), fifo });
});

test("a store outlasts a time without file descriptors, and so do open() and backup()", async () => {
  const program = `
    const files = [];
    const takeAll = () => assert.throws(() => { for (;;) files.push(fs.openSync("/dev/null")); }, /EMFILE/);
    const giveBack = () => files.splice(0).forEach((file) => fs.closeSync(file));
    takeAll();
    await assert.rejects(open(dir), { code: "RUTILE:Client:StoreUnavailable", message: /too many open files/ });
    giveBack();
    ${REOPENED}
    takeAll();
    const taking = setInterval(takeAll, 1);
    await assert.rejects(db.backup(target), /too many open files/);
    await Promise.all([readCold(7), db.put("k200", "small")]);
    const filling = fillMemtables(2);
    assert.equal(await Promise.race([filling, sleep(1500, "waits")]), "waits");
    clearInterval(taking);
    giveBack();
    await filling;
    await readCold(100);
    assert.equal((await db.backup(target)).pairs, 308);
    await db.close();`;
  const values = { config, dir: tmpDir("files"), target: tmpDir("backup") };
  await runInline(program, values, { openFilesMax: 300 });
});

test("a close() without file descriptors frees its directory, and an open() names the shortage", async () => {
  const program = `
    // A process whose close hangs cannot exit either.
    setTimeout(() => process.kill(process.pid, "SIGKILL"), 30_000).unref();
    let db = await open(dir, { config });
    await db.text.put("k", "v");
    const files = [];
    const takeAll = () => assert.throws(() => { for (;;) files.push(fs.openSync("/dev/null")); }, /EMFILE/);
    takeAll();
    await db.close();
    takeAll();
    // RocksDB's LOCK is among the first files of an opening.
    for (let i = 0; i < 4; i++) {
      fs.closeSync(files.pop());
      await assert.rejects(open(dir, { config }), /too many open files|EMFILE/i);
    }
    for (const file of files) fs.closeSync(file);
    db = await open(dir, { config });
    assert.equal(await db.text.get("k"), "v");
    await db.close();`;
  await runInline(program, { config, dir: tmpDir("files") }, { openFilesMax: 300 });
});

for (const binding of [config["engine.binding"], "auto"]) {
  test(`a first open() of ${binding} without file descriptors does not decide the engine of later ones`, async () => {
    const dir = tmpDir("files");
    const values = { dir, config: { "engine.binding": binding } };
    const printEngine = `console.log(fs.readFileSync("/proc/self/maps", "utf8").includes("librocksdb.so"));`;
    const writer = `
      const db = await open(dir, { config });
      await db.text.put("k", "v");
      await db.close();
      ${printEngine}`;
    const reader = `
      // This starts the thread of the stores, but loads no RocksDB.
      const memory = await open(":memory:");
      const files = [];
      assert.throws(() => { for (;;) files.push(fs.openSync("/dev/null")); }, /EMFILE/);
      await assert.rejects(open(dir, { config, readOnly: true }), /too many open files|EMFILE/i);
      for (const file of files) fs.closeSync(file);
      const db = await open(dir, { config, readOnly: true });
      assert.equal(await db.text.get("k"), "v");
      await Promise.all([db.close(), memory.close()]);
      ${printEngine}`;
    const usesLibrary = await runInline(writer, values);
    assert.is(await runInline(reader, values, { openFilesMax: 300 }), usesLibrary);
  });
}

test("no flush or compaction begins on request while file descriptors are short", async () => {
  const program = `
    setTimeout(() => process.kill(process.pid, "SIGKILL"), 30_000).unref();
    const { openEngine } = await import(index);
    const sizes = { blockCacheBytes: 1e6, writeBufferBytes: 1e6 };
    const engine = await openEngine({ path, binding, ...sizes, onFatal: assert.fail });
    const batch = engine.newWriteBatch();
    batch.put("default", Uint8Array.of(1), Uint8Array.of(2));
    await engine.write(batch, { sync: true });
    const files = [];
    assert.throws(() => { for (;;) files.push(fs.openSync("/dev/null")); }, /EMFILE/);
    // Without a descriptor for its next log RocksDB fails. With just that one, the bundled engine never returns.
    for (let i = 0; i < 2; i++) {
      await assert.rejects(engine.tables.flush(), /too many open files/i);
      const span = { first: Uint8Array.of(0), last: Uint8Array.of(255) };
      await assert.rejects(engine.tables.compact(span, false), /too many open files/i);
      fs.closeSync(files.pop());
    }
    for (const file of files) fs.closeSync(file);
    await engine.tables.flush();
    assert.notEqual(engine.tables.list().length, 0);
    await engine.close();`;
  const index = new URL("../../../src/engine/index.js", import.meta.url);
  const values = { index, binding: config["engine.binding"], path: tmpDir("files") };
  await runInline(program, values, { openFilesMax: 300 });
});

(isNpm ? test.skip : test)("librocksdb hands over a database that has taken the last file descriptor", async () => {
  const program = `
    const { loadLibrocksdb } = await import(folder + "api.js");
    const { withNativeOptions } = await import(folder + "options.js");
    const [api, files] = [loadLibrocksdb(), []];
    const { mkdtempSync } = fs;
    fs.mkdtempSync = () => mkdtempSync(path + "/log-");
    (await import("node:module")).syncBuiltinESMExports();
    const opened = await withNativeOptions(api, { path, blockCacheBytes: 1e6, writeBufferBytes: 1e6 }, async () => {
      fs.writeFileSync(path + "/" + fs.readdirSync(path)[0] + "/LOG", "");
      assert.throws(() => { for (;;) files.push(fs.openSync("/dev/null")); }, /EMFILE/);
      return "database";
    });
    assert.equal(opened, "database");`;
  const folder = new URL("../../../src/engine/librocksdb/", import.meta.url).href;
  await runInline(program, { folder, path: tmpDir("files") }, { openFilesMax: 300 });
});

test("a thread whose program has left the disk counts as refused", () => {
  const pool = new ThreadPool(() => {
    throw new TikvError("RUTILE:Engine:Unavailable", "no files");
  });
  assert.not(pool.prepare());
  assert.ok(pool.isBroken);
});

test("a thread that the system refuses ends its task, and another is tried later", async () => {
  const pool = new ThreadPool(() => {
    throw Object.assign(new Error("EAGAIN"), { code: "ERR_WORKER_INIT_FAILED" });
  });
  const cause = await new Promise((onEnd) =>
    pool.take({ isBackground: false, onMessage: () => {}, onEnd }).post("task"),
  );
  assert.equal([cause, pool.isBroken], ["EAGAIN", true]);
  await eventually("another try", () => !pool.isBroken);
});

test("a thread that is still loading is not terminated, because koffi would abort the process", async () => {
  const stage = new Int32Array(new SharedArrayBuffer(4));
  const program = `
    import { workerData } from "node:worker_threads";
    const { data: stage, port } = workerData;
    Atomics.store(stage, 0, 1);
    Atomics.wait(stage, 0, 1, 500);
    Atomics.store(stage, 0, 2);
    port.on("message", () => {}).postMessage(null);`;
  const pool = new ThreadPool(() =>
    startWorker(new URL(`data:text/javascript,${encodeURIComponent(program)}`), { data: stage }),
  );
  pool.prepare();
  await eventually("it loads", () => Atomics.load(stage, 0) > 0);
  await pool.close();
  assert.is(Atomics.load(stage, 0), 2);
});

test("a store in memory refuses puts above its capacity but no deletes, and takes them again after GC", async () => {
  const capacity = { "storage.in-memory-capacity": "2MiB" };
  const value = new Uint8Array(100_000);
  const db = await open(":memory:", { config: capacity, retryBudgetMs: 100 });
  let [count, refusal]: [number, unknown] = [0, undefined];
  for (; refusal === undefined && count < 100; count++)
    refusal = await db.put("k", value).catch((error: unknown) => error);
  assert.ok(refusal instanceof ClientError && count > 5 && count < 25, `after ${count} writes`);
  assert.match(refusal.message, "storage.in-memory-capacity, 2MiB");
  assert.is(refusal.code, "RUTILE:Client:DiskFull");
  assert.is((await db.get("k"))?.length, value.length);
  await db.delete("k");
  await db.transaction(async (txn) => {
    for (let i = 0; i < 100; i++) await txn.delete(`other ${i}`);
  });
  assert.is(await db.get("k"), undefined);
  await db.close();

  const gc = { "gc.life-time": "1s", "gc.run-interval": "200ms", "gc.poll-interval": "200ms" };
  const collected = await open(":memory:", { config: { ...capacity, ...gc }, retryBudgetMs: 100 });
  const isWritten = () =>
    collected.put("k", value).then(
      () => true,
      () => sleep(100, false),
    );
  for (let i = 0; i < 45; i++) await eventually("room for a write", isWritten);
  await collected.close();
});

test.run();
