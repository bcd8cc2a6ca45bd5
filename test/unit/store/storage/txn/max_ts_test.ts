/** Timestamps of the future do not get into max_ts, whichever request brings them. */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, NULL_LOGGER, ok, utf8 } from "../../../../../src/base/index.js";
import { composeTs, TS_MAX } from "../../../../../src/format/codec/index.js";
import type { ReadDelegate } from "../../../../../src/store/raftstore/index.js";
import { STORAGE_DEFAULTS } from "../../../../../src/store/storage/index.js";
import { MaxTs } from "../../../../../src/store/storage/txn/max_ts.js";
import {
  ConcurrencyManager,
  raisedMaxTs,
  type TxnCommandKind,
  type TxnRequest,
} from "../../../../../src/store/txn/index.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../../support/time/fake_timers.js";
import { TxnMust } from "../../../../support/txn/must.js";
import {
  mustOk,
  mustRefuse,
  newDetails,
  settle,
  type TxnSetup,
  withTxnRegions,
} from "../../../../support/txn/regions.js";
import {
  acquireRequest,
  checkNotExists,
  checkTxnStatusRequest,
  encode,
  insert,
  prewriteRequest,
  put,
} from "../../../../support/txn/requests.js";

/** Requests that raise max_ts to `ts`. */
function raising(ts: bigint): readonly TxnRequest[] {
  const keys = [encode("k")];
  const reading = [{ returnValues: true }, { checkExistence: true }] as const;
  return [
    prewriteRequest([put("a", "1"), insert("k", "v")], "k", ts),
    prewriteRequest([checkNotExists("k")], "k", ts),
    ...reading.map((fields) => acquireRequest(["k"], "k", 5n, ts, fields)),
    acquireRequest(["k"], "k", 5n, ts, { keys: [{ key: encode("k"), shouldNotExist: true }] }),
    checkTxnStatusRequest("k", ts, 5n, 5n),
    checkTxnStatusRequest("k", 5n, ts, TS_MAX),
    checkTxnStatusRequest("k", 5n, TS_MAX, ts),
    { kind: "checkSecondaryLocks", keys, startTs: ts },
    { kind: "cleanup", key: encode("k"), startTs: ts, currentTs: 0n },
  ];
}

test("what a command raises max_ts to is known before it runs", () => {
  const others: readonly TxnRequest[] = [
    prewriteRequest([put("k", "v")], "k", 50n),
    acquireRequest(["k"], "k", 5n, 50n),
    { kind: "batchRollback", keys: [encode("k")], startTs: 50n },
    { kind: "pessimisticRollback", keys: [encode("k")], startTs: 50n, forUpdateTs: 50n },
  ];
  for (const request of [...raising(50n), ...others]) {
    const txn = new TxnMust();
    txn.run(request);
    const expected = others.includes(request) ? 0n : 50n;
    assert.is(raisedMaxTs(request), expected, request.kind);
    assert.is(txn.concurrencyManager.maxTs, expected === 0n ? 1n : expected, request.kind);
  }
});

test("commands with a timestamp too far ahead of PD's clock are refused", async () => {
  await withTxnRegions(async ({ storage, ctx }) => {
    const { concurrencyManager } = storage.txn;
    const run = (request: TxnRequest) => storage.txn.run<TxnCommandKind>(ctx, request, newDetails());
    // Whether max_ts is synced is asked of PD, and so its clock is known.
    const first = prewriteRequest([put("k", "v")], "k", 5n, {
      useAsyncCommit: true,
      secondaries: [utf8("a")],
    });
    assert.is(mustRefuse(await run(first)).kind, "maxTimestampNotSynced");
    await settle();
    const driftMs = BigInt(STORAGE_DEFAULTS.txn.maxTsDriftMs);
    const before = concurrencyManager.maxTs;
    for (const request of raising(composeTs(2n * driftMs, 0n))) {
      const error = mustRefuse(await run(request));
      assert.is(error.kind, "other", request.kind);
      assert.match(error.message, /^invalid max_ts update: \d+ exceeds the limit \d+$/);
      assert.is(concurrencyManager.maxTs, before, request.kind);
    }
    assert.is(storage.txn.scheduler.running, 0);
    for (const request of raising(composeTs(driftMs / 2n, 0n))) {
      assert.is(mustRefuse(await run(request)).kind, "maxTimestampNotSynced", request.kind);
    }
    assert.is(concurrencyManager.maxTs, before);
  });
});

const at = (ms: number): bigint => composeTs(BigInt(1_000_000 + ms), 0n);

/** Syncs the store with a PD whose clock stands at `at(0)`. */
async function synced({ storage: { txn }, ctx, pd }: TxnSetup) {
  pd.nextTs = at(0);
  const get = (ts: bigint, flags = {}) => txn.get({ ...ctx, ...flags }, encode("k"), ts, newDetails());
  const commit = (key: string, maxCommitTs = 0n) =>
    txn.run<"prewrite">(
      ctx,
      prewriteRequest([put(key, "v")], key, at(0), { tryOnePc: true, maxCommitTs }),
      newDetails(),
    );
  mustRefuse(await commit("a"));
  await settle();
  return { get, commit };
}

test("reads ahead of PD raise nothing, and are served once PD is there", () =>
  withTxnRegions(async (setup) => {
    const { commit, get } = await synced(setup);
    for (const flags of [{}, { staleRead: true }, { replicaRead: true }]) {
      for (const ms of [101, 1_000, 30_000])
        assert.is(mustRefuse(await get(at(ms), flags)).kind, "maxTimestampNotSynced");
    }
    assert.ok(mustOk(await commit("a")).onePcCommitTs < at(1));
    setup.pd.nextTs = at(30_000);
    mustOk(await get(at(30_000)));
  }));

test("a store that has not read PD's clock yet does so before it believes a read", () =>
  withTxnRegions(async ({ storage, ctx, pd }) => {
    pd.nextTs = at(0);
    mustRefuse(await storage.txn.get(ctx, encode("k"), at(30_000), newDetails()));
  }));

test("a read of an idle store does not ask PD, and the commits above it ask once", () =>
  withTxnRegions(async (setup) => {
    const { commit, get } = await synced(setup);
    const asked = mock.method(setup.pd, "getTimestamps").mock;
    setup.clock.advance(200);
    setup.pd.nextTs = at(250);
    mustOk(await get(at(250)));
    assert.is(asked.callCount(), 0);
    const replies = [...(await Promise.all([commit("a"), commit("b")])), await commit("c")];
    for (const reply of replies) assert.is(mustOk(reply).onePcCommitTs, at(250) + 1n);
    assert.is(asked.callCount(), 1);
  }));

test("a PD in the same process confirms reads at once, and only those that it has reached", () =>
  withTxnRegions(async (setup) => {
    const { commit, get } = await synced(setup);
    const own = mock.method(setup.pd, "ownTimestamp", () => at(7)).mock;
    const asked = mock.method(setup.pd, "getTimestamps").mock;
    for (const ts of [at(6), at(7)]) mustOk(await get(ts));
    assert.is(mustOk(await commit("a")).onePcCommitTs, at(7) + 1n);
    assert.equal([own.callCount(), asked.callCount()], [1, 0]);
    mustOk(await get(at(8)));
    assert.is(mustOk(await commit("b", at(2_000))).onePcCommitTs, 0n);
  }));

test("nothing commits above a read that is only 1 ms ahead of PD", () =>
  withTxnRegions(async (setup) => {
    const { commit, get } = await synced(setup);
    mustOk(await get(at(1)));
    assert.is(mustOk(await commit("a", at(2_000))).onePcCommitTs, 0n);
    assert.is(mustRefuse(await commit("b")).kind, "maxTimestampNotSynced");
    setup.pd.nextTs = at(50);
    assert.is(mustOk(await commit("b")).onePcCommitTs, at(1) + 1n);
  }));

test("a store that PD does not answer serves reads after a leap, and commits in two phases", () =>
  withTxnRegions(async (setup) => {
    const { commit, get } = await synced(setup);
    mock.method(setup.pd, "getTimestamps", () => new Promise(() => undefined));
    const first = get(at(5_000));
    setup.timers.advance(200);
    mustOk(await first);
    mustOk(await get(at(5_050)));
    assert.is(mustOk(await commit("a", at(9_000))).onePcCommitTs, 0n);
  }));

test("a region that has taken over another asks PD before it trusts max_ts again", async () => {
  let pdTs = 100n;
  const concurrencyManager = new ConcurrencyManager(0n);
  const maxTsOf = new MaxTs(STORAGE_DEFAULTS.txn, {
    concurrencyManager,
    pd: { getTimestamps: async () => ok(pdTs) },
    clock: new FakeClock(),
    timers: { after: () => () => undefined },
    logger: NULL_LOGGER,
  });
  const leader = (version: number) => ({
    peer: { regionId: 2, region: { version } } as ReadDelegate,
    term: 6n,
  });
  assert.is(maxTsOf.isSynced(leader(3)), false);
  await settle();
  assert.is(maxTsOf.isSynced(leader(3)), true);
  // Reads of the other region's leader, on another store, had timestamps up to this one.
  pdTs = 200n;
  assert.is(maxTsOf.isSynced(leader(5)), false, "the merge has raised the version");
  await settle();
  assert.equal([maxTsOf.isSynced(leader(5)), concurrencyManager.maxTs], [true, 200n]);
  // One of them may have invented the logical part of its timestamp, and a commit may lie above that.
  assert.is(maxTsOf.leadsSince(leader(5).peer), composeTs(1n, 0n));
});

test("a timestamp beyond the limit is not called invalid while PD does not answer", async () => {
  await withTxnRegions(async ({ storage, ctx, pd }) => {
    await storage.txn.maxTs.timestamp();
    pd.nextTs = composeTs(5_000_000n, 0n);
    const get = () => storage.txn.get(ctx, encode("k"), pd.nextTs, newDetails());
    const silent = async () => err({ kind: "unavailable", message: "no answer" } as const);
    mock.method(pd, "getTimestamps", silent, { times: 1 });
    assert.is(mustRefuse(await get()).kind, "serverIsBusy");
    assert.ok(storage.txn.concurrencyManager.maxTs < pd.nextTs);
    assert.ok((await get()).ok);
  });
});

test("667 new leaders share their requests, and are synced without a client once PD is back", async () => {
  const clock = new FakeClock();
  const timers = new FakeTimers(clock);
  let [requests, isElecting] = [0, true];
  const getTimestamps = async () => {
    requests++;
    return isElecting ? err({ kind: "unavailable", message: "no leader" } as const) : ok(100n);
  };
  const maxTs = new MaxTs(STORAGE_DEFAULTS.txn, {
    ...{ clock, timers, logger: NULL_LOGGER, pd: { getTimestamps } },
    concurrencyManager: new ConcurrencyManager(1n),
  });
  const leaders = Array.from({ length: 667 }, (_, regionId) => {
    return { peer: { regionId, region: { version: 1 } } as ReadDelegate, term: 6n };
  });
  for (const leader of leaders) maxTs.isSynced(leader);
  await settle();
  for (let round = 1; round <= 30; round++) {
    isElecting = round < 30;
    timers.advance(100);
    await settle();
  }
  assert.ok(requests <= 2 * 31);
  assert.ok(leaders.every((leader) => maxTs.isSynced(leader)));
});

test.run();
