/**
 * The space of deleted data comes back, and the Region reports its new size: one store on disk, for
 * each way of deleting.
 * @variants ENGINE=rocksdb,librocksdb
 * @timeout 600
 * @full
 */
import { randomBytes } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, MIB, utf8 } from "../../../../src/base/index.js";
import { librocksdbPresent, openEngine } from "../../../../src/engine/index.js";
import { composeTs, dataKey, keyFromRaw } from "../../../../src/format/codec/index.js";
import { REPLICATION_DEFAULTS } from "../../../../src/store/raftstore/index.js";
import { API_VERSION, type StorageOptions } from "../../../../src/store/storage/index.js";
import { eventually } from "../../../support/eventually.js";
import { FakePd } from "../../../support/pd/fake_pd.js";
import { requires } from "../../../support/requires.js";
import { type Fixture, startFixture } from "../../../support/store/fixture.js";
import { storedBytes } from "../../../support/store/stored_bytes.js";
import { JumpingClock } from "../../../support/time/clocks.js";
import { tmpDir } from "../../../support/tmp.js";

const binding = process.env.ENGINE === "librocksdb" ? "librocksdb" : "rocksdb";
const present = binding === "rocksdb" || requires("librocksdb", librocksdbPresent);
const COUNT = 400;
const VALUE_BYTES = 32 * 1024;
/** What may stay: a compaction that frees less than a MiB is not worth it. */
const REST_BYTES = 2 * MIB;
const replication = {
  ...REPLICATION_DEFAULTS,
  raftBaseTickIntervalMs: 20,
  raftStoreMaxLeaderLeaseMs: 180,
  raftLogGcTickIntervalMs: 20,
  splitRegionCheckTickIntervalMs: 40,
};

/** A key of the default keyspace, which the other API versions take as it is. */
const keyOf = (i: number): Uint8Array => utf8(`r\0\0\0k${String(i).padStart(6, "0")}`);
const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

class Store {
  readonly path = tmpDir("space");
  readonly pd = new FakePd();
  readonly clock = new JumpingClock();
  fixture!: Fixture;

  constructor(private readonly storage: Partial<StorageOptions>) {}

  async start(compactCheckIntervalMs = 50, writeBufferBytes = 4 * MIB): Promise<void> {
    const { clock, path, pd } = this;
    const options = { path, binding, blockCacheBytes: MIB, writeBufferBytes } as const;
    const engine = await openEngine({ ...options, onFatal: assert.unreachable });
    const storage = { compactCheckIntervalMs, ...this.storage };
    this.fixture = await startFixture({ engine, pd, clock, storage, raftstore: { replication } });
  }

  async stop(): Promise<void> {
    await this.fixture.store.stop();
    await this.fixture.engine.close();
  }

  async put(ids: readonly number[], valueBytes = VALUE_BYTES, ttl = 0n): Promise<void> {
    const { ctx, store } = this.fixture;
    const step = Math.ceil(MIB / 4 / valueBytes);
    for (let at = 0; at < ids.length; at += step) {
      const part = ids.slice(at, at + step);
      const pairs = part.map((i) => ({ key: keyOf(i), value: randomBytes(valueBytes), ttl }));
      assert.ok((await store.storage.raw.batchPut(ctx, "", pairs)).ok);
    }
  }

  async delete(ids: readonly number[]): Promise<void> {
    const { ctx, store } = this.fixture;
    assert.ok((await store.storage.raw.batchDelete(ctx, "", ids.map(keyOf))).ok);
  }

  async deleteAll(): Promise<void> {
    const { ctx, store } = this.fixture;
    assert.ok((await store.storage.raw.deleteRange(ctx, "", keyOf(0), keyOf(999_999))).ok);
  }

  async keysLeft(): Promise<number> {
    const { ctx, store } = this.fixture;
    const range = { startKey: keyOf(0), endKey: keyOf(999_999) };
    const options = { limit: 100_000, keyOnly: true, reverse: false, ...range };
    const reply = await store.storage.raw.scan(ctx, "", options);
    return reply.ok ? reply.value.length : -1;
  }

  async shrinksTo(bytes: number): Promise<void> {
    const { engine } = this.fixture;
    await eventually(`table files of ${bytes} bytes`, () => engine.stats().sizeBytes <= bytes);
  }

  /** Waits for a heartbeat; periodic ones are a minute apart, and sleeping Regions skip them. */
  async reports(keys: number, bytesMax: number): Promise<void> {
    await eventually(`a report of ${keys} keys`, () => {
      const last = this.pd.regionHeartbeats.at(-1);
      return last?.approximateKeys === keys && last.approximateSize <= bytesMax;
    });
  }
}

function storeTest(title: string, storage: Partial<StorageOptions>, work: (store: Store) => Promise<void>): void {
  if (!present) return;
  test(`${binding}: ${title}`, async () => {
    const store = new Store(storage);
    await store.start();
    try {
      await work(store);
    } finally {
      await store.stop();
    }
  });
}

/** Writes all keys, and moves them to the last level, where nothing else would touch them. */
async function settled(store: Store, ttl = 0n): Promise<void> {
  await store.put(numbers(COUNT), VALUE_BYTES, ttl);
  await store.fixture.engine.compact();
  assert.ok(store.fixture.engine.stats().sizeBytes >= COUNT * VALUE_BYTES);
}

storeTest("the Raft log, and then a deleted range", {}, async (store) => {
  await settled(store);
  // The log had doubled the size. A file stays while its samples show less than a fifth as dead.
  await store.shrinksTo(COUNT * VALUE_BYTES * 1.4);
  await store.deleteAll();
  await store.shrinksTo(REST_BYTES);
  await store.reports(0, 0);
});

storeTest("every second key; the others stay", {}, async (store) => {
  await settled(store);
  await store.delete(numbers(COUNT).filter((i) => i % 2 === 0));
  await store.shrinksTo(COUNT * VALUE_BYTES * 0.7);
  await store.reports(COUNT / 2, COUNT * VALUE_BYTES * 0.51);
  assert.is(await store.keysLeft(), COUNT / 2);
});

storeTest("a few large values among many small ones", {}, async (store) => {
  const large = numbers(40).map((i) => i * 250);
  await store.put(numbers(10_000), 32);
  await store.put(large, MIB / 4);
  await store.fixture.engine.compact();
  await store.delete(large);
  await store.shrinksTo(REST_BYTES);
  await store.reports(10_000 - large.length, MIB);
});

storeTest("deleted before a restart", {}, async (store) => {
  await store.stop();
  await store.start(0);
  await settled(store);
  await store.deleteAll();
  await store.stop();
  assert.ok(storedBytes(store.path) >= COUNT * VALUE_BYTES, "an interval of 0 frees nothing");
  await store.start();
  await store.shrinksTo(REST_BYTES);
  await store.reports(0, 0);
});

storeTest("data that never left the write-ahead log", {}, async (store) => {
  await store.stop();
  await store.start(50, 128 * MIB);
  await store.put(numbers(COUNT));
  await store.deleteAll();
  await eventually("a small directory", () => storedBytes(store.path) <= 8 * MIB);
});

storeTest("UnsafeDestroyRange, in a Region that sleeps", {}, async (store) => {
  const { engine, store: running } = store.fixture;
  const batch = engine.newWriteBatch();
  for (const i of numbers(10_000)) {
    batch.put(i % 2 === 0 ? "write" : "default", dataKey(keyFromRaw(keyOf(i))), randomBytes(1000));
  }
  await engine.write(batch, { sync: false });
  await store.put([0]);
  await engine.compact();
  await eventually("the Region sleeps", () =>
    JSON.stringify(running.regionMeta(store.fixture.ctx.regionId)).includes('"Idle"'),
  );
  const { batches } = engine.stats();
  assert.ok((await running.storage.unsafeDestroyRange(utf8("a"), utf8("z"))).ok);
  if (binding === "rocksdb") assert.ok(engine.stats().batches - batches > 4, "it goes in slices");
  await store.shrinksTo(REST_BYTES);
  await store.reports(0, 0);
});

for (const name of ["V1TTL", "V2"] as const) {
  storeTest(`${name}: expired pairs`, { apiVersion: API_VERSION[name] }, async (store) => {
    await settled(store, 3600n);
    await store.put([COUNT]);
    await store.shrinksTo(COUNT * VALUE_BYTES * 1.4);
    assert.is(await store.keysLeft(), COUNT + 1);
    store.clock.offsetMs = 7_200_000;
    // In API V2 a pair must have expired by PD's time too.
    store.pd.nextTs = composeTs(BigInt(store.clock.nowMs()), 0n);
    await store.shrinksTo(REST_BYTES);
    await store.reports(1, 2 * VALUE_BYTES);
    assert.is(await store.keysLeft(), 1);
  });
}

storeTest("V2: deleted and overwritten versions", { apiVersion: API_VERSION.V2 }, async (store) => {
  await settled(store);
  await store.delete(numbers(COUNT / 2));
  await store.put(numbers(COUNT).slice(COUNT / 2), 10);
  await store.shrinksTo(REST_BYTES);
  await store.reports(COUNT / 2, MIB);
  assert.is(await store.keysLeft(), COUNT / 2);
});

storeTest("a store stops while it compacts, and loses nothing", {}, async (store) => {
  await store.put(numbers(COUNT));
  const span = { first: EMPTY_BYTES, last: Uint8Array.of(0xff) };
  const { compaction } = store.fixture.store.storage;
  const running = compaction.run(span, true, new AbortController().signal).catch(() => {});
  const second = await compaction.run(span, true, new AbortController().signal);
  assert.is(second.ok || second.error.kind, "running");
  await store.stop();
  await running;
  await store.start();
  assert.is(await store.keysLeft(), COUNT);
});

test.run();
