/**
 * Requests on a disk that misses: they answer as from memory, in few fetches, and none reads the disk on
 * the event loop. Deadlines, terms and the locks in memory hold across the wait.
 * @alone
 */

import { deepStrictEqual } from "node:assert";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, nextKey, toHex, utf8, utf8Decode } from "../../../../src/base/index.js";
import { ColdSnapshot } from "../../../../src/engine/cold/snapshot.js";
import { type Engine, rangeCacheLimits } from "../../../../src/engine/index.js";
import { kvrpcpb } from "../../../../src/format/pb/index.js";
import { PointList } from "../../../../src/store/mvcc/index.js";
import { encodePairs } from "../../../../src/store/server/pairs_wire.js";
import { kvScan } from "../../../../src/store/server/txn/read_handlers.js";
import { EncodedRows } from "../../../../src/store/storage/index.js";
import type { RequestOf, TxnCommandKind } from "../../../../src/store/txn/index.js";
import { coldEngine } from "../../../support/engine/cached_engine.js";
import type { ColdDisk } from "../../../support/engine/cold_disk.js";
import { testPrng } from "../../../support/seeds.js";
import {
  commitOf,
  enc,
  lockOf,
  mustOk,
  mustRefuse,
  newDetails,
  prewriteOf,
  put,
  settle,
  type TxnSetup,
  withTxnRegions,
} from "../../../support/txn/regions.js";
import { acquireRequest } from "../../../support/txn/requests.js";

const NO_CACHE = rangeCacheLimits(0);
const NAMES = Array.from({ length: 1200 }, (_, i) => `a${1000 + i}`);
const LONG = "v".repeat(300);

function over(engine: Engine | undefined, use: (setup: TxnSetup) => Promise<void>): Promise<void> {
  return withTxnRegions(use, {}, undefined, undefined, engine);
}

function run<K extends TxnCommandKind>({ ctx, storage }: TxnSetup, request: RequestOf<K>) {
  return storage.txn.run<K>(ctx, request, newDetails());
}

async function write(
  setup: TxnSetup,
  names: readonly string[],
  value: string,
  ts: bigint,
  op: "put" | "delete" = "put",
): Promise<void> {
  mustOk(
    await run(
      setup,
      prewriteOf(
        ts,
        names.map((name) => put(name, value, op)),
      ),
    ),
  );
  mustOk(await run(setup, commitOf(names, ts, ts + 1n)));
}

/** Reads as the coprocessor does: a long range, short ones, and single keys. */
function query({ ctx, storage }: TxnSetup, desc: boolean) {
  const range = (from: string, to: string) => ({ start: utf8(from), end: utf8(to) });
  const points = NAMES.slice(1100).map((name) => ({ start: utf8(name), end: nextKey(utf8(name)) }));
  const ranges = [range("a", "a1900"), range("a1910", "a1920"), range("a1950", "a2000"), ...points];
  return storage.txn.readRanges(ctx, { ranges, version: 35n }, newDetails(), (open) => {
    const source = open({ desc, keyOnly: false });
    const keys: string[] = [];
    const step = (): boolean => {
      const pairs = source.next(70);
      for (let i = 0; i < pairs.length; i++) keys.push(toHex(pairs.key(i)));
      return source.isDrained;
    };
    return {
      bytes: 0,
      step,
      result: ({ counts, scanned }) => [keys, counts, scanned, source.readBytes],
    };
  });
}

/** Scans as the server does, and returns the bytes of the answer. */
async function encodedScan({ ctx, storage }: TxnSetup, from: string, limit: number, reverse = false) {
  const range = { startKey: enc(from), endKey: enc(reverse ? "a" : "b"), reverse, limit };
  const request = { sampleStep: 0, keyOnly: false, version: 50n, ...range };
  const [rows, details] = [new EncodedRows(), newDetails()];
  const pairs = mustOk(await storage.txn.scan(ctx, request, details, rows));
  return [Buffer.concat([...rows.parts, encodePairs(pairs, false)]), details.statistics.processedSize];
}

/** Reads keys as gets that have arrived together. */
async function groupOf({ ctx, storage }: TxnSetup, names: readonly string[]) {
  const list = new PointList();
  for (const name of names) list.add(enc(name), 50n);
  const values = new Map<number, unknown>();
  const isRead = await storage.txn.getMany(ctx, list, newDetails(), {
    isFull: () => false,
    onResults: () => {},
    onMiss: () => true,
    none: (item) => values.set(item, undefined),
    value: (item, { u8 }, at, length) => values.set(item, utf8Decode(u8.slice(at, at + length))),
    pair: (item, pair) => values.set(item, "value" in pair ? utf8Decode(pair.value) : pair.error),
  });
  assert.ok(isRead);
  return values;
}

async function asServer(setup: TxnSetup): Promise<unknown[]> {
  const answers: unknown[] = [];
  for (const limit of [1, 10, 70, 1000]) {
    answers.push(
      await encodedScan(setup, "a1100", limit),
      await encodedScan(setup, "a1900", limit, true),
      await groupOf(setup, NAMES.slice(-limit)),
    );
  }
  return answers;
}

async function answersOn(engine?: Engine): Promise<unknown[]> {
  const answers: unknown[] = [];
  await over(engine, async (setup) => {
    const {
      ctx,
      storage: { txn },
    } = setup;
    const every = (nth: number): string[] => NAMES.filter((_, i) => i % nth === 0);
    await write(setup, NAMES, "short", 10n);
    await write(setup, every(3), LONG, 20n);
    await write(setup, every(7), "", 30n, "delete");
    answers.push(await asServer(setup));
    mustOk(
      await run(
        setup,
        prewriteOf(
          40n,
          every(4).map((name) => put(name, "locked")),
        ),
      ),
    );
    for (const reverse of [false, true]) {
      const [startKey, endKey] = [enc(reverse ? "b" : "a"), enc(reverse ? "a" : "b")];
      for (const sampleStep of [0, 5]) {
        const request = {
          startKey,
          endKey,
          reverse,
          sampleStep,
          limit: 1000,
          keyOnly: false,
          version: 50n,
        };
        answers.push(mustOk(await txn.scan(ctx, request, newDetails())));
      }
      answers.push(mustOk(await query(setup, reverse)));
    }
    const locks = { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES, maxVersion: 50n, limit: 0 };
    for (const cf of ["default", "lock", "write"]) {
      const all = {
        startKey: EMPTY_BYTES,
        endKey: EMPTY_BYTES,
        limit: 10,
        keyOnly: false,
        reverse: false,
      };
      const page = await setup.storage.raw.scanPastTxnData(ctx, cf, all);
      assert.equal(page.ok && [page.value.pairs, page.value.lastKey], [[], EMPTY_BYTES], cf);
    }
    answers.push(
      await asServer(setup),
      mustOk(await txn.batchGet(ctx, NAMES.map(enc), 50n, newDetails())),
      mustOk(await txn.batchGet(ctx, every(9).map(enc), 50n, newDetails())),
      mustOk(await txn.scanLock(ctx, locks, newDetails())),
      mustOk(await txn.mvccByStartTs(ctx, 30n)),
      mustOk(await txn.mvccByKey(ctx, enc("a1084"))),
      await run(setup, prewriteOf(15n, [put("a1001", "free"), put("a1003", "conflict")])),
    );
  });
  return answers;
}

test("long reads answer as from memory wherever they miss, and none blocks", async () => {
  const expected = await answersOn();
  const prng = testPrng(1);
  for (const engine of [coldEngine({ prng }), coldEngine({ prng, hitPercent: 0 }, NO_CACHE)]) {
    deepStrictEqual(await answersOn(engine), expected);
    assert.is(engine.disk?.counts.blocking, 0);
  }
});

test("a request for many keys needs few fetches, without any cache", async () => {
  const engine = coldEngine({ hitPercent: 0, cutsShort: false }, NO_CACHE);
  const { counts, fetcher } = engine.disk as ColdDisk;
  const fetches = mock.method(fetcher, "fetch").mock;
  await over(engine, async (setup) => {
    const { ctx, storage } = setup;
    await write(setup, NAMES, LONG, 5n);
    const names = NAMES.filter((_, i) => i % 5 === 0);
    const keys = names.map(enc);
    const requests = {
      prewrite: () =>
        run(
          setup,
          prewriteOf(
            10n,
            names.map((name) => put(name, LONG)),
          ),
        ),
      commit: () => run(setup, commitOf(names, 10n, 11n)),
      "repeated commit": () => run(setup, commitOf(names, 10n, 11n)),
      rollback: () => run(setup, { kind: "batchRollback", keys, startTs: 20n }),
      "batch get past rollbacks": () => storage.txn.batchGet(ctx, keys, 25n, newDetails()),
      "long batch get": () => storage.txn.batchGet(ctx, NAMES.slice(0, 300).map(enc), 25n, newDetails()),
      "lock with values": () => run(setup, acquireRequest(names, "k", 30n, 30n, { returnValues: true })),
    };
    for (const [name, request] of Object.entries(requests)) {
      fetches.resetCalls();
      counts.bytes = 0;
      mustOk<unknown>(await request());
      assert.ok(fetches.callCount() <= 8, `${name}: ${fetches.callCount()} fetches`);
      assert.ok(counts.bytes <= 4096 * names.length, `${name}: ${counts.bytes} bytes`);
    }
  });
});

test("a scan fetches its long values as one span, and finds them among those of others", async () => {
  const engine = coldEngine({ hitPercent: 0, cutsShort: false }, NO_CACHE);
  const { counts } = engine.disk as ColdDisk;
  await over(engine, async (setup) => {
    const names = NAMES.slice(0, 40);
    const mutations = (text: string) => names.map((name) => put(name, name + text));
    mustOk(await run(setup, prewriteOf(5n, mutations(LONG))));
    mustOk(await run(setup, commitOf(names, 5n, 6n)));
    const range = { startKey: enc("a"), endKey: enc("b"), reverse: false, limit: 40 };
    const request = { sampleStep: 0, keyOnly: false, version: 9n, ...range };
    const needsOfScan = async () => {
      counts.needs = 0;
      const ctx = { ...setup.ctx, isolation: "rc" as const };
      const pairs = mustOk(await setup.storage.txn.scan(ctx, request, newDetails()));
      deepStrictEqual(
        pairs.map((pair) => "value" in pair && utf8Decode(pair.value)),
        names.map((name) => name + LONG),
      );
      return counts.needs;
    };
    assert.is(await needsOfScan(), 2);
    await write(setup, names.slice(0, 4), LONG, 10n);
    assert.ok((await needsOfScan()) <= 5, "a few other versions do not turn the span into gets");
    // The scan ignores locks, so it does not expect their values.
    mustOk(await run(setup, prewriteOf(20n, mutations(LONG.toUpperCase()))));
    assert.ok((await needsOfScan()) <= 10, "only the keys beyond the span are gets");
    assert.ok((await needsOfScan()) > 40, "the next scan takes no span");
  });
});

test("a read that lacks only long values does not seek its versions again", async () => {
  const engine = coldEngine({ hitPercent: 0, cutsShort: false }, NO_CACHE);
  const { counts } = engine.disk as ColdDisk;
  await over(engine, async (setup) => {
    const names = NAMES.slice(0, 8);
    await write(setup, names, LONG, 5n);
    const opened = mock.method(ColdSnapshot.prototype, "iterate").mock;
    const costOf = async (read: (setup: TxnSetup) => Promise<unknown>) => {
      opened.resetCalls();
      counts.needs = 0;
      await read({ ...setup, ctx: { ...setup.ctx, isolation: "rc" } });
      return { iterators: opened.callCount(), needs: counts.needs };
    };
    // A seek brings its long value along. Of the three runs of a scan, the second misses only values.
    assert.equal(await costOf((rc) => groupOf(rc, names)), {
      iterators: 2,
      needs: names.length,
    });
    assert.equal(await costOf((rc) => encodedScan(rc, "a", 10)), { iterators: 2, needs: 2 });
    const batchGet = async ({ ctx, storage }: TxnSetup) => storage.txn.batchGet(ctx, names.map(enc), 50n, newDetails());
    assert.is((await costOf(batchGet)).iterators, 2);
    opened.restore();
  });
});

test("a checksum loads no pages into the range cache", async () => {
  const engine = coldEngine({ hitPercent: 0, cutsShort: false }, rangeCacheLimits(8 << 20));
  await over(engine, async (setup) => {
    await write(setup, NAMES, LONG, 5n);
    const { confVer, peerId, regionId, storeId, version } = setup.ctx;
    const context = { regionId, regionEpoch: { confVer, version }, peer: { id: peerId, storeId } };
    const loadsOf = async (needChecksum: boolean) => {
      const before = Number(engine.cache.stats()?.loads);
      const bytes = kvrpcpb.ScanRequest.encode({
        context,
        limit: 1000,
        version: 50,
        needChecksum,
      }).finish();
      await kvScan({ storage: setup.storage.txn, details: newDetails() } as never, kvrpcpb.ScanRequest.decode(bytes));
      return Number(engine.cache.stats()?.loads) - before;
    };
    assert.is(await loadsOf(true), 0);
    assert.ok((await loadsOf(false)) > 0);
  });
});

/** `hold` stops the disk until its result is called. */
async function withHeldDisk(use: (setup: TxnSetup, hold: () => () => void) => Promise<void>): Promise<void> {
  let held = Promise.resolve();
  let release = (): void => {};
  const hold = (): (() => void) => {
    held = new Promise((resolve) => {
      release = resolve;
    });
    return release;
  };
  const engine = coldEngine({ hitPercent: 0, delay: () => held }, NO_CACHE);
  await over(engine, (setup) => use(setup, hold).finally(() => release()));
}

test("a disk that does not answer fails requests by their deadline, and frees their latches", () =>
  withHeldDisk(async (setup, hold) => {
    const { raw, txn } = setup.storage;
    const ctx = { ...setup.ctx, maxExecutionMs: 500 };
    const release = hold();
    const range = {
      startKey: utf8("a"),
      endKey: utf8("b"),
      limit: 5,
      keyOnly: false,
      reverse: false,
    };
    const replies = [
      raw.get(ctx, "", utf8("a")),
      raw.scan(ctx, "", range),
      txn.get(ctx, enc("a"), 5n, newDetails()),
      query({ ...setup, ctx }, false),
      run({ ...setup, ctx }, prewriteOf(40n, [put("a", "late")])),
    ];
    await settle();
    setup.timers.advance(500);
    for (const reply of await Promise.all(replies)) assert.match(JSON.stringify(reply), "deadline is exceeded");
    release();
    await write(setup, ["a"], "v", 50n);
  }));

test("at most 4,096 requests wait for the disk", () =>
  withHeldDisk(async ({ ctx, storage }, hold) => {
    const release = hold();
    const get = async () => storage.raw.get(ctx, "", utf8("a"));
    const waiting = Array.from({ length: 4096 }, get);
    assert.match(JSON.stringify(await get()), "too many reads wait for the disk");
    release();
    assert.ok((await Promise.all(waiting)).every(({ ok }) => ok));
  }));

test("a read that has waited shows the data of the moment when the lease was checked", () =>
  withHeldDisk(async (setup, hold) => {
    const { ctx, engine, left, regions, storage } = setup;
    await write(setup, ["a"], LONG, 10n);
    const release = hold();
    const ts = storage.txn.concurrencyManager.maxTs + 20n;
    const reply = storage.txn.get(ctx, enc("a"), ts, newDetails());
    assert.is(storage.txn.concurrencyManager.maxTs, ts);
    regions.depose(left);
    const removal = engine.newWriteBatch();
    for (const cf of ["default", "write"] as const) removal.deleteRange(cf, EMPTY_BYTES, EMPTY_BYTES);
    await engine.write(removal, { sync: false });
    release();
    assert.equal(mustOk(await reply).value, utf8(LONG));
  }));

test("a command that has waited through a change of leader decides nothing", () =>
  withHeldDisk(async (setup, hold) => {
    await write(setup, ["k"], "v", 30n);
    const release = hold();
    const reply = run(setup, prewriteOf(20n, [put("k", "conflict")]));
    await settle();
    setup.regions.depose(setup.left);
    release();
    assert.is(mustRefuse(await reply).kind, "notLeader");
  }));

test("a command that has waited sees the locks that were handed over meanwhile", () =>
  withHeldDisk(async (setup, hold) => {
    mustOk(await run(setup, lockOf("k", 10n)));
    const release = hold();
    const reply = run<"prewrite">(setup, prewriteOf(20n, [put("k", "v")]));
    await settle();
    setup.regions.handOver(setup.left);
    await settle();
    release();
    assert.is(mustOk(await reply).locks[0]?.lock.startTs, 10n);
  }));

test("a command keeps its latches while it waits", () =>
  withHeldDisk(async (setup, hold) => {
    const release = hold();
    const replies = [10n, 20n].map((ts) => run<"prewrite">(setup, prewriteOf(ts, [put("k", "v")])));
    await settle();
    release();
    assert.equal(
      (await Promise.all(replies)).map((reply) => mustOk(reply).locks.length),
      [0, 1],
    );
  }));

test("a swap that has waited is refused if another store has led meanwhile", () =>
  withHeldDisk(async ({ ctx, left, storage }, hold) => {
    const release = hold();
    const reply = storage.raw.compareAndSwap(ctx, "", utf8("a"), undefined, utf8("v"), 0n, false);
    await settle();
    left.term += 2n;
    release();
    assert.match(JSON.stringify(await reply), "staleCommand");
  }));

test.run();
