/**
 * Locks that transactions of other clients leave behind or hold: dead clients, readers, waits,
 * deadlocks, heartbeats. One real store; clients lose requests where a test says so.
 *
 * @variants REQUEST_BATCH=on,off
 * @alone
 * @full
 */

import { suite } from "uvu";
import * as assert from "uvu/assert";
import {
  type Client,
  CommitUndeterminedError,
  DeadlockError,
  LockTimeoutError,
  TxnAbortedError,
  WriteConflictError,
} from "../../../../src/client/index.js";
import { tsPhysical } from "../../../../src/format/codec/index.js";
import { toBigInt } from "../../../../src/format/pb/index.js";
import { eventually } from "../../../support/eventually.js";
import { HeldClock } from "../../../support/time/held_clock.js";
import {
  DirectWire,
  failure,
  HAS_LINK,
  onTxnCluster,
  pairs,
  splitAt,
  text,
  Wire,
} from "../../../support/txn/cluster.js";

const test = suite("txn locks");

const clock = new HeldClock();
const run = onTxnCluster(test, { clock });

/** The first waiter of a deadlock must still wait in the store when the second comes. */
const withLongWaits = onTxnCluster(test, {
  clock: new HeldClock(),
  config: { "pessimistic-txn.wait-for-lock-timeout": "1h" },
});

const NEVER = Number.POSITIVE_INFINITY;
const TWO_PHASE = { onePc: false, asyncCommit: false } as const;
const ASYNC = { onePc: false, asyncCommit: true } as const;
/** A client that gives up soon, as one whose host has died would be gone. */
const SHORT = { retryBudgetMs: 250, closeTimeoutMs: 1 } as const;

async function put(client: Client, ...keys: string[]): Promise<void> {
  await client.transaction(async (txn) => {
    for (const key of keys) await txn.put(key, "old");
  });
}

async function read(client: Client, prefix: string): Promise<string[]> {
  return pairs((await client.snapshot()).scan({ start: prefix, end: `${prefix}~` }));
}

test("a client that dies before the commit has done nothing, once its locks expire", () =>
  run(async ({ connect }) => {
    const client = await connect();
    await put(client, "dead/a", "dead/b");
    const wire = new Wire();
    for (const command of ["Commit", "BatchRollback"] as const) wire.lost.add(command);
    const dying = await connect(SHORT, wire);
    const txn = await dying.begin(TWO_PHASE);
    await txn.put("dead/a", "new");
    await txn.put("dead/b", "new");
    assert.instance(await failure(txn.commit()), CommitUndeterminedError);
    assert.is(txn.state, "undetermined");
    const writer = await client.begin();
    await writer.put("dead/b", "next");
    await clock.runUntil(writer.commit());
    assert.equal(await read(client, "dead/"), ["dead/a=old", "dead/b=next"]);
  }));

for (const [kind, bytes, holdMs] of [
  ["optimistic", 1, 3000],
  ["large", 1024 * 1024, 6000],
  ["pessimistic", 1, 20_000],
] as const) {
  test(`the locks of a dead client's ${kind} commit hold writers up for ${holdMs} ms`, () =>
    run(async ({ connect }) => {
      const [lost, wire] = [new Wire(), new Wire()];
      const [dying, client] = [await connect(SHORT, lost), await connect({}, wire)];
      lost.lost.add("Commit").add("TxnHeartBeat").add("CheckSecondaryLocks");
      const beganMs = performance.now();
      const txn = await dying.begin({ ...TWO_PHASE, pessimistic: kind === "pessimistic" });
      await txn.put(`held/${kind}`, "x".repeat(bytes));
      assert.instance(await failure(txn.commit()), CommitUndeterminedError);
      const livedMs = performance.now() - beganMs;
      await clock.runUntil(put(client, `held/${kind}`));
      const agesMs = wire
        .of("CheckTxnStatus")
        .map(({ currentTs }) => tsPhysical(toBigInt(currentTs ?? 0)) - tsPhysical(txn.startTs));
      assert.ok((agesMs.pop() ?? 0n) >= holdMs, "the writer gets through no sooner");
      assert.ok(
        agesMs.every((ms) => ms <= holdMs + livedMs),
        "and at its first attempt after that",
      );
    }));
}

test("a client that dies after the commit of the primary has committed: readers finish the rest", () =>
  run(async ({ connect, cluster }) => {
    await splitAt(cluster, "rest/b");
    const client = await connect();
    await put(client, "rest/a", "rest/b", "rest/c");
    const wire = new Wire();
    wire.before = (command) => {
      if (command === "Commit" && wire.sent("Commit") > 1) wire.lost.add("Commit");
    };
    const dying = await connect(SHORT, wire);
    const txn = await dying.begin(TWO_PHASE);
    for (const key of ["rest/a", "rest/b", "rest/c"]) await txn.put(key, "new");
    const commitTs = (await txn.commit()) as bigint;
    const earlier = await client.snapshot(commitTs - 1n);
    assert.is(text(await earlier.get("rest/c")), "old");
    assert.equal(await read(client, "rest/"), ["rest/a=new", "rest/b=new", "rest/c=new"]);
    const values = await (await client.snapshot()).batchGet(["rest/c", "rest/a"]);
    assert.equal(values.map(text), ["new", "new"]);
  }));

test("a crowd of readers has a Region scanned once for the locks of a large transaction", () =>
  run(async ({ connect, cluster }) => {
    await splitAt(cluster, "crowd/");
    const keys = Array.from({ length: 40 }, (_, i) => `crowd/${i}`);
    const wire = new Wire();
    wire.before = (command) => {
      if (command === "Commit" && wire.sent("Commit") > 1) wire.lost.add("Commit");
    };
    const txn = await (await connect(SHORT, wire)).begin(TWO_PHASE);
    for (const key of ["crowd", ...keys]) await txn.put(key, "new");
    await txn.commit();
    const [seen, allRead] = [new Wire(), Promise.withResolvers<void>()];
    seen.before = (command) => (command === "ResolveLock" ? allRead.promise : undefined);
    const snapshot = await (await connect({}, seen)).snapshot();
    for (const value of await Promise.all(keys.map((key) => snapshot.get(key)))) assert.is(text(value), "new");
    assert.is(seen.of("ResolveLock").filter((it) => it.keys?.length === 0).length, 1);
    allRead.resolve();
  }));

if (HAS_LINK)
  test("an async commit whose client dies is committed by the reader that meets its locks", () =>
    run(async ({ connect, cluster }) => {
      await splitAt(cluster, "async/b");
      const client = await connect();
      await put(client, "async/a", "async/b");
      const wire = new DirectWire();
      wire.lost.add("Commit");
      const dying = await connect(SHORT, wire);
      const txn = await dying.begin(ASYNC);
      await txn.put("async/a", "new");
      await txn.put("async/b", "new");
      const commitTs = (await txn.commit()) as bigint;
      const seen = new Wire();
      const reader = await connect({}, seen);
      const snapshot = await reader.snapshot();
      // Equal where no millisecond has passed: commit_ts is one above the last timestamp before it.
      assert.ok(snapshot.ts >= commitTs);
      assert.is(text(await clock.runUntil(snapshot.get("async/b"))), "new");
      assert.is(seen.sent("CheckSecondaryLocks"), 1);
      assert.equal(await read(client, "async/"), ["async/a=new", "async/b=new"]);
    }));

test("readers do not wait for writers that live: they push them", () =>
  run(async ({ connect }) => {
    const client = await connect();
    await put(client, "push/a", "push/b");
    const wire = new Wire();
    let before: readonly string[] = [];
    let readTs = 0n;
    wire.before = async (command) => {
      if (command !== "Commit" || readTs !== 0n) return;
      const snapshot = await client.snapshot();
      readTs = snapshot.ts;
      before = await pairs(snapshot.scan({ start: "push/", end: "push/~" }));
    };
    const writer = await connect({}, wire);
    const txn = await writer.begin(TWO_PHASE);
    await txn.put("push/a", "new");
    await txn.put("push/b", "new");
    const commitTs = (await txn.commit()) as bigint;
    assert.equal(before, ["push/a=old", "push/b=old"]);
    assert.ok(commitTs > readTs);
    const tried = wire.of("Commit").map(({ commitVersion }) => toBigInt(commitVersion as never));
    assert.ok((tried[0] as bigint) < readTs, "the first commit_ts was refused");
    assert.equal(await read(client, "push/"), ["push/a=new", "push/b=new"]);
  }));

test("a lock holds others off until they have waited long enough", () =>
  run(async ({ connect }) => {
    const wire = new Wire();
    const client = await connect({}, wire);
    const holder = await client.begin({ pessimistic: true });
    await holder.put("held", "1");
    const other = await client.begin({ pessimistic: true, lockWaitMs: 300 });
    const error = (await failure(other.put("held", "2"))) as LockTimeoutError;
    assert.instance(error, LockTimeoutError);
    assert.equal([text(error.key), error.heldBy], ["held", holder.startTs]);
    const sent = wire.sent("PessimisticLock");
    const impatient = other.lockKeys(["held"], { lockWaitMs: 0 });
    assert.instance(await failure(impatient), LockTimeoutError);
    const waits = wire.of("PessimisticLock").map(({ waitTimeout }) => waitTimeout);
    assert.equal(waits.slice(sent), [-1], "one request, which does not wait");
    const waiting = other.put("held", "2", { lockWaitMs: NEVER });
    await holder.commit();
    await waiting;
    assert.is(text(await other.getForUpdate("held")), "2");
    await other.commit();
    assert.is(text(await (await client.snapshot()).get("held")), "2");
  }));

test("a lock may be waited for longer than a store waits", () =>
  run(async ({ connect }) => {
    const wire = new Wire();
    const [client, other] = [await connect(), await connect({}, wire)];
    const holder = await client.begin({ pessimistic: true });
    await holder.put("woken", "1");
    const waiter = await other.begin({ pessimistic: true });
    const waiting = waiter.put("woken", "2");
    await eventually("several waits", () => wire.sent("PessimisticLock") > 3);
    await holder.commit();
    await waiting;
    await waiter.commit();
    assert.is(text(await (await client.snapshot()).get("woken")), "2");
  }));

test("locks that are given back late do not take newer ones with them", () =>
  run(async ({ connect }) => {
    const other = await connect();
    const holder = await other.begin({ pessimistic: true });
    await holder.put("late/b", "1");
    const wire = new Wire();
    let release = (): void => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    wire.before = (command) => (command === "PessimisticRollback" ? released : undefined);
    const client = await connect({}, wire);
    const txn = await client.begin({ pessimistic: true, lockWaitMs: 0 });
    assert.instance(await failure(txn.lockKeys(["late/a", "late/b"])), LockTimeoutError);
    await txn.lockKeys(["late/a"]);
    let answers = 0;
    wire.answer("PessimisticRollback", () => {
      answers++;
    });
    release();
    await eventually("given back", () => answers > 0);
    const rival = await other.begin({ pessimistic: true, lockWaitMs: 0 });
    assert.instance(await failure(rival.lockKeys(["late/a"])), LockTimeoutError);
    await Promise.all([holder.rollback(), txn.rollback(), rival.rollback()]);
  }));

test("an optimistic commit and a pessimistic lock that wait for each other both end", () =>
  run(async ({ connect }) => {
    const client = await connect();
    const pessimistic = await client.begin({ pessimistic: true });
    await pessimistic.put("mixed/b", "1");
    const optimistic = await client.begin(TWO_PHASE);
    await optimistic.put("mixed/a", "2");
    await optimistic.put("mixed/b", "2");
    const committing = failure(optimistic.commit());
    await pessimistic.put("mixed/a", "1");
    assert.instance(await committing, WriteConflictError);
    await pessimistic.commit();
    assert.equal(await read(client, "mixed/"), ["mixed/a=1", "mixed/b=1"]);
  }));

test("a pessimistic transaction with snapshot isolation computes with the newest values", () =>
  run(async ({ connect }) => {
    const client = await connect({ isolation: "snapshot" });
    await put(client, "newest/a", "newest/b");
    const txn = await client.begin({ pessimistic: true });
    assert.is(text(await txn.get("newest/a")), "old");
    await client.transaction(async (other) => other.put("newest/a", "new"));
    assert.is(text(await txn.get("newest/a")), "old", "its snapshot");
    const values = await txn.lockKeys(["newest/a", "newest/b", "newest/c"], { returnValues: true });
    assert.equal(values.map(text), ["new", "old", undefined]);
    assert.is(text(await txn.getForUpdate("newest/a")), "new", "again, from what is locked");
    await txn.put("newest/a", "mine");
    assert.is(text(await txn.getForUpdate("newest/a")), "mine");
    await txn.commit();
    assert.is(text(await (await client.snapshot()).get("newest/a")), "mine");
  }));

test("calls of one transaction lock one after the other", () =>
  run(async ({ connect }) => {
    const client = await connect();
    const txn = await client.begin({ pessimistic: true });
    const puts = ["a", "b", "c", "d"].map((key) => txn.put(`turns/${key}`, key));
    await Promise.all([...puts, txn.commit()]);
    assert.is((await read(client, "turns/")).length, 4);
  }));

test("a deadlock ends one of the two, with the chain", () =>
  withLongWaits(async ({ connect }) => {
    const client = await connect();
    const [first, second] = [await client.begin({ pessimistic: true }), await client.begin({ pessimistic: true })];
    await first.put("circle/a", "1");
    await second.put("circle/b", "2");
    const waiting = first.put("circle/b", "1");
    const error = (await failure(second.put("circle/a", "2"))) as DeadlockError;
    assert.instance(error, DeadlockError);
    assert.is(text(error.key), "circle/a");
    assert.is(error.heldBy, first.startTs);
    const edges = error.chain.map(({ txn, waitForTxn }) => [txn, waitForTxn]);
    assert.ok(edges.some(([txn, waitForTxn]) => txn === first.startTs && waitForTxn === second.startTs));
    await second.rollback();
    await waiting;
    await first.commit();
    assert.equal(await read(client, "circle/"), ["circle/a=1", "circle/b=1"]);
  }));

test("heartbeats keep a long transaction alive; without them others end it", () =>
  run(async ({ connect }) => {
    const wire = new Wire();
    const managedTtlMs = 600;
    const client = await connect({ managedTtlMs }, wire);
    const txn = await client.begin({ pessimistic: true });
    await txn.put("long/a", "1");
    let livesMs = 0;
    wire.answer("TxnHeartBeat", ({ lockTtl }) => {
      livesMs = Number(lockTtl);
    });
    const ageMs = 60_000;
    clock.advance(ageMs);
    await eventually("a heartbeat covers the age", () => livesMs > ageMs);
    const other = await client.begin({ pessimistic: true });
    assert.instance(await failure(other.put("long/a", "2", { lockWaitMs: 0 })), LockTimeoutError);
    await txn.commit();
    const sent = wire.sent("TxnHeartBeat");
    await other.put("long/a", "2");
    const deaf = new Wire();
    deaf.lost.add("TxnHeartBeat");
    const silent = await connect({ managedTtlMs }, deaf);
    const lost = await silent.begin({ pessimistic: true });
    await lost.put("long/b", "1");
    await clock.runUntil(other.put("long/b", "2"));
    await eventually("the other's heartbeat", () => wire.sent("TxnHeartBeat") > sent);
    await other.commit();
    assert.instance(await failure(lost.commit()), TxnAbortedError);
    assert.equal(await read(client, "long/"), ["long/a=2", "long/b=2"]);
  }));

for (const batchCommands of [true, false])
  test(`a rollback gives all locks back (${batchCommands})`, () =>
    run(async ({ connect }) => {
      const wire = new Wire();
      const client = await connect({ batchCommands }, wire);
      const txn = await client.begin({ pessimistic: true });
      await txn.put("back/a", "1");
      await txn.lockKeys(["back/b", "back/c"]);
      await txn.rollback();
      assert.is(txn.state, "rolledBack");
      await eventually("rolled back", () => wire.sent("PessimisticRollback") > 0);
      // The clock stands still, so the locks cannot expire by themselves.
      const other = await client.begin({ pessimistic: true });
      await other.lockKeys(["back/a", "back/b", "back/c"]);
      await other.rollback();
      assert.equal(await read(client, "back/"), []);
    }));

test("times without end are none: no timer wraps, no lock is dead at its birth", () =>
  run(async ({ connect }) => {
    const warnings: string[] = [];
    const onWarning = ({ name }: Error): void => void warnings.push(name);
    process.on("warning", onWarning);
    const wire = new Wire();
    const client = await connect(
      {
        ...{ timeoutMs: NEVER, requestTimeoutMs: NEVER, retryBudgetMs: NEVER },
        ...{ lockWaitMs: NEVER, managedTtlMs: NEVER, lifetimeMaxMs: NEVER },
      },
      wire,
    );
    await client.transaction((txn) => txn.put("never/a", "1"), { pessimistic: true });
    assert.equal(await read(client, "never/"), ["never/a=1"]);
    for (const { lockTtl, waitTimeout } of wire.of("PessimisticLock")) {
      assert.equal([lockTtl, waitTimeout], [Number.MAX_SAFE_INTEGER, 1000]);
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
    process.off("warning", onWarning);
    assert.equal(warnings, []);
  }));

const withShortWaits = onTxnCluster(test, { config: { "pessimistic-txn.wait-for-lock-timeout": "100ms" } });

test("of many waiters for a first lock only a few ask again; the others can time out, end, or get the lock", () =>
  withShortWaits(async ({ connect }) => {
    const wire = new Wire();
    const client = await connect({}, wire);
    const begin = () => client.begin({ pessimistic: true });
    const asked = ({ startTs }: { startTs: bigint }): number =>
      wire.of("PessimisticLock").filter(({ startVersion }) => toBigInt(startVersion ?? 0) === startTs).length;
    const [holder, impatient, ended, crossing] = [await begin(), await begin(), await begin(), await begin()];
    const waiters = await Promise.all(Array.from({ length: 20 }, begin));
    await holder.put("line", "0");
    const sums = waiters.map((txn) => txn.increment("line").finally(() => txn.commit()));
    const endedCall = failure(ended.put("line", "0"));
    const timeout = await failure(impatient.put("line", "0", { lockWaitMs: 300 }));
    assert.is(timeout instanceof LockTimeoutError && timeout.heldBy, holder.startTs);

    // The detector must see a waiter that holds a lock, so that one asks again however many are ahead.
    await crossing.put("line/other", "v");
    const crossingCall = crossing.lockKeys(["line"]).then(() => crossing.rollback());
    await eventually("several rounds", () => asked(crossing) > 5 && waiters.every((txn) => asked(txn) > 0));
    assert.equal(waiters.slice(8).map(asked), Array(12).fill(1));
    await ended.rollback();
    assert.is((await endedCall).code, "RUTILE:Client:TxnFinished");
    await holder.commit();
    await crossingCall;
    assert.is(new Set(await Promise.all(sums)).size, 20);
  }));

test.run();
