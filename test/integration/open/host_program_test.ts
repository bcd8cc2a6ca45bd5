/**
 * A store as a guest in a program: among its threads and fake timers, and when it ends without close().
 *
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 */
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { rejection } from "../../support/client/cluster.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { UserProgram } from "../../support/open/program.js";
import { tmpDir } from "../../support/tmp.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

const binding = bindingOfEnvironment();
const each = bindingPresent(binding) ? test : test.skip;
/** For what does not depend on the binding. */
const once = binding === "rocksdb" ? test : () => {};
const options = {
  config: { "engine.binding": binding, "pessimistic-txn.in-memory": false },
  managedTtlMs: 3_600_000,
};
const OPEN = `const db = await open(args[0], ${JSON.stringify(options)});`;
/** Keeps writes and long reads under way. */
const LOAD = `
  await db.batchPut(Array.from({ length: 10000 }, (_, i) => ({ key: "k" + i, value: "v".repeat(400) })));
  const repeat = (call) => call().then(() => repeat(call));
  for (let i = 0; i < 4; i++) repeat(() => db.scan({ prefix: "k", pageSize: 10000 }).toArray());
  repeat(() => db.put("busy", Buffer.alloc(100000)));`;

each("a directory opens again after a thread has closed it, or was terminated at work", async () => {
  const thread = `const { parentPort, workerData: args } = require("node:worker_threads");
    import("rutile").then(async ({ open }) => {
      ${OPEN}
      if (args[1]) { ${LOAD} }
      const count = await db.increment("n");
      if (!args[1]) await db.close();
      parentPort.postMessage(count);
    });`;
  const program = `import { once } from "node:events"; import { Worker } from "node:worker_threads";
    for (const isBusy of [false, true, true]) {
      const worker = new Worker(args[1], { eval: true, execArgv: [], workerData: [args[0], isBusy] });
      console.log(...await once(worker, "message"));
      await worker.terminate();
    }
    ${OPEN} ${LOAD}
    console.log(await db.increment("n"));
    process.exit();`;
  assert.is(await new UserProgram(program, tmpDir("open"), thread).output(), "1\n2\n3\n4");
});

each("the locks of a killed process are gone when its directory has opened", async () => {
  const dir = tmpDir("open");
  const locks = `${OPEN} await db.put("a", "old");
    const txn = await db.begin({ pessimistic: true });
    await txn.put("a", "lost"); await txn.put("b", "lost");
    await db.put("after", "the locks are on disk");
    process.kill(process.pid, "SIGKILL");`;
  assert.is(await new UserProgram(locks, dir).ended, "SIGKILL");
  const lines: string[] = [];
  const info = (line: string): void => void lines.push(line);
  const db = await open(dir, { ...options, log: { debug: info, info, warn: info, error: info } });
  try {
    const txn = await db.text.begin({ pessimistic: true, lockWaitMs: 1 });
    assert.equal([await txn.getForUpdate("a"), await txn.getForUpdate("b")], ["old", undefined]);
    assert.ok(lines.includes("locks of an earlier process are resolved"));
  } finally {
    await db.close();
  }
});

each("a damaged table gives an error that names it, and leaves other stores alone", async () => {
  const dir = tmpDir("open");
  const [db, other] = [await open(dir, options), await open(":memory:")];
  const pairs = Array.from({ length: 20_000 }, (_, i) => ({
    key: `k${i}`,
    value: randomBytes(200),
  }));
  await db.batchPut(pairs);
  await db.close();
  const folder = join(dir, "store", "db");
  const tables = readdirSync(folder).filter((name) => name.endsWith(".sst"));
  assert.ok(tables.length > 0);
  for (const name of tables) {
    const bytes = readFileSync(join(folder, name));
    writeFileSync(join(folder, name), bytes.fill(7, bytes.length >> 1, (bytes.length >> 1) + 64));
  }
  const read = async (): Promise<unknown> => {
    const damaged = await open(dir, options);
    return damaged
      .scan({ prefix: "k" })
      .toArray()
      .finally(() => damaged.close());
  };
  const refusal = await rejection(read());
  assert.is(await other.increment("n").finally(() => other.close()), 1);
  assert.match(refusal, /^RUTILE:Engine:Corruption: .*\.sst/, refusal);
});

each("after unref(), calls and watches keep the process alive, and nothing else", async () => {
  const program = `${OPEN} db.unref();
    globalThis.kept = [await db.snapshot(), await db.begin({ pessimistic: true })];
    await kept[1].put("locked", "1");
    const watch = db.text.watch("k");
    await watch.ready;
    setTimeout(() => db.put("k", "seen"), 600).unref();
    for await (const { value } of watch) { console.log(value); break; }
    await new Promise((resolve) => setTimeout(resolve, 600));
    db.ref();
    setTimeout(() => db.unref().increment("n").then(console.log), 600).unref();`;
  assert.is(await new UserProgram(program, tmpDir("open")).output(), "seen\n1");
  if (binding !== "rocksdb") return;
  const { cluster, stop } = await startTxnCluster();
  const url = `rutile://${cluster.pdEndpoints[0]}?connectTimeoutMs=60000`;
  assert.is(await new UserProgram(program, url).output().finally(stop), "seen\n1");
});

once("calls, pauses and time-outs work under fake timers", async () => {
  const program = `import timers from "node:timers";
    for (const name of ["setTimeout", "setInterval", "setImmediate", "queueMicrotask"]) {
      globalThis[name] = timers[name] = () => ({ ref() {}, unref() {} });
    }
    globalThis.performance = { now: () => 0 };
    Date.now = () => 0;
    const db = await open(":memory:");
    const add = async (txn) => txn.put("n", ((await txn.get("n")) ?? 0) + 1);
    await Promise.all([1, 2, 3].map(() => db.json.transaction(add)));
    await (await db.begin({ pessimistic: true })).put("held", "1");
    const late = await db.put("held", "2", { timeoutMs: 300 }).catch((error) => error.name);
    console.log(await db.json.get("n"), late.endsWith("Error"));
    await db.close();`;
  assert.is(await new UserProgram(program).output(), "3 true");
});

once("a second copy of the package shares a directory with the first", async () => {
  const program = `${OPEN}
    const copy = await import(args[1]);
    const second = await copy.open(args[0]);
    await db.put("k", "v");
    await db.close();
    console.log(copy.open === open, await second.text.get("k"));
    await second.close();`;
  const copy = new URL("../../../src/open/index.js", import.meta.url).href;
  assert.is(await new UserProgram(program, tmpDir("open"), copy).output(), "false v");
});

once("a start or a call throws when the thread ends, and the next open() starts another", async () => {
  const program = `import { once } from "node:events";
    const report = (error) => console.log(error.code);
    process.once("worker", (worker) => worker.terminate());
    await open(":memory:").catch(report);
    const [[worker], db] = await Promise.all([once(process, "worker"), open(":memory:")]);
    await worker.terminate();
    await db.get("k").catch(report);
    await db.close();
    await open(":memory:", { signal: AbortSignal.timeout(1) }).then((it) => it.close(), () => {});
    await open(":memory:", { config: { "gc.enable": () => true } }).catch(report);`;
  const codes = ["StoreUnavailable", "StoreUnavailable", "InvalidArgument"];
  assert.is(await new UserProgram(program).output(), codes.map((code) => `RUTILE:Client:${code}`).join("\n"));
});

test.run();
