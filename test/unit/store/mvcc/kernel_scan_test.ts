/**
 * Scans and point reads by kernel against the walks, over random histories in a memory engine: the
 * same pairs and errors, whatever the slices, the room in the arena and the kernel's implementation.
 */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { concatBytes, EMPTY_BYTES, toHex } from "../../../../src/base/index.js";
import { type Kernels, loadKernels } from "../../../../src/base/kernel/index.js";
import { type Engine, MemoryDisk, openMemoryEngine } from "../../../../src/engine/index.js";
import {
  dataKey,
  encodeLock,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  newLock,
  newWrite,
  WRITE_TYPE,
} from "../../../../src/format/codec/index.js";
import {
  KernelPoints,
  LockProbe,
  MvccReader,
  type OpenVersionScan,
  openKernelScan,
  openVersionScan,
  PointGetter,
  type PrefetchedKeys,
  prefetchKeys,
  type ReadPoint,
  type RowsEncoder,
  Scanner,
  type ScannerOptions,
  Statistics,
  type VersionScan,
} from "../../../../src/store/mvcc/index.js";
import type { ReadDelegate } from "../../../../src/store/raftstore/index.js";
import { encodePairs } from "../../../../src/store/server/pairs_wire.js";
import { EncodedRows } from "../../../../src/store/storage/index.js";
import { BoundedSnapshot } from "../../../../src/store/storage/region/kv_engine.js";
import { TxnSnapshot } from "../../../../src/store/storage/txn/snapshot.js";
import { forAll } from "../../../diff/support.js";
import { TWINS } from "../../../diff/twins/index.js";
import { CachedEngine } from "../../../support/engine/cached_engine.js";
import {
  historyArbitrary,
  type KeyHistory,
  type PlainReader,
  readerArbitrary,
  TS_MAX,
} from "../../../support/txn/mvcc_history.js";

/** Ample room and little of it, wasm and twin; poison shows reads of a turn that is over. */
const KERNELS: readonly Kernels[] = [
  loadKernels({ memoryBytes: 4 << 20, poison: true }),
  loadKernels({ memoryBytes: 1 << 20, poison: true, backend: TWINS }),
];

const WHOLE_REGION = { region: { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES } };

/** A memory engine with data as a store has them. With `pageBytes` it stands behind a range cache. */
class Data {
  readonly engine: Engine;
  private readonly disk = new MemoryDisk();
  private readonly memory = openMemoryEngine((error) => {
    throw error;
  }, this.disk);

  constructor(history: readonly KeyHistory[], pageBytes?: number) {
    const { memory } = this;
    this.store(history);
    this.engine =
      pageBytes === undefined
        ? memory
        : new CachedEngine(memory, { capacityBytes: 1 << 20, pageBytes, missesPerLoad: 1 });
  }

  /** Lets snapshots show a history. The cache is not told. */
  store(history: readonly KeyHistory[]): void {
    this.disk.apply(this.memory, this.batchOf(history).bytes());
  }

  /** Starts the write of a history, which goes no further before the next turn. */
  startWrite(history: readonly KeyHistory[]): void {
    void this.engine.write(this.batchOf(history), { sync: false });
  }

  private batchOf(history: readonly KeyHistory[]) {
    const batch = this.memory.newWriteBatch();
    for (const { key, versions, lock } of history) {
      if (lock !== undefined) batch.put("lock", dataKey(key), encodeLock(lock));
      for (const { commitTs, write } of versions) {
        batch.put("write", dataKey(keyAppendTs(key, commitTs)), encodeWrite(write));
        // Some long values are missing.
        if (write.shortValue !== undefined || write.startTs % 7n === 0n) continue;
        const value = new Uint8Array(Number(write.startTs % 300n)).fill(7);
        batch.put("default", dataKey(keyAppendTs(key, write.startTs)), value);
      }
    }
    return batch;
  }

  /** Scans to the end in slices; returns everything that a client would see. */
  scan(open: OpenVersionScan, point: ReadPoint, options: ScannerOptions, slice: number, encoder?: RowsEncoder) {
    const snapshot = new BoundedSnapshot(WHOLE_REGION as ReadDelegate, this.engine.snapshot(), 0n);
    const statistics = new Statistics();
    const scanner = new Scanner(new TxnSnapshot(snapshot), statistics, point, options, open, encoder);
    let steps = 0;
    while (!scanner.done) {
      scanner.step(slice);
      assert.ok(++steps < 5000, "the scan comes to an end");
    }
    scanner.close();
    snapshot.close();
    const { snapshotsOpen, iteratorsOpen } = this.engine.stats();
    assert.equal([snapshotsOpen, iteratorsOpen], [0, 0]);
    return { pairs: scanner.pairs, error: scanner.error, statistics };
  }
}

/** Reads with `use` over a snapshot that is closed after it. */
function withView<T>(data: Data, use: (view: TxnSnapshot) => T): T {
  const snapshot = new BoundedSnapshot(WHOLE_REGION as ReadDelegate, data.engine.snapshot(), 0n);
  try {
    return use(new TxnSnapshot(snapshot));
  } finally {
    snapshot.close();
  }
}

function pointOf(reader: PlainReader): ReadPoint {
  return {
    ts: reader.readTs,
    isolation: reader.isolation,
    bypassLocks: reader.bypass,
    accessLocks: reader.access,
    isReplicaRead: reader.replicaRead,
  };
}

const optionsArbitrary = fc.record({
  reverse: fc.boolean(),
  limit: fc.constantFrom(1, 2, 5, 1000),
  slice: fc.constantFrom(1, 3, 10, 1000),
  bounds: fc.tuple(fc.nat(9), fc.nat(9)),
});

/** Which of several newer versions an rcCheckTs scan against key order names is open. */
function comparable(seen: ReturnType<Data["scan"]>, reverse: boolean) {
  const { pairs, error } = seen;
  if (!reverse || error?.kind !== "writeConflict") return { pairs, error };
  return { pairs, error: { kind: error.kind, key: error.key } };
}

test("the kernel's scan is the walk", async () => {
  const arbitrary = fc.tuple(historyArbitrary(40), readerArbitrary, optionsArbitrary);
  let pairs = 0;
  /** Scans whose rows were encoded in linear memory in part, and in part as pairs. */
  let mixed = 0;
  await forAll(
    arbitrary,
    ([history, reader, { reverse, limit, slice, bounds }]) => {
      const data = new Data(history);
      const edge = (i: number): Uint8Array => history[i]?.key ?? EMPTY_BYTES;
      const [low, high] = [Math.min(...bounds), Math.max(...bounds)];
      const range = { lower: edge(low), upper: high >= 8 ? EMPTY_BYTES : edge(high), reverse };
      const options = { ...range, limit, keyOnly: reader.keyOnly, sampleStep: 0 };
      const want = data.scan(openVersionScan, pointOf(reader), options, slice);
      pairs += want.pairs.length;
      for (const kernels of KERNELS) {
        const open = openKernelScan(kernels, openVersionScan);
        const got = data.scan(open, pointOf(reader), options, slice);
        assert.equal(comparable(got, reverse), comparable(want, reverse));
        // A scan that fails has counted the rows of its last step, and steps differ.
        const sizeOf = ({ error, statistics }: typeof want) => error?.kind ?? statistics.processedSize;
        assert.is(sizeOf(got), sizeOf(want));
        const first = new EncodedRows();
        const rest = data.scan(open, pointOf(reader), options, slice, first);
        assert.equal(rest.error, got.error);
        assert.is(sizeOf(rest), sizeOf(want));
        const response = concatBytes(...first.parts, encodePairs(rest.pairs, false));
        assert.is(toHex(response), toHex(encodePairs(want.pairs, false)));
        if (first.parts.length > 0 && rest.pairs.length > 0) mixed++;
      }
    },
    400,
  );
  assert.ok(mixed > 0, `${mixed} scans went both ways`);
  assert.ok(pairs > 150, `${pairs} pairs`);
});

test("behind the range cache a scan finds the same, and takes fewer old versions", async () => {
  const pageSizes = fc.constantFrom(64, 256, 32_768);
  const arbitrary = fc.tuple(historyArbitrary(40), readerArbitrary, optionsArbitrary, pageSizes);
  const open = openKernelScan(KERNELS[0] as Kernels, openVersionScan);
  let shorter = 0;
  await forAll(
    arbitrary,
    ([history, reader, { reverse, limit, slice }, pageBytes]) => {
      const [plain, cached] = [new Data(history), new Data(history, pageBytes)];
      const range = { lower: EMPTY_BYTES, upper: EMPTY_BYTES, reverse };
      const options = { ...range, limit, keyOnly: reader.keyOnly, sampleStep: 0 };
      const want = plain.scan(openVersionScan, pointOf(reader), options, slice);
      const uncached = plain.scan(open, pointOf(reader), options, slice);
      // The first scan loads the pages, and the second finds them.
      for (let round = 0; round < 2; round++) {
        const got = cached.scan(open, pointOf(reader), options, slice);
        assert.equal(comparable(got, reverse), comparable(want, reverse));
        if (got.statistics.write.next < uncached.statistics.write.next) shorter++;
      }
    },
    500,
  );
  assert.ok(shorter > 50, `${shorter} scans took fewer entries`);
});

test("behind the range cache a scan finds the same while versions are being written", async () => {
  const readers = fc.tuple(readerArbitrary, optionsArbitrary);
  const arbitrary = fc.tuple(historyArbitrary(12), readers, fc.bigInt(1n, 24n), fc.boolean());
  let scan: VersionScan | undefined;
  const open: OpenVersionScan = (...given) => {
    scan = openKernelScan(KERNELS[0] as Kernels, openVersionScan)(...given);
    return scan;
  };
  let shorter = 0;
  await forAll(
    arbitrary,
    ([history, [reader, { reverse, limit, slice }], writtenFrom, isShown]) => {
      const part = (isWritten: boolean) =>
        history.map(({ versions, ...rest }) => ({
          ...rest,
          lock: undefined,
          versions: versions.filter(({ commitTs }) => commitTs >= writtenFrom === isWritten),
        }));
      const range = { lower: EMPTY_BYTES, upper: EMPTY_BYTES, reverse };
      const options = { ...range, limit, keyOnly: reader.keyOnly, sampleStep: 0 };
      const read = (data: Data) => data.scan(open, pointOf(reader), options, slice);
      const [plain, cached] = [new Data(part(false)), new Data(part(false), 256)];
      read(cached);
      cached.startWrite(part(true));
      // A snapshot may or may not show the running write.
      if (isShown) for (const data of [plain, cached]) data.store(part(true));
      const want = read(plain);
      const sawNewest = scan?.sawNewest;
      const got = read(cached);
      assert.equal(comparable(got, reverse), comparable(want, reverse));
      // Old versions that a page lacks do not change what a later reader sees.
      const hasNewer = (isShown ? history : part(false)).some(({ versions }) =>
        versions.some(({ commitTs }) => commitTs > pointOf(reader).ts),
      );
      if (got.error === undefined && limit === 1000 && hasNewer) {
        assert.ok(sawNewest || !scan?.sawNewest, "a version that was passed over counts as seen");
      }
      if (reverse && got.statistics.write.prev < want.statistics.write.prev) shorter++;
    },
    1500,
  );
  assert.ok(shorter > 10, `${shorter} scans passed over newer versions`);
});

test("a new scan that goes on after each step finds the same, and reads no row twice", async () => {
  const arbitrary = fc.tuple(historyArbitrary(40), readerArbitrary, optionsArbitrary, fc.nat(3));
  const openers = [openVersionScan, ...KERNELS.map((it) => openKernelScan(it, openVersionScan))];
  let handOvers = 0;
  await forAll(
    arbitrary,
    ([history, reader, { reverse, limit, slice }, sampleStep]) => {
      const [data, point] = [new Data(history), pointOf(reader)];
      const range = { lower: EMPTY_BYTES, upper: EMPTY_BYTES, reverse };
      const whole = { ...range, limit, keyOnly: reader.keyOnly, sampleStep };
      for (const open of openers) {
        const want = data.scan(open, point, whole, slice);
        const got: typeof want = { pairs: [], error: undefined, statistics: new Statistics() };
        withView(data, (view) => {
          let options: ScannerOptions | undefined = whole;
          for (let steps = 0; options !== undefined; steps++, handOvers++) {
            assert.ok(steps < 5000, "the scan comes to an end");
            const scanner: Scanner = new Scanner(view, got.statistics, point, options, open);
            // A first step may end among the versions of one key, and has decided nothing then.
            const before = JSON.stringify(options.lower) + JSON.stringify(options.upper);
            do {
              scanner.step(slice);
              options = scanner.done ? undefined : scanner.remaining();
            } while (JSON.stringify(options?.lower) + JSON.stringify(options?.upper) === before);
            got.pairs.push(...scanner.pairs);
            got.error = scanner.error;
            scanner.close();
          }
        });
        assert.equal(comparable(got, reverse), comparable(want, reverse));
        if (want.error !== undefined || (sampleStep > 1 && limit < 1000)) continue;
        assert.is(got.statistics.write.processedKeys, want.statistics.write.processedKeys);
      }
    },
    200,
  );
  assert.ok(handOvers > 900, `${handOvers} scans`);
});

test("point reads by kernel, each at its own timestamp, are the getter's", async () => {
  const itemsArbitrary = fc.array(fc.tuple(fc.nat(9), fc.bigInt({ min: 0n, max: 30n })), {
    maxLength: 40,
  });
  let found = 0;
  await forAll(
    fc.tuple(historyArbitrary(12), readerArbitrary, itemsArbitrary),
    ([history, reader, picks]) => {
      const isolation = reader.isolation === "rcCheckTs" ? "si" : reader.isolation;
      const { bypass: bypassLocks, access: accessLocks, replicaRead: isReplicaRead } = reader;
      const data = new Data(history);
      const items = picks.map(([i, low]) => ({
        key: history[i]?.key ?? keyFromRaw(Uint8Array.of(i)),
        ts: low === 30n ? TS_MAX : low,
      }));
      const want = items.map(({ key, ts }) =>
        withView(data, (view) => {
          const point = { ts, isolation, bypassLocks, accessLocks, isReplicaRead };
          const getter = new PointGetter(view, new Statistics(), point);
          const pair = getter.get(key);
          getter.close();
          return pair;
        }),
      );
      found += want.filter((pair) => pair !== undefined && "value" in pair).length;
      for (const kernels of KERNELS) {
        const got = withView(data, (view) => {
          const source = { snapshot: view, statistics: new Statistics() };
          const how = { isolation, bypassLocks, accessLocks, isReplicaRead };
          const points = new KernelPoints(kernels, source, how);
          const pairs = points.read(items);
          points.close();
          return pairs;
        });
        assert.equal(got, want);
      }
    },
    350,
  );
  assert.ok(found > 100, `${found} values`);
});

test("point reads with more values than a turn has room for", () => {
  const history = historyOf(700, (i) => 1 + (i % 3), 0x50).map((ofKey, i): KeyHistory => {
    const secondaries = Array.from({ length: 100 }, (_, s) => userKey(s));
    const fields = { type: 0x4c, primary: ofKey.userKey, startTs: 5n, ttl: 1n } as const;
    const lock = newLock({ ...fields, useAsyncCommit: true, secondaries });
    return i % 2 === 0 ? { ...ofKey, lock } : ofKey;
  });
  const data = new Data(history);
  const items = history.map(({ key }) => ({ key, ts: 1000n }));
  const kernels = KERNELS[1] as Kernels;
  const pairs = withView(data, (view) => {
    const source = { snapshot: view, statistics: new Statistics() };
    const points = new KernelPoints(kernels, source, { ...plainPoint, isolation: "si" });
    const read = points.read(items);
    points.close();
    return read;
  });
  pairs.forEach((pair, i) => {
    assert.equal(pair && "value" in pair && [...pair.value], [i & 255, 0]);
  });
});

/** What a reader finds first of each key; "none" where it finds nothing. */
function firstOf(view: TxnSnapshot, keys: readonly Uint8Array[]) {
  const reader = new MvccReader(view, new Statistics());
  const found = keys.map((key) => {
    return {
      lock: reader.loadLock(key) ?? "none",
      newest: reader.seekWrite(key, TS_MAX) ?? "none",
    };
  });
  reader.close();
  return found;
}

test("first reads of many keys: what a reader finds by itself, and all of them where there is room", async () => {
  await forAll(
    fc.tuple(historyArbitrary(20), fc.array(fc.nat({ max: 9 }), { maxLength: 30 }), fc.boolean()),
    ([history, picks, withNewest]) => {
      const data = new Data(history);
      const keys = picks.map((i) => (history[i]?.key ?? keyFromRaw(Uint8Array.of(i))).slice());
      const want = withView(data, (view) => firstOf(view, keys));
      for (const kernels of KERNELS) {
        withView(data, (view) => {
          const first = prefetchKeys(kernels, view, keys, withNewest, new LockProbe());
          for (const key of keys) {
            const read = first?.of(key);
            assert.ok(read !== undefined, "there is room for all");
            assert.is(read?.newest === "unread", !withNewest);
          }
          assert.is(first?.of(Uint8Array.of(1)), undefined, "a key that was not asked for");
          view.prefetched = first as PrefetchedKeys;
          assert.equal(firstOf(view, keys), want);
        });
      }
    },
    150,
  );
});

test("first reads that do not fit are left to the reader", () => {
  const history = historyOf(900, (i) => i % 4, 0x50).map((ofKey, i): KeyHistory => {
    const secondaries = Array.from({ length: 600 }, (_, s) => userKey(s));
    const fields = { type: 0x50, primary: ofKey.userKey, startTs: 5n, ttl: 1n } as const;
    const lock = newLock({ ...fields, useAsyncCommit: true, secondaries });
    return i % 3 === 0 ? { ...ofKey, lock } : ofKey;
  });
  const data = new Data(history);
  const keys = history.map(({ key }) => key);
  const want = withView(data, (view) => firstOf(view, keys));
  withView(data, (view) => {
    const first = prefetchKeys(KERNELS[1] as Kernels, view, keys, true, new LockProbe()) as PrefetchedKeys;
    const read = keys.filter((key) => first.of(key) !== undefined).length;
    assert.ok(read > 100 && read < keys.length, `${read} keys`);
    view.prefetched = first;
    assert.equal(firstOf(view, keys), want);
  });
});

test("first reads are left out while the arena is somebody else's", () => {
  const data = new Data(historyOf(2, () => 1, 0x50));
  const kernels = KERNELS[0] as Kernels;
  kernels.arena.enter();
  const first = withView(data, (view) => prefetchKeys(kernels, view, [keyFromRaw(userKey(0))], true, new LockProbe()));
  kernels.arena.leave();
  assert.is(first, undefined);
});

const plainPoint: ReadPoint = {
  ts: 1n << 40n,
  isolation: "si",
  bypassLocks: [],
  accessLocks: [],
  isReplicaRead: false,
};

function userKey(i: number): Uint8Array {
  return new TextEncoder().encode(`key${String(i).padStart(6, "0")}`);
}

function historyOf(keys: number, versions: (i: number) => number, type: 0x50 | 0x4c): KeyHistory[] {
  return Array.from({ length: keys }, (_, i) => ({
    userKey: userKey(i),
    key: keyFromRaw(userKey(i)),
    versions: Array.from({ length: versions(i) }, (__, v) => {
      const commitTs = BigInt(2 * (versions(i) - v) + 1);
      const last = v === versions(i) - 1;
      const shortValue = Uint8Array.of(i & 255, v & 255);
      return { commitTs, write: newWrite({ type: last ? 0x50 : type, startTs: 9n, shortValue }) };
    }),
    lock: undefined,
  }));
}

/** Entries of the write CF that a scan moved over, and its pairs. */
function cost(history: readonly KeyHistory[], point: ReadPoint, reverse: boolean) {
  const data = new Data(history);
  const options = { lower: EMPTY_BYTES, upper: EMPTY_BYTES, reverse, limit: 100_000 };
  const all = { ...options, keyOnly: false, sampleStep: 0 };
  const want = data.scan(openVersionScan, point, all, 256);
  const open = openKernelScan(KERNELS[0] as Kernels, openVersionScan);
  const got = data.scan(open, point, all, 256);
  assert.equal(got.pairs, want.pairs);
  const { next, prev } = got.statistics.write;
  return { pairs: got.pairs.length, moves: next + prev };
}

test("keys with thousands of versions are leapt over, in both directions", () => {
  const history = historyOf(5, (i) => (i % 2 === 0 ? 5000 : 1), 0x50);
  for (const reverse of [false, true]) {
    for (const ts of [1n << 40n, 2000n]) {
      const { pairs, moves } = cost(history, { ...plainPoint, ts }, reverse);
      assert.is(pairs, 5);
      assert.ok(moves < 4500, `${moves} of 15,002 entries at ${ts}, reverse ${reverse}`);
    }
  }
});

test("long rows of locks above the data are walked through", () => {
  const history = historyOf(3, () => 3000, 0x4c);
  for (const reverse of [false, true]) assert.is(cost(history, plainPoint, reverse).pairs, 3);
});

test("an entry larger than a block sends the rest of the range to the walks", () => {
  const history = historyOf(40, () => 3, 0x50).map((ofKey, i): KeyHistory => {
    if (i !== 20) return ofKey;
    const secondaries = Array.from({ length: 10_000 }, (_, s) => userKey(s));
    const fields = { type: 0x4c, primary: ofKey.userKey, startTs: 5n, ttl: 1n } as const;
    return { ...ofKey, lock: newLock({ ...fields, useAsyncCommit: true, secondaries }) };
  });
  const data = new Data(history);
  for (const reverse of [false, true]) {
    for (const limit of [15, 1000]) {
      const range = { lower: EMPTY_BYTES, upper: EMPTY_BYTES, reverse };
      const options = { ...range, limit, keyOnly: false, sampleStep: 0 };
      const want = data.scan(openVersionScan, plainPoint, options, 7);
      const got = data.scan(openKernelScan(KERNELS[1] as Kernels, openVersionScan), plainPoint, options, 7);
      assert.equal(got.pairs, want.pairs);
    }
  }
});

test("a damaged record is the codec's error", async () => {
  const history = historyOf(3, () => 2, 0x50);
  const data = new Data(history);
  const batch = data.engine.newWriteBatch();
  const { key } = history[1] as KeyHistory;
  batch.put("write", dataKey(keyAppendTs(key, 99n)), Uint8Array.of(0x58));
  await data.engine.write(batch, { sync: false });
  const options = { lower: EMPTY_BYTES, upper: EMPTY_BYTES, reverse: false, limit: 10 };
  const all = { ...options, keyOnly: false, sampleStep: 0 };
  const open = openKernelScan(KERNELS[0] as Kernels, openVersionScan);
  const snapshot = new BoundedSnapshot(WHOLE_REGION as ReadDelegate, data.engine.snapshot(), 0n);
  const point = { ...plainPoint, ts: TS_MAX };
  const scanner = new Scanner(new TxnSnapshot(snapshot), new Statistics(), point, all, open);
  assert.throws(() => scanner.step(100), /unknown type/);
  scanner.close();
  snapshot.close();
});

/** Scans 2,000 keys, of which every `step`-th is alive, and returns the work on the write CF. */
async function workAmongDeleted(step: number, versions: number, reverse: boolean) {
  const engine = openMemoryEngine(() => {});
  const batch = engine.newWriteBatch();
  for (let n = 0; n < 2000; n++)
    for (let ts = 1; ts <= versions; ts++) {
      const isPut = ts < versions || n % step === 0;
      const fields = isPut ? { type: WRITE_TYPE.put, shortValue: Uint8Array.of(1) } : { type: WRITE_TYPE.delete };
      const key = keyAppendTs(keyFromRaw(Uint8Array.of(n >> 8, n & 0xff)), BigInt(2 * ts));
      batch.put("write", dataKey(key), encodeWrite(newWrite({ startTs: BigInt(2 * ts - 1), ...fields })));
    }
  await engine.write(batch, { sync: false });
  const region = new BoundedSnapshot(WHOLE_REGION as ReadDelegate, engine.snapshot(), 0n);
  const statistics = new Statistics();
  const point = { ts: 1000n, isolation: "si", bypassLocks: [], accessLocks: [], isReplicaRead: false } as const;
  const options = { lower: EMPTY_BYTES, upper: EMPTY_BYTES, limit: 2000, reverse, keyOnly: false, sampleStep: 0 };
  const byKernel = openKernelScan(KERNELS[0] as Kernels, openVersionScan);
  const scanner = new Scanner(new TxnSnapshot(region), statistics, point, options, byKernel);
  while (!scanner.done) scanner.step(256);
  assert.is(scanner.pairs.length, 2000 / step);
  scanner.close();
  region.close();
  const { next, prev, seek, seekForPrev } = statistics.write;
  return { entries: next + prev, seeks: seek + seekForPrev };
}

for (const reverse of [false, true])
  test(`a ${reverse ? "reverse" : "forward"} scan seeks past long deleted keys, but not short ones`, async () => {
    const short = await workAmongDeleted(50, 2, reverse);
    assert.ok(short.seeks < 50, `${short.seeks} seeks`);
    const long = await workAmongDeleted(2, 40, reverse);
    assert.ok(long.entries < 20_000, `${long.entries} entries`);
  });

test.run();
