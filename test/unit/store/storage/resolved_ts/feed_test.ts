/** How soon a watch that waits gets its resolved timestamp after a failover, in virtual time. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, NULL_LOGGER } from "../../../../../src/base/index.js";
import { FeedAdvance, type FeedAdvanceDeps } from "../../../../../src/store/storage/feed/advance.js";
import type { FeedGroup } from "../../../../../src/store/storage/feed/state.js";
import { NO_STORES } from "../../../../../src/store/storage/resolved_ts/leaders.js";
import { TsResolver } from "../../../../../src/store/storage/resolved_ts/resolver.js";
import { ConcurrencyManager } from "../../../../../src/store/txn/index.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../../support/time/fake_timers.js";
import { testScheduler } from "../../../../support/time/scheduler.js";

/** A watch of one region that has a change at timestamp 50. PD, if it answers, is at 100. */
function waitingWatch(given: { hasLease: boolean; hasPd: boolean; isFollowed: boolean }) {
  const clock = new FakeClock();
  const timers = new FakeTimers(clock);
  const resolver = new TsResolver({
    ...{ clock, timers, port: NO_STORES, viewStamp: () => 0n, wake: () => {} },
    concurrencyManager: new ConcurrencyManager(1n),
    askLog: async () => given.isFollowed,
    tso: async () => (given.hasPd ? 100n : undefined),
  });
  let resolvedTs = 0n;
  const resolve = (ts: bigint): void => {
    resolvedTs = ts;
  };
  const resolution = { lags: (ts: bigint) => resolvedTs < ts, resolve };
  const keys = { start: EMPTY_BYTES, end: EMPTY_BYTES };
  const subscription = { state: "live", request: { isRaw: false }, keys, resolution };
  const peer = { isLeader: true, term: 7n, canReadLocally: () => given.hasLease };
  const feeds = new Map();
  const group = { feeds, wantedTs: 0n, kinds: new Set(["txn"]), awaited: new Set(), isApart: true };
  feeds.set(2, { group, subscription, region: { peer } });
  const metrics = { advanceFailures: { tso: 0, lease: 0 } };
  const deps = {
    causalTs: {},
    logger: NULL_LOGGER,
    metrics,
    resolver,
    scheduler: testScheduler(),
    timers,
  };
  new FeedAdvance(1000, deps as unknown as FeedAdvanceDeps).hurry(group as FeedGroup, 50n);
  return async (ms: number): Promise<bigint> => {
    for (let passed = 0; passed < ms; passed += 10) {
      timers.advance(10);
      for (let turn = 0; turn < 5; turn++) await nextTurn();
    }
    return resolvedTs;
  };
}

test("a leader without a lease asks its log at once, and only that", async () => {
  const given = { hasLease: false, hasPd: true, isFollowed: false };
  const resolvedAfter = waitingWatch(given);
  assert.is(await resolvedAfter(30), 0n);
  given.isFollowed = true;
  assert.is(await resolvedAfter(50), 100n);
});

test("a watch goes on soon after PD has elected, however long that took", async () => {
  const given = { hasLease: true, hasPd: false, isFollowed: true };
  const resolvedAfter = waitingWatch(given);
  assert.is(await resolvedAfter(3000), 0n);
  given.hasPd = true;
  assert.is(await resolvedAfter(120), 100n);
});

test.run();
