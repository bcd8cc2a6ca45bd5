/**
 * Crowds of calls in little memory: the program lives, each call succeeds or is refused, and later calls work.
 * @full
 * @timeout 1800
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { ADMISSION } from "../../../src/client/admission.js";
import { open } from "../../../src/open/index.js";
import { NO_DEADLINES, rejection } from "../../support/client/cluster.js";
import { runInline } from "../../support/open/inline.js";
import { containerEnv } from "../../support/process/container.js";
import { tmpDir } from "../../support/tmp.js";

const MEMORY_BYTES = 512 * MIB;

/** The bound is half of this heap, as it is in the container, but a quarter of the calls fill it. */
const SMALL_HEAP = "--max-old-space-size=64";

/** What each caller does. These also take memory outside of the program's heap, so they run in the container. */
const IN_CONTAINER: Readonly<Record<string, string>> = { put: 'db.put(key, "v")', watch: "db.watch(key).ready" };
const IN_SMALL_HEAP: Readonly<Record<string, string>> = {
  get: "db.get(key)",
  put: 'db.put(key, "v")',
  increment: "db.increment(key)",
  scan: "db.scan({ prefix: key }).toArray()",
  transaction: "db.transaction((txn) => txn.increment(key))",
  begin: "db.begin().then((txn) => txn.increment(key).then(() => txn.commit()))",
  "get of a snapshot": "snapshot.get(key)",
  "job with a key": 'queue.add("job", { key })',
  "job with a delay": 'queue.add("job", { delayMs: 1000 })',
  lock: "db.lock(key).then((lock) => lock.release())",
};
const SOME_REFUSED = ["RUTILE:Client:TooManyPending", "done"];

async function outcomeOf(count: number, call: string, env: Record<string, string>) {
  const code = `const db = (await open(dir, { timeoutMs: Infinity, requestTimeoutMs: Infinity })).text;
    const [snapshot, queue] = [await db.snapshot(), db.queue("jobs")];
    const ends = {};
    const note = (error) => void (ends[error?.code ?? "done"] = (ends[error?.code ?? "done"] ?? 0) + 1);
    const done = () => note();
    await Promise.all(Array.from({ length: count }, (_, i, __, key = "k" + i) => ${call}.then(done, note)));
    await db.put("after", "v");
    console.log(JSON.stringify({ ends, peakBytes: 1024 * process.resourceUsage().maxRSS }));
    await db.close();`;
  const printed = await runInline(code, { count, dir: tmpDir("waiting") }, { env });
  return JSON.parse(printed) as { ends: Record<string, number>; peakBytes: number };
}

for (const [name, call] of Object.entries(IN_CONTAINER)) {
  test(`in a container of 512 MiB: 50,000 times ${name}`, async () => {
    const { ends, peakBytes } = await outcomeOf(50_000, call, containerEnv(MEMORY_BYTES, 2));
    assert.equal(Object.keys(ends).sort(), SOME_REFUSED, JSON.stringify(ends));
    assert.ok(peakBytes < MEMORY_BYTES, `the peak is ${peakBytes / MIB} MiB`);
  });
}

for (const [name, call] of Object.entries(IN_SMALL_HEAP)) {
  test(`in a small heap: 10,000 times ${name}`, async () => {
    const { ends } = await outcomeOf(10_000, call, { NODE_OPTIONS: SMALL_HEAP });
    assert.equal(Object.keys(ends).sort(), SOME_REFUSED, JSON.stringify(ends));
  });
}

test("5,000 watches with a get each fit into a heap of 512 MiB", async () => {
  const call = "Promise.all([db.watch(key).ready, db.get(key)])";
  const { ends } = await outcomeOf(5000, call, { NODE_OPTIONS: "--max-old-space-size=512" });
  assert.equal(ends, { done: 5000 });
});

test("transactions that the program has abandoned do not refuse later ones", async () => {
  const code = `const db = await open(":memory:");
    const hang = () => new Promise((begun, failed) => db.transaction(() => new Promise(() => begun())).catch(failed));
    for (let round = 0; round < 4; round++) {
      await Promise.all(Array.from({ length: 500 }, hang));
      await Promise.all(Array.from({ length: 500 }, () => db.begin()));
      gc();
      await sleep(0);
    }
    await db.close();
    console.log("admitted");`;
  const env = { NODE_OPTIONS: `${SMALL_HEAP} --expose-gc` };
  assert.is(await runInline(code, {}, { env }), "admitted\n");
});

test("commits that wait refuse further transactions by the size of their writes", async () => {
  const code = `const db = await open(":memory:");
    const txns = await Promise.all(Array.from({ length: 20 }, () => db.begin()));
    for (const [i, txn] of txns.entries()) await txn.put("k" + i, new Uint8Array(2 ** 21));
    const commits = txns.map((txn) => txn.commit());
    console.log(await db.begin().catch(({ code }) => code));
    await Promise.all(commits);
    await db.begin();
    await db.close();`;
  assert.is(await runInline(code, {}, { env: containerEnv(256 * MIB, 2) }), "RUTILE:Client:TooManyPending\n");
});

test("while every call is refused, commits, workers and the holders of locks continue", async () => {
  await using db = await open(":memory:", NO_DEADLINES);
  const [lock, txn, queue] = [await db.lock("name", { ttlSeconds: 3600 }), await db.begin(), db.queue("jobs")];
  await txn.put("key", "v");
  await queue.add("job");
  const leaves = [1, 2, 3].map(() => ADMISSION.enter("step", 0, 2 ** 50));
  try {
    const calls = [db.get("key"), txn.get("other"), db.lock("other"), db.watch("key").ready, queue.add("job")];
    for (const end of await Promise.all(calls.map(rejection))) assert.match(end, /^RUTILE:Client:TooManyPending/);
    await txn.commit();
    await lock.release();
    await new Promise<void>((resolve) => {
      const worker = queue.work(() => void setImmediate(() => resolve(worker.close())));
    });
  } finally {
    for (const leave of leaves) leave();
  }
  assert.is(await db.text.get("key"), "v");
  await db.lock("name");
});

test("large writes that wait for a lock leave room for the writes that its holder awaits", async () => {
  // A process whose timers are late counts as busy, and so no write stops counting by its age.
  const late = `import { syncBuiltinESMExports } from "node:module";
    import timers from "node:timers";
    const punctual = timers.setTimeout;
    timers.setTimeout = (call, ms, ...rest) => punctual(call, ms + 50, ...rest);
    syncBuiltinESMExports();`;
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(late)}`;
  const code = `const db = await open(":memory:");
    const large = (byte) => new Uint8Array(5_000_000).fill(byte);
    const txn = await db.begin({ pessimistic: true });
    await txn.lockKeys(["put", "swap", "pessimistic"]);
    const waiting = [
      db.put("put", large(1)),
      db.put("put", "last"),
      db.compareAndSwap("swap", undefined, large(2)),
      db.put("pessimistic", large(3), { pessimistic: true, lockWaitMs: Infinity }),
    ];
    await db.put("other", large(4));
    await db.transaction((other) => other.put("other", large(5)));
    await txn.put("own", large(6));
    await txn.commit();
    await Promise.all(waiting);
    console.log(await db.text.get("put"), await db.count({}));
    await db.close();`;
  assert.is(await runInline(code, {}, { env: { ...containerEnv(MEMORY_BYTES, 2), NODE_OPTIONS } }), "last 5\n");
});

for (const keyv of ["keyv", "keyv6"]) {
  test(`in a small heap, no entry of a long list is refused: ${keyv}`, async () => {
    const code = `const [{ Keyv }, { KeyvRutile }] = [await import(keyv), await import(adapter)];
      const cache = new Keyv({ store: new KeyvRutile(":memory:", { timeoutMs: Infinity }) });
      const keys = Array.from({ length: 8000 }, (_, i) => "k" + i);
      await cache.setMany(keys.map((key) => ({ key, value: 1 })));
      const count = async () => (await cache.getMany(keys)).filter(Boolean).length;
      const stored = await count();
      await cache.deleteMany(keys);
      console.log(stored, await count());
      await cache.disconnect();`;
    const adapter = new URL("../../../../app/src/open/keyv.js", import.meta.url);
    const env = { NODE_OPTIONS: "--max-old-space-size=128" };
    assert.is(await runInline(code, { adapter, keyv }, { env }), "8000 0\n");
  });
}

test.run();
