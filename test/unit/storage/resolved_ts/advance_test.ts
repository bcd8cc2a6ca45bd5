/** What a leader promises: everything at or below it is in the snapshot, or the promise is lower. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, NULL_LOGGER, NULL_METRICS, utf8 } from "../../../../src/base/index.js";
import {
  applyStateKey,
  dataKey,
  encodeLock,
  keyFromRaw,
  LOCK_TYPE,
  type LockType,
  newLock,
} from "../../../../src/codec/index.js";
import { type Engine, openMemoryEngine } from "../../../../src/engine/index.js";
import type { ReadDelegate } from "../../../../src/raftstore/index.js";
import {
  encodeRaftApplyState,
  initialApplyState,
} from "../../../../src/raftstore/types/local_state.js";
import { AdvanceTsWorker } from "../../../../src/storage/resolved_ts/advance.js";
import type { LeaderInfo } from "../../../../src/storage/resolved_ts/leaders.js";
import { ResolvedTsMetrics } from "../../../../src/storage/resolved_ts/metrics.js";
import { ReadProgress } from "../../../../src/storage/resolved_ts/progress.js";
import { ConcurrencyManager } from "../../../../src/txn/index.js";
import { type FakePeer, FakeRegions } from "../../../support/raft/fake_regions.js";
import { FakeClock } from "../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../support/time/fake_timers.js";

const key = (text: string): Uint8Array => keyFromRaw(utf8(text));

interface Parts {
  readonly engine: Engine;
  readonly left: FakePeer;
  readonly right: FakePeer;
  readonly manager: ConcurrencyManager;
  readonly progress: ReadProgress;
  readonly told: [number, readonly LeaderInfo[]][];
  readonly worker: AdvanceTsWorker;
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
  const made: Omit<Parts, "worker"> = {
    ...{ engine, left, right, manager, progress, told },
    ts: 1000n,
    onTso: () => undefined,
    onAsked: () => [],
  };
  const clock = new FakeClock();
  const peers = (): readonly ReadDelegate[] => regions.delegates();
  const worker = new AdvanceTsWorker(1000, {
    ...{ engine, progress, logger: NULL_LOGGER, timers: new FakeTimers() },
    concurrencyManager: manager,
    clock,
    metrics: new ResolvedTsMetrics(NULL_METRICS, { progress, clock, peers }),
    port: {
      send: (storeId, infos) => told.push([storeId, infos]),
      ask: async (_, infos) => made.onAsked(infos),
    },
    peers,
    tso: async () => {
      made.onTso();
      return made.ts;
    },
  });
  return Object.assign(made, { worker });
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

test("a lock in memory holds all regions back", async () => {
  const { worker, progress, manager } = await parts();
  const guard = manager.lockKey(key("a"));
  const fields = { type: LOCK_TYPE.put, primary: utf8("a"), startTs: 700n, ttl: 1n };
  guard.publish(newLock({ ...fields, minCommitTs: 701n }));
  await worker.runOnce();
  assert.is(progress.safeTs({ regionId: 3, applied: 30 }), 699n);
  guard.release();
  await worker.runOnce();
  assert.is(progress.safeTs({ regionId: 3, applied: 30 }), 1000n);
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

test.run();
