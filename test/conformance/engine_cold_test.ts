/**
 * Reads that do not wait for the disk (src/engine/cold) show exactly their snapshot, while writes, flushes
 * and other readers go on. The model is a plain Map. The block cache holds nothing, or a little.
 * @alone
 * @quick RUTILE_ENGINE=memory
 * @variants RUTILE_ENGINE=memory,librocksdb,rocksdb
 */

import { deepStrictEqual, rejects } from "node:assert";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, KIB, MIB, Prng, utf8, utf8Decode } from "../../src/base/index.js";
import { attempt, type Engine, Miss, openEngine, readThrough, type Snapshot } from "../../src/engine/index.js";
import { workOf } from "../support/cliffs/work.js";
import { coldEngine } from "../support/engine/cached_engine.js";
import { fetchesOf } from "../support/engine/fetches.js";
import { bindingOfEnvironment, bindingPresent } from "../support/engine/harness.js";
import { seedOf } from "../support/seeds.js";
import { tmpDir } from "../support/tmp.js";

const binding = bindingOfEnvironment();
const check = bindingPresent(binding) ? test : test.skip;
const SEED = seedOf(1);
const KEYS = 600;
const keyOf = (n: number): string => `k${100_000 + n}`;

async function open(
  cacheBytes: number,
  cutsShort = false,
  blockCacheBytes = cacheBytes + 1,
  hitPercent = 50,
): Promise<Engine> {
  const rangeCache = { capacityBytes: cacheBytes, pageBytes: 1024, missesPerLoad: 4 };
  if (binding === "memory") return coldEngine({ delay: nextTurn, cutsShort, hitPercent }, rangeCache);
  const sizes = { blockCacheBytes, writeBufferBytes: 8 * MIB, rangeCache };
  return openEngine({
    path: tmpDir("cold"),
    binding,
    onFatal: (error) => assert.unreachable(error.message),
    ...sizes,
  });
}

/** In memory, gets hit at random. A test that counts fetches passes this as `hitPercent`. */
const NO_HITS = 0;

async function filled(keys: number, valueBytes: number, hitPercent?: number): Promise<Engine> {
  const engine = await open(0, false, 1, hitPercent);
  const batch = engine.newWriteBatch();
  for (let n = 0; n < keys; n++) batch.put("default", utf8(keyOf(n)), new Uint8Array(valueBytes));
  await engine.write(batch, { sync: false });
  await engine.tables?.flush();
  return engine;
}

function scan(snapshot: Snapshot, lower: string, upper: string, limit: number, reverse: boolean): string[] {
  const iter = snapshot.iterate("default", { lower: utf8(lower), upper: utf8(upper) });
  try {
    if (reverse) iter.seekToLast();
    else iter.seekToFirst();
    const { keys, values } = iter.take(limit, Number.POSITIVE_INFINITY, reverse);
    return keys.map((key, i) => `${utf8Decode(key)}=${utf8Decode(values[i] as Uint8Array)}`);
  } finally {
    iter.close();
  }
}

/** Reads keys as the kernels do. */
function getTable(snapshot: Snapshot, keys: readonly string[], areNeighbours: boolean) {
  const memory = Buffer.alloc(128 * KIB);
  const places = {
    keyTable: 0,
    valueTable: KIB,
    scratch: 2 * KIB,
    scratchEnd: 6 * KIB,
    out: 8 * KIB,
  };
  keys.forEach((key, i) => {
    const at = places.scratchEnd + 16 * i;
    memory.writeUInt32LE(at, 8 * i);
    memory.writeUInt32LE(memory.write(`d${key}`, at), 8 * i + 4);
  });
  const request = {
    memory: new Uint8Array(memory.buffer),
    count: keys.length,
    outEnd: memory.length,
  };
  assert.is(snapshot.multiGetArena({ areNeighbours, ...request, ...places }).done, keys.length);
  return keys.map((_, i) => {
    const [at, length] = [memory.readUInt32LE(KIB + 8 * i), memory.readInt32LE(KIB + 8 * i + 4)];
    return length === -1 ? undefined : memory.toString("utf8", at, at + length);
  });
}

type State = ReadonlyMap<string, string>;

/** Returns a read, and what it finds in a state. */
function drawRead(prng: Prng): [(snapshot: Snapshot) => unknown, (state: State) => unknown] {
  if (prng.ratio(1, 3)) {
    // The hint may be wrong: some keys are absent, and others lie between them. Tables often begin alike.
    const [first, gap, areNeighbours] = [100 * prng.below(3), prng.pick([1, 1, 3]), prng.ratio(2, 3)];
    const keys = Array.from({ length: prng.pick([1, 7, 12, 40]) }, (_, i) => keyOf(first + gap * i));
    return [(snapshot) => getTable(snapshot, keys, areNeighbours), (state) => keys.map((key) => state.get(key))];
  }
  if (prng.ratio(1, 2)) {
    const keys = Array.from({ length: prng.pick([1, 5, 40]) }, () => keyOf(prng.below(KEYS)));
    return [
      (snapshot) => snapshot.multiGet("default", keys.map(utf8)).map((value) => value && utf8Decode(value)),
      (state) => keys.map((key) => state.get(key)),
    ];
  }
  const from = prng.below(KEYS);
  const [lower, upper] = [keyOf(from), keyOf(from + prng.pick([0, 3, 50, KEYS]))];
  const [limit, reverse] = [prng.pick([1, 10, 200]), prng.ratio(1, 2)];
  const expected = (state: State): string[] => {
    const keys = [...state.keys()].filter((key) => lower <= key && key < upper).sort();
    return (reverse ? keys.reverse() : keys).slice(0, limit).map((key) => `${key}=${state.get(key)}`);
  };
  return [(snapshot) => scan(snapshot, lower, upper, limit, reverse), expected];
}

function drawWrite(prng: Prng, engine: Engine, state: Map<string, string>): Promise<void> {
  const batch = engine.newWriteBatch();
  for (let left = prng.pick([1, 5, 60]); left > 0; left--) {
    const n = prng.below(KEYS);
    if (prng.ratio(1, 60)) {
      batch.deleteRange("default", utf8(keyOf(n)), utf8(keyOf(n + 20)));
      for (let i = 0; i < 20; i++) state.delete(keyOf(n + i));
      continue;
    }
    const value = `é${prng.below(1000)}`.repeat(prng.pick([0, 1, 1, 30, 30, 500]));
    batch.put("default", utf8(keyOf(n)), utf8(value));
    state.set(keyOf(n), value);
  }
  return engine.write(batch, { sync: false });
}

for (const cacheBytes of [0, 32 * KIB, MIB]) {
  check(`reads show their snapshot, with caches of ${cacheBytes} bytes`, async () => {
    const prng = new Prng((BigInt(SEED) << 32n) + BigInt(cacheBytes));
    const engine = await open(cacheBytes, true);
    const read = async (possible: readonly State[], startsAfter?: Promise<unknown>): Promise<void> => {
      const snapshot = engine.snapshot();
      if (startsAfter !== undefined) await startsAfter;
      for (let states = possible, left = 4; left > 0; left--) {
        const [run, expected] = drawRead(prng);
        const found = await readThrough(snapshot, () => run(snapshot), prng.pick([1, 2, 20]));
        const matching = states.filter((state) => JSON.stringify(expected(state)) === JSON.stringify(found));
        if (matching.length === 0) deepStrictEqual(found, expected(states[0] as State));
        states = matching;
      }
      snapshot.close();
    };
    let state: State = new Map();
    for (let round = 0; round < 12; round++) {
      const readers: Promise<void>[] = [];
      for (let step = 0; step < 8; step++) {
        readers.push(read([state], prng.ratio(1, 4) ? readers.at(-1) : undefined));
        const next = new Map(state);
        const written = drawWrite(prng, engine, next);
        // A reader may fail before the round awaits it.
        void Promise.allSettled(readers);
        if (prng.ratio(1, 2)) await nextTurn();
        // A snapshot that is taken during a write shows all of it or nothing.
        readers.push(read([state, next]));
        void Promise.allSettled(readers);
        await written;
        state = next;
      }
      await Promise.all([...readers, round % 3 === 0 && engine.tables?.flush()]);
    }
    assert.is((engine.stats().rangeCache?.loads ?? 0) > 0, cacheBytes > 0);
    await engine.close();
  });
}

check("a read that is larger than the caches needs few runs", async () => {
  const engine = await filled(4000, 1000);
  const runsOf = async (read: (snapshot: Snapshot) => unknown[]): Promise<number> => {
    const snapshot = engine.snapshot();
    let runs = 0;
    const found = await readThrough(snapshot, () => {
      runs++;
      return read(snapshot);
    });
    snapshot.close();
    assert.is(found.length, 4000);
    return runs;
  };
  assert.ok((await runsOf((snapshot) => scan(snapshot, "", "", 5000, false))) <= 10);
  const keys = Array.from({ length: 4000 }, (_, n) => keyOf(n));
  assert.is(await runsOf((snapshot) => keys.flatMap((key) => scan(snapshot, key, `${key}0`, 1, false))), 2);
  await engine.close();
});

check("pages are loaded after their reader has ended, and once for seeks that want the same", async () => {
  const engine = await open(4 * MIB);
  const batch = engine.newWriteBatch();
  for (let n = 0; n < 1000; n++) batch.put("write", utf8(keyOf(n)), new Uint8Array(20));
  await engine.write(batch, { sync: false });
  const loads = () => engine.stats().rangeCache?.loads;
  const snapshot = engine.snapshot();
  await readThrough(snapshot, () => {
    const iter = snapshot.iterate("write", { lower: EMPTY_BYTES, upper: EMPTY_BYTES });
    // A page has 16 entries.
    for (const n of [100, 101, 102, 103, 104, 500]) iter.seek(utf8(keyOf(n)));
    iter.close();
  });
  assert.is(loads(), 0);
  await workOf(async () => snapshot.close());
  assert.is(loads(), 2);
  await engine.close();
});

check("a snapshot that is read in slices frees what it has passed", async () => {
  const engine = await filled(4000, 1000);
  const snapshot = engine.snapshot();
  const slice = (from: number) => () => scan(snapshot, keyOf(from), "", 100, false);
  for (let from = 0; from < 4000; from += 100) assert.is((await readThrough(snapshot, slice(from), 101)).length, 100);
  assert.not.instance(attempt(snapshot, slice(3900)), Miss);
  assert.instance(attempt(snapshot, slice(0)), Miss);
  snapshot.close();
  await engine.close();
});

check("a bounded fetch brings at least one value, so a read that needs more still ends", async () => {
  const engine = await filled(20, 1000);
  const keys = Array.from({ length: 21 }, (_, n) => utf8(keyOf(n)));
  for (const bytes of [0, 1, 5000]) {
    const snapshot = engine.snapshot();
    snapshot.cold?.boundFetches({ bytes, atOnce: 3 });
    const sizes = await readThrough(snapshot, () => keys.map((key) => snapshot.get("default", key)?.length));
    snapshot.close();
    assert.equal(sizes, [...Array(20).fill(1000), undefined], `a bound of ${bytes}`);
  }
  await engine.close();
});

/** Reads values in order until they have `bytes`, as a page of a pass does. Returns their sizes, and the cost. */
async function boundedRead(engine: Engine, numbers: readonly number[], bytes: number) {
  const snapshot = engine.snapshot();
  snapshot.cold?.boundFetches({ bytes, atOnce: 8, byRange: true });
  const read = (): (number | undefined)[] => {
    let room = bytes;
    return numbers.flatMap((n) => {
      if (room <= 0) return [];
      const size = snapshot.get("default", utf8(keyOf(n)))?.length;
      room -= size ?? 0;
      return [size];
    });
  };
  const { result: sizes, ...cost } = await fetchesOf(async () => readThrough(snapshot, read));
  snapshot.close();
  return { sizes, ...cost };
}

const everyNth = (gap: number, count: number): number[] => Array.from({ length: count }, (_, i) => i * gap);

check("a bounded fetch reads ascending values by range, also past a few others, and stops at its bytes", async () => {
  const engine = await filled(2000, 400, NO_HITS);
  for (const gap of [1, 4]) {
    const { sizes, trips } = await boundedRead(engine, [...everyNth(gap, 500), 2000], MIB);
    assert.equal([sizes, trips], [[...Array(500).fill(400), undefined], 1], `a gap of ${gap}`);
  }
  const { bytes, sizes } = await boundedRead(engine, everyNth(1, 2000), 40_000);
  assert.is(sizes.length, 100);
  assert.ok(bytes < 2 * 40_000, `${bytes} bytes`);
  await engine.close();
});

check("a bounded fetch wastes one range on values that lie far apart, and none on descending ones", async () => {
  const engine = await filled(400, 10_000, NO_HITS);
  const apart = await boundedRead(engine, everyNth(10, 40), 400_000);
  assert.equal(apart.sizes, Array(40).fill(10_000));
  assert.ok(apart.bytes < 2.2 * 400_000, `${apart.bytes} bytes`);
  const descending = await boundedRead(engine, everyNth(1, 81).reverse(), MIB);
  assert.equal([descending.sizes, descending.trips], [Array(81).fill(10_000), 1 + 80 / 8]);
  await engine.close();
});

check("the ranges of one fetch share its bytes, and the values that they pass count too", async () => {
  const engine = await filled(2000, 400, NO_HITS);
  // The first range is short, because the later keys lie below it.
  for (const numbers of [[...everyNth(1, 90).map((n) => 1000 + n), ...everyNth(1, 500)], everyNth(4, 500)]) {
    const snapshot = engine.snapshot();
    snapshot.cold?.boundFetches({ bytes: 40_000, atOnce: 8, byRange: true });
    const miss = attempt(snapshot, () => numbers.map((n) => snapshot.get("default", utf8(keyOf(n)))));
    assert.ok(miss instanceof Miss);
    const { bytes } = await fetchesOf(miss.fetch);
    snapshot.close();
    const keyBytes = numbers.length * (1 + keyOf(0).length);
    assert.ok(bytes <= 40_000 + 8 * 400 + keyBytes, `${bytes} bytes`);
  }
  await engine.close();
});

check("a table that has grown since its range was fetched does not turn later tables into gets", async () => {
  const engine = await filled(KEYS, 10, NO_HITS);
  const snapshot = engine.snapshot();
  const read = async (from: number, count: number) => {
    const keys = everyNth(1, count).map((n) => keyOf(from + n));
    return readThrough(snapshot, () => getTable(snapshot, keys, true));
  };
  for (const count of [30, 40]) await read(0, count);
  assert.is((await fetchesOf(() => read(300, 40))).needs, 1);
  snapshot.close();
  await engine.close();
});

check("snapshots and the engine can close while a fetch is running", async () => {
  const engine = await filled(10, 0);
  // More than the bundled engine allows of snapshots that do not wait.
  const readers = Array.from({ length: 300 }, () => {
    const snapshot = engine.snapshot();
    const reading = Promise.resolve(readThrough(snapshot, () => scan(snapshot, "", "", 5, false)));
    return { snapshot, refused: rejects(reading, { code: "RUTILE:Engine:Closed" }) };
  });
  await undefined;
  for (const { snapshot } of readers) snapshot.close();
  await Promise.all([engine.close(), ...readers.map(({ refused }) => refused)]);
});

check("the engine can close while a range delete waits for its neighbour pages", async () => {
  const engine = await open(MIB);
  const batch = engine.newWriteBatch();
  batch.deleteRange("default", utf8("a"), utf8("b"));
  const written = engine.write(batch, { sync: false });
  await undefined;
  await Promise.all([written, engine.close()]);
});

if (binding === "librocksdb") {
  check("no kind of get reads a table file on the event loop", async () => {
    const engine = await filled(KEYS, 1000);
    const keys = [0, 100, 200].map(keyOf);
    const reads: ((snapshot: Snapshot) => unknown)[] = [
      (snapshot) => snapshot.get("default", utf8(keyOf(300))),
      (snapshot) => snapshot.multiGet("default", keys.map(utf8)),
      (snapshot) => getTable(snapshot, keys, false),
    ];
    const missed = reads.map((read) => {
      const snapshot = engine.snapshot();
      const found = attempt(snapshot, () => read(snapshot));
      snapshot.close();
      return found instanceof Miss;
    });
    await engine.close();
    assert.equal(missed, [true, true, true], engine.description);
  });

  check("a get that the memtable answers does not wait, even for an empty value", async () => {
    const engine = await open(0);
    const batch = engine.newWriteBatch();
    batch.put("default", utf8("a"), EMPTY_BYTES);
    await engine.write(batch, { sync: false });
    const snapshot = engine.snapshot();
    const read = () => [snapshot.get("default", utf8("a")), ...snapshot.multiGet("default", ["a", "b"].map(utf8))];
    assert.equal(attempt(snapshot, read), [EMPTY_BYTES, EMPTY_BYTES, undefined]);
    snapshot.close();
    await engine.close();
  });
}

if (binding !== "memory")
  check("a read-only engine fetches what memory lacks, and takes no value for empty", async () => {
    const stored = await filled(KEYS, 1000);
    const batch = stored.newWriteBatch();
    batch.put("default", utf8("a"), EMPTY_BYTES);
    await stored.write(batch, { sync: true });
    await stored.close();
    const engine = await openEngine({
      ...{ path: stored.path, binding, readOnly: {}, blockCacheBytes: 1, writeBufferBytes: MIB },
      onFatal: (error) => assert.unreachable(error.message),
    });
    batch.clear();
    batch.put("default", utf8(keyOf(2)), utf8("new"));
    await engine.write(batch, { sync: false });
    const keys = ["a", "b", keyOf(1), keyOf(2)].map(utf8);
    const snapshot = engine.snapshot();
    // Some versions of RocksDB cannot tell an empty value from one that they have not read.
    assert.instance(
      attempt(snapshot, () => snapshot.get("default", utf8("a"))),
      Miss,
    );
    const values = await readThrough(snapshot, () => snapshot.multiGet("default", keys));
    assert.equal(
      values.map((value) => value?.length),
      [0, undefined, 1000, 3],
    );
    assert.equal(await readThrough(snapshot, () => scan(snapshot, keyOf(2), keyOf(3), 5, true)), [`${keyOf(2)}=new`]);
    snapshot.close();
    await engine.close();
  });

if (binding === "rocksdb" && process.platform === "linux")
  check("a short seek leaves its blocks in the block cache, and a scan does not", async () => {
    const engine = await open(0, false, 32 * MIB);
    const batch = engine.newWriteBatch();
    for (let n = 0; n < 20; n++) batch.put("default", utf8(keyOf(n)), randomBytes(16 * KIB));
    await engine.write(batch, { sync: false });
    await engine.tables?.flush();
    const readBytes = () => Number(/rchar: (\d+)/.exec(readFileSync("/proc/self/io", "utf8"))?.[1]);
    const readsFile = [];
    for (const limit of [10, 10, 1, 1]) {
      const [snapshot, before] = [engine.snapshot(), readBytes()];
      await readThrough(snapshot, () => scan(snapshot, keyOf(5), "z", limit, false), limit + 1);
      readsFile.push(readBytes() - before >= 16 * KIB);
      snapshot.close();
    }
    await engine.close();
    assert.equal(readsFile, [true, true, true, false]);
  });

test.run();
