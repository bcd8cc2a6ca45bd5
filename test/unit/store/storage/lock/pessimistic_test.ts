/** Pessimistic locks through storage: in memory and written, waits, wake-ups, deadlocks. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, utf8, utf8Decode } from "../../../../../src/base/index.js";
import { composeTs, dataKey, keyAppendTs } from "../../../../../src/format/codec/index.js";
import { STORAGE_DEFAULTS, type TxnReply } from "../../../../../src/store/storage/index.js";
import type {
  AcquirePessimisticLockRequest,
  AcquirePessimisticLockResult,
} from "../../../../../src/store/txn/index.js";
import {
  commitOf,
  enc,
  lockOf,
  mustFail,
  mustOk,
  mustRefuse,
  newDetails,
  prewriteOf,
  put,
  settle,
  type TxnSetup,
  withTxnRegions,
} from "../../../../support/txn/regions.js";

const WRITTEN = { txn: { ...STORAGE_DEFAULTS.txn, inMemory: false } };
const SLOW = { txn: { ...WRITTEN.txn, pipelined: false } };

function lock(
  { storage, ctx }: TxnSetup,
  key: string,
  startTs: bigint,
  fields: Partial<AcquirePessimisticLockRequest> = {},
): Promise<TxnReply<AcquirePessimisticLockResult>> {
  return storage.txn.run<"acquirePessimisticLock">(ctx, lockOf(key, startTs, fields), newDetails());
}

/** Writes a key that is locked pessimistically. */
async function write(setup: TxnSetup, key: string, startTs: bigint, commitTs: bigint) {
  const { storage, ctx } = setup;
  const mutation = { ...put(key, `v${startTs}`), pessimisticAction: "doPessimisticCheck" } as const;
  const fields = { primary: utf8(key), forUpdateTs: startTs };
  const request = prewriteOf(startTs, [mutation], fields);
  mustOk(await storage.txn.run<"prewrite">(ctx, request, newDetails()));
  mustOk(await storage.txn.run<"commit">(ctx, commitOf([key], startTs, commitTs), newDetails()));
}

const stored = ({ engine }: TxnSetup, key: string): boolean => engine.get("lock", dataKey(enc(key))) !== undefined;

const rollback = ({ storage, ctx }: TxnSetup, key: string, startTs: bigint) =>
  storage.txn.run<"pessimisticRollback">(
    ctx,
    { kind: "pessimisticRollback", keys: [enc(key)], startTs, forUpdateTs: startTs },
    newDetails(),
  );

async function scanLocks({ storage, ctx }: TxnSetup): Promise<string[]> {
  const request = { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES, maxVersion: 99n, limit: 0 };
  const locks = mustOk(await storage.txn.scanLock(ctx, request, newDetails()));
  return locks.map((info) => utf8Decode(info.key));
}

const writesOf = ({ regions }: TxnSetup): number => regions.sent.filter(({ kind }) => kind === "write").length;

test("a lock in memory: nothing is proposed, others meet it, a prewrite takes its place", async () => {
  await withTxnRegions(async (setup) => {
    mustOk(await lock(setup, "k", 10n));
    assert.is(writesOf(setup), 0);
    assert.not.ok(stored(setup, "k"));
    assert.equal(await scanLocks(setup), ["k"]);
    const blocked = mustFail(await lock(setup, "k", 20n, { waitTimeoutMs: -1 }));
    assert.is(blocked.kind === "keyIsLocked" && blocked.lock.lock.startTs, 10n);
    // Reads pass it.
    mustOk(await setup.storage.txn.get(setup.ctx, enc("k"), 30n, newDetails()));
    await write(setup, "k", 10n, 40n);
    assert.equal(await scanLocks(setup), []);
    const read = await setup.storage.txn.get(setup.ctx, enc("k"), 50n, newDetails());
    assert.equal(mustOk(read).value, utf8("v10"));
    mustOk(await lock(setup, "k", 60n));
  });
});

test("a lock stays visible while the prewrite that takes its place is on its way", async () => {
  await withTxnRegions(async (setup) => {
    const { storage, ctx, regions } = setup;
    mustOk(await lock(setup, "k", 10n));
    regions.holds = true;
    const mutation = { ...put("k", "v"), pessimisticAction: "doPessimisticCheck" } as const;
    const request = prewriteOf(10n, [mutation], { forUpdateTs: 10n });
    const prewritten = storage.txn.run<"prewrite">(ctx, request, newDetails());
    assert.equal(await scanLocks(setup), ["k"]);
    // Proposed: a handover would not write the lock over the prewrite's.
    regions.deliver();
    regions.handOver(setup.left);
    mustOk(await prewritten);
    await settle();
    assert.equal(await scanLocks(setup), ["k"]);
    const blocked = mustFail(await storage.txn.get(ctx, enc("k"), 30n, newDetails()));
    assert.is(blocked.kind === "keyIsLocked" && blocked.lock.lock.type, 0x50);
  });
});

test("a prewrite that is refused leaves the lock in memory", async () => {
  await withTxnRegions(async (setup) => {
    const { storage, ctx, regions } = setup;
    mustOk(await lock(setup, "k", 10n));
    regions.sendResult = "full";
    const mutation = { ...put("k", "v"), pessimisticAction: "doPessimisticCheck" } as const;
    const request = prewriteOf(10n, [mutation], { forUpdateTs: 10n });
    const refused = await storage.txn.run<"prewrite">(ctx, request, newDetails());
    assert.is(mustRefuse(refused).kind, "serverIsBusy");
    regions.sendResult = "sent";
    assert.equal(await scanLocks(setup), ["k"]);
    await write(setup, "k", 10n, 40n);
  });
});

test("a rollback of a lock in memory proposes nothing either", async () => {
  await withTxnRegions(async (setup) => {
    mustOk(await lock(setup, "k", 10n));
    mustOk(await rollback(setup, "k", 10n));
    assert.is(writesOf(setup), 0);
    assert.equal(await scanLocks(setup), []);
    mustOk(await lock(setup, "k", 20n, { waitTimeoutMs: -1 }));
  });
});

test("a rollback of all locks of a transaction finds those in memory", async () => {
  await withTxnRegions(async (setup) => {
    const { storage, ctx } = setup;
    mustOk(await lock(setup, "a", 10n));
    mustOk(await lock(setup, "k", 10n));
    mustOk(await lock(setup, "b", 20n));
    const all = { kind: "pessimisticRollback", keys: [], startTs: 10n, forUpdateTs: 10n } as const;
    const done = storage.txn.run<"pessimisticRollback">(ctx, all, newDetails());
    await settle();
    setup.timers.runAll();
    mustOk(await done);
    assert.equal(await scanLocks(setup), ["b"]);
  });
});

test("locks in memory end with the leadership, and belong to one version of the region", async () => {
  for (const change of [
    ({ regions, left }: TxnSetup) => {
      regions.depose(left);
      left.isLeader = true;
      left.term += 1n;
    },
    ({ left }: TxnSetup) => {
      left.region = { ...left.region, version: 2 };
    },
  ]) {
    await withTxnRegions(async (setup) => {
      mustOk(await lock(setup, "k", 10n));
      change(setup);
      const ctx = { ...setup.ctx, version: setup.left.region.version };
      const now = { ...setup, ctx };
      assert.equal(await scanLocks(now), []);
      mustOk(await lock(now, "k", 20n, { waitTimeoutMs: -1 }));
    });
  }
});

test("before a handover the locks are written, and new ones too for a while", async () => {
  await withTxnRegions(async (setup) => {
    mustOk(await lock(setup, "k", 10n));
    setup.regions.handOver(setup.left);
    await settle();
    assert.ok(stored(setup, "k"));
    assert.equal(await scanLocks(setup), ["k"]);
    mustOk(await lock(setup, "b", 20n));
    await settle();
    assert.ok(stored(setup, "b"));
    setup.clock.advance(10_001);
    mustOk(await lock(setup, "c", 30n));
    await settle();
    assert.not.ok(stored(setup, "c"));
    await write(setup, "k", 10n, 40n);
  });
});

test("locks stay in memory again once a split is done, but not while a merge is prepared", async () => {
  for (const [change, isStored] of [
    [{ version: 2, endKey: enc("c") }, false],
    [{ version: 2 }, true],
  ] as const) {
    await withTxnRegions(async (setup) => {
      const { ctx, left, regions } = setup;
      regions.handOver(left);
      left.region = { ...left.region, ...change };
      mustOk(await lock({ ...setup, ctx: { ...ctx, version: 2 } }, "b", 20n));
      await settle();
      assert.is(stored(setup, "b"), isStored);
    });
  }
});

test("above the limits locks are written", async () => {
  for (const limits of [{ inMemoryPeerMaxBytes: 300 }, { inMemoryInstanceMaxBytes: 300 }]) {
    await withTxnRegions(
      async (setup) => {
        mustOk(await lock(setup, "a", 10n));
        mustOk(await lock(setup, "b", 10n));
        await settle();
        assert.not.ok(stored(setup, "a"));
        assert.ok(stored(setup, "b"));
        mustOk(await rollback(setup, "a", 10n));
        mustOk(await lock(setup, "c", 10n));
        await settle();
        assert.not.ok(stored(setup, "c"), "room was given back");
      },
      { txn: { ...STORAGE_DEFAULTS.txn, ...limits } },
    );
  }
});

test("a key with a stored lock keeps it there", async () => {
  await withTxnRegions(async (setup) => {
    mustOk(await lock(setup, "k", 10n));
    setup.regions.handOver(setup.left);
    await settle();
    setup.clock.advance(10_001);
    mustOk(await lock(setup, "k", 10n, { forUpdateTs: 15n }));
    await settle();
    assert.is(writesOf(setup), 1);
    mustOk(await rollback(setup, "k", 10n));
    mustOk(await rollback({ ...setup }, "k", 10n));
  });
});

test("pipelined: answered when proposed; else when applied", async () => {
  for (const [options, early] of [
    [WRITTEN, true],
    [SLOW, false],
  ] as const) {
    await withTxnRegions(async (setup) => {
      setup.regions.holds = true;
      const locked = lock(setup, "k", 10n);
      await settle();
      let seen: boolean | undefined;
      void locked.then(() => {
        seen = stored(setup, "k");
      });
      setup.regions.deliver();
      await locked;
      assert.is(seen, !early);
      await settle();
      assert.ok(stored(setup, "k"));
    }, options);
  }
});

test("the release of a lock wakes its waiter: WriteConflict at once", async () => {
  for (const options of [{}, WRITTEN]) {
    await withTxnRegions(async (setup) => {
      mustOk(await lock(setup, "k", 10n));
      const details = newDetails();
      const request = lockOf("k", 20n, { waitTimeoutMs: 5000 });
      const waiting = setup.storage.txn.run<"acquirePessimisticLock">(setup.ctx, request, details);
      await settle();
      const [entry] = setup.storage.txn.lockWaits();
      assert.equal([entry?.txn, entry?.waitForTxn], [20n, 10n]);
      assert.is(setup.storage.txn.scheduler.latches.held, 0, "who waits holds no latch");
      setup.clock.advance(7);
      await write(setup, "k", 10n, 40n);
      const conflict = mustFail(await waiting);
      assert.ok(conflict.kind === "writeConflict" && conflict.reason === "pessimisticRetry");
      assert.is(details.lockWaitMs, 7);
      assert.is(setup.storage.txn.lockWaits().length, 0);
    }, options);
  }
});

test("of several that wait the oldest is woken, the others after the delay", async () => {
  await withTxnRegions(async (setup) => {
    mustOk(await lock(setup, "k", 10n));
    const ends: bigint[] = [];
    const wait = (startTs: bigint): void => {
      void lock(setup, "k", startTs).then((reply) => {
        assert.is(mustFail(reply).kind, "writeConflict");
        ends.push(startTs);
      });
    };
    for (const startTs of [30n, 20n, 25n]) wait(startTs);
    await settle();
    mustOk(await rollback(setup, "k", 10n));
    await settle();
    assert.equal(ends, [20n]);
    setup.timers.advance(20);
    await settle();
    assert.equal(ends.sort(), [20n, 25n, 30n]);
  });
});

test("a wait ends by its time, at most wait-for-lock-timeout", async () => {
  await withTxnRegions(async (setup) => {
    mustOk(await lock(setup, "k", 10n));
    const ends: string[] = [];
    void lock(setup, "k", 20n, { waitTimeoutMs: 300 }).then((r) => ends.push(mustFail(r).kind));
    void lock(setup, "k", 30n, { waitTimeoutMs: 9000 }).then((r) => ends.push(mustFail(r).kind));
    await settle();
    setup.timers.advance(299);
    await settle();
    assert.equal(ends, []);
    setup.timers.advance(1);
    await settle();
    assert.equal(ends, ["keyIsLocked"]);
    setup.timers.advance(700);
    await settle();
    assert.equal(ends, ["keyIsLocked", "keyIsLocked"]);
  });
});

test("a waiter learns how long ago a prewrite took the lock", async () => {
  await withTxnRegions(async (setup) => {
    mustOk(await lock(setup, "k", 10n));
    void lock(setup, "k", 20n);
    const waiting = lock(setup, "k", 30n, { waitTimeoutMs: 15 });
    await settle();
    mustOk(await rollback(setup, "k", 10n));
    const prewrite = prewriteOf(40n, [put("k", "v")], { primary: utf8("k") });
    mustOk(await setup.storage.txn.run<"prewrite">(setup.ctx, prewrite, newDetails()));
    setup.timers.advance(15);
    const error = mustFail(await waiting);
    assert.ok(error.kind === "keyIsLocked");
    assert.equal([error.lock.lock.startTs, error.lock.sinceUpdateMs], [40n, 15]);
  });
});

test("a force-lock that was woken runs again and locks with the conflict", async () => {
  await withTxnRegions(async (setup) => {
    mustOk(await lock(setup, "k", 10n));
    const waiting = lock(setup, "k", 20n, { allowLockWithConflict: true, returnValues: true });
    await settle();
    await write(setup, "k", 10n, 40n);
    const { results } = mustOk(await waiting);
    const [only] = results;
    assert.ok(only?.type === "lockedWithConflict" && only.conflictTs === 40n);
    assert.equal(only.type === "lockedWithConflict" && only.value, utf8("v10"));
    assert.equal(await scanLocks(setup), ["k"]);
  });
});

test("a force-lock that is woken and finds damaged data fails, and only that", async () => {
  await withTxnRegions(async (setup) => {
    const { engine, storage } = setup;
    mustOk(await lock(setup, "k", 10n));
    const waiting = lock(setup, "k", 20n, { allowLockWithConflict: true });
    let failure: unknown;
    waiting.catch((error: unknown) => {
      failure = error;
    });
    await settle();
    const batch = engine.newWriteBatch();
    batch.put("write", dataKey(keyAppendTs(enc("k"), 15n)), utf8("?"));
    await engine.write(batch, { sync: false });
    mustOk(await rollback(setup, "k", 10n));
    await settle();
    assert.instance(failure, Error);
    assert.is(storage.txn.scheduler.latches.held, 0);
    assert.is(storage.txn.scheduler.running, 0);
    mustOk(await lock(setup, "b", 30n));
  });
});

test("a waiter that was woken to lock comes before those that wait for the latch", async () => {
  await withTxnRegions(async (setup) => {
    const { regions, storage, ctx } = setup;
    mustOk(await lock(setup, "k", 10n));
    regions.handOver(setup.left);
    await settle();
    const forced = lock(setup, "k", 30n, { allowLockWithConflict: true });
    await settle();
    regions.holds = true;
    const released = rollback(setup, "k", 10n);
    // Came before the release, and waits for the same latch.
    const request = prewriteOf(20n, [put("k", "v")]);
    const prewritten = storage.txn.run<"prewrite">(ctx, request, newDetails());
    await settle();
    regions.holds = false;
    regions.deliver();
    mustOk(await released);
    assert.is(mustOk(await forced).results[0]?.type, "empty");
    assert.is(mustOk(await prewritten).locks[0]?.lock.startTs, 30n);
  });
});

const FORCE = { allowLockWithConflict: true };

test("a woken request that takes no lock wakes the next", async () => {
  const exists = { keys: [{ key: enc("k"), shouldNotExist: true }], forUpdateTs: 50n };
  const absent = { lockOnlyIfExists: true, returnValues: true };
  for (const fields of [exists, absent])
    for (const isFair of [true, false])
      await withTxnRegions(async (setup) => {
        mustOk(await lock(setup, "k", 10n));
        for (const startTs of [20n, 21n]) void lock(setup, "k", startTs, { ...FORCE, ...fields });
        const last = lock(setup, "k", 30n, { allowLockWithConflict: isFair });
        await settle();
        await (fields === exists ? write(setup, "k", 10n, 40n) : rollback(setup, "k", 10n));
        await settle();
        assert.equal(setup.storage.txn.lockWaits(), []);
        assert.is((await last).ok, isFair);
      });
});

test("a Region error of a woken request reaches its whole queue", async () => {
  await withTxnRegions(async (setup) => {
    mustOk(await lock(setup, "k", 10n));
    const waiting = Array.from({ length: 3000 }, (_, i) => lock(setup, "k", BigInt(20 + i), FORCE));
    await settle();
    setup.left.region = { ...setup.left.region, version: 2 };
    mustOk(await rollback({ ...setup, ctx: { ...setup.ctx, version: 2 } }, "k", 10n));
    await settle();
    assert.is(setup.storage.txn.lockWaits().length, 0);
    for (const reply of await Promise.all(waiting)) mustRefuse(reply);
  }, SLOW);
});

const asOwn = (setup: TxnSetup): TxnSetup => ({ ...setup, ctx: { ...setup.ctx, isOwnClient: true } });

/** The transaction 20, without fair locking, conflicts on "k" at once, and again after a wait. */
async function loseTwice(setup: TxnSetup, tripMs: number): Promise<void> {
  mustOk(await lock(asOwn(setup), "k", 21n, FORCE));
  await write(asOwn(setup), "k", 21n, 22n);
  assert.is(mustFail(await lock(setup, "k", 20n)).kind, "writeConflict");
  mustOk(await lock(asOwn(setup), "k", 30n, FORCE));
  setup.timers.advance(tripMs);
  const second = lock(setup, "k", 20n, { forUpdateTs: 25n });
  await settle();
  await write(asOwn(setup), "k", 30n, 31n);
  assert.is(mustFail(await second).kind, "writeConflict");
}

test("a key is held for a slow client without fair locking until its prewrite", async () => {
  await withTxnRegions(async (setup) => {
    await loseTwice(setup, 300);
    const own = asOwn(setup);
    const fair = lock(own, "k", 40n, FORCE);
    const optimistic = own.storage.txn.run<"prewrite">(own.ctx, prewriteOf(41n, [put("k", "v")]), newDetails());
    assert.is(mustRefuse(await optimistic).kind, "staleCommand", "a prewrite never waits in the store");
    setup.timers.advance(500);
    await settle();
    mustOk(await lock(setup, "k", 20n, { forUpdateTs: 35n, waitTimeoutMs: -1 }));
    await write(setup, "k", 20n, 50n);
    assert.is(mustFail(await fair).kind, "writeConflict");
    assert.is(mustOk(await lock(own, "k", 40n, FORCE)).results[0]?.type, "lockedWithConflict");
  });
});

test("a woken request that a hold delays wakes the next waiter only once", () =>
  withTxnRegions(async (setup) => {
    const own = asOwn(setup);
    mustOk(await lock(own, "k", 21n, FORCE));
    await write(own, "k", 21n, 22n);
    mustFail(await lock(setup, "k", 20n));
    mustOk(await lock(own, "k", 30n, FORCE));
    setup.timers.advance(100);
    const [second, delayed] = [lock(setup, "k", 20n, { forUpdateTs: 25n }), lock(own, "k", 40n, FORCE)];
    await settle();
    await write(own, "k", 30n, 31n);
    mustFail(await second);
    setup.timers.advance(30);
    await settle();
    mustOk(await lock(setup, "k", 20n, { forUpdateTs: 35n }));
    void lock(setup, "k", 45n);
    await settle();
    setup.timers.advance(200);
    assert.is(mustFail(await delayed).kind, "writeConflict");
    await settle();
    assert.is(setup.storage.txn.lockWaits().length, 1);
  }));

test("a hold keeps a lock request no longer than its wait, by which its TTL was chosen", () =>
  withTxnRegions(async (setup) => {
    await loseTwice(setup, 900);
    for (const waitTimeoutMs of [300, -1]) {
      const fair = lock(asOwn(setup), "k", 40n, { ...FORCE, waitTimeoutMs });
      await settle();
      setup.timers.advance(Math.max(10, waitTimeoutMs));
      assert.is(mustFail(await fair).kind, "writeConflict");
    }
    assert.equal(await scanLocks(setup), []);
  }));

test("a pessimistic prewrite yields to the hold of a key that it has not locked", () =>
  withTxnRegions(async (setup) => {
    const own = asOwn(setup);
    await loseTwice(setup, 300);
    const prewrite = (pessimisticAction: "doConstraintCheck" | "doPessimisticCheck") => {
      const mutations = [{ ...put("k", "v"), pessimisticAction }];
      return own.storage.txn.run<"prewrite">(own.ctx, prewriteOf(41n, mutations, { forUpdateTs: 42n }), newDetails());
    };
    assert.is(mustRefuse(await prewrite("doConstraintCheck")).kind, "staleCommand");
    mustOk(await lock(own, "k", 19n, FORCE));
    assert.is(mustFail(await prewrite("doPessimisticCheck")).kind, "pessimisticLockNotFound");
  }));

test("conflicts of different transactions in a row hold a key, until a later one prewrites it", async () => {
  for (const pauseMs of [100, 1200])
    await withTxnRegions(async (setup) => {
      const own = asOwn(setup);
      const prewrite = (key: string) =>
        own.storage.txn.run<"prewrite">(own.ctx, prewriteOf(60n, [put(key, "v")]), newDetails());
      mustOk(await lock(own, "k", 30n, FORCE));
      await write(own, "k", 30n, 31n);
      mustFail(await lock(setup, "k", 20n));
      setup.timers.advance(pauseMs);
      mustFail(await lock(setup, "k", 25n));
      assert.is((await prewrite("k")).ok, pauseMs === 1200);
      if (pauseMs === 1200) return;
      mustOk(await lock(setup, "k", 40n));
      await write(setup, "k", 40n, 41n);
      mustOk(await prewrite("k"));
    });
});

test("a hold expires if its client is gone, and delays neither older transactions nor other clients", async () => {
  for (const tripMs of [5, 900])
    await withTxnRegions(async (setup) => {
      await loseTwice(setup, tripMs);
      const absent = { keys: [{ key: enc("k"), shouldNotExist: true }], forUpdateTs: 50n, ...FORCE };
      mustFail(await lock(asOwn(setup), "k", 15n, absent));
      mustFail(await lock(setup, "k", 45n, absent));
      const fair = lock(asOwn(setup), "k", 40n, FORCE);
      setup.timers.advance(Math.min(2 * tripMs, 1000) - 1);
      await settle();
      assert.equal(await scanLocks(setup), []);
      setup.timers.advance(1);
      mustFail(await fair);
      mustOk(await lock(asOwn(setup), "k", 40n, FORCE));
    });
});

test("holds take half of the time for a client that polls a key, also if others' prewrites end them", async () => {
  for (const prewritesEvery of [Infinity, 5])
    await withTxnRegions(async (setup) => {
      const own = asOwn(setup);
      mustOk(await lock(own, "k", 30n, FORCE));
      await write(own, "k", 30n, 31n);
      // It conflicts unless a hold refuses it first, so it leaves nothing behind.
      const prewrite = ({ storage, ctx }: TxnSetup) =>
        storage.txn.run<"prewrite">(ctx, prewriteOf(25n, [put("k", "v")]), newDetails());
      let held = 0;
      for (let poll = 1; poll <= 500; poll++, setup.timers.advance(100)) {
        if (poll % prewritesEvery === 0) await prewrite(setup);
        mustFail(await lock(setup, "k", 20n));
        const reply = await prewrite(own);
        if (!reply.ok && reply.error.type === "region") held++;
      }
      assert.ok(held >= 240 && held <= 275, `held at ${held} of 500 polls`);
    });
});

test("keys whose conflicts began at different times are held in the same turns", () =>
  withTxnRegions(async (setup) => {
    const own = asOwn(setup);
    const isHeld = async (key: string): Promise<boolean> => {
      mustFail(await lock(setup, key, 20n));
      const reply = await own.storage.txn.run<"prewrite">(own.ctx, prewriteOf(25n, [put(key, "v")]), newDetails());
      return !reply.ok && reply.error.type === "region";
    };
    for (const key of ["a", "k"]) {
      mustOk(await lock(own, key, 30n, FORCE));
      await write(own, key, 30n, 31n);
    }
    const held = { a: [] as boolean[], k: [] as boolean[] };
    for (let poll = 0; poll < 80; poll++, setup.timers.advance(100)) {
      held.a.push(await isHeld("a"));
      held.k.push(poll >= 7 && (await isHeld("k")));
    }
    assert.equal(held.k.slice(40), held.a.slice(40));
    assert.is(held.a.slice(40).filter(Boolean).length, 20);
  }));

test("a client that uses its holds at once gets one at any time", () =>
  withTxnRegions(async (setup) => {
    const own = asOwn(setup);
    mustOk(await lock(own, "k", 30n, FORCE));
    await write(own, "k", 30n, 31n);
    const prewrite = ({ storage, ctx }: TxnSetup) =>
      storage.txn.run<"prewrite">(ctx, prewriteOf(25n, [put("k", "v")]), newDetails());
    mustFail(await lock(setup, "k", 20n));
    for (let round = 0; round < 30; round++) {
      setup.timers.advance(200);
      mustFail(await lock(setup, "k", 20n));
      mustRefuse(await prewrite(own));
      setup.timers.advance(5);
      await prewrite(setup);
    }
  }));

test("conflicts are in a row although a slow holder lets waits time out between them", () =>
  withTxnRegions(async (setup) => {
    const own = asOwn(setup);
    mustOk(await lock(own, "k", 21n, FORCE));
    await write(own, "k", 21n, 22n);
    mustFail(await lock(setup, "k", 20n));
    mustOk(await lock(own, "k", 30n, FORCE));
    for (const isLast of [false, false, true]) {
      const waiting = lock(setup, "k", 20n, { forUpdateTs: 25n, waitTimeoutMs: 1000 });
      await settle();
      if (isLast) await write(own, "k", 30n, 31n);
      else setup.timers.advance(1000);
      assert.is(mustFail(await waiting).kind, isLast ? "writeConflict" : "keyIsLocked");
    }
    mustRefuse(await own.storage.txn.run<"prewrite">(own.ctx, prewriteOf(41n, [put("k", "v")]), newDetails()));
  }));

test("a command of several keys that has waited for two turns passes the hold of an older transaction", () =>
  withTxnRegions(async (setup) => {
    const at = (ms: number): bigint => composeTs(BigInt(ms), 0n);
    const own = asOwn(setup);
    mustOk(await lock(own, "k", 30n, FORCE));
    await write(own, "k", 30n, at(9000));
    for (const _ of [1, 2]) {
      setup.timers.advance(100);
      mustFail(await lock(setup, "k", 20n, { forUpdateTs: at(5000) }));
    }
    const prewrite = (ms: number, keys: string[], fields = {}) => {
      const request = prewriteOf(
        at(ms),
        keys.map((key) => put(key, "v")),
        fields,
      );
      return own.storage.txn.run<"prewrite">(own.ctx, request, newDetails());
    };
    mustRefuse(await prewrite(3000, ["a", "k"]));
    mustRefuse(await prewrite(2999, ["k"]));
    mustRefuse(await prewrite(0, ["a", "k"], { readTs: at(5001) }));
    assert.is(mustFail(await prewrite(2999, ["a", "k"])).kind, "writeConflict");
    const keys = ["a", "k"].map((key) => ({ key: enc(key), shouldNotExist: false }));
    assert.is(mustFail(await lock(own, "a", at(2999), { keys })).kind, "writeConflict");
    // These have only queued for that long.
    mustRefuse(await prewrite(2999, ["a", "k"], { forUpdateTs: at(4000) }));
    const inOrder = lock(own, "a", at(2999), { keys, ...FORCE, isInOrder: true, waitTimeoutMs: -1 });
    await settle();
    setup.timers.advance(10);
    assert.is(mustFail(await inOrder).kind, "writeConflict");
    assert.equal(await scanLocks(setup), []);
  }));

test("a short hold that expires is followed by the next at once, so those of several keys can overlap", () =>
  withTxnRegions(async (setup) => {
    await loseTwice(setup, 10);
    setup.timers.advance(20);
    mustFail(await lock(setup, "k", 20n));
    const { ctx, storage } = asOwn(setup);
    mustRefuse(await storage.txn.run<"prewrite">(ctx, prewriteOf(41n, [put("k", "v")]), newDetails()));
  }));

test("two transactions that wait for each other: the second gets a deadlock", async () => {
  await withTxnRegions(async (setup) => {
    mustOk(await lock(setup, "a", 10n, { isFirstLock: true }));
    mustOk(await lock(setup, "b", 20n, { isFirstLock: true }));
    const first = lock(setup, "b", 10n);
    await settle();
    const deadlock = mustFail(await lock(setup, "a", 20n));
    assert.ok(deadlock.kind === "deadlock");
    if (deadlock.kind !== "deadlock") return;
    assert.is(deadlock.lockTs, 10n);
    assert.equal(
      deadlock.waitChain.map(({ txn, waitForTxn }) => [txn, waitForTxn]),
      [
        [10n, 20n],
        [20n, 10n],
      ],
    );
    mustOk(await rollback(setup, "b", 20n));
    assert.is(mustFail(await first).kind, "writeConflict");
  });
});

test("waiters are answered when the storage closes", async () => {
  let waiting: Promise<TxnReply<AcquirePessimisticLockResult>> | undefined;
  await withTxnRegions(async (setup) => {
    mustOk(await lock(setup, "k", 10n));
    waiting = lock(setup, "k", 20n);
    await settle();
  });
  assert.is(mustFail(await (waiting as NonNullable<typeof waiting>)).kind, "keyIsLocked");
});

test.run();
