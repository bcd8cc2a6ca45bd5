/** Where regions are split: the walk against a naive twin, policies, slices, keys with versions. */

import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, utf8 } from "../../../../../src/base/index.js";
import { type Engine, openMemoryEngine } from "../../../../../src/engine/index.js";
import { boundaryFor, dataKey, dataRange, keyAppendTs, keyFromRaw } from "../../../../../src/format/codec/index.js";
import { type Estimate, samplesOf } from "../../../../../src/store/raftstore/split/approximate.js";
import { FileSplit } from "../../../../../src/store/raftstore/split/by_files.js";
import { type ScanResult, type SplitOptions, SplitScan } from "../../../../../src/store/raftstore/split/check.js";
import { SplitController } from "../../../../../src/store/raftstore/split/controller.js";
import type { SplitRequest } from "../../../../../src/store/raftstore/types/commands.js";
import type { PeerMsg } from "../../../../../src/store/raftstore/types/messages.js";
import { estimateBy, sizeInFiles } from "../../../../../src/store/raftstore/workers/file_sizes.js";
import { SplitCheckWorker } from "../../../../../src/store/raftstore/workers/split_check.js";
import { testRegion } from "../../../../support/raft/apply_harness.js";
import { FakeTimers } from "../../../../support/time/fake_timers.js";
import { testScheduler } from "../../../../support/time/scheduler.js";

const OPTIONS: SplitOptions = {
  regionSplitSizeBytes: 100,
  regionMaxSizeBytes: 150,
  regionSplitKeys: 1e9,
  regionMaxKeys: 1e9,
  batchSplitLimit: 10,
};

type Cf = "default" | "write";

async function engineOf(entries: readonly (readonly [Cf, Uint8Array, number])[]): Promise<Engine> {
  const engine = openMemoryEngine((error) => {
    throw error;
  });
  const batch = engine.newWriteBatch();
  for (const [cf, key, bytes] of entries) {
    batch.put(cf, Buffer.concat([Buffer.from("z"), key]), new Uint8Array(bytes - key.length - 1));
  }
  await engine.write(batch, { sync: false });
  return engine;
}

/** `sizes[i]` bytes under key 1000 + i, key and value together. */
function rawEngine(sizes: readonly number[]): Promise<Engine> {
  return engineOf(sizes.map((bytes, i) => ["default", utf8(String(1000 + i)), bytes]));
}

function scan(
  engine: Engine,
  policy: "size" | "half",
  options: Partial<SplitOptions> = {},
  region = testRegion(),
  slice = 3,
  sliceBytes = 1e9,
): ScanResult {
  const walk = new SplitScan(engine.snapshot(), region, policy, { ...OPTIONS, ...options });
  for (let i = 0; i < 100_000 && !walk.step(walk.read({ items: slice, bytes: sliceBytes })); i++);
  const result = walk.result();
  walk.close();
  return result;
}

function texts(keys: readonly Uint8Array[]): string[] {
  return keys.map((key) => Buffer.from(key).toString());
}

/** The rule in one look at all sizes: cut before what would exceed the share, mind the rest. */
function twin(
  sizes: readonly number[],
  { regionSplitSizeBytes, regionMaxSizeBytes, batchSplitLimit }: SplitOptions,
): string[] {
  const cuts: number[] = [];
  let from = 0;
  for (;;) {
    let end = from;
    let sum = 0;
    while (end < sizes.length && (end === from || sum + (sizes[end] as number) <= regionSplitSizeBytes)) {
      sum += sizes[end] as number;
      end++;
    }
    if (end >= sizes.length || cuts.length === batchSplitLimit) break;
    cuts.push(end);
    from = end;
  }
  const rest = sizes.slice(from).reduce((sum, size) => sum + size, 0);
  if (cuts.length > 0 && rest + regionSplitSizeBytes < regionMaxSizeBytes) cuts.pop();
  return cuts.map((at) => String(1000 + at));
}

test("split keys by size equal the naive twin's", async () => {
  const sizes = fc.array(fc.integer({ min: 6, max: 130 }), { maxLength: 60 });
  const limits = fc.integer({ min: 1, max: 12 });
  await fc.assert(
    fc.property(sizes, limits, async (list, batchSplitLimit) => {
      const options = { ...OPTIONS, batchSplitLimit };
      const engine = await rawEngine(list);
      const found = scan(engine, "size", options);
      await engine.close();
      assert.equal(texts(found.splitKeys), twin(list, options));
    }),
    { numRuns: 150 },
  );
});

const BY_SIZE: readonly (readonly [string, readonly number[], Partial<SplitOptions>, string[]])[] = [
  ["nothing", [], {}, []],
  ["one large entry", [500], {}, []],
  ["below the maximum the rest is not worth a cut", [50, 50, 40], {}, []],
  ["at the maximum", [50, 50, 50], {}, ["1002"]],
  ["several", [60, 60, 60, 60], {}, ["1001", "1002", "1003"]],
  ["the last cut is taken back", [100, 100, 49], {}, ["1001"]],
  ["the limit", [100, 100, 100, 100, 100], { batchSplitLimit: 2 }, ["1001", "1002"]],
];

for (const [name, sizes, options, keys] of BY_SIZE) {
  test(`by size: ${name}`, async () => {
    const engine = await rawEngine(sizes);
    assert.equal(texts(scan(engine, "size", options).splitKeys), keys);
    await engine.close();
  });
}

test("by keys when the size does not call for it", async () => {
  const engine = await rawEngine(Array.from({ length: 10 }, () => 10));
  const options = { regionSplitSizeBytes: 1e9, regionMaxSizeBytes: 1e9 };
  const found = scan(engine, "size", { ...options, regionSplitKeys: 4, regionMaxKeys: 6 });
  assert.equal(texts(found.splitKeys), ["1004", "1008"]);
  assert.is(found.keys, 10);
  assert.is(found.sizeBytes, 100);
  await engine.close();
});

test("size goes before keys", async () => {
  const engine = await rawEngine([100, 100, 100]);
  const found = scan(engine, "size", { regionSplitKeys: 2, regionMaxKeys: 2 });
  assert.equal(texts(found.splitKeys), ["1001", "1002"]);
  await engine.close();
});

test("only the region's own range is walked", async () => {
  const engine = await rawEngine(Array.from({ length: 10 }, () => 50));
  const region = testRegion({ startKey: utf8("1002"), endKey: utf8("1007") });
  const found = scan(engine, "size", {}, region);
  assert.is(found.sizeBytes, 250);
  assert.equal(texts(found.splitKeys), ["1004", "1006"]);
  await engine.close();
});

test("slices of any length find the same", async () => {
  const engine = await rawEngine(Array.from({ length: 30 }, (_, i) => 20 + ((i * 37) % 90)));
  const whole = scan(engine, "size", {}, testRegion(), 1000);
  for (const slice of [1, 2, 7]) {
    assert.equal(scan(engine, "size", {}, testRegion(), slice), whole, `slice ${slice}`);
  }
  for (const bytes of [1, 100, 250]) {
    assert.equal(scan(engine, "size", {}, testRegion(), 1000, bytes), whole, `${bytes} bytes`);
  }
  await engine.close();
});

test("a slice ends with the entry that reaches its bytes", async () => {
  const engine = await rawEngine([60, 60, 60, 60]);
  const walk = new SplitScan(engine.snapshot(), testRegion(), "size", OPTIONS);
  assert.not(walk.step(walk.read({ items: 1000, bytes: 100 })));
  assert.is(walk.result().sizeBytes, 120);
  assert.not(walk.step(walk.read({ items: 1, bytes: 1000 })));
  assert.is(walk.result().sizeBytes, 180);
  assert.ok(walk.step(walk.read({ items: 1000, bytes: 1000 })));
  walk.close();
  await engine.close();
});

test("half: what lies before the key is nearest to half, from below or just above", async () => {
  const sizes = fc.array(fc.integer({ min: 6, max: 130 }), { minLength: 2, maxLength: 60 });
  await fc.assert(
    fc.property(sizes, async (list) => {
      const engine = await rawEngine(list);
      const [key] = texts(scan(engine, "half").splitKeys);
      await engine.close();
      const total = list.reduce((sum, size) => sum + size, 0);
      const at = Number(key) - 1000;
      const before = list.slice(0, at).reduce((sum, size) => sum + size, 0);
      const last = at === list.length - 1;
      assert.ok(at > 0 && (before * 2 >= total || last), `${at} of ${list.length}`);
      assert.ok((before - (list[at - 1] as number)) * 2 < total || last, "not later than needed");
    }),
    { numRuns: 100 },
  );
});

test("half: many entries need few buckets", async () => {
  const engine = await rawEngine(Array.from({ length: 9000 }, () => 10));
  const [key] = texts(scan(engine, "half", {}, testRegion(), 4096).splitKeys);
  assert.ok(Math.abs(Number(key) - 1000 - 4500) < 40, `${key}`);
  await engine.close();
});

test("half: a region of one key cannot be halved", async () => {
  const engine = await rawEngine([50]);
  assert.equal(scan(engine, "half").splitKeys, []);
  await engine.close();
});

function versioned(key: string, ts: number): Uint8Array {
  return keyAppendTs(keyFromRaw(utf8(key)), BigInt(ts));
}

test("versions of a key stay together, in both CFs; keys are counted by CF write", async () => {
  const entries: [Cf, Uint8Array, number][] = [];
  for (const name of ["a", "b", "c"]) {
    for (let ts = 1; ts <= 4; ts++) {
      entries.push(["write", versioned(name, ts), 30]);
      entries.push(["default", versioned(name, ts), 30]);
    }
  }
  const engine = await engineOf(entries);
  const found = scan(engine, "size");
  assert.equal(
    found.splitKeys.map((key) => Buffer.from(key).toString("hex")),
    ["b", "c"].map((name) => Buffer.from(keyFromRaw(utf8(name))).toString("hex")),
  );
  assert.is(found.keys, 12);
  assert.is(found.sizeBytes, 24 * 30);
  const only = testRegion({ startKey: keyFromRaw(utf8("a")), endKey: keyFromRaw(utf8("b")) });
  assert.equal(scan(engine, "size", {}, only).splitKeys, [], "one key is not cut");
  assert.equal(scan(engine, "half", {}, only).splitKeys, []);
  await engine.close();
});

test("a boundary ends with the encoded key that it begins with", () => {
  const encoded = keyFromRaw(utf8("key"));
  assert.equal(boundaryFor(keyAppendTs(encoded, 5n)), encoded);
  assert.equal(boundaryFor(encoded), encoded);
  assert.equal(boundaryFor(Uint8Array.of(...encoded, 1)), encoded);
  assert.equal(boundaryFor(utf8("any raw key of some length")), utf8("any raw key of some length"));
});

test("approximate: the engine's bytes, keys by a sample", async () => {
  const engine = await rawEngine(Array.from({ length: 1000 }, () => 20));
  const whole = approximate(engine, testRegion());
  assert.is(whole.sizeBytes, 20_000);
  assert.is(whole.keys, 1000);
  const part = approximate(engine, testRegion({ startKey: utf8("1990") }));
  assert.is(part.keys, 10);
  await engine.close();
});

test("approximate: a row whose value lies in CF default is one key", async () => {
  const engine = await rawEngine([]);
  const batch = engine.newWriteBatch();
  for (let i = 10_000; i < 15_000; i++) {
    batch.put("write", dataKey(utf8(`${i}`)), new Uint8Array(10));
    batch.put("default", dataKey(utf8(`${i}`)), new Uint8Array(1000));
  }
  await engine.write(batch, { sync: false });
  assert.equal(approximate(engine, testRegion()), {
    sizeBytes: 5000 * (16 + 1006),
    keys: 5000,
    isExact: false,
  });
  await engine.close();
});

interface WorkerTest {
  readonly worker: SplitCheckWorker;
  readonly timers: FakeTimers;
  readonly sent: PeerMsg[];
}

function workerOn(engine: Engine, options: Partial<SplitOptions> = {}, openBytes = 0): WorkerTest {
  const timers = new FakeTimers();
  const sent: PeerMsg[] = [];
  const notify = (_: number, message: PeerMsg): void => {
    sent.push(message);
  };
  const worker = new SplitCheckWorker(
    { ...OPTIONS, ...options },
    { engine, scheduler: testScheduler(timers, undefined, 256), notify, openMaxBytes: () => openBytes },
  );
  return { worker, timers, sent };
}

const NOTHING = { sizeBytes: 0, keys: 0 };

test("worker: a small region is not walked, a large one is, one after the other", async () => {
  const engine = await rawEngine(Array.from({ length: 5000 }, () => 20));
  const options = { regionSplitSizeBytes: 10_000, regionMaxSizeBytes: 15_000 };
  const { worker, timers, sent } = workerOn(engine, options);
  worker.check(testRegion({ endKey: utf8("1002") }), NOTHING);
  worker.check(testRegion(), NOTHING);
  assert.is(sent.length, 0, "never from inside the call");
  timers.runAll();
  assert.is(timers.fired > 3, true, "slices");
  const [small, large] = sent;
  assert.is(small?.kind === "splitCheckDone" && small.result.splitKeys.length, 0);
  assert.is(large?.kind === "splitCheckDone" && large.result.splitKeys.length, 9);
  assert.is(large?.kind === "splitCheckDone" && large.result.version, 4);
  assert.equal(worker.counts, { ignored: 1, all: 1, success: 1 });
  await engine.close();
});

test("worker: what the leader has counted leads to a walk when the engine sees less", async () => {
  const engine = await rawEngine([20, 20]);
  const { worker, timers, sent } = workerOn(engine);
  worker.check(testRegion(), { sizeBytes: 151, keys: 1 });
  timers.runAll();
  const [done] = sent;
  assert.is(done?.kind === "splitCheckDone" && done.result.sizeBytes, 40);
  await engine.close();
});

function splitRequest(): SplitRequest & { readonly answers: unknown[] } {
  const answers: unknown[] = [];
  return {
    confVer: 3,
    version: 4,
    splitKeys: [],
    reason: "client",
    done: (result) => answers.push(result),
    answers,
  };
}

test("worker: a request to halve comes back with a key, or is answered", async () => {
  const engine = await rawEngine([20, 20, 20, 20]);
  const { worker, timers, sent } = workerOn(engine);
  const [good, tooSmall, late] = [splitRequest(), splitRequest(), splitRequest()];
  worker.halve(testRegion(), good);
  worker.halve(testRegion({ endKey: utf8("1001") }), tooSmall);
  timers.runAll();
  const [back] = sent;
  assert.equal(back?.kind === "splitRegion" && texts(back.request.splitKeys), ["1002"]);
  assert.is(back?.kind === "splitRegion" && back.request.done, good.done);
  assert.is(tooSmall.answers.length, 1);
  worker.halve(testRegion(), late);
  worker.stop();
  assert.is(late.answers.length, 1);
  worker.check(testRegion(), NOTHING);
  timers.runAll();
  assert.is(sent.length, 1);
  await engine.close();
});

test("worker: PD's repeated order to halve a region starts no second scan", async () => {
  const engine = await rawEngine([20, 20, 20, 20]);
  const { worker, timers, sent } = workerOn(engine);
  const [region, again] = [testRegion(), { ...splitRequest(), reason: "pd" } as const];
  worker.halve(region, { ...splitRequest(), reason: "pd" });
  worker.halve(region, again);
  timers.runAll();
  assert.equal([sent.length, again.answers.length, worker.counts.all], [1, 1, 1]);
  await engine.close();
});

test("worker: the size for open() replaces the limits of bytes and keys, and halves a region", async () => {
  const engine = await rawEngine(Array.from({ length: 5000 }, () => 20));
  for (const [openBytes, count] of [
    [110_000, 0],
    [90_000, 1],
  ] as const) {
    const { worker, timers, sent } = workerOn(engine, {}, openBytes);
    worker.check(testRegion(), NOTHING);
    timers.runAll();
    assert.is(sent[0]?.kind === "splitCheckDone" && sent[0].result.splitKeys.length, count);
  }
  await engine.close();
});

test("worker: a table of TiDB keeps the usual limits beside data of open()", async () => {
  const engine = await rawEngine([]);
  const startKey = keyFromRaw(Buffer.from("748000000000000001", "hex"));
  const batch = engine.newWriteBatch();
  for (let at = 0; at < 5000; at++) batch.put("default", dataKey(utf8(`u${at}`)), new Uint8Array(20));
  await engine.write(batch, { sync: false });
  const { worker, timers, sent } = workerOn(engine, {}, 2 ** 30);
  worker.check(testRegion({ startKey, endKey: new Uint8Array() }), NOTHING);
  timers.runAll();
  assert.ok(sent[0]?.kind === "splitCheckDone" && sent[0].result.splitKeys.length > 0);
  await engine.close();
});

function applied(writtenBytes: number, putKeys = 1): Parameters<SplitController["onApplied"]>[0] {
  const changes = {
    putKeys,
    tombstones: 0,
    putBytes: writtenBytes,
    deletedKeys: 0,
    deletedRanges: 0,
  };
  return { writtenBytes, changes };
}

test("controller: the engine is asked for an estimate once, then what is written counts", () => {
  const controller = new SplitController({ regionSplitCheckDiffBytes: 10 });
  controller.onApplied(applied(5, 4));
  controller.onEstimated({ sizeBytes: 30, keys: 2 });
  assert.equal(controller.counted, { sizeBytes: 30, keys: 4 });
  controller.onApplied(applied(5));
  controller.onEstimated({ sizeBytes: 300, keys: 2 });
  assert.equal(controller.counted, { sizeBytes: 35, keys: 5 });
});

test("controller: looks at first, then after growth, one look at a time", () => {
  const controller = new SplitController({ regionSplitCheckDiffBytes: 10 });
  assert.ok(controller.onTick());
  controller.onEstimated({ sizeBytes: 30, keys: 2 });
  assert.equal(controller.counted, { sizeBytes: 30, keys: 2 }, "nobody has looked");
  controller.onApplied(applied(50));
  assert.not(controller.onTick(), "one look is under way");
  const result = { version: 4, sizeBytes: 100, keys: 7, isExact: true, splitKeys: [] };
  assert.equal(controller.onChecked(result, 4), []);
  controller.onEstimated({ sizeBytes: 300, keys: 2 });
  assert.equal(controller.counted, { sizeBytes: 150, keys: 8 });
  assert.ok(controller.onTick());
  controller.onChecked(result, 4);
  controller.onApplied(applied(9));
  assert.not(controller.onTick());
  controller.onApplied(applied(1));
  assert.ok(controller.onTick());
});

test("controller: a result for another version is not acted on, and the region looked at again", () => {
  const controller = new SplitController({ regionSplitCheckDiffBytes: 10 });
  assert.ok(controller.onTick());
  const splitKeys = [utf8("m")];
  const result = { version: 4, sizeBytes: 100, keys: 7, isExact: false, splitKeys };
  assert.equal(controller.onChecked(result, 5), []);
  assert.is(controller.counted.sizeBytes, 0);
  assert.ok(controller.onTick());
  assert.equal(controller.onChecked({ ...result, version: 5 }, 5), splitKeys);
  assert.not(controller.onTick());
  controller.onSplitFailed();
  assert.ok(controller.onTick());
  controller.onChecked({ ...result, version: 5 }, 5);
  controller.onSplit(2);
  assert.is(controller.counted.sizeBytes, 50);
  assert.ok(controller.onTick());
});

test("controller: checks when deletes have ended, and counts anew when they come to a quarter", () => {
  const controller = new SplitController({ regionSplitCheckDiffBytes: 10 });
  const result = { version: 4, sizeBytes: 10_000, keys: 100, isExact: true, splitKeys: [] };
  assert.ok(controller.onTick());
  controller.onChecked(result, 4);
  controller.onDeleted({ bytes: 100 });
  assert.ok(controller.isChecked, "a few dead bytes keep no region awake");
  controller.onDeleted({ keys: 20 });
  assert.not(controller.isChecked);
  assert.equal([controller.onTick(), controller.onTick()], [false, true]);
  assert.is(controller.basis, "counted");
  controller.onChecked({ ...result, isExact: false }, 4);
  controller.onDeleted({ keys: 10 });
  assert.is(controller.basis, "outdated");
  assert.equal([controller.onTick(), controller.onTick()], [false, true]);
  controller.onChecked({ ...result, keys: 70 }, 4);
  assert.equal([controller.basis, controller.isChecked], ["counted", true]);
  controller.onReplaced();
  assert.equal([controller.basis, controller.counted.keys], ["estimated", 0]);
});

test("a large region is split by the sizes of its files, at stored keys without their timestamps", async () => {
  const keyOf = (i: number) => keyFromRaw(utf8(`a/long/common/prefix/${1e7 + i * i}`));
  const engine = await engineOf(Array.from({ length: 1000 }, (_, i) => ["write", keyAppendTs(keyOf(i), 5n), 100]));
  const stored = Array.from({ length: 1000 }, (_, i) => dataKey(keyOf(i)));
  const files: Pick<Engine, "approximateSize"> = {
    approximateSize: (cf, { end }) =>
      cf === "write" ? MIB * stored.filter((key) => Buffer.compare(key, end) < 0).length : 0,
  };
  const placesFor = (sizeMib: number, batchSplitLimit = 10): number[] => {
    const options = {
      ...OPTIONS,
      regionSplitSizeBytes: 300 * MIB,
      regionMaxSizeBytes: 450 * MIB,
      batchSplitLimit,
    };
    const search = new FileSplit(dataRange(utf8(""), utf8("")), 1000 * MIB, sizeMib * MIB, options);
    while (!search.isDone) sizeInFiles(files, search.probe, (bytes) => search.step(bytes));
    const snapshot = engine.snapshot();
    const keys = search.splitKeys(snapshot).map(dataKey);
    snapshot.close();
    return keys.map((key) => 20 * Math.round(stored.findIndex((it) => Buffer.compare(it, key) === 0) / 20));
  };
  assert.equal(placesFor(1000), [300, 600], "no small part is left at the end");
  assert.equal(placesFor(1000, 1), [300]);
  assert.equal(placesFor(500), [], "half of the files is dead");
  assert.equal(placesFor(3000), [], "the files are much compressed");
});

function approximate(engine: Engine, region: ReturnType<typeof testRegion>) {
  const snapshot = engine.snapshot();
  try {
    const found: Estimate[] = [];
    estimateBy(engine, samplesOf(snapshot, region), (estimate) => found.push(estimate));
    return found[0] as Estimate;
  } finally {
    snapshot.close();
  }
}

test.run();
