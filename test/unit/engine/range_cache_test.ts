/** The range cache: equal to the engine below in random runs, and what it loads, keeps and drops. */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, MIB, utf8, utf8Decode } from "../../../src/base/index.js";
import { PageUpdate } from "../../../src/engine/cache/update.js";
import { CF_PREFIX, cfKey } from "../../../src/engine/cf.js";
import {
  attempt,
  type CfName,
  Miss,
  openMemoryEngine,
  type RangeCacheStats,
  rangeCacheLimits,
} from "../../../src/engine/index.js";
import { LockSnapshot } from "../../../src/engine/locks/snapshot.js";
import { LockValues } from "../../../src/engine/locks/values.js";
import { MemoryTree } from "../../../src/engine/memory/tree.js";
import { OpenHandles } from "../../../src/engine/open_handles.js";
import {
  dataKey,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  newWrite,
  WRITE_TYPE,
} from "../../../src/format/codec/index.js";
import { apply, bounds, getText, NO_BOUNDS, scanText } from "../../conformance/engine_case.js";
import { Arena } from "../../conformance/engine_cases_arena.js";
import { runCacheModel } from "../../support/engine/cache_model.js";
import { CachedEngine, coldEngine } from "../../support/engine/cached_engine.js";
import { EngineFaults, FaultEngine } from "../../support/engine/fault.js";
import { runThinModel } from "../../support/engine/thin_model.js";
import { VisibleScan } from "../../support/engine/version_shape.js";
import { IS_REPLAY, seedsFrom, testPrng } from "../../support/seeds.js";

const SEEDS = 60;
const name = (i: number): string => `k${String(i).padStart(6, "0")}`;

/** Returns an engine with `count` entries of about 100 bytes, and the switch for the reads below. */
async function filled(count: number, capacityBytes = 8 * MIB, pageBytes = 32 * 1024) {
  const faults = new EngineFaults();
  const ignore = (): void => {};
  const inner = new FaultEngine(openMemoryEngine(ignore), faults, ignore);
  const engine = new CachedEngine(inner, { ...rangeCacheLimits(capacityBytes), pageBytes });
  await putMany(engine, 0, count);
  return { engine, faults, stats: () => engine.cache.stats() as RangeCacheStats };
}

function putMany(engine: CachedEngine, from: number, to: number): Promise<void> {
  const batch = engine.newWriteBatch();
  for (let i = from; i < to; i++) batch.put("write", utf8(name(i)), new Uint8Array(93));
  return engine.write(batch, { sync: false });
}

function scan(engine: CachedEngine, options = NO_BOUNDS, cf: CfName = "write"): number {
  const snapshot = engine.snapshot();
  try {
    return scanText(snapshot, cf, options).length;
  } finally {
    snapshot.close();
  }
}

const ASKED = new Error("the engine was asked");

test("every read equals the engine's, whatever the writes, snapshots and sizes", async () => {
  const sums = { hits: 0, misses: 0, loads: 0, evictions: 0 };
  for (const seed of seedsFrom(1, SEEDS)) {
    const stats = await runCacheModel(seed);
    for (const key of ["hits", "misses", "loads", "evictions"] as const) sums[key] += stats[key];
  }
  if (!IS_REPLAY) assert.ok(Math.min(...Object.values(sums)) > 1000, JSON.stringify(sums));
});

test("every read of thin pages equals the engine's, at pins and beside holes", async () => {
  for (const seed of seedsFrom(1, 30)) await runThinModel(seed);
});

test("a range that was read answers scans, absent keys and later writes by itself", async () => {
  const { engine, faults } = await filled(2000);
  assert.is(scan(engine), 2000);
  await putMany(engine, 2000, 2500);
  await apply(engine, [["delete", "write", name(7)]]);
  faults.failReads(ASKED);
  assert.is(scan(engine), 2499);
  assert.is(getText(engine, "write", name(7)), undefined);
  assert.is(getText(engine, "write", "absent"), undefined);
});

test("readers that miss widely fill a cache in few jobs, with pages that have the writes meanwhile", async () => {
  const count = 20_000;
  const { engine, faults, stats } = await filled(count, 64 * MIB, 2048);
  const { pageSource } = engine;
  const jobs: (() => void)[] = [];
  engine.pageSource = (needs, done) => pageSource(needs, (found) => jobs.push(() => done(found)));
  const prng = testPrng(1);
  const changed = new Set<string>();
  for (let round = 0; round < 25; round++) {
    const snapshot = engine.snapshot();
    for (let i = 0; i < 16; i++) getText(snapshot, "write", name(prng.below(count)));
    snapshot.close();
    const keys = Array.from({ length: 50 }, () => name(prng.below(count)));
    await apply(
      engine,
      keys.map((key) => ["put", "write", key, "new"]),
    );
    for (const key of keys) changed.add(key);
    jobs.shift()?.();
  }
  assert.ok(stats().sizeBytes / stats().pages < 8192, JSON.stringify(stats()));
  faults.failReads(ASKED);
  let cached = 0;
  for (let i = 0; i < count; i++) {
    try {
      assert.is(getText(engine, "write", name(i)) === "new", changed.has(name(i)));
      cached++;
    } catch (error) {
      if (!/was asked/.test(`${error}`)) throw error;
    }
  }
  // Loads alone bring 200 pages of 20 keys.
  assert.ok(cached > 8000, `${cached}`);
});

test("the seeks of readers fill a cache, and those of conflict checks do not", async () => {
  async function pagesAfterSeeks(options: { visibleAt?: bigint }) {
    const { engine, stats } = await filled(20_000, 64 * MIB, 2048);
    const prng = testPrng(1);
    for (let round = 0; round < 5; round++) {
      const snapshot = engine.snapshot();
      const iter = snapshot.iterate("write", { ...bounds("", ""), isForGets: true, ...options });
      for (let i = 0; i < 16; i++) iter.seek(utf8(name(prng.below(20_000))));
      iter.close();
      snapshot.close();
    }
    return stats().pages;
  }
  const [read, checked] = [await pagesAfterSeeks({ visibleAt: 5n }), await pagesAfterSeeks({})];
  assert.ok(checked <= 5 * 16 && read > 3 * checked, `${read} and ${checked} pages`);
});

test("while a write runs, only the keys that it changes go to the engine", async () => {
  const { engine, faults } = await filled(100);
  scan(engine);
  faults.holdWrites();
  const written = apply(engine, [["put", "write", name(50), "new"]]);
  faults.failReads(ASKED);
  assert.is(scan(engine, bounds("", name(50))), 50);
  assert.is(scan(engine, bounds(name(51), "")), 49);
  assert.throws(() => getText(engine, "write", name(50)), /was asked/);
  faults.releaseWrites();
  await written;
  assert.is(getText(engine, "write", name(50)), "new");
});

test("a seek for versions asks the engine only if the running write changes one of them", async () => {
  const { engine, faults } = await filled(100);
  const version = (key: string, ts: number): string => `${key}${String(ts).padStart(8, "0")}`;
  await apply(engine, [["put", "write", version("m", 5), "old"]]);
  scan(engine);
  faults.holdWrites();
  const written = apply(engine, [
    ["put", "write", version("m", 4), "new"],
    ["put", "write", version("p", 4), "new"],
  ]);
  const snapshot = engine.snapshot();
  const iter = snapshot.iterate("write", NO_BOUNDS);
  /** Returns the value that is found, or undefined for a row without an entry. */
  const seek = (key: string, versionsOnly: boolean): string | undefined => {
    const sought = cfKey("write", utf8(version(key, 0)));
    const memory = new Uint8Array(256);
    const words = new Uint32Array(memory.buffer);
    words.set([32, sought.length]);
    memory.set(sought, 32);
    iter.seekArena({ memory, count: 1, keyTable: 0, table: 8, out: 64, outEnd: 256, versionsOnly });
    const [, keyLength, at = 0, length = 0] = words.subarray(2);
    return keyLength === 0 ? undefined : utf8Decode(memory.subarray(at, at + length));
  };
  const { misses } = engine.cache;
  assert.is(seek("l", true), undefined);
  assert.is(seek("o", true), undefined);
  assert.is(engine.cache.misses, misses);
  assert.is(seek("m", true), "old");
  assert.is(seek("l", false), "old");
  assert.is(engine.cache.misses, misses + 2);
  iter.close();
  snapshot.close();
  faults.releaseWrites();
  await written;
});

test("a scan of locks does not step over the deleted ones in pages", async () => {
  const { engine } = await filled(0);
  scan(engine, NO_BOUNDS, "lock");
  await apply(engine, [
    ["put", "lock", "a", "gone"],
    ["put", "lock", "x", "held"],
  ]);
  await apply(engine, [["delete", "lock", "a"]]);
  const keys = new MemoryTree();
  keys.set(cfKey("lock", utf8("x")), EMPTY_BYTES);
  const { cache, inner } = engine;
  const locks = new LockSnapshot(inner.snapshot(), keys.freeze(), new LockValues(), new OpenHandles());
  const snapshot = cache.snapshot(locks);
  const { hits } = cache;
  assert.is(scanText(snapshot, "lock", bounds("", "x")).length, 0);
  assert.is(scanText(snapshot, "lock", NO_BOUNDS).length, 1);
  assert.is(cache.hits, hits);
  snapshot.close();
});

test("a table of gets loads pages, which then answer it by themselves", async () => {
  const { engine, faults } = await filled(100);
  const arena = new Arena([
    ["write", name(7)],
    ["write", "absent"],
  ]);
  engine.multiGetArena(arena.request(0, MIB));
  await apply(engine, [["put", "write", name(7), "new"]]);
  faults.failReads(ASKED);
  engine.multiGetArena(arena.request(0, MIB));
  assert.equal([arena.value(0), arena.value(1)], ["new", undefined]);
  assert.is(engine.stats().snapshotsOpen, 0);
});

test("writes, single reads of the newest state and passes over all data load nothing", async () => {
  const { engine, stats } = await filled(5000);
  getText(engine, "write", name(1));
  assert.is(scan(engine, { ...NO_BOUNDS, fillCache: false }), 5000);
  assert.is(stats().sizeBytes, 0);
});

test("a range that is written and not read leaves the cache", async () => {
  const { engine, stats } = await filled(0);
  scan(engine);
  for (let i = 0; i < 20; i++) await putMany(engine, 1000 * i, 1000 * (i + 1));
  assert.ok(stats().sizeBytes < MIB / 2, `${stats().sizeBytes} bytes`);
});

test("an unread page does not grow with writes that are spread over its range", async () => {
  const { engine, stats } = await filled(100);
  scan(engine);
  const prng = testPrng(1);
  for (let round = 0; round < 40; round++) {
    const batch = engine.newWriteBatch();
    for (let i = 0; i < 250; i++) batch.put("write", utf8(name(prng.below(1e6))), new Uint8Array(93));
    await engine.write(batch, { sync: false });
  }
  assert.is(stats().pages, 0);
});

test("one in 32 conflict checks that miss loads a page", async () => {
  const { engine, stats } = await filled(20_000, 64 * MIB, 2048);
  for (let i = 0; i < 96; i++) {
    const snapshot = engine.snapshot();
    const iter = snapshot.iterate("write", NO_BOUNDS);
    const sought = cfKey("write", utf8(name(200 * i)));
    const memory = new Uint8Array(256);
    new Uint32Array(memory.buffer).set([32, sought.length]);
    memory.set(sought, 32);
    iter.seekArena({ memory, count: 1, keyTable: 0, table: 8, out: 64, outEnd: 256, versionsOnly: true });
    iter.close();
    snapshot.close();
  }
  assert.equal([stats().misses, stats().loads], [96, 3]);
});

test("long scans do not displace a hot range", async () => {
  const { engine, faults, stats } = await filled(40_000, MIB);
  const hot = bounds(name(20_000), name(21_000));
  for (let round = 0; round < 5; round++) {
    for (let i = 0; i < 3; i++) assert.is(scan(engine, hot), 1000);
    assert.is(scan(engine), 40_000);
  }
  assert.ok(stats().evictions > 0 && stats().sizeBytes <= MIB);
  faults.failReads(ASKED);
  assert.is(scan(engine, hot), 1000);
});

test("a full cache turns to a range that has become hot", async () => {
  const { engine, faults } = await filled(20_000, MIB);
  for (let i = 0; i < 8; i++) scan(engine, bounds("", name(15_000)));
  const hot = bounds(name(18_000), name(19_000));
  for (let i = 0; i < 200; i++) scan(engine, hot);
  faults.failReads(ASKED);
  assert.is(scan(engine, hot), 1000);
});

for (const reverse of [false, true])
  test(`a full cache loads a range from where its scan began: reverse ${reverse}`, async () => {
    const { engine, faults, stats } = await filled(30_000, MIB);
    while (engine.cache.hasRoom) scan(engine, bounds("", name(15_000)));
    const read = (rows: number): void => {
      const snapshot = engine.snapshot();
      const iter = snapshot.iterate("write", bounds(name(20_000), name(25_000)));
      if (reverse) iter.seekToLast();
      else iter.seekToFirst();
      for (let left = rows; left > 0; left -= 10) iter.take(10, MIB, reverse);
      iter.close();
      snapshot.close();
    };
    const { credit } = engine.cache;
    while (credit.canPay(CF_PREFIX.write)) credit.pay(CF_PREFIX.write);
    for (const { loads } = stats(); stats().loads === loads;) read(4000);
    faults.failReads(ASKED);
    read(10);
  });

test("a full cache loads many pages where they pay, and few where they do not", async () => {
  const { engine, stats } = await filled(40_000, MIB / 2);
  const loadsOf = (gets: number, keys: number): number => {
    const before = stats().loads;
    for (let i = 0; i < gets; i++) {
      const snapshot = engine.snapshot();
      snapshot.get("write", utf8(name((i * 7919) % keys)));
      snapshot.close();
    }
    return stats().loads - before;
  };
  loadsOf(500, 40_000);
  assert.ok(loadsOf(20_000, 40_000) < 20_000 / 100, "gets all over data that does not fit");
  loadsOf(3000, 1500);
  const { misses } = stats();
  loadsOf(1500, 1500);
  assert.is(stats().misses, misses, "gets of a part that fits");
  loadsOf(5000, 5000);
  const loads = loadsOf(20_000, 5000);
  assert.ok(loads < 20_000 / 400, `${loads} loads for gets of a part that nearly fits`);
});

test("no read asks the engine about a range that was deleted in slices, or about its neighbour pages", async () => {
  const { engine, faults } = await filled(5000);
  await apply(engine, [["range", "write", name(10), name(2000)]]);
  await apply(engine, [["range", "write", name(2000), name(4990)]]);
  await apply(engine, [["put", "write", name(20), "again"]]);
  faults.failReads(ASKED);
  assert.is(scan(engine), 21);
});

test("a write that fails is never shown, and ends the cache", async () => {
  const { engine, faults, stats } = await filled(10);
  scan(engine);
  faults.failWrite(new Error("no space left on device"));
  await apply(engine, [["put", "write", "lost", "v"]]).catch(() => {});
  assert.is(getText(engine, "write", "lost"), undefined);
  assert.is(scan(engine), 10);
  assert.is(stats().sizeBytes, 0);
});

for (const [what, isOlder] of [
  ["a snapshot from before the deletions", true],
  ["a reverse scan that has got an old value", false],
] as const)
  test(`a page that loses its dead keys changes nothing for ${what}`, async () => {
    const { engine, stats } = await filled(0);
    const writeAll = (type: "put" | "delete", startTs: bigint): Promise<void> => {
      const batch = engine.newWriteBatch();
      const record = encodeWrite(newWrite({ type: WRITE_TYPE[type], startTs }));
      for (let i = 0; i < 50; i++)
        batch.put("write", dataKey(keyAppendTs(keyFromRaw(utf8(name(i))), startTs + 1n)), record);
      return engine.write(batch, { sync: false });
    };
    const options = { ...NO_BOUNDS, visibleAt: 30n };
    const open = () => new VisibleScan([engine.snapshot(), engine.inner.snapshot()], "write", options, true);
    await writeAll("put", 10n);
    scan(engine);
    const older = isOlder ? open() : undefined;
    await writeAll("delete", 20n);
    const reading = older ?? open();
    const { sizeBytes } = stats();
    assert.is(scan(engine, options), 0);
    assert.ok(stats().sizeBytes < sizeBytes / 2);
    // After a write, an iterator looks for its page again.
    await apply(engine, [["put", "default", "other", "v"]]);
    reading.finish();
  });

for (const kind of ["snapshot", "passing"] as const) {
  for (const reverse of [false, true]) {
    test(`a cold scan ends while new keys keep coming before it: ${kind}, reverse ${reverse}`, async () => {
      const engine = coldEngine({ hitPercent: 0, cutsShort: false }, rangeCacheLimits(8 * MIB));
      await putMany(engine, 100, 110);
      assert.is(scan(engine), 10);
      const snapshot = engine.cache[kind]((engine.disk ?? engine.inner).snapshot());
      const read = (): string[] => {
        const iter = snapshot.iterate("write", NO_BOUNDS);
        if (reverse) iter.seekToLast();
        else iter.seekToFirst();
        const { keys } = iter.take(100, MIB, reverse);
        iter.close();
        return keys.map((key) => utf8Decode(key)).sort();
      };
      let found: string[] | Miss;
      for (let run = 0; ; run++) {
        assert.ok(run < 8, "it misses as long as writes come");
        const next = reverse ? 110 + run : 99 - run;
        await putMany(engine, next, next + 1);
        found = attempt(snapshot, read, 100);
        if (!(found instanceof Miss)) break;
        await found.fetch();
      }
      snapshot.close();
      assert.equal(
        found,
        Array.from({ length: 10 }, (_, i) => name(100 + i)),
      );
    });
  }
}

test("a cache that runs out of memory while it completes a page keeps no page", async () => {
  const { engine } = await filled(10);
  const load = engine.pageSource;
  let finish = (): void => {};
  engine.pageSource = (needs, done) => {
    finish = () => load(needs, done);
  };
  scan(engine);
  mock.method(engine.cache.loader, "loadFirst", () => undefined);
  await putMany(engine, 0, 1);
  await apply(engine, [["range", "write", name(2), name(8)]]);
  engine.cache.pages.clear();
  const put = mock.method(PageUpdate.prototype, "put", () => {
    throw new RangeError("Array buffer allocation failed");
  });
  finish();
  put.mock.restore();
  assert.ok(engine.cache.isStopped);
  await putMany(engine, 5, 6);
  assert.ok(engine.get("write", utf8(name(5))));
});

test("the neighbours that a scan has missed are all loaded, past a page and to the end of the CF", async () => {
  const { engine } = await filled(0);
  const keys = Array.from({ length: 20 }, (_, i) => ["default", name(i)] as const);
  const batch = engine.newWriteBatch();
  for (const [cf, key] of keys) batch.put(cf, utf8(key), new Uint8Array(16_000));
  await engine.write(batch, { sync: false });
  const read = (wanted: typeof keys) => {
    const snapshot = engine.snapshot();
    const request = new Arena(wanted).request(0, MIB / 2);
    assert.is(snapshot.multiGetArena({ ...request, areNeighbours: true }).done, wanted.length);
    snapshot.close();
  };
  read(keys.slice(10, 11));
  read(keys);
  const misses = () => engine.cache.stats()?.misses;
  const before = misses();
  read(keys);
  assert.is(misses(), before);
});

test.run();
