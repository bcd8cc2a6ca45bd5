/**
 * Scans with `bytes_max`: small pairs before large ones make no large page or read, and the pages lack no pair.
 * @full
 */

import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, KIB, MIB, nextKey, toHex, utf8 } from "../../../../src/base/index.js";
import { pairHash } from "../../../../src/base/os/index.js";
import { connect, type KvPair } from "../../../../src/client/index.js";
import { pagesWithExpiry } from "../../../../src/client/internal.js";
import { type Engine, rangeCacheLimits } from "../../../../src/engine/index.js";
import { keyAppendTs, keyFromRaw } from "../../../../src/format/codec/index.js";
import { kvrpcpb, toBigInt } from "../../../../src/format/pb/index.js";
import { open } from "../../../../src/open/index.js";
import { spareThreads } from "../../../../src/store/storage/index.js";
import { Cluster } from "../../../../src/testing/index.js";
import { coldEngine } from "../../../support/engine/cached_engine.js";
import { fetchesOf } from "../../../support/engine/fetches.js";
import { bindingPresent, openDiskEngine } from "../../../support/engine/harness.js";
import { eventually } from "../../../support/eventually.js";
import { MetricValues } from "../../../support/metrics/values.js";
import { requires } from "../../../support/requires.js";
import { startServed, unary } from "../../../support/store/tikv_server.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import { tmpDir } from "../../../support/tmp.js";
import { onTxnCluster, splitAt, Wire } from "../../../support/txn/cluster.js";

const pairsOf = (prefix: string, count: number, bytes: number): KvPair[] =>
  Array.from({ length: count }, (_, i) => ({
    key: utf8(`${prefix}${1000 + i}`),
    value: Buffer.alloc(bytes, `${i},`),
  }));
const bytesOf = (pairs: readonly KvPair[]): number =>
  pairs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
const checksumOf = (pairs: readonly KvPair[]): bigint =>
  pairs.reduce((sum, { key, value }) => sum ^ pairHash(key, value), 0n);
const digestOf = (pairs: readonly KvPair[]): string => `${checksumOf(pairs)} ${pairs.map(({ key }) => toHex(key))}`;

const PAGE_BYTES = 256 * KIB;
const LARGE = pairsOf("c", 100, 30_000);
const PAIRS = [
  ...pairsOf("a", 1400, 250),
  ...pairsOf("b", 300, 300),
  ...LARGE,
  ...pairsOf("d", 1, PAGE_BYTES + 1),
  ...pairsOf("e", 3, 1),
];
const BOUNDED = { limit: 10_000, bytesMax: PAGE_BYTES };

/** Starts a store that holds PAIRS at timestamp 9, with older and newer values between them. */
async function startFilled(engine: Engine) {
  const metrics = new MetricValues();
  // No read moves to a thread for its time.
  const storage = { readThreadAfterMs: 1e9 };
  const served = await startServed({ engine, storage, deps: { metrics: metrics.registry } });
  const [client, { context }] = [served.connect(), served];
  const lock = (mutations: KvPair[], startVersion: number) =>
    unary(client, "KvPrewrite", { context, mutations, primaryLock: utf8("p"), startVersion });
  const others = pairsOf("b", 50, 400);
  for (const [startVersion, pairs] of [
    [3, others],
    [5, PAIRS],
    [11, others],
  ] as const) {
    await lock(pairs, startVersion);
    const keys = pairs.map(({ key }) => key);
    await unary(client, "KvCommit", {
      context,
      keys,
      startVersion,
      commitVersion: startVersion + 1,
    });
  }
  return {
    served,
    lock,
    scan: (request: kvrpcpb.IScanRequest) => unary(client, "KvScan", { context, version: 9, ...BOUNDED, ...request }),
    rawScan: (request: kvrpcpb.IRawScanRequest) => unary(client, "RawScan", { context, ...BOUNDED, ...request }),
    rawPut: (pairs: KvPair[]) => unary(client, "RawBatchPut", { context, pairs }),
    rawDelete: (key: Uint8Array) => unary(client, "RawDelete", { context, key }),
    inThread: () => metrics.byName.get("rutile_long_reads_total finished_in_thread") ?? 0,
  };
}

type Filled = Awaited<ReturnType<typeof startFilled>>;

async function withFilled(engine: Engine, use: (store: Filled) => Promise<void>): Promise<void> {
  const store = await startFilled(engine);
  await use(store).finally(() => store.served.stop());
}

/** Reads page after page; `read` returns the last key of each but the last. */
async function paged(read: (startKey: Uint8Array) => Promise<Uint8Array | undefined>): Promise<void> {
  for (let last = await read(EMPTY_BYTES); last?.length;) last = await read(nextKey(last));
}

async function checkPairs({ scan }: Filled, afterPage = (): void => {}): Promise<void> {
  const found: KvPair[] = [];
  await paged(async (startKey) => {
    const { isCut, pairs } = await scan({ startKey, limit: 1, boundedLimit: BOUNDED.limit });
    assert.ok(bytesOf(pairs.slice(0, -1)) <= 2 * PAGE_BYTES, "a page is bounded");
    afterPage();
    found.push(...pairs);
    return isCut ? pairs.at(-1)?.key : undefined;
  });
  assert.ok(digestOf(found) === digestOf(PAIRS), "the pages have all pairs");
}

async function checkSum({ scan }: Filled): Promise<void> {
  let [checksum, bytes, count] = [0n, 0, 0];
  await paged(async (startKey) => {
    const { sum } = await scan({ startKey, needChecksum: true });
    assert.ok(sum);
    checksum ^= toBigInt(sum.checksum);
    bytes += Number(sum.totalBytes);
    count += Number(sum.totalKvs);
    return sum.lastKey;
  });
  assert.equal([checksum, bytes, count], [checksumOf(PAIRS), bytesOf(PAIRS), PAIRS.length]);
}

async function checkRawOnly({ rawPut, rawScan }: Filled): Promise<void> {
  const raw = pairsOf("c", 100, 10);
  await rawPut(raw);
  const found: KvPair[] = [];
  await paged(async (startKey) => {
    const { kvs, lastKey } = await rawScan({ startKey, skipsTxnData: true, bytesMax: MIB });
    found.push(...kvs);
    return lastKey;
  });
  assert.is(digestOf(found), digestOf(raw));
}

test("a page bounds what is answered and what is fetched from the disk", async () => {
  for (const engine of [coldEngine(), coldEngine({ hitPercent: 0 }, rangeCacheLimits(0))]) {
    await withFilled(engine, async (store) => {
      const counts = engine.disk?.counts;
      assert.ok(counts);
      counts.bytes = 0;
      await checkPairs(store, () => {
        assert.ok(counts.bytes < bytesOf(LARGE) * 0.6, `${counts.bytes} bytes for one page`);
        counts.bytes = 0;
      });
      await checkSum(store);
      await checkRawOnly(store);
      const whole = await store.scan({ bytesMax: 0, limit: 1800, boundedLimit: 10_000 });
      assert.equal([whole.pairs.length, whole.isCut], [1800, false]);
    });
  }
});

test("pages in both directions, and samples of an estimate, are bounded; those of TiKV's clients are not", async () => {
  for (const engine of [coldEngine(), coldEngine({ hitPercent: 0 }, rangeCacheLimits(0))]) {
    await withFilled(engine, async ({ scan }) => {
      const counts = engine.disk?.counts;
      assert.ok(counts);
      for (const reverse of [false, true]) {
        const found: KvPair[] = [];
        for (let startKey: Uint8Array | undefined = utf8(reverse ? "z" : "a"); startKey !== undefined;) {
          counts.bytes = 0;
          const { isCut, pairs }: kvrpcpb.ScanResponse = await scan({ startKey, reverse });
          assert.ok(bytesOf(pairs.slice(0, -1)) <= 2 * PAGE_BYTES, "a page is bounded");
          if (reverse) assert.ok(counts.bytes < bytesOf(LARGE), `${counts.bytes} bytes for one page`);
          found.push(...pairs);
          const last = isCut ? pairs.at(-1)?.key : undefined;
          startKey = last && (reverse ? last : nextKey(last));
        }
        assert.ok(digestOf(reverse ? found.reverse() : found) === digestOf(PAIRS), "the pages have all pairs");
      }
      const { sum } = await scan({ startKey: utf8("c"), needSum: true, needEstimate: true });
      assert.ok(sum && (sum.isEstimate || (sum.lastKey.length > 0 && Number(sum.totalBytes) < 2 * PAGE_BYTES)));
      const whole = await scan({ startKey: utf8("z"), reverse: true, bytesMax: 0 });
      assert.equal([whole.pairs.length, whole.isCut], [PAIRS.length, false]);
    });
  }
});

/** How often the records are written, and whether they expire. */
const SHAPES = { fresh: [1, false], rewritten: [3, false], expiring: [1, true] } as const;

for (const [shape, [versions, expires]] of Object.entries(SHAPES)) {
  test(`a pass reads ${shape} long values by range`, async () => {
    const engine = coldEngine({ hitPercent: 0, cutsShort: false }, rangeCacheLimits(0));
    const served = await startServed({ engine });
    try {
      const [client, { context }, pairs] = [served.connect(), served, pairsOf("k", 6000, 400)];
      const [keys, primaryLock] = [pairs.map(({ key }) => key), utf8("k1000")];
      const mutations = pairs.map((pair) =>
        expires ? { ...pair, op: kvrpcpb.Op.PutExpiring, expiresTs: 1000 } : pair,
      );
      for (let startVersion = 1; startVersion < 2 * versions; startVersion += 2) {
        await unary(client, "KvPrewrite", { context, mutations, primaryLock, startVersion });
        await unary(client, "KvCommit", { context, keys, startVersion, commitVersion: startVersion + 1 });
      }
      const found: KvPair[] = [];
      const request = { context, version: 9, limit: 1, boundedLimit: 10_000, bytesMax: MIB, needExpiry: true };
      const { trips } = await fetchesOf(() =>
        paged(async (startKey) => {
          const page = await unary(client, "KvScan", { ...request, startKey });
          found.push(...page.pairs);
          return page.isCut ? page.pairs.at(-1)?.key : undefined;
        }),
      );
      assert.ok(digestOf(found) === digestOf(pairs), "the pages have all pairs");
      assert.ok(trips < pairs.length / 50, `${trips} trips`);
    } finally {
      await served.stop();
    }
  });
}

test("a lost value is an error, a sum stops before a lock, and no page ends at the empty key", async () => {
  await withFilled(coldEngine(), async ({ lock, rawDelete, rawPut, rawScan, scan }) => {
    await rawDelete(keyAppendTs(keyFromRaw(utf8("c1001")), 5n));
    assert.ok((await scan({ startKey: utf8("c") })).error);

    assert.is((await scan({ needSum: true })).sum, null, "a client of 0.8.0 computes its CRC from the pairs");
    await lock([{ key: utf8("a1600"), value: utf8("new") }], 8);
    const { sum } = await scan({ needChecksum: true });
    assert.ok(sum);
    const before = PAIRS.slice(0, Number(sum.totalKvs));
    assert.is(toBigInt(sum.checksum), checksumOf(before));
    const next = await scan({ needChecksum: true, startKey: nextKey(sum.lastKey) });
    assert.ok(next.pairs[600 - before.length]?.error?.locked);

    await rawPut([{ key: EMPTY_BYTES, value: utf8("value") }]);
    const raw = await rawScan({ bytesMax: 1 });
    assert.ok(raw.kvs.length === 2 && raw.lastKey.length > 0);
  });
});

const hasThreads = bindingPresent("librocksdb") && requires("a second core", () => spareThreads() > 0);

(hasThreads ? test : test.skip)("a thread finishes the pages of a pass", async () => {
  await withFilled(await openDiskEngine("librocksdb", join(tmpDir("pages"), "db")), async (store) => {
    await eventually("a thread is ready", () => store.scan({ boundedLimit: 1 }).then(() => store.inThread() > 0));
    for (const check of [checkPairs, checkSum, checkRawOnly]) {
      const before = store.inThread();
      await check(store);
      assert.ok(store.inThread() > before, check.name);
    }
  });
});

test("the client goes on after a page that the store has cut", async () => {
  const cluster = new Cluster({ stores: 1, mode: "inProcess", memory: true });
  await cluster.start();
  await cluster.ready();
  const config = { pdEndpoints: cluster.pdEndpoints };
  const [txn, raw] = [await connect(config), await connect(config)];
  try {
    const pairs = [...pairsOf("a", 20, 1), ...pairsOf("b", 30, 200_000)];
    await txn.transaction(async (it) => {
      for (const { key, value } of pairs) it.put(key, value);
    });
    const pages: KvPair[][] = [];
    for await (const page of pagesWithExpiry(await txn.snapshot(), {}, 1000)) pages.push(page);
    assert.ok(pages.every((page) => bytesOf(page.slice(0, -1)) < 4 * MIB));
    assert.is(digestOf(pages.flat()), digestOf(pairs));
    const db = await open(`rutile://${cluster.pdEndpoints}`);
    for (const reverse of [false, true]) {
      const found = await (await txn.snapshot()).scan({ reverse }).toArray();
      assert.is(bytesOf(found), bytesOf(pairs));
    }
    assert.is((await db.checksum({}).finally(() => db.close())).checksum, checksumOf(pairs));
    for await (const { key } of raw.scan({ reverse: true })) assert.unreachable(`a raw scan shows ${key}`);
  } finally {
    raw.close();
    await txn.close();
    await cluster.stop();
  }
});

const clock = new HeldClock();
const run = onTxnCluster(test, { clock });

test("cut pages lose and repeat no pair at locks, expired keys, own writes and the ends of Regions", () =>
  run(async ({ cluster, connect }) => {
    const [wire, stuckWire] = [new Wire(), new Wire()];
    const [client, stuck] = [await connect({}, wire), await connect({ closeTimeoutMs: 1 }, stuckWire)];
    const all = pairsOf("k", 36, 900_000).map((it, i) => (i % 7 === 3 ? { ...it, value: utf8("short") } : it));
    await splitAt(cluster, "k1005");
    await splitAt(cluster, "k1030");
    const isLocked = (i: number): boolean => i % 9 === 4 || (i >= 14 && i < 22);
    const expires = (i: number): boolean => !isLocked(i) && i % 5 === 0;
    await client.transaction(async (txn) => {
      for (const [i, { key, value }] of all.entries())
        await txn.put(key, isLocked(i) ? "old" : value, { ttlSeconds: expires(i) ? 1 : i % 2 ? 1000 : Infinity });
    });
    await clock.runUntil(eventually("the expiry", async () => !(await (await client.snapshot()).get("k1000"))));

    for (const reverse of [false, true]) {
      // Only the primary is committed. The other locks remain until the scan has met them.
      let release = (): void => {};
      const released = new Promise<void>((resolve) => (release = resolve));
      const commits = stuckWire.sent("Commit");
      stuckWire.before = (command) =>
        command === "Commit" && stuckWire.sent("Commit") > commits + 1 ? released : undefined;
      const writer = await stuck.begin({ onePc: false, asyncCommit: false });
      for (const [i, { key, value }] of all.entries()) if (isLocked(i)) await writer.put(key, value);
      const committed = writer.commit();
      await eventually("the primary is committed", () => stuckWire.sent("Commit") > commits + 1);
      const reader = await client.begin();
      await reader.delete("k1008");
      await reader.put("k1009", "own");
      let locks = 0;
      wire.answer("Scan", ({ pairs }) => {
        locks += pairs.filter(({ error }) => error !== null).length;
      });
      const found = await reader.scan({ reverse }).toArray();
      release();
      await committed;
      await reader.rollback();
      assert.ok(locks > 0);
      const expected = all
        .map((it, i) => (i === 9 ? { ...it, value: utf8("own") } : it))
        .filter((_, i) => i !== 8 && !expires(i));
      assert.is(digestOf(reverse ? found.reverse() : found), digestOf(expected));
    }
  }));

test.run();
