/** What a leader promises: everything at or below it is in the snapshot, or the promise is lower. */

import { mock } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, NULL_LOGGER, NULL_METRICS, utf8 } from "../../../../../src/base/index.js";
import { type Engine, openMemoryEngine } from "../../../../../src/engine/index.js";
import {
  applyStateKey,
  dataKey,
  encodeLock,
  keyFromRaw,
  LOCK_TYPE,
  type LockType,
  newLock,
} from "../../../../../src/format/codec/index.js";
import type { ReadDelegate } from "../../../../../src/store/raftstore/index.js";
import { encodeRaftApplyState, initialApplyState } from "../../../../../src/store/raftstore/types/local_state.js";
import { LeaderSet } from "../../../../../src/store/storage/resolved_ts/leader_set.js";
import type { LeaderInfo } from "../../../../../src/store/storage/resolved_ts/leaders.js";
import { ResolvedTsMetrics } from "../../../../../src/store/storage/resolved_ts/metrics.js";
import { ReadProgress } from "../../../../../src/store/storage/resolved_ts/progress.js";
import { TsResolver } from "../../../../../src/store/storage/resolved_ts/resolver.js";
import { takeSleepers } from "../../../../../src/store/storage/resolved_ts/sleepers.js";
import { AdvanceTsWorker } from "../../../../../src/store/storage/resolved_ts/stale_reads.js";
import { ConcurrencyManager } from "../../../../../src/store/txn/index.js";
import { type FakePeer, FakeRegions } from "../../../../support/raft/fake_regions.js";
import { FakeClock } from "../../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../../support/time/fake_timers.js";
import { testScheduler } from "../../../../support/time/scheduler.js";

const key = (text: string): Uint8Array => keyFromRaw(utf8(text));

interface Parts {
  readonly engine: Engine;
  readonly left: FakePeer;
  readonly right: FakePeer;
  readonly manager: ConcurrencyManager;
  readonly progress: ReadProgress;
  readonly told: [number, readonly LeaderInfo[]][];
  readonly worker: AdvanceTsWorker;
  readonly resolver: TsResolver;
  readonly regions: FakeRegions;
  readonly timers: FakeTimers;
  /** Of the other store. */
  stamp: bigint | undefined;
  askLog: () => Promise<boolean>;
  ts: bigint | undefined;
  onTso: () => void;
  onAsked: (infos: readonly LeaderInfo[]) => number[];
}

async function parts(): Promise<Parts> {
  const engine = openMemoryEngine((error) => {
    throw error;
  });
  const regions = new FakeRegions(engine);
  const left = regions.add(2, EMPTY_BYTES, key("m"));
  const right = regions.add(3, key("m"), EMPTY_BYTES);
  const batch = engine.newWriteBatch();
  for (const id of [2, 3]) {
    const state = { ...initialApplyState(), appliedIndex: Number(id) * 10 };
    batch.put("raft", applyStateKey(id), encodeRaftApplyState(state));
  }
  await engine.write(batch, { sync: false });
  const manager = new ConcurrencyManager(1n);
  const progress = new ReadProgress();
  const told: [number, readonly LeaderInfo[]][] = [];
  const clock = new FakeClock();
  const timers = new FakeTimers(clock);
  const made: Omit<Parts, "worker" | "resolver"> = {
    stamp: 1n,
    askLog: async () => false,
    ...{ engine, left, right, manager, progress, told, regions, timers },
    ts: 1000n,
    onTso: () => undefined,
    onAsked: () => [],
  };
  const peers = (): readonly ReadDelegate[] => regions.delegates();
  const resolver = new TsResolver({
    ...{ clock, timers },
    concurrencyManager: manager,
    viewStamp: () => regions.viewStamp,
    wake: () => {},
    askLog: () => made.askLog(),
    port: {
      send: (storeId, infos) => told.push([storeId, infos]),
      ask: async (_, infos) => made.onAsked(infos),
      viewStampOf: async () => made.stamp,
    },
    tso: async () => {
      made.onTso();
      return made.ts;
    },
  });
  const worker = new AdvanceTsWorker(1000, {
    ...{ engine, progress, clock, timers, peers, resolver, logger: NULL_LOGGER },
    scheduler: testScheduler(),
    metrics: new ResolvedTsMetrics(NULL_METRICS, { progress, clock, peers }),
    port: resolver.deps.port,
  });
  return Object.assign(made, { resolver, worker });
}

async function lock(engine: Engine, text: string, type: LockType, startTs: bigint): Promise<void> {
  const batch = engine.newWriteBatch();
  const record = encodeLock(newLock({ type, primary: utf8(text), startTs, ttl: 1n }));
  batch.put("lock", dataKey(key(text)), record);
  await engine.write(batch, { sync: false });
}

test("without locks the promise is PD's timestamp, at the snapshot's applied index", async () => {
  const { worker, progress, told, manager } = await parts();
  await worker.runOnce();
  assert.is(manager.maxTs, 1000n, "later async commits are above it");
  assert.is(progress.safeTs({ regionId: 2, applied: 19 }), 0n);
  assert.is(progress.safeTs({ regionId: 2, applied: 20 }), 1000n);
  assert.is(told.length, 1, "one call a store");
  const [storeId, infos] = told[0] as (typeof told)[0];
  assert.is(storeId, 9);
  assert.equal(
    infos.map(({ regionId, readState }) => [regionId, readState]),
    [
      [2, { appliedIndex: 20, safeTs: 1000n }],
      [3, { appliedIndex: 30, safeTs: 1000n }],
    ],
  );
});

test("a lock that may commit below holds its region back, and no other", async () => {
  const { worker, engine, progress } = await parts();
  await lock(engine, "a", LOCK_TYPE.put, 500n);
  await lock(engine, "b", LOCK_TYPE.delete, 400n);
  await lock(engine, "c", LOCK_TYPE.pessimistic, 100n);
  await lock(engine, "d", LOCK_TYPE.lock, 100n);
  await lock(engine, "z", LOCK_TYPE.put, 2000n);
  await worker.runOnce();
  assert.is(progress.safeTs({ regionId: 2, applied: 20 }), 399n);
  assert.is(progress.safeTs({ regionId: 3, applied: 30 }), 1000n);
});

test("a lock in memory holds its region back, and no other", async () => {
  const { worker, progress, manager } = await parts();
  const guard = manager.lockKey(key("a"));
  const fields = { type: LOCK_TYPE.put, primary: utf8("a"), startTs: 700n, ttl: 1n };
  guard.publish(newLock({ ...fields, minCommitTs: 701n }));
  await worker.runOnce();
  assert.is(progress.safeTs({ regionId: 2, applied: 20 }), 700n);
  assert.is(progress.safeTs({ regionId: 3, applied: 30 }), 1000n);
  guard.release();
  await worker.runOnce();
  assert.is(progress.safeTs({ regionId: 2, applied: 30 }), 1000n);
});

test("a store that does not lead, or whose lease ended meanwhile, promises nothing", async () => {
  const made = await parts();
  const { worker, left, right, progress } = made;
  left.isLeader = false;
  made.onTso = () => {
    right.hasLease = false;
  };
  await worker.runOnce();
  assert.is(progress.safeTs({ regionId: 2, applied: 20 }), 0n);
  assert.is(progress.safeTs({ regionId: 3, applied: 30 }), 0n);
  assert.equal(made.told, []);
});

test("a leader that hibernates promises only when a majority confirms it", async () => {
  const made = await parts();
  const { worker, left, right, progress } = made;
  for (const peer of [left, right]) Object.assign(peer, { hasLease: false, isHibernating: true });
  const safe = () => [2, 3].map((regionId) => progress.safeTs({ regionId, applied: 30 }));
  made.onAsked = (infos) => {
    assert.equal(
      infos.map(({ readState }) => readState.safeTs),
      [0n, 0n],
      "questions promise nothing",
    );
    return [2];
  };
  await worker.runOnce();
  assert.equal(safe(), [1000n, 0n]);
  made.ts = 2000n;
  made.onAsked = () => {
    left.term++;
    return [2, 3];
  };
  await worker.runOnce();
  assert.equal(safe(), [1000n, 2000n], "an answer about another term does not count");
});

test("many sleeping leaders share one promise, unless one has changed or has a lock", async () => {
  const made = await parts();
  const { engine, left, progress, regions, resolver, right, told, worker } = made;
  const batch = engine.newWriteBatch();
  for (let id = 100; id < 200; id++) {
    regions.add(id, key(`x${id}`), key(`x${id + 1}`));
    batch.put("raft", applyStateKey(id), encodeRaftApplyState({ ...initialApplyState(), appliedIndex: 10 }));
  }
  await engine.write(batch, { sync: false });
  [left.applied, right.applied] = [20, 30];
  for (const peer of regions.delegates()) Object.assign(peer, { hasLease: false, isHibernating: true });
  made.onAsked = (infos) => infos.map(({ regionId }) => regionId);
  const followers = new ReadProgress();
  const behind = { regionId: 2, applied: 19 };
  Object.assign(resolver.deps.port, {
    sendSleepers: (_: number, list: Uint8Array, ts: bigint) =>
      takeSleepers(list, ts, followers, {
        delegate: (id) => (id === 2 ? (behind as ReadDelegate) : regions.delegate(id)),
      }),
  });
  /** Returns whether the round has sent a promise for each Region. */
  const isApart = async (ts: bigint): Promise<boolean> => {
    [made.ts, told.length] = [ts, 0];
    await worker.runOnce();
    return told.length > 0;
  };
  assert.equal([await isApart(1000n), await isApart(2000n)], [true, false]);
  assert.equal([progress.safeTs(left), followers.safeTs(right), followers.safeTs(behind)], [2000n, 2000n, 0n]);
  assert.is(followers.safeTs(left), 2000n, "once it has applied as far");
  made.stamp = 2n;
  made.onAsked = () => [];
  await isApart(4000n);
  assert.equal([progress.safeTs(left), followers.safeTs(right)], [2000n, 2000n], "nobody follows");
  made.onAsked = (infos) => infos.map(({ regionId }) => regionId);
  await lock(engine, "a", LOCK_TYPE.put, 4500n);
  left.applied++;
  assert.ok(await isApart(5000n));
  assert.equal([progress.safeTs(left), progress.safeTs(right)], [4499n, 5000n]);
});

test("many sleeping leaders are confirmed one by one only when a follower's store has changed", async () => {
  const made = await parts();
  const { progress, regions, worker } = made;
  for (let id = 100; id < 200; id++) regions.add(id, key(`x${id}`), key(`x${id + 1}`));
  for (const peer of regions.delegates()) Object.assign(peer, { hasLease: false, isHibernating: true });
  let [questions, lost] = [0, 0];
  made.onAsked = (infos) => {
    questions++;
    return infos.map(({ regionId }) => regionId).filter((id) => id !== lost);
  };
  const safeAt = async (ts: bigint) => {
    made.ts = ts;
    await worker.runOnce();
    return [2, 3].map((regionId) => progress.safeTs({ regionId, applied: 30 }));
  };
  await safeAt(1000n);
  assert.equal([await safeAt(2000n), questions], [[2000n, 2000n], 1]);
  [lost, made.stamp] = [3, 2n];
  assert.equal(await safeAt(3000n), [3000n, 2000n]);
});

test("a leader that has woken and sleeps again is searched for locks again", async () => {
  const made = await parts();
  const { engine, left, progress, worker } = made;
  Object.assign(left, { isHibernating: true, applied: 20 });
  const safeAt = async (ts: bigint): Promise<bigint> => {
    made.ts = ts;
    await worker.runOnce();
    return progress.safeTs({ regionId: 2, applied: 21 });
  };
  assert.equal([await safeAt(1000n), await safeAt(2000n)], [1000n, 2000n]);
  await lock(engine, "a", LOCK_TYPE.put, 3500n);
  Object.assign(left, { applied: 21 });
  assert.equal([await safeAt(3000n), await safeAt(4000n)], [3000n, 3499n]);
});

test("without PD nothing is promised", async () => {
  const made = await parts();
  made.ts = undefined;
  await made.worker.runOnce();
  assert.is(made.progress.safeTs({ regionId: 2, applied: 20 }), 0n);
});

test("a leader that stays without a lease promises once its log confirms it", async () => {
  const made = await parts();
  made.left.hasLease = false;
  const safeAt = async (ts: bigint, askLog: () => Promise<boolean>): Promise<bigint> => {
    Object.assign(made, { ts, askLog });
    await made.worker.runOnce();
    return made.progress.safeTs({ regionId: 2, applied: 20 });
  };
  assert.is(await safeAt(1000n, async () => true), 0n, "a heartbeat may yet bring the lease");
  assert.is(await safeAt(2000n, async () => false), 0n);
  assert.is(await safeAt(3000n, async () => true), 3000n);
  assert.is(await safeAt(4000n, async () => ++made.left.term > 0n), 3000n, "another term");
});

test("a log that does not answer is asked once, and other regions go on", async () => {
  const made = await parts();
  made.left.hasLease = false;
  let questions = 0;
  made.askLog = () => {
    questions++;
    setImmediate(() => made.timers.advance(1000));
    return new Promise(() => {});
  };
  for (made.ts = 1n; made.ts <= 4n; made.ts++) await made.worker.runOnce();
  assert.equal(
    [2, 3].map((regionId) => made.progress.safeTs({ regionId, applied: 30 })),
    [0n, 4n],
  );
  assert.is(questions, 1);
});

test("60,000 locks are read in many turns, as they were at the first; a stop ends that", async () => {
  const { engine, progress, worker } = await parts();
  const batch = engine.newWriteBatch();
  const record = encodeLock(newLock({ type: LOCK_TYPE.put, primary: utf8("a"), startTs: 900n, ttl: 1n }));
  for (let i = 0; i < 60_000; i++) batch.put("lock", dataKey(key(`a${i}`)), record);
  await engine.write(batch, { sync: false });
  await lock(engine, "last", LOCK_TYPE.put, 500n);
  const safeTs = (): bigint => progress.safeTs({ regionId: 2, applied: 20 });
  const round = worker.runOnce();
  for (let turn = 0; turn < 25; turn++) await nextTurn();
  assert.is(safeTs(), 0n);
  await lock(engine, "last", LOCK_TYPE.put, 800n);
  await round;
  assert.is(safeTs(), 499n);
  const stopped = worker.runOnce();
  for (let turn = 0; turn < 5; turn++) await nextTurn();
  await worker.stop();
  assert.is(engine.stats().snapshotsOpen, 0);
  await stopped;
  assert.is(safeTs(), 499n);
});

test("a set of leaders relies on their leases until the first ends, or a view changes", async () => {
  const { left, regions, resolver, right, timers } = await parts();
  const leaders = new LeaderSet([left, right], resolver);
  for (const end of [() => timers.advance(1), () => regions.viewStamp++]) {
    Object.assign(left, { hasLease: true, leaseUntilMs: resolver.deps.clock.monotonicMs() + 100 });
    assert.is(leaders.allLead(), true);
    left.hasLease = false;
    timers.advance(99);
    assert.is(leaders.allLead(), true, "it does not look at each again");
    end();
    assert.is(leaders.allLead(), false);
  }
});

test("a set of sleeping leaders asks about each only when a follower's store has changed", async () => {
  const made = await parts();
  const { left, resolver, right } = made;
  for (const peer of [left, right]) Object.assign(peer, { hasLease: false, isHibernating: true });
  const leaders = new LeaderSet([left, right], resolver);
  const ask = async (stamp: bigint | undefined, following: number[]): Promise<[allLead: boolean, asked: number]> => {
    let asked = 0;
    made.stamp = stamp;
    made.onAsked = (infos) => {
      asked += infos.length;
      return following;
    };
    return [await leaders.allLead(), asked];
  };
  assert.equal(await ask(1n, [2, 3]), [true, 2]);
  assert.equal(await ask(1n, [2, 3]), [true, 0]);
  assert.equal(await ask(2n, [2]), [false, 2]);
  assert.equal(await ask(2n, [3]), [false, 2]);
  assert.equal(await ask(3n, [2, 3]), [true, 2]);
  assert.equal(await ask(undefined, []), [false, 2], "the store does not answer");
  assert.equal(await ask(undefined, [2, 3]), [true, 2], "the store is of an older version");
  assert.equal(await ask(undefined, [2]), [false, 2]);
});

test("sleeping leaders are confirmed by a majority, whichever store freezes", async () => {
  for (const frozen of [9, 10]) {
    const made = await parts();
    const { left, resolver, right } = made;
    for (const peer of [left, right]) {
      const peers = [...peer.region.peers, { id: 1000 + peer.regionId, storeId: 10, role: 0 }];
      Object.assign(peer, {
        hasLease: false,
        isHibernating: true,
        region: { ...peer.region, peers },
      });
    }
    made.onAsked = () => [2, 3];
    const leaders = new LeaderSet([left, right], resolver);
    assert.is(await leaders.allLead(), true);
    await nextTurn();
    let unanswered = 0;
    const answer = (value: unknown) => async (storeId: number) =>
      storeId === frozen ? new Promise(() => unanswered++) : value;
    mock.method(resolver.deps.port, "ask", answer([2, 3]));
    mock.method(resolver.deps.port, "viewStampOf", answer(1n));
    for (let i = 0; i < 5; i++) assert.is(await Promise.race([leaders.allLead(), nextTurn()]), true);
    assert.is(unanswered, 1, "questions do not pile up");
    const leads = await Promise.race([resolver.confirm([left, right]), nextTurn()]);
    assert.equal([leads?.(left), leads?.(right)], [true, true]);
  }
});

test("a leader that begins to hibernate during a round is not confirmed with the others", async () => {
  const made = await parts();
  const { left, progress, regions, worker } = made;
  const asleep = { hasLease: false, isHibernating: true };
  for (let id = 100; id < 200; id++) Object.assign(regions.add(id, key(`x${id}`), key(`x${id + 1}`)), asleep);
  made.onAsked = (infos) => infos.map(({ regionId }) => regionId).filter((id) => id !== left.regionId);
  Reflect.set(worker, "promiseJointly", async () => {
    Object.assign(left, asleep);
    return false;
  });
  await worker.runOnce();
  assert.is(progress.safeTs({ regionId: 3, applied: 30 }), 1000n);
  assert.is(progress.safeTs({ regionId: 2, applied: 20 }), 0n);
});

test.run();
