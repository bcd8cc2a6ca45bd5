/** GC on a store: what readers at and above the safe point see never changes, on any replica. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes, EMPTY_BYTES, NULL_METRICS, ok, type Timers, utf8 } from "../../../../../src/base/index.js";
import type { Engine } from "../../../../../src/engine/index.js";
import { type ColdReads, Miss } from "../../../../../src/engine/index.js";
import {
  dataKey,
  keyAppendTs,
  keyFromRaw,
  keyTs,
  newWrite,
  WRITE_TYPE,
} from "../../../../../src/format/codec/index.js";
import type { PdReply } from "../../../../../src/format/region/index.js";
import {
  gcSlice,
  type Modify,
  MvccTxn,
  PointGetter,
  type ReadPoint,
  Statistics,
} from "../../../../../src/store/mvcc/index.js";
import type { ReadDelegate } from "../../../../../src/store/raftstore/index.js";
import { GcMetrics } from "../../../../../src/store/storage/gc/metrics.js";
import { GcWorker } from "../../../../../src/store/storage/gc/worker.js";
import { BoundedSnapshot } from "../../../../../src/store/storage/region/kv_engine.js";
import { TxnSnapshot } from "../../../../../src/store/storage/txn/snapshot.js";
import { LogLines } from "../../../../support/log_lines.js";
import { FakeRegions } from "../../../../support/raft/fake_regions.js";
import { testPrng } from "../../../../support/seeds.js";
import { dumpEngine, memoryEngine } from "../../../../support/store/fixture.js";
import { REAL_CLOCK } from "../../../../support/time/clocks.js";
import { testScheduler } from "../../../../support/time/scheduler.js";
import { HISTORY_KEYS, modifiesOf, randomHistory } from "../../../../support/txn/mvcc_random_region.js";

/**
 * Real ones, which keep the process alive. No delay means the next turn: after a stall, Node runs a
 * timeout of 0 ms in the turn that set it, and a count of turns would depend on the machine.
 */
const GC_SLICE_KEYS = 256;
const TIMERS: Timers = {
  after: (ms, callback) => {
    if (ms === 0) {
      const immediate = setImmediate(callback);
      return () => clearImmediate(immediate);
    }
    const timer = setTimeout(callback, ms);
    return () => clearTimeout(timer);
  },
};

interface Store {
  readonly engine: Engine;
  readonly regions: FakeRegions;
  readonly worker: GcWorker;
  /** As after a restart. */
  newWorker(): GcWorker;
  readonly metrics: GcMetrics;
  readonly logs: LogLines;
  view: (peer: ReadDelegate) => { snapshot: TxnSnapshot; close(): void };
  /** What PD answers. */
  reply: PdReply<bigint>;
  /** PD's clock, if it is known. */
  newestTs: bigint | undefined;
}

async function withStore(use: (store: Store) => Promise<void>): Promise<void> {
  const engine = await memoryEngine();
  const regions = new FakeRegions(engine);
  const metrics = new GcMetrics(NULL_METRICS);
  const logs = new LogLines();
  const view: Store["view"] = (peer) => {
    const bounded = new BoundedSnapshot(peer, engine.snapshot(), regions.gcSafePoint.value);
    return { snapshot: new TxnSnapshot(bounded), close: () => bounded.close() };
  };
  const newWorker = (): GcWorker =>
    new GcWorker(10_000, {
      engine,
      router: regions,
      newestTs: () => store.newestTs,
      getGcSafePoint: async () => store.reply,
      view: (peer) => store.view(peer),
      clock: REAL_CLOCK,
      timers: TIMERS,
      scheduler: testScheduler(undefined, undefined, GC_SLICE_KEYS),
      logger: logs,
      metrics,
    });
  const store: Store = {
    engine,
    regions,
    metrics,
    logs,
    view,
    reply: ok(0n),
    newestTs: undefined,
    worker: newWorker(),
    newWorker,
  };
  try {
    await use(store);
  } finally {
    await store.worker.stop();
    await engine.close();
  }
}

async function write(engine: Engine, modifies: readonly Modify[]): Promise<void> {
  const batch = engine.newWriteBatch();
  for (const { cf, key, value } of modifies) {
    if (value === undefined) batch.delete(cf, dataKey(key));
    else batch.put(cf, dataKey(key), value);
  }
  await engine.write(batch, { sync: false });
}

/** `count` keys, each with a Put at every one of `commits`. */
function puts(count: number, commits: readonly bigint[]): readonly Modify[] {
  const txn = new MvccTxn(0n);
  for (let i = 0; i < count; i++) {
    const key = keyFromRaw(utf8(`k${String(i).padStart(5, "0")}`));
    for (const ts of commits) {
      const shortValue = utf8(`v${ts}`);
      txn.putWrite(key, ts, newWrite({ type: WRITE_TYPE.put, startTs: ts - 1n, shortValue }));
    }
  }
  return txn.modifies;
}

const countOf = (engine: Engine, cf: string): number =>
  dumpEngine(engine).filter((line) => line.startsWith(`${cf} `)).length;

/** What a reader at `ts` sees of every key, as text; locks are passed by. */
function readAll({ regions, view }: Store, ts: bigint): string[] {
  return HISTORY_KEYS.map((userKey) => {
    const key = keyFromRaw(userKey);
    const peer = regions.delegates().find(({ region }) => {
      const beyond = region.endKey.length > 0 && compareBytes(key, region.endKey) >= 0;
      return compareBytes(key, region.startKey) >= 0 && !beyond;
    });
    assert.ok(peer);
    const { close, snapshot } = view(peer);
    const point = { ts, isolation: "rc", bypassLocks: [], accessLocks: [], isReplicaRead: false };
    const getter = new PointGetter(snapshot, new Statistics(), point as ReadPoint);
    try {
      const found = getter.get(key);
      if (found === undefined) return "none";
      if ("error" in found) return `error ${found.error.kind}`;
      return Buffer.from(found.value).toString("latin1");
    } catch (error) {
      return `threw ${(error as Error).name}`;
    } finally {
      getter.close();
      close();
    }
  });
}

test("400 random histories in three regions: reads at and above the safe point do not change", async () => {
  const prng = testPrng(77);
  let deleted = 0;
  let keys = 0;
  for (let round = 0; round < 400; round++) {
    await withStore(async (store) => {
      // No transaction commits a key twice: histories where two versions share a value are none.
      const history = randomHistory(prng, "possible").filter(({ versions }) => {
        const starts = versions.map(({ write: { startTs } }) => startTs);
        return new Set(starts).size === starts.length;
      });
      keys += history.length;
      await write(store.engine, modifiesOf(history));
      const [first, second] = [keyFromRaw(utf8("aaaaaaaa")), keyFromRaw(utf8("b"))];
      store.regions.add(1, EMPTY_BYTES, first);
      store.regions.add(2, first, second).isLeader = prng.ratio(1, 2);
      store.regions.add(3, second, EMPTY_BYTES);
      const safePoint = BigInt(prng.range(10, 120));
      const times = [0, 1, 2, 5, 9, 20, 60, 1000].map((more) => safePoint + BigInt(more));
      const before = times.map((ts) => readAll(store, ts));
      store.reply = ok(safePoint);
      await store.worker.poll();
      assert.is(store.worker.safePoint, safePoint, `round ${round}`);
      const after = times.map((ts) => readAll(store, ts));
      assert.equal(after, before, `round ${round}, safe point ${safePoint}`);
      deleted += store.metrics.deleted.write;
      const dump = dumpEngine(store.engine);
      await store.worker.collect(safePoint);
      assert.equal(dumpEngine(store.engine), dump, `round ${round}: a second pass finds nothing`);
    });
  }
  assert.ok(deleted > 500 && keys > 500, `${deleted} records deleted of ${keys} keys`);
});

test("a pass takes slices of 256 keys and lets others run between them", () =>
  withStore(async (store) => {
    await write(store.engine, puts(1000, [10n, 20n, 30n]));
    store.regions.add(1, EMPTY_BYTES, EMPTY_BYTES);
    let turns = 0;
    let running = true;
    const count = (): void => {
      turns++;
      if (running) setImmediate(count);
    };
    setImmediate(count);
    await store.worker.collect(25n);
    running = false;
    assert.is(countOf(store.engine, "write"), 2000);
    assert.is(store.metrics.slices, Math.ceil(1000 / GC_SLICE_KEYS));
    assert.equal([store.metrics.deleted.write, store.metrics.deleted.default], [1000, 0]);
    assert.ok(turns >= 3, `${turns} turns of others`);
  }));

test("passes at rising safe points leave what a pass without skimming or memory leaves", async () => {
  const prng = testPrng(78);
  for (let round = 0; round < 150; round++) {
    await withStore(async (store) => {
      await write(store.engine, modifiesOf(randomHistory(prng, "possible")));
      const peer = store.regions.add(1, EMPTY_BYTES, EMPTY_BYTES);
      for (let safePoint = 1n; safePoint < 150n; safePoint += BigInt(prng.range(1, 12))) {
        await store.worker.collect(safePoint);
        const { close, snapshot } = store.view(peer);
        const whole = { from: EMPTY_BYTES, upper: EMPTY_BYTES, maxKeys: 1e6, maxBytes: 1e9 };
        const left = gcSlice({ snapshot, statistics: new Statistics() }, { safePoint, ...whole });
        close();
        assert.equal(left.deletes, [], `round ${round}, safe point ${safePoint}`);
      }
    });
  }
});

test("a region is not read again until it is written or one of its versions is due", () =>
  withStore(async ({ engine, metrics, regions, worker }) => {
    const txn = new MvccTxn(0n);
    const put = { type: WRITE_TYPE.put, startTs: 1n, shortValue: utf8("v") };
    txn.putWrite(keyFromRaw(utf8("k03000")), 50n, newWrite(put));
    txn.putWrite(keyFromRaw(utf8("short-lived")), 10n, newWrite({ expiresTs: 70n, ...put }));
    await write(engine, [...puts(5000, [10n]), ...txn.modifies]);
    const peer = regions.add(1, EMPTY_BYTES, EMPTY_BYTES);
    const pass = async (safePoint: bigint): Promise<[hasRead: boolean, entries: number]> => {
      const before = metrics.scanned.write.seek;
      await worker.collect(safePoint);
      return [metrics.scanned.write.seek > before, countOf(engine, "write")];
    };
    assert.equal(await pass(20n), [true, 5002]);
    assert.is(metrics.slices, 0);
    assert.equal(await pass(49n), [false, 5002]);
    assert.equal(await pass(50n), [true, 5001]);
    assert.equal(await pass(51n), [true, 5001]);
    assert.equal(await pass(69n), [false, 5001]);
    assert.equal(await pass(70n), [true, 5000]);
    assert.equal(await pass(71n), [true, 5000]);
    assert.equal(await pass(1000n), [false, 5000]);
    await write(engine, puts(1, [1005n]));
    peer.applied++;
    assert.equal(await pass(1010n), [true, 5000]);
  }));

test("a pass gets past a key with more versions than it skims at once", () =>
  withStore(async (store) => {
    const newer = Array.from({ length: 3000 }, (_, i) => BigInt(100 + i));
    await write(store.engine, [...puts(1, newer), ...puts(2, [10n, 20n])]);
    store.regions.add(1, EMPTY_BYTES, EMPTY_BYTES);
    await store.worker.collect(20n);
    assert.is(countOf(store.engine, "write"), 3002);
  }));

const MANY_COMMITS = Array.from({ length: 40_000 }, (_, i) => BigInt(10 + i));

test("the slices of one key do not begin above what is deleted, which RocksDB would step over", () =>
  withStore(async (store) => {
    await write(store.engine, puts(1, MANY_COMMITS));
    store.regions.add(1, EMPTY_BYTES, EMPTY_BYTES);
    const { view } = store;
    let readsOfNewest = 0;
    store.view = (peer) => {
      const made = view(peer);
      const open = made.snapshot.cursor.bind(made.snapshot);
      made.snapshot.cursor = (...given) => {
        const cursor = open(...given);
        for (const name of ["seek", "seekToFirst"] as const) {
          const move = cursor[name].bind(cursor);
          cursor[name] = (key: Uint8Array = EMPTY_BYTES) => {
            const result = move(key);
            if (cursor.valid && keyTs(cursor.key()) === MANY_COMMITS.at(-1)) readsOfNewest++;
            return result;
          };
        }
        return cursor;
      };
      return made;
    };
    await store.worker.collect(1_000_000n);
    assert.is(countOf(store.engine, "write"), 1);
    assert.ok(store.metrics.slices >= 5, `${store.metrics.slices} slices`);
    assert.is(readsOfNewest, 6, "a skim and a slice's two seeks, at the start and at the end");
  }));

for (const during of [2, 3, 4]) {
  test(`a deleted key stays deleted if a snapshot brings its versions back while slice ${during} waits`, () =>
    withStore(async (store) => {
      const txn = new MvccTxn(0n);
      const gone = newWrite({ type: WRITE_TYPE.delete, startTs: 99_999n });
      txn.putWrite(keyFromRaw(utf8("k00000")), 100_000n, gone);
      const all = [...puts(1, MANY_COMMITS.slice(0, 6000)), ...txn.modifies];
      await write(store.engine, all);
      const peer = store.regions.add(1, EMPTY_BYTES, EMPTY_BYTES);
      const { view } = store;
      let views = 0;
      store.view = () => {
        const made = view(peer);
        if (++views !== during) return made;
        peer.region = { ...peer.region };
        const misses = [new Miss(() => write(store.engine, all))];
        return { ...made, cold: { attempt: (read) => misses.pop() ?? read() } as ColdReads };
      };
      await store.worker.collect(1_000_000n);
      assert.ok(views > during, `${views} slices`);
      assert.is(countOf(store.engine, "write"), 0);
    }));
}

test("a follower collects too; a region whose data is being replaced is left alone", () =>
  withStore(async (store) => {
    await write(store.engine, puts(100, [10n, 20n]));
    const middle = keyFromRaw(utf8("k00050"));
    store.regions.add(1, EMPTY_BYTES, middle).isLeader = false;
    const replaced = store.regions.add(2, middle, EMPTY_BYTES);
    replaced.dataReady = false;
    await store.worker.collect(20n);
    assert.is(countOf(store.engine, "write"), 150);
    assert.equal(store.metrics.regions, { collected: 1, skipped: 1 });
    replaced.dataReady = true;
    await store.worker.collect(21n);
    assert.is(countOf(store.engine, "write"), 100);
  }));

test("a region that appears during the pass, as splits make them, is collected as well", () =>
  withStore(async (store) => {
    await write(store.engine, puts(600, [10n, 20n]));
    const left = store.regions.add(1, EMPTY_BYTES, EMPTY_BYTES);
    const pass = store.worker.collect(20n);
    const middle = keyFromRaw(utf8("k00300"));
    left.region = { ...left.region, endKey: middle };
    store.regions.add(2, middle, EMPTY_BYTES);
    await pass;
    assert.is(countOf(store.engine, "write"), 600);
  }));

test("only a safe point that has moved starts a pass; an unreachable PD starts none", () =>
  withStore(async (store) => {
    await write(store.engine, puts(10, [10n, 20n]));
    store.regions.add(1, EMPTY_BYTES, EMPTY_BYTES);
    store.reply = { ok: false, error: { kind: "unavailable", message: "no leader" } };
    await store.worker.poll();
    store.reply = ok(0n);
    await store.worker.poll();
    assert.equal([store.metrics.slices, countOf(store.engine, "write")], [0, 20]);
    store.reply = ok(20n);
    await store.worker.poll();
    assert.equal([store.metrics.slices, countOf(store.engine, "write")], [1, 10]);
    store.reply = ok(15n);
    await store.worker.poll();
    store.reply = ok(20n);
    await store.worker.poll();
    assert.is(store.metrics.slices, 1);
  }));

test("a safe point ahead of PD's clock is reported once, and taken when the clock is there", () =>
  withStore(async (store) => {
    const { engine, logs, metrics, regions, worker } = store;
    await write(engine, puts(10, [10n, 20n]));
    regions.add(1, EMPTY_BYTES, EMPTY_BYTES);
    store.reply = ok(1000n);
    store.newestTs = 999n;
    await worker.poll();
    await worker.poll();
    assert.equal([regions.gcSafePoint.value, metrics.slices], [0n, 0]);
    assert.is(logs.lines.filter(({ level }) => level === "error").length, 1);
    store.newestTs = 1000n;
    await worker.poll();
    assert.equal([regions.gcSafePoint.value, metrics.slices], [1000n, 1]);
  }));

test("a damaged region is reported and left; the others are collected, the pass comes again", () =>
  withStore(async (store) => {
    await write(store.engine, puts(100, [10n, 20n]));
    const middle = keyFromRaw(utf8("k00050"));
    const bad = { cf: "write", key: keyAppendTs(keyFromRaw(utf8("k00060")), 20n) } as const;
    await write(store.engine, [{ ...bad, value: utf8("?") }]);
    store.regions.add(1, middle, EMPTY_BYTES);
    store.regions.add(2, EMPTY_BYTES, middle);
    store.reply = ok(20n);
    await store.worker.poll();
    assert.is(store.worker.safePoint, 0n);
    assert.equal([store.metrics.failures, store.metrics.regions.collected], [1, 1]);
    const lines = store.logs.lines.filter(({ level }) => level === "error");
    assert.match(lines[0]?.message ?? "", /gc of a region failed/);
  }));

test("entries without versions, as raw data in the default CF, stay as they are", () =>
  withStore(async (store) => {
    const raw = { cf: "default", key: utf8("rkey"), value: utf8("v") } as const;
    await write(store.engine, [...puts(10, [10n, 20n]), raw]);
    store.regions.add(1, EMPTY_BYTES, EMPTY_BYTES);
    await store.worker.collect(30n);
    assert.equal([countOf(store.engine, "default"), countOf(store.engine, "write")], [1, 10]);
  }));

test("stop ends a pass that is under way, which then does not count", () =>
  withStore(async (store) => {
    await write(store.engine, puts(2000, [10n, 20n]));
    store.regions.add(1, EMPTY_BYTES, EMPTY_BYTES);
    const pass = store.worker.collect(20n);
    await store.worker.stop();
    await pass;
    assert.is(store.worker.safePoint, 0n);
    assert.ok(store.metrics.slices < 8, `${store.metrics.slices}`);
  }));

test("a pass ends although each process makes only a few steps of it", () =>
  withStore(async (store) => {
    await write(store.engine, puts(5000, [10n, 20n, 30n]));
    const middle = keyFromRaw(utf8("k04000"));
    store.regions.add(2, EMPTY_BYTES, middle);
    store.regions.add(1, middle, EMPTY_BYTES);
    const { view } = store;
    for (let runs = 0; store.newWorker().safePoint < 30n; runs++) {
      assert.ok(runs < 100, "each process gets further");
      const worker = store.newWorker();
      let steps = 0;
      store.view = (peer) => {
        if (++steps === 3) void worker.stop();
        return view(peer);
      };
      store.reply = ok(runs === 0 ? 20n : 30n);
      await worker.runDue();
      await worker.stop();
    }
    const versions = dumpEngine(store.engine).filter((line) => line.startsWith("write "));
    assert.is(versions.length, 5000, "the keys that had the earlier safe point are collected again");
  }));

test.run();
