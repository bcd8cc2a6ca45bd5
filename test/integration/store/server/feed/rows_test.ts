/** The rows of cdcpb.ChangeData for each kind of write, live and in the incremental scan. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import { composeTs } from "../../../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../../../src/format/pb/index.js";
import { TXN_DEFAULTS } from "../../../../../src/store/storage/options/txn.js";
import { encoded, type FeedRig, mutationsOf, withRig } from "../../../../support/feed/rig.js";
import { unary } from "../../../../support/store/tikv_server.js";

const LONG = "L".repeat(1000);
const OTHER_LONG = "M".repeat(2000);

test("two phases: a prewrite with both values, then a commit or a rollback", () =>
  withRig({}, async (rig) => {
    await rig.put({ a: "1", b: LONG, c: "3" });
    const feed = await rig.liveFeed();
    const { startTs } = await rig.prewrite({ a: OTHER_LONG, b: "2", c: null, d: "4" });
    assert.equal(await feed.take(), [
      `PREWRITE put a=M*2000 old=1 ${startTs}`,
      `PREWRITE put b=2 old=L*1000 ${startTs}`,
      `PREWRITE delete c old=3 ${startTs}`,
      `PREWRITE put d=4 ${startTs}`,
    ]);
    const span = `${startTs}-${await rig.commit(startTs, ["a", "b", "c", "d"])}`;
    assert.equal(await feed.take(), [
      `COMMIT put a ${span}`,
      `COMMIT put b=2 ${span}`,
      `COMMIT delete c ${span}`,
      `COMMIT put d=4 ${span}`,
    ]);
    const lost = (await rig.prewrite({ c: "5" })).startTs;
    await rig.rollBack(lost, ["c", "never"]);
    assert.equal(await feed.take(), [`PREWRITE put c=5 ${lost}`, `ROLLBACK c ${lost}`, `ROLLBACK never ${lost}`]);
    await feed.reaches(rig.ts());
  }));

test("one phase: a complete row, whose old value lies below rollbacks and locks", () =>
  withRig({}, async (rig) => {
    await rig.put({ k: LONG });
    await rig.rollBack(rig.ts(), ["k"]);
    const feed = await rig.liveFeed();
    await rig.put({ k: "" }, { mutations: [{ op: kvrpcpb.Op.Lock, key: utf8("k") }] });
    const spans = [];
    for (const value of [OTHER_LONG, null, "v"]) spans.push((await rig.put({ k: value })).span);
    assert.equal(await feed.take(), [
      `COMMITTED put k=M*2000 old=L*1000 ${spans[0]}`,
      `COMMITTED delete k old=M*2000 ${spans[1]}`,
      `COMMITTED put k=v ${spans[2]}`,
    ]);
  }));

test("a lock holds the resolved timestamp of its own range at its start_ts", () =>
  withRig({}, async (rig) => {
    const inside = await rig.liveFeed({ startKey: encoded("a"), endKey: encoded("m") });
    const outside = await rig.liveFeed({ startKey: encoded("m"), endKey: encoded("z") });
    const held = await inside.nextResolved();
    // Far ahead, so that no round passes it before the lock is written.
    const startTs = held + 1_000_000n;
    const fields = { startVersion: fromBigInt(startTs), useAsyncCommit: true };
    const { answer } = await rig.prewrite({ b: "1" }, fields);
    rig.served.fixture.pd.nextTs = startTs + 10n;
    await outside.reaches(rig.ts());
    assert.is(await inside.nextResolved(), startTs);
    const commitTs = await rig.commit(startTs, ["b"], toBigInt(answer.minCommitTs));
    await inside.reaches(commitTs);
    assert.equal(await inside.take(), [`PREWRITE put b=1 ${startTs}`, `COMMIT put b=1 ${startTs}-${commitTs}`]);
    assert.equal(await outside.take(), []);
  }));

test("a transaction that began long ago commits in one phase above the resolved timestamp", () =>
  withRig({}, async (rig) => {
    const startVersion = fromBigInt(rig.ts());
    const feed = await rig.liveFeed();
    const resolved = await feed.nextResolved();
    assert.ok((await rig.put({ k: "v" }, { startVersion })).commitTs > resolved);
    assert.is(rig.metric("rutile_cdc_late_commits_total"), 0);
  }));

async function lockForUpdate(rig: FeedRig, key: string, startTs: bigint): Promise<bigint> {
  const forUpdateTs = rig.ts();
  const answer = await unary(rig.client, "KvPessimisticLock", {
    context: rig.contextOf(key),
    mutations: [{ op: kvrpcpb.Op.PessimisticLock, key: utf8(key) }],
    primaryLock: utf8(key),
    startVersion: fromBigInt(startTs),
    forUpdateTs: fromBigInt(forUpdateTs),
    lockTtl: 60_000,
  });
  assert.equal([answer.errors, answer.regionError], [[], null]);
  return forUpdateTs;
}

for (const inMemory of [true, false]) {
  test(`a pessimistic lock ${inMemory ? "in memory" : "in the log"} makes no row and holds nothing`, async () => {
    await withRig({ storage: { txn: { ...TXN_DEFAULTS, inMemory } } }, async (rig) => {
      const startTs = rig.ts();
      await rig.put({ k: "newer than start_ts" });
      const feed = await rig.liveFeed();
      const forUpdateTs = fromBigInt(await lockForUpdate(rig, "k", startTs));
      await feed.reaches(rig.ts());
      assert.equal(await rig.feed({ checkpointTs: fromBigInt(rig.ts()) }).scanned(), ["INITIALIZED"]);
      const fields = { startVersion: fromBigInt(startTs), forUpdateTs, pessimisticActions: [1] };
      await rig.prewrite({ k: "v" }, fields);
      const commitTs = await rig.commit(startTs, ["k"]);
      assert.equal(await feed.take(), [
        `PREWRITE put k=v old=newer than start_ts ${startTs}`,
        `COMMIT put k=v ${startTs}-${commitTs}`,
      ]);
    });
  });
}

test("the scan goes by key: the lock, then the versions above the checkpoint, newest first", () =>
  withRig({}, async (rig) => {
    await rig.put({ a: "0", b: "0" });
    const { startTs } = await rig.prewrite({ b: LONG });
    const { commitTs: checkpointTs } = await rig.put({ a: "1", c: "1" });
    const second = await rig.put({ a: LONG });
    await rig.rollBack(rig.ts(), ["a"]);
    const third = await rig.put({ a: null, d: "3" });
    const locked = (await rig.prewrite({ a: "4" })).startTs;
    const feed = rig.feed({ checkpointTs: fromBigInt(checkpointTs) });
    assert.equal(await feed.scanned(), [
      `PREWRITE put a=4 ${locked}`,
      `COMMITTED delete a old=L*1000 ${third.span}`,
      `COMMITTED put a=L*1000 old=1 ${second.span}`,
      `PREWRITE put b=L*1000 old=0 ${startTs}`,
      `COMMITTED put d=3 ${third.span}`,
      "INITIALIZED",
    ]);
    assert.is(await feed.nextResolved(), startTs, "a lock that was there holds it too");
    const commitTs = await rig.commit(startTs, ["b"]);
    assert.equal(await feed.take(), [`COMMIT put b ${startTs}-${commitTs}`]);
    assert.is(await feed.nextResolved(), locked);
  }));

test("a scan of many steps and the writes beside it bring each commit once", () =>
  withRig({}, async (rig) => {
    const keys = Array.from({ length: 3000 }, (_, i) => `k${i}`);
    await rig.put(Object.fromEntries(keys.map((key) => [key, "old"])));
    const { startTs } = await rig.prewrite(Object.fromEntries(keys.map((key) => [`l${key}`, "v"])));
    const feed = rig.feed();
    for (const key of keys.slice(0, 40)) {
      await Promise.all([rig.put({ [key]: "new" }), rig.commit(startTs, [`l${key}`], startTs + 1n)]);
    }
    await rig.commit(
      startTs,
      keys.slice(40).map((key) => `l${key}`),
      startTs + 1n,
    );
    await feed.reaches(rig.ts());
    const commits = (await feed.take()).filter((line) => line.startsWith("COMMIT"));
    assert.is(commits.length, 6040);
    assert.is(new Set(commits.map((line) => line.replace(/^\w+ | old=\S+/g, ""))).size, 6040);
  }));

test("a commit at or below the checkpoint cancels its prewrite", () =>
  withRig({}, async (rig) => {
    const { startTs } = await rig.prewrite({ k: "v" });
    const commitTs = rig.ts();
    const feed = rig.feed({ checkpointTs: fromBigInt(commitTs) });
    assert.equal(await feed.scanned(), [`PREWRITE put k=v ${startTs}`, "INITIALIZED"]);
    await rig.commit(startTs, ["k"], commitTs);
    assert.equal(await feed.take(), [`ROLLBACK k ${startTs}`]);
  }));

test("a heartbeat makes no row, and a rollback that falls on a commit is no new commit", () =>
  withRig({}, async (rig) => {
    const feed = await rig.liveFeed();
    const { startTs } = await rig.prewrite({ k: LONG });
    const beat = {
      primaryLock: utf8("k"),
      startVersion: fromBigInt(startTs),
      adviseLockTtl: 99_000,
    };
    await unary(rig.client, "KvTxnHeartBeat", { context: rig.contextOf(), ...beat });
    const commitTs = await rig.commit(startTs, ["k"]);
    await unary(rig.client, "KvCheckTxnStatus", {
      context: rig.contextOf(),
      primaryKey: utf8("k"),
      lockTs: fromBigInt(commitTs),
      rollbackIfNotExist: true,
    });
    assert.equal(await feed.take(), [
      `PREWRITE put k=L*1000 ${startTs}`,
      `COMMIT put k ${startTs}-${commitTs}`,
      `ROLLBACK k ${commitTs}`,
    ]);
    const scanned = [`COMMITTED put k=L*1000 ${startTs}-${commitTs}`, "INITIALIZED"];
    assert.equal(await rig.feed().scanned(), scanned);
  }));

test("a key that a pipelined transaction writes twice ends with its last content", () =>
  withRig({}, async (rig) => {
    await rig.put({ k: "old" });
    const feed = await rig.liveFeed();
    const startTs = rig.ts();
    for (const [at, value] of ["first", null].entries()) {
      const { errors } = await unary(rig.client, "KvFlush", {
        context: rig.contextOf(),
        mutations: mutationsOf({ k: value }),
        primaryKey: utf8("k"),
        startTs: fromBigInt(startTs),
        generation: at + 1,
        lockTtl: 60_000,
      });
      assert.equal(errors, []);
    }
    const commitTs = await rig.commit(startTs, ["k"]);
    assert.equal(await feed.take(), [
      `PREWRITE put k=first old=old ${startTs}`,
      `PREWRITE delete k old=old ${startTs}`,
      `ROLLBACK k ${startTs}`,
      `COMMITTED delete k old=old ${startTs}-${commitTs}`,
    ]);
    assert.equal(
      feed.rows.slice(1, 3).map((row) => toBigInt(row.generation)),
      [1n, 2n],
    );
    await feed.reaches(commitTs);
  }));

test("a lock whose expiry was renewed is committed as a whole row with the later expiry", () =>
  withRig({}, async (rig) => {
    const feed = await rig.liveFeed();
    const startTs = rig.ts();
    for (const ms of [70_000n, 90_000n, 80_000n]) {
      const put = { op: kvrpcpb.Op.PutExpiring, key: utf8("k"), value: utf8("v") };
      const mutations = [{ expiresTs: fromBigInt(composeTs(ms, 0n)), ...put }];
      await rig.prewrite({ k: "" }, { mutations, startVersion: fromBigInt(startTs) });
    }
    const commitTs = await rig.commit(startTs, ["k"]);
    assert.equal((await feed.take()).slice(2), [`ROLLBACK k ${startTs}`, `COMMITTED put k=v ${startTs}-${commitTs}`]);
    const row = feed.rows.find((found) => toBigInt(found.commitTs) === commitTs);
    assert.is(toBigInt(row?.expiresTs ?? 0), composeTs(90_000n, 0n));
  }));

test("rows carry their expiry, and a value that has expired at the commit is no old value", () =>
  withRig({}, async (rig) => {
    const expiresTs = composeTs(5_500n, 0n);
    const expiring = (key: string): kvrpcpb.IMutation => ({
      ...{ op: kvrpcpb.Op.PutExpiring, key: utf8(key), value: utf8("brief") },
      expiresTs: fromBigInt(expiresTs),
    });
    const feed = await rig.liveFeed();
    await rig.put({ a: "" }, { mutations: ["a", "b", "c"].map(expiring) });
    const early = await rig.put({ a: "1" });
    const { startTs } = await rig.prewrite({ b: "2" });
    rig.served.fixture.pd.nextTs = expiresTs;
    const commitTs = await rig.commit(startTs, ["b"]);
    const late = await rig.put({ c: "3" });
    assert.equal((await feed.take()).slice(3), [
      `COMMITTED put a=1 old=brief ${early.span}`,
      `PREWRITE put b=2 old=brief ${startTs}`,
      `ROLLBACK b ${startTs}`,
      `COMMITTED put b=2 ${startTs}-${commitTs}`,
      `COMMITTED put c=3 ${late.span}`,
    ]);
    const expiries = [feed.rows[1], feed.rows[4]].map((row) =>
      [row?.expireTsUnixSecs, row?.expiresTs, row?.oldExpiresTs].map((ts) => toBigInt(ts ?? 0)),
    );
    assert.equal(expiries, [
      [6n, expiresTs, 0n],
      [0n, 0n, expiresTs],
    ]);
  }));

test("txn_source: rewrites are never sent, and TiCDC's own writes not with filter_loop", () =>
  withRig({}, async (rig) => {
    const [all, filtered] = [await rig.liveFeed(), await rig.liveFeed({ filterLoop: true })];
    const copied = await rig.put({ a: "1" }, { context: { txnSource: 1 } });
    const { startTs } = await rig.prewrite({ b: "2" }, { context: { txnSource: 1 << 8 } });
    await rig.commit(startTs, ["b"]);
    const row = `COMMITTED put a=1 ${copied.span}`;
    assert.equal([await all.take(), await filtered.take()], [[row], []]);
    assert.equal(await rig.feed().scanned(), [row, "INITIALIZED"]);
    assert.equal(await rig.feed({ filterLoop: true }).scanned(), ["INITIALIZED"]);
  }));

test("bounds that do not decode select the whole region, and an inverted range nothing", () =>
  withRig({}, async (rig) => {
    await rig.put({ a: "1", m: "2", z: "3" });
    const keysOf = async (startKey: Uint8Array, endKey: Uint8Array): Promise<string> =>
      (await rig.feed({ startKey, endKey }).scanned()).map((line) => / (\w)=/.exec(line)?.[1] ?? "").join("");
    assert.is(await keysOf(encoded("a"), encoded("m")), "a");
    assert.is(await keysOf(encoded("m"), encoded("")), "mz");
    assert.is(await keysOf(utf8("m"), encoded("n")), "amz");
    assert.is(await keysOf(encoded("m"), utf8("")), "amz");
    assert.is(await keysOf(encoded("z"), encoded("a")), "");
  }));

test("a range delete makes no change, and its locks no longer hold the feed", () =>
  withRig({}, async (rig) => {
    await rig.put({ a: "1" });
    const feed = await rig.liveFeed();
    const { startTs } = await rig.prewrite({ b: "2" });
    const range = { startKey: utf8("a"), endKey: utf8("c") };
    await unary(rig.client, "KvDeleteRange", { context: rig.contextOf(), ...range });
    assert.equal(await feed.take(), [`PREWRITE put b=2 ${startTs}`, `ROLLBACK b ${startTs}`]);
    await feed.reaches(rig.ts());
    await rig.prewrite({ b: "3" });
    await unary(rig.client, "UnsafeDestroyRange", { context: rig.contextOf(), ...range });
    assert.is((await feed.take()).at(-1), "END regionNotFound");
    await (await rig.liveFeed()).reaches(rig.ts());
  }));

test("raw pairs of API V1 make no rows, in whichever column family", () =>
  withRig({}, async (rig) => {
    const feed = await rig.liveFeed();
    for (const cf of ["default", "lock", "write"]) {
      for (const key of ["k", "a longer key than a timestamp"]) {
        const request = { context: rig.contextOf(), cf, key: utf8(key), value: utf8("P") };
        assert.is((await unary(rig.client, "RawPut", request)).error, "");
      }
    }
    const row = `COMMITTED put x=1 ${(await rig.put({ x: "1" })).span}`;
    assert.equal(await feed.take(), [row]);
    assert.equal(await rig.feed().scanned(), [row, "INITIALIZED"]);
  }));

test("a bulk load makes no live rows", () =>
  withRig({}, async (rig) => {
    const feed = await rig.liveFeed();
    const commitTs = rig.ts();
    await feed.reaches(commitTs);
    const { ctx, store } = rig.served.fixture;
    const load = store.storage.importer.begin({
      ...ctx,
      txnSource: 0n,
      caller: { cancelled: false },
    });
    assert.ok(load.ok);
    assert.ok((await load.value.add(commitTs, [{ key: encoded("k"), value: utf8("v") }])).ok);
    assert.ok((await load.value.flush()).ok);
    assert.equal(await feed.take(), []);
  }));

test("a flashback comes as commits, and the feed goes on", () =>
  withRig({}, async (rig) => {
    const { commitTs: version } = await rig.put({ a: "1", b: LONG });
    await rig.put({ a: "2", b: "2", c: "2" });
    const feed = await rig.liveFeed();
    const startTs = rig.ts();
    const request = {
      ...{ context: rig.contextOf(), startKey: utf8("a"), endKey: utf8("z") },
      ...{ version: fromBigInt(version), startTs: fromBigInt(startTs) },
    };
    assert.is((await unary(rig.client, "KvPrepareFlashbackToVersion", request)).error, "");
    const commitTs = rig.ts();
    const done = await unary(rig.client, "KvFlashbackToVersion", {
      ...request,
      commitTs: fromBigInt(commitTs),
    });
    assert.equal([done.error, done.regionError], ["", null]);
    assert.equal(await feed.take(), [
      `PREWRITE put a=1 old=2 ${startTs}`,
      `COMMITTED put b=L*1000 old=2 ${startTs}-${commitTs}`,
      `COMMITTED delete c old=2 ${startTs}-${commitTs}`,
      `COMMIT put a=1 ${startTs}-${commitTs}`,
    ]);
    await feed.reaches(commitTs);
    assert.is(rig.metric("rutile_cdc_late_commits_total"), 0);
  }));

test.run();
