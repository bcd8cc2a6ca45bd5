/** The feed of raw keys in API V2, beside transactions in the same region. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ok, utf8, utf8Decode } from "../../../../../src/base/index.js";
import { API_VERSION } from "../../../../../src/format/codec/index.js";
import { cdcpb, fromBigInt, toBigInt } from "../../../../../src/format/pb/index.js";
import { Peer } from "../../../../../src/store/raftstore/peer/peer.js";
import { SLICE_ITEMS } from "../../../../../src/store/storage/slices.js";
import { eventually } from "../../../../support/eventually.js";
import { type FeedRig, withRig } from "../../../../support/feed/rig.js";
import { FakePd } from "../../../../support/pd/fake_pd.js";
import { PdFeedTerms } from "../../../../support/pd/feed_terms.js";
import { dumpEngine } from "../../../../support/store/fixture.js";
import { unary } from "../../../../support/store/tikv_server.js";

const storage = { apiVersion: API_VERSION.V2 };
const RAW = { kvApi: cdcpb.ChangeDataRequest.KvAPI.RawKV };

async function write(rig: FeedRig, key: string, value: string | null, ttl = 0): Promise<void> {
  const request = { context: rig.contextOf(key), key: utf8(key) };
  const { error, regionError } = await (value === null
    ? unary(rig.client, "RawDelete", request)
    : unary(rig.client, "RawPut", { ...request, value: utf8(value), ttl }));
  assert.equal([error, regionError], ["", null]);
}

const withoutTs = (lines: string[]): string[] => lines.map((line) => line.replace(/ [\d-]+$/, ""));

function runTtlPass({ served }: FeedRig): Promise<void> {
  const { ttlChecker } = served.fixture.store.storage as unknown as {
    ttlChecker: { runOnce(): Promise<void> };
  };
  return ttlChecker.runOnce();
}

function storedVersions({ served }: FeedRig): number {
  return dumpEngine(served.fixture.engine).filter((line) => line.startsWith("default 7a")).length;
}

test("puts and deletes come complete, with their expiry, and apart from transactions", () =>
  withRig({ storage }, async (rig) => {
    await write(rig, "r000a", "takes a batch of timestamps before the checkpoint");
    const [raw, txn] = [await rig.liveFeed(RAW), await rig.liveFeed()];
    await write(rig, "r000a", "1", 100);
    await write(rig, "r000a", null);
    const { span } = await rig.put({ x000a: "L".repeat(1000) });
    assert.equal(withoutTs(await raw.take()), ["COMMITTED put r000a=1", "COMMITTED delete r000a"]);
    assert.equal(await txn.take(), [`COMMITTED put x000a=L*1000 ${span}`]);
    const [, put, deleted] = raw.rows as [unknown, cdcpb.Event.Row, cdcpb.Event.Row];
    const nowSeconds = BigInt(Math.floor(rig.served.fixture.clock.nowMs() / 1000));
    assert.equal([put.expireTsUnixSecs, deleted.expireTsUnixSecs].map(toBigInt), [nowSeconds + 100n, 0n]);
    assert.is(toBigInt(put.startTs), toBigInt(put.commitTs));
    const indexes = raw.messages.flatMap(({ events }) => events.map(({ index }) => toBigInt(index)));
    assert.is(new Set(indexes).size, 3, "live rows have the index of their entry");
    const { ts } = await raw.reaches(rig.ts());
    await write(rig, "r000b", "2");
    await raw.take();
    assert.ok(toBigInt(raw.rows.at(-1)?.commitTs ?? 0) > ts);
  }));

test("the scan has the newest version of each key, and that of a watch all with old values", () =>
  withRig({ storage }, async (rig) => {
    for (const value of ["1", null, "2", "3"]) await write(rig, "r000a", value);
    await write(rig, "r000b", "4");
    await write(rig, "r000b", null);
    await rig.put({ x000a: "L".repeat(1000) });
    const newest = ["COMMITTED put r000a=3", "COMMITTED delete r000b", "INITIALIZED"];
    assert.equal(withoutTs(await rig.feed(RAW).scanned()), newest);
    assert.equal(withoutTs(await rig.watch(0n, { isRaw: true, endKey: utf8("r000b") }).scanned()), [
      "put r000a=3 old=2",
      "put r000a=2",
      "delete r000a old=1",
      "put r000a=1",
      "INITIALIZED",
    ]);
  }));

test("a put that races a long batch has the true old value, and a key changes once in a batch", () =>
  withRig({ storage }, async (rig) => {
    const watch = rig.watch(rig.ts(), { isRaw: true });
    await watch.scanned();
    const [context, key] = [rig.contextOf("r000a"), utf8("r000a")];
    const pairs = Array.from({ length: 24 * SLICE_ITEMS }, () => ({ key, value: utf8("early") }));
    pairs.push({ key, value: utf8("batch") });
    let isWritten = false;
    const batch = unary(rig.client, "RawBatchPut", { context, pairs }).finally(() => {
      isWritten = true;
    });
    let puts = 0;
    while (!isWritten) await write(rig, "r000a", `${puts++}`);
    await batch;
    await watch.take();
    const changes = watch.events.flatMap((event) => event.changes);
    changes.sort((a, b) => Number(toBigInt(a.commitTs) - toBigInt(b.commitTs)));
    const values = changes.map(({ current }) => current && utf8Decode(current.value));
    assert.equal([values.length, values.includes("batch")], [puts + 1, true]);
    assert.equal(
      changes.map(({ previous }) => previous && utf8Decode(previous.value)),
      [null, ...values.slice(0, -1)],
    );
  }));

test("a watch of raw keys is resolved promptly, without a question to PD", () =>
  withRig({ storage, feed: { minTsIntervalMs: 3_600_000 } }, async (rig) => {
    await write(rig, "r000a", "1");
    const watch = rig.watch(rig.ts(), { isRaw: true });
    await watch.scanned();
    const { pd } = rig.served.fixture;
    const issued = pd.nextTs;
    await write(rig, "r000a", "2");
    assert.equal(withoutTs(await watch.take()), ["put r000a=2 old=1"]);
    await watch.reaches(toBigInt(watch.events.find(({ changes }) => changes[0])?.changes[0]?.commitTs ?? 0));
    assert.is(pd.nextTs, issued);
  }));

test("a leader that gets no lease any more, as after a failed transfer, still resolves", () =>
  withRig({ storage: { ...storage, advanceTsIntervalMs: 50 } }, async (rig) => {
    const watches = [rig.watch(rig.ts(), { isRaw: true }), rig.watch(rig.ts())];
    for (const watch of watches) await watch.scanned();
    const { canReadLocally } = Peer.prototype;
    Peer.prototype.canReadLocally = () => false;
    try {
      const ts = rig.ts();
      for (const watch of watches) await watch.reaches(ts);
      await eventually(
        "stale reads advance too",
        async () => toBigInt((await unary(rig.client, "GetStoreSafeTS", { keyRange: {} })).safeTs) >= ts,
      );
    } finally {
      Peer.prototype.canReadLocally = canReadLocally;
    }
  }));

test("from the first subscription on, the TTL pass keeps history down to the GC safe point", () => {
  let safePoint = 0n;
  const pd = Object.assign(new FakePd(), { getGcSafePoint: async () => ok(safePoint) });
  return withRig({ pd, storage: { ...storage, gcPollIntervalMs: 5 } }, async (rig) => {
    for (const value of ["1", null]) await write(rig, "r000never watched", value);
    await runTtlPass(rig);
    assert.is(storedVersions(rig), 0);
    const live = await rig.liveFeed(RAW);
    for (const value of ["1", "2", "3", null]) await write(rig, "r000a", value);
    await runTtlPass(rig);
    assert.equal([(await live.take()).length, storedVersions(rig)], [4, 4]);
    const collect = async (ts: bigint): Promise<void> => {
      safePoint = ts;
      await eventually("the safe point", async () => {
        const [last] = await rig.watch(ts - 1n, { isRaw: true }).scanned();
        return last === "END CHECKPOINT_TOO_OLD";
      });
      await runTtlPass(rig);
    };
    await collect(toBigInt(live.rows[2]?.commitTs ?? 0));
    const resumed = await rig.watch(safePoint, { isRaw: true }).scanned();
    assert.equal(withoutTs(resumed), ["delete r000a old=3", "put r000a=3 old=2", "INITIALIZED"]);
    assert.is(storedVersions(rig), 3);
    await collect(rig.ts());
    assert.equal([await live.take(), storedVersions(rig)], [[], 0]);
  });
});

test("a store keeps history for the feeds of other stores, and while PD cannot say", () =>
  withRig({ storage }, async (rig) => {
    const { pd } = rig.served.fixture;
    const terms = new PdFeedTerms(pd);
    for (const value of ["1", null]) await write(rig, "r000a", value);
    terms.failure = { kind: "unavailable", message: "no leader" };
    await runTtlPass(rig);
    assert.equal(await rig.feed(RAW).scanned(), ["END serverIsBusy"]);
    terms.failure = undefined;
    await terms.record.agree(true);
    await runTtlPass(rig);
    assert.is(storedVersions(rig), 2);
  }));

test("under TiKV's PD a watch is refused with the cause, and a feed of TiKV's kind begins", () =>
  withRig({ storage }, async (rig) => {
    new PdFeedTerms(rig.served.fixture.pd).failure = "tikv";
    const refused = rig.watch(0n, { isRaw: true });
    assert.equal(await refused.scanned(), ["END REGION_ERROR"]);
    assert.match(refused.events[0]?.end?.regionError?.message ?? "", "use this version of Rutile's PD");
    await rig.liveFeed({ ...RAW, checkpointTs: fromBigInt(rig.ts()) });
  }));

test.run();
