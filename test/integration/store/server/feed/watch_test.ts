/**
 * rutilepb.ChangeFeed on one store. The interval of resolved timestamps is an hour here, so each one
 * that arrives was sent promptly.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, err, ok, toHex, utf8 } from "../../../../../src/base/index.js";
import { fromBigInt, toBigInt } from "../../../../../src/format/pb/index.js";
import {
  carriedGaps,
  type FeedGap,
  gapBound,
  gapKey,
  isMissed,
  putGap,
  storedGaps,
} from "../../../../../src/store/mvcc/index.js";
import type { PdPort } from "../../../../../src/store/raftstore/index.js";
import { pruneGaps } from "../../../../../src/store/storage/region/feed_gaps.js";
import { copyFixture } from "../../../../support/engine/fixture.js";
import { eventually } from "../../../../support/eventually.js";
import { WatchCall } from "../../../../support/feed/calls.js";
import { encoded, type FeedRig, withRig } from "../../../../support/feed/rig.js";
import { FakePd } from "../../../../support/pd/fake_pd.js";
import { unary } from "../../../../support/store/tikv_server.js";

const feed = { minTsIntervalMs: 3_600_000 };
const LONG = "L".repeat(1000);

test("only complete changes come, each followed by a resolved timestamp", () =>
  withRig({ feed }, async (rig) => {
    const checkpointTs = rig.ts();
    const first = await rig.put({ a: "" });
    const { startTs } = await rig.prewrite({ a: LONG, b: "2" });
    const watch = rig.watch(checkpointTs);
    assert.equal(await watch.scanned(), [`put a= ${first.commitTs}`, "INITIALIZED"]);
    await watch.reaches(first.commitTs);
    const commitTs = await rig.commit(startTs, ["a", "b"]);
    await watch.reaches(commitTs);
    await rig.rollBack((await rig.prewrite({ a: "lost" })).startTs, ["a"]);
    const last = await rig.put({ a: null });
    await watch.reaches(last.commitTs);
    assert.equal(await watch.take(), [
      `put a=L*1000 old= ${commitTs}`,
      `put b=2 ${commitTs}`,
      `delete a old=L*1000 ${last.commitTs}`,
    ]);
  }));

test("a lock holds a watch back, and its end lets the watch go on at once", () =>
  withRig({ feed }, async (rig) => {
    const watch = rig.watch(rig.ts());
    await watch.reaches(1n);
    const { startTs } = await rig.prewrite({ a: "1" });
    const { commitTs } = await rig.put({ b: "2" });
    assert.is((await watch.reaches(startTs)).ts, startTs);
    assert.ok(watch.events.at(-1)?.isHeldByLock);
    await rig.rollBack(startTs, ["a"]);
    await watch.reaches(commitTs);
  }));

const B_TO_D = { startKey: utf8("b"), endKey: utf8("d") };
const TOO_OLD = ["END CHECKPOINT_TOO_OLD"];

async function loadPieces(rig: FeedRig, pieces: readonly (readonly string[])[]): Promise<void> {
  const { ctx, store } = rig.served.fixture;
  const load = store.storage.importer.begin({ ...ctx, txnSource: 0n, caller: { cancelled: false } });
  assert.ok(load.ok);
  for (const piece of pieces) {
    const pairs = piece.map((key) => ({ key: encoded(key), value: utf8("v") }));
    assert.ok((await load.value.add(1n, pairs)).ok);
    assert.ok((await load.value.flush()).ok);
  }
}

async function flashBToD(rig: FeedRig): Promise<void> {
  const request = { context: rig.contextOf(), ...B_TO_D, version: 1, startTs: fromBigInt(rig.ts()) };
  assert.is((await unary(rig.client, "KvPrepareFlashbackToVersion", request)).error, "");
  const done = await unary(rig.client, "KvFlashbackToVersion", { ...request, commitTs: fromBigInt(rig.ts()) });
  assert.equal([done.error, done.regionError], ["", null]);
}

function gapsOf(rig: FeedRig): FeedGap[] {
  const snapshot = rig.served.fixture.engine.snapshot();
  const gaps = [...storedGaps(snapshot, gapBound(false, 0n))];
  snapshot.close();
  return gaps;
}

const deleteBToD = (rig: FeedRig) => unary(rig.client, "KvDeleteRange", { context: rig.contextOf(), ...B_TO_D });

for (const [what, write] of [
  ["DeleteRange", deleteBToD],
  ["UnsafeDestroyRange", (rig) => unary(rig.client, "UnsafeDestroyRange", { context: rig.contextOf(), ...B_TO_D })],
  ["a bulk load", (rig) => loadPieces(rig, [["b", "c"]])],
  ["a flashback", flashBToD],
] satisfies [string, (rig: FeedRig) => Promise<unknown>][]) {
  test(`${what} ends the watches of its keys, also those that subscribe later, and nothing else`, () =>
    withRig({ feed }, async (rig) => {
      const beforeTs = rig.ts();
      const inside = { startKey: utf8("c"), endKey: utf8("c\0") };
      const others = [{ endKey: utf8("b") }, { startKey: utf8("d") }, { isForLog: true }];
      const live = rig.watch(beforeTs, inside);
      const spared = [...others.map((fields) => rig.watch(beforeTs, fields)), rig.feed()];
      for (const call of [live, ...spared]) assert.equal(await call.scanned(), ["INITIALIZED"]);
      await write(rig);
      assert.equal(await live.take(), TOO_OLD);
      assert.ok(live.events.at(-1)?.end?.isGap);
      for (const call of spared) assert.equal(await call.take(), []);

      await rig.split("c");
      const late = rig.watch(beforeTs, { ...rig.watchOf(beforeTs, "c"), ...inside });
      assert.equal(await late.scanned(), TOO_OLD);
      const gapTs = toBigInt(late.events.at(-1)?.end?.safePoint ?? 0);
      for (const call of [rig.watch(gapTs), ...others.map((fields) => rig.watch(beforeTs, fields))]) {
        assert.equal(await call.scanned(), ["INITIALIZED"]);
      }
    }));
}

test("a watch from a timestamp within a range delete ends, although it subscribes afterwards", () =>
  withRig({ feed }, async (rig) => {
    const gapTs = rig.ts();
    const sinceTs = rig.ts();
    mock.method(rig.served.fixture.pd, "getTimestamps", async () => ok(gapTs), { times: 1 });
    await deleteBToD(rig);
    assert.equal(await rig.watch(sinceTs).scanned(), TOO_OLD);
    assert.equal(await rig.watch(rig.ts()).scanned(), ["INITIALIZED"]);
  }));

/** Lets `answer` stand for PD when the next gap is closed. */
function onClosing(rig: FeedRig, answer: PdPort["getTimestamps"]): void {
  const asked = mock.method(rig.served.fixture.pd, "getTimestamps");
  asked.mock.mockImplementationOnce(answer, 1);
}

test("a watch is not resolved past a range delete that is in flight", () =>
  withRig({ feed }, async (rig) => {
    const watch = rig.watch(rig.ts());
    const beside = rig.watch(rig.ts(), { startKey: utf8("d") });
    for (const call of [watch, beside]) await call.reaches(1n);
    let answer: (() => void) | undefined;
    onClosing(rig, () => new Promise((resolve) => (answer = () => resolve(ok(rig.ts())))));
    const deleting = deleteBToD(rig);
    await eventually("the delete is applied", () => answer !== undefined);
    const appliedTs = rig.ts();
    const late = rig.watch(appliedTs);
    assert.equal(await late.scanned(), ["INITIALIZED"]);
    const { commitTs } = await rig.put({ x: "1" });
    await beside.reaches(commitTs);
    answer?.();
    await deleting;
    assert.equal(await watch.take(), ["INITIALIZED", `put x=1 ${commitTs}`, ...TOO_OLD]);
    assert.equal(await late.take(), [`put x=1 ${commitTs}`, ...TOO_OLD]);
    assert.ok([...watch.resolved, ...late.resolved].every(({ ts }) => ts < appliedTs));
  }));

/** Waits until a gap has ended a watch without resolving it, and returns the timestamp from which one can begin. */
async function endOfGap(call: WatchCall): Promise<bigint> {
  const end = await eventually("the watch ends", () => call.events.at(-1)?.end ?? false);
  assert.ok(end.isGap);
  assert.equal(call.resolved, []);
  return toBigInt(end.safePoint ?? 0);
}

test("a gap that was left open interrupts the watches that run, and the next one closes it", () =>
  withRig({ feed }, async (rig) => {
    const watch = rig.watch(rig.ts());
    await watch.reaches(1n);
    onClosing(rig, async () => err({ kind: "unavailable", message: "PD is down" }));
    assert.is((await deleteBToD(rig)).regionError, null);
    const end = await eventually("the watch ends", () => watch.events.at(-1)?.end ?? false);
    assert.ok(end.regionError?.serverIsBusy);
    const sinceTs = rig.ts();
    const gapTs = await endOfGap(rig.watch(sinceTs));
    assert.ok(gapTs > sinceTs);
    await rig.watch(gapTs).reaches(gapTs);
  }));

test("the pieces of a load leave one record", () =>
  withRig({ feed }, async (rig) => {
    const beforeTs = rig.ts();
    await loadPieces(rig, [["b"], ["c"], ["d"]]);
    assert.is(gapsOf(rig).length, 1);
    for (const key of ["b", "d"]) {
      assert.equal(await rig.watch(beforeTs, { startKey: utf8(key), endKey: utf8(`${key}0`) }).scanned(), TOO_OLD);
    }
    assert.equal(await rig.watch(beforeTs, { startKey: utf8("e") }).scanned(), ["INITIALIZED"]);
  }));

test("a Raft snapshot carries few records, which cover all gaps of its Region, and GC deletes any number", () =>
  withRig({ feed }, async (rig) => {
    const { engine } = rig.served.fixture;
    const gaps = Array.from({ length: 1200 }, (_, at) => {
      const keys = { start: encoded(`${at}`), end: encoded(`${at}\0`) };
      return { isOpen: at === 5, ts: BigInt(at + 1), keys };
    });
    const batch = engine.newWriteBatch();
    for (const gap of gaps) putGap(batch, gap);
    await engine.write(batch, { sync: false });
    const snapshot = engine.snapshot();
    const carried = carriedGaps(snapshot, { start: EMPTY_BYTES, end: EMPTY_BYTES });
    assert.equal(carriedGaps(snapshot, { start: encoded("a"), end: EMPTY_BYTES }), []);
    snapshot.close();
    assert.is(carried.length, 65);
    assert.ok(gaps.every(({ keys, ts }) => carried.some((gap) => isMissed(gap, ts - 1n, keys))));
    await pruneGaps(engine, 1200n, () => false);
    assert.equal(
      gapsOf(rig).map(({ ts }) => ts),
      [1200n, 6n],
      "the write of the open record may have ended after the safe point",
    );
    await pruneGaps(engine, 3_600_000n << 18n, () => false);
    assert.equal(gapsOf(rig), []);
  }));

test("the records of the fixture feed_gaps keep their meaning", () =>
  withRig({ feed }, async (rig) => {
    const { engine } = rig.served.fixture;
    const keys = readFileSync(join(copyFixture("feed_gaps"), "keys.txt"), "utf8")
      .trim()
      .split("\n");
    const batch = engine.newWriteBatch();
    for (const key of keys) batch.put("raft", Buffer.from(key, "hex"), EMPTY_BYTES);
    await engine.write(batch, { sync: false });
    assert.equal(
      gapsOf(rig)
        .map(gapKey)
        .map((key) => toHex(key).toLowerCase()),
      keys,
    );
    // A closed gap from b to d at 7, and an open one from x on.
    assert.is(await endOfGap(rig.watch(6n, B_TO_D)), 7n);
    for (const call of [rig.watch(7n, B_TO_D), rig.watch(6n, { startKey: utf8("d"), endKey: utf8("x") })]) {
      assert.equal(await call.scanned(), ["INITIALIZED"]);
    }
    await endOfGap(rig.watch(rig.ts(), { startKey: utf8("z") }));
  }));

test("a change resolves all regions of its watch, and an advance those of another store", () =>
  withRig({ feed }, async (rig) => {
    await rig.split("m");
    const [left, right] = [rig.regionOf("a").id, rig.regionOf("z").id];
    const both = rig.watch(rig.ts());
    both.subscribe(1, rig.watchOf(rig.ts(), "z"));
    const other = rig.watch(rig.ts());
    await Promise.all([both.reaches(1n, left), both.reaches(1n, right), other.reaches(1n)]);
    const { commitTs } = await rig.put({ z: "1" });
    await Promise.all([both.reaches(commitTs, left), both.reaches(commitTs, right)]);
    await other.take();
    assert.ok(
      other.resolved.every(({ ts }) => ts < commitTs),
      "others get nothing",
    );
    other.stream.write({ watchId: 1, advance: { ts: fromBigInt(commitTs) } });
    await other.reaches(commitTs);
  }));

test("a client that asks for it gets one timestamp for all regions, which any lock holds back", () =>
  withRig({ feed }, async (rig) => {
    for (const key of ["b", "c", "d"]) await rig.split(key);
    const watch = rig.watch(1n, { ...rig.watchOf(1n, "a"), resolvesJointly: true });
    const join = (key: string): void => watch.subscribe(1, { ...rig.watchOf(1n, key), resolvesJointly: true });
    const early = await rig.prewrite({ d: "early" });
    for (const key of ["b", "c"]) join(key);
    await eventually("all have begun", () => watch.events.filter((it) => it.isInitialized).length === 3);
    await watch.reaches((await rig.put({ a: "0" })).commitTs, 0);
    const from = watch.resolved.length;
    const since = (): [number, bigint][] => watch.resolved.slice(from).map(({ regionId, ts }) => [regionId, ts]);
    const { startTs } = await rig.prewrite({ c: "locked" });
    const { commitTs } = await rig.put({ b: "1" });
    await watch.reaches(startTs, 0);
    assert.equal(since(), [[0, startTs]]);
    await rig.rollBack(startTs, ["c"]);
    await watch.reaches(commitTs, 0);
    assert.equal(
      since().map(([regionId]) => regionId),
      [0, 0],
    );

    join("d");
    await eventually("a further region begins anew", () =>
      since().some(([id, ts]) => id === 0 && ts === early.startTs),
    );
    watch.stream.write({ watchId: 1, unsubscribe: { regionId: rig.regionOf("d").id } });
    await watch.reaches((await rig.put({ a: "its locks have left with it" })).commitTs, 0);
  }));

test("a watch goes on by itself when PD answers again", () =>
  withRig({ feed }, async (rig) => {
    const watch = rig.watch(rig.ts());
    await watch.reaches(1n);
    await rig.put({ k: "the leader is ready" });
    const { pd } = rig.served.fixture;
    pd.failure = { kind: "unavailable", message: "down" };
    const { commitTs } = await rig.put({ k: "v" });
    await eventually("a round fails", () => rig.metric("rutile_cdc_advance_failures_total tso") > 0);
    pd.failure = undefined;
    await watch.reaches(commitTs);
  }));

test("a thousand watches on one stream get the changes of their own keys", () =>
  withRig({ feed }, async (rig) => {
    const call = new WatchCall(rig.client, rig.clusterId);
    const keys = Array.from({ length: 1000 }, (_, id) => `key${id}/`);
    const region = rig.watchOf(rig.ts());
    keys.forEach((key, id) => {
      call.subscribe(id, { ...region, startKey: utf8(key), endKey: utf8(`${key}\0`) });
    });
    await call.scanned(keys.length);
    const { commitTs } = await rig.put(Object.fromEntries(keys.map((key) => [key, "v"])));
    const resolved = (): number => call.resolved.filter(({ ts }) => ts >= commitTs).length;
    await eventually("all are resolved", () => resolved() === keys.length);
    const got = call.events.flatMap(({ changes, watchId }) =>
      changes.map(({ key }) => `${toBigInt(watchId)} ${Buffer.from(key)}`),
    );
    assert.equal(got.sort(), keys.map((key, id) => `${id} ${key}`).sort());
  }));

test("a checkpoint that GC has passed is refused, but TiCDC's protocol serves what is left", async () => {
  let safePoint = 0n;
  const pd = Object.assign(new FakePd(), { getGcSafePoint: async () => ok(safePoint) });
  await withRig({ feed, pd, storage: { gcPollIntervalMs: 5 } }, async (rig) => {
    await rig.put({ k: "1" });
    const { commitTs, span } = await rig.put({ k: "2" });
    safePoint = commitTs;
    await eventually("GC has run", () => rig.metric("tikv_gcworker_autogc_safe_point") > 0);
    const refused = rig.watch(commitTs - 1n);
    assert.equal(await refused.scanned(), ["END CHECKPOINT_TOO_OLD"]);
    assert.is(toBigInt(refused.events[0]?.end?.safePoint ?? 0), commitTs);
    assert.equal(await rig.watch(commitTs).scanned(), ["INITIALIZED"]);
    assert.match((await rig.feed().scanned())[0] ?? "", new RegExp(`^COMMITTED put k=2.* ${span}$`));
  });
});

test("each end has its reason, and a bad request ends the call", () =>
  withRig({ feed }, async (rig) => {
    const watch = rig.watch(rig.ts());
    await watch.scanned();
    watch.subscribe(1, rig.watchOf(0n));
    watch.subscribe(2, { ...rig.watchOf(0n), isRaw: true });
    watch.subscribe(3, { ...rig.watchOf(0n), regionVersion: 99 });
    watch.stream.write({ watchId: 1, unsubscribe: {} });
    const reasons = ["DUPLICATE", "UNSUPPORTED_KEYS", "REGION_ERROR", "UNSUBSCRIBED"];
    assert.equal(
      await watch.take(),
      reasons.map((reason) => `END ${reason}`),
    );
    assert.ok(watch.events.at(-2)?.end?.regionError?.epochNotMatch);
    watch.stream.write({ watchId: 1 });
    assert.is((await watch.status).code, status.INVALID_ARGUMENT);
    const foreign = rig.watch(0n, { clusterId: 5 });
    assert.match((await foreign.status).details, /cluster id/);
  }));

test.run();
