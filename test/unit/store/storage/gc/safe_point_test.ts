/**
 * Below the GC safe point of a store nothing is read and no transaction begins; what ends transactions
 * goes on, and a read that has its snapshot is not disturbed.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, NULL_LOGGER, NULL_METRICS, ok, utf8, utf8Decode } from "../../../../../src/base/index.js";
import { TS_MAX } from "../../../../../src/format/codec/index.js";
import { PointGetter, PointList, type PointSink, Statistics } from "../../../../../src/store/mvcc/index.js";
import { enginePort, GcSafePoint } from "../../../../../src/store/raftstore/index.js";
import { GcMetrics } from "../../../../../src/store/storage/gc/metrics.js";
import { GcWorker } from "../../../../../src/store/storage/gc/worker.js";
import type { TxnReply } from "../../../../../src/store/storage/index.js";
import { BoundedSnapshot } from "../../../../../src/store/storage/region/kv_engine.js";
import { TxnSnapshot } from "../../../../../src/store/storage/txn/snapshot.js";
import type { GroupedCommand } from "../../../../../src/store/storage/txn/types.js";
import type { CheckTxnStatusRequest, PrewriteRequest } from "../../../../../src/store/txn/index.js";
import { dumpEngine } from "../../../../support/store/fixture.js";
import { testScheduler } from "../../../../support/time/scheduler.js";
import {
  commitOf,
  enc,
  lockOf,
  mustFail,
  mustOk,
  newDetails,
  prewriteOf,
  put,
  type TxnSetup,
  turn,
  withTxnRegions,
} from "../../../../support/txn/regions.js";

/** Keys with a value at 20 and another at 40. */
const KEYS = Array.from({ length: 600 }, (_, i) => `a${String(i).padStart(4, "0")}`);

async function write({ ctx, storage }: TxnSetup, startTs: bigint, keys = KEYS): Promise<void> {
  const mutations = keys.map((key) => put(key, `${key}@${startTs}`));
  const locks = prewriteOf(startTs, mutations, { primary: utf8(keys[0] as string) });
  assert.equal(mustOk(await storage.txn.run<"prewrite">(ctx, locks, newDetails())).locks, []);
  const commit = commitOf(keys, startTs, startTs + 10n);
  mustOk(await storage.txn.run<"commit">(ctx, commit, newDetails()));
}

/** Production's worker over the regions of a test. */
function workerOf({ clock, engine, regions }: TxnSetup): GcWorker {
  return new GcWorker(10_000, {
    engine,
    router: regions,
    scheduler: testScheduler(),
    newestTs: () => undefined,
    getGcSafePoint: async () => ok(0n),
    view: (peer) => {
      const region = new BoundedSnapshot(peer, engine.snapshot(), regions.gcSafePoint.value);
      return { snapshot: new TxnSnapshot(region, false), close: () => region.close() };
    },
    clock,
    timers: {
      after: (_ms, callback) => {
        const next = setImmediate(callback);
        return () => clearImmediate(next);
      },
    },
    logger: NULL_LOGGER,
    metrics: new GcMetrics(NULL_METRICS),
  });
}

const range = { startKey: EMPTY_BYTES, endKey: enc("m"), limit: 1000, keyOnly: false };
const forward = { ...range, reverse: false, sampleStep: 0 };
const backward = { ...forward, startKey: enc("m"), endKey: EMPTY_BYTES, reverse: true };

type Read = (setup: TxnSetup, version: bigint) => Promise<TxnReply<unknown>>;
const READS: Readonly<Record<string, Read>> = {
  get: async ({ ctx, storage }, ts) => storage.txn.get(ctx, enc("a0001"), ts, newDetails()),
  "get at rc": async ({ ctx, storage }, ts) =>
    storage.txn.get({ ...ctx, isolation: "rc" }, enc("a0001"), ts, newDetails()),
  "get of a replica": async ({ ctx, storage }, ts) =>
    storage.txn.get({ ...ctx, replicaRead: true }, enc("a0001"), ts, newDetails()),
  "stale get": async ({ ctx, storage }, ts) =>
    storage.txn.get({ ...ctx, staleRead: true }, enc("a0001"), ts, newDetails()),
  "batch get": async ({ ctx, storage }, ts) => storage.txn.batchGet(ctx, KEYS.slice(0, 20).map(enc), ts, newDetails()),
  "batch get in slices": async ({ ctx, storage }, ts) => storage.txn.batchGet(ctx, KEYS.map(enc), ts, newDetails()),
  scan: ({ ctx, storage }, version) => storage.txn.scan(ctx, { ...forward, version }, newDetails()),
  "scan backwards": ({ ctx, storage }, version) => storage.txn.scan(ctx, { ...backward, version }, newDetails()),
  "scan of keys": ({ ctx, storage }, version) =>
    storage.txn.scan(ctx, { ...forward, version, keyOnly: true }, newDetails()),
};

for (const [name, read] of Object.entries(READS)) {
  test(`${name}: an error below the safe point, as ever at it, above it, and at 0`, () =>
    withTxnRegions(async (setup) => {
      const { regions, storage } = setup;
      await write(setup, 10n);
      await write(setup, 30n);
      const readState = { appliedIndex: 0, safeTs: TS_MAX };
      const epoch = { term: 6n, confVer: 1, version: 1 };
      storage.applyLeaderInfos([{ regionId: 2, peerId: 102, ...epoch, readState }]);
      const times = [35n, 36n, 40n, 0n];
      const before = [];
      for (const ts of times) before.push(mustOk(await read(setup, ts)));
      await workerOf(setup).collect(35n);
      assert.is(regions.gcSafePoint.value, 35n);
      for (const startTs of [34n, 20n, 1n]) {
        const expected = { kind: "gcTooEarly", startTs, gcSafePoint: 35n };
        assert.equal(mustFail(await read(setup, startTs)), expected);
      }
      for (const [i, ts] of times.entries()) {
        assert.equal(mustOk(await read(setup, ts)), before[i], `at ${ts}`);
      }
    }));
}

test("gets of a turn: those below the safe point are errors, the others have their values", () =>
  withTxnRegions(async (setup) => {
    const { ctx, regions, storage } = setup;
    await write(setup, 10n);
    regions.gcSafePoint.raise(35n);
    const list = new PointList();
    const times = [40n, 34n, 35n, 0n, TS_MAX];
    for (const [i, ts] of times.entries()) list.add(enc(KEYS[i] as string), ts);
    const told: string[] = [];
    const sink: PointSink = {
      isFull: () => false,
      onResults: () => {},
      none: (item) => {
        told[item] = "none";
      },
      value: (item, { u8 }, at, length) => {
        told[item] = utf8Decode(u8.slice(at, at + length));
      },
      pair: (item, pair) => {
        told[item] = "error" in pair ? pair.error.kind : utf8Decode(pair.value);
      },
    };
    assert.ok(storage.txn.getMany(ctx, list, newDetails(), { onMiss: () => true, ...sink }));
    assert.equal(told, ["a0000@10", "gcTooEarly", "a0002@10", "none", "a0004@10"]);
  }));

test("a read that has its snapshot sees all of it, whatever GC does afterwards", () =>
  withTxnRegions(async (setup) => {
    const { engine, left, regions } = setup;
    await write(setup, 10n);
    await write(setup, 30n);
    const view = (): BoundedSnapshot => new BoundedSnapshot(left, engine.snapshot(), regions.gcSafePoint.value);
    const read = (snapshot: BoundedSnapshot): string[] => {
      const point = { ts: 25n, bypassLocks: [], accessLocks: [], isReplicaRead: false };
      const getter = new PointGetter(new TxnSnapshot(snapshot), new Statistics(), {
        ...point,
        isolation: "si",
      });
      const pairs = getter.getMany(KEYS.map(enc));
      getter.close();
      snapshot.close();
      return pairs.map((pair) =>
        pair !== undefined && "value" in pair ? utf8Decode(pair.value) : `${pair?.error.kind}`,
      );
    };
    const earlier = view();
    const before = dumpEngine(engine).length;
    await workerOf(setup).collect(50n);
    // Two lines more: the records of the safe point and of the pass.
    assert.is(dumpEngine(engine).length, before - KEYS.length + 2);
    assert.equal(
      read(earlier),
      KEYS.map((key) => `${key}@10`),
    );
    assert.equal(
      read(view()),
      KEYS.map(() => "gcTooEarly"),
    );
  }));

const PREWRITES: Readonly<Record<string, Partial<PrewriteRequest>>> = {
  optimistic: {},
  unchecked: { skipConstraintCheck: true },
  "async commit": { useAsyncCommit: true, secondaries: [], minCommitTs: 26n },
  "one phase": { tryOnePc: true, minCommitTs: 26n },
  pessimistic: { forUpdateTs: 60n },
};

/** Runs prewrites as a group. */
async function together(
  { ctx, storage }: TxnSetup,
  requests: readonly PrewriteRequest[],
): Promise<TxnReply<unknown>[]> {
  const commands: GroupedCommand<"prewrite">[] = [];
  const answers = requests.map(
    (request) =>
      new Promise<TxnReply<unknown>>((answer, fail) => {
        commands.push({ request, details: newDetails(), answer, fail });
      }),
  );
  storage.txn.scheduler.runGroup<"prewrite">(ctx, commands);
  return Promise.all(answers);
}

for (const [name, fields] of Object.entries(PREWRITES)) {
  test(`prewrite, ${name}: refused below the safe point, alone and in a group`, () =>
    withTxnRegions(async (setup) => {
      const { ctx, regions, storage } = setup;
      storage.txn.start();
      await turn();
      regions.gcSafePoint.raise(35n);
      const request = prewriteOf(25n, [put("b", "1")], { primary: utf8("b"), ...fields });
      const alone = mustFail(await storage.txn.run<"prewrite">(ctx, request, newDetails()));
      assert.equal(alone, { kind: "gcTooEarly", startTs: 25n, gcSafePoint: 35n });
      const other = prewriteOf(35n, [put("c", "1")], { primary: utf8("c") });
      const answers = await together(setup, [request, other]);
      assert.is(mustFail(answers[0] as TxnReply<unknown>).kind, "gcTooEarly");
      mustOk(answers[1] as TxnReply<unknown>);
      assert.is(storage.txn.concurrencyManager.size, 0, "no key is held in memory");
      const locks = { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES, maxVersion: 99n, limit: 0 };
      const left = mustOk(await storage.txn.scanLock(ctx, locks, newDetails()));
      assert.equal(
        left.map(({ key }) => utf8Decode(key)),
        ["c"],
      );
    }));
}

test("a prewrite that was done before the safe point passed is answered as it was", () =>
  withTxnRegions(async (setup) => {
    const { ctx, regions, storage } = setup;
    await write(setup, 10n, ["b"]);
    const locked = prewriteOf(25n, [put("c", "1")], { primary: utf8("c") });
    mustOk(await storage.txn.run<"prewrite">(ctx, locked, newDetails()));
    regions.gcSafePoint.raise(35n);
    const committed = prewriteOf(10n, [put("b", "b@10")], { primary: utf8("b") });
    for (const request of [locked, committed]) {
      const reply = await storage.txn.run<"prewrite">(ctx, request, newDetails());
      assert.equal(mustOk(reply).locks, [], `transaction ${request.startTs}`);
    }
  }));

test("a pessimistic lock is refused below the safe point", () =>
  withTxnRegions(async ({ ctx, regions, storage }) => {
    regions.gcSafePoint.raise(35n);
    const lock = (startTs: bigint, forUpdateTs: bigint) =>
      storage.txn.run<"acquirePessimisticLock">(
        ctx,
        lockOf("b", startTs, { forUpdateTs, returnValues: true }),
        newDetails(),
      );
    for (const [startTs, forUpdateTs] of [
      [34n, 60n],
      [34n, 0n],
      [36n, 34n],
    ] as const) {
      assert.is(mustFail(await lock(startTs, forUpdateTs)).kind, "gcTooEarly");
    }
    mustOk(await lock(35n, 60n));
  }));

test("what ends transactions, and what looks at records, goes on below the safe point", () =>
  withTxnRegions(async ({ ctx, regions, storage }) => {
    const { txn } = storage;
    const keys = ["b", "c", "d", "e", "f", "g"];
    for (const [i, key] of keys.entries()) {
      const request = prewriteOf(BigInt(20 + i), [put(key, "1")], { primary: utf8(key) });
      mustOk(await txn.run<"prewrite">(ctx, request, newDetails()));
    }
    regions.gcSafePoint.raise(35n);
    const beat = { primaryKey: enc("b"), startTs: 20n, adviseTtlMs: 9000n, minCommitTs: 0n };
    mustOk(await txn.run<"txnHeartBeat">(ctx, { kind: "txnHeartBeat", ...beat }, newDetails()));
    const scan = { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES, maxVersion: 30n, limit: 0 };
    assert.is(mustOk(await txn.scanLock(ctx, scan, newDetails())).length, 6);
    mustOk(await txn.run<"commit">(ctx, commitOf(["b"], 20n, 40n), newDetails()));
    const rollback = { kind: "batchRollback", keys: [enc("c")], startTs: 21n } as const;
    mustOk(await txn.run<"batchRollback">(ctx, rollback, newDetails()));
    const cleanup = { kind: "cleanup", key: enc("d"), startTs: 22n, currentTs: 0n } as const;
    mustOk(await txn.run<"cleanup">(ctx, cleanup, newDetails()));
    const check: CheckTxnStatusRequest = {
      kind: "checkTxnStatus",
      primaryKey: enc("e"),
      lockTs: 23n,
      callerStartTs: 0n,
      currentTs: TS_MAX,
      rollbackIfNotExist: true,
      forceSyncCommit: false,
      resolvingPessimisticLock: false,
      verifyIsPrimary: false,
    };
    mustOk(await txn.run<"checkTxnStatus">(ctx, check, newDetails()));
    const second = { kind: "checkSecondaryLocks", keys: [enc("f")], startTs: 24n } as const;
    mustOk(await txn.run<"checkSecondaryLocks">(ctx, second, newDetails()));
    const resolve = { kind: "resolveLock", txns: new Map([[25n, 0n]]), keys: [] } as const;
    mustOk(await txn.run<"resolveLock">(ctx, resolve, newDetails()));
    assert.is(mustOk(await txn.mvccByKey(ctx, enc("b"))).writes.length, 1);
    assert.ok(mustOk(await txn.mvccByStartTs(ctx, 20n)));
  }));

test("the safe point is raised before versions go, and is there after a restart", () =>
  withTxnRegions(async (setup) => {
    const { engine, regions } = setup;
    await write(setup, 10n);
    await write(setup, 30n);
    const seen: bigint[] = [];
    const { newWriteBatch } = engine;
    engine.newWriteBatch = () => {
      seen.push(regions.gcSafePoint.value);
      return newWriteBatch.call(engine);
    };
    await workerOf(setup).collect(50n);
    engine.newWriteBatch = newWriteBatch;
    assert.ok(seen.length > 2 && seen.every((value) => value === 50n));
    const port = enginePort(engine, assert.unreachable);
    const reopened = new GcSafePoint(port);
    assert.equal([reopened.value, reopened.isRecorded], [50n, true]);
    reopened.raise(49n);
    assert.is(reopened.value, 50n);
  }));

test("a pass that has ended is not repeated after a restart", () =>
  withTxnRegions(async (setup) => {
    assert.is(workerOf(setup).safePoint, 0n, "an older directory has no record");
    await workerOf(setup).collect(50n);
    const record = setup.engine.get("raft", Uint8Array.of(1, 7));
    assert.equal([...(record ?? [])], [0, 0, 0, 0, 0, 0, 0, 50]);
    const stopped = workerOf(setup);
    await Promise.all([stopped.collect(60n), stopped.stop()]);
    assert.is(workerOf(setup).safePoint, 50n);
  }));

test.run();
