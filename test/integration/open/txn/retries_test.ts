/**
 * Retries beside other features: fences, expiry, other calls of the client, and functions that outlast their lease.
 * @variants PLACE=directory,librocksdb,server,cluster
 */
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RegionSender } from "../../../../src/client/region/request.js";
import { innerOf } from "../../../../src/client/txn/transaction.js";
import { kvrpcpb } from "../../../../src/format/pb/index.js";
import {
  type Client,
  type JsonForm,
  open,
  type Transaction,
  type TransactionOptions,
} from "../../../../src/open/index.js";
import { DIRECT } from "../../../../src/rpc/link/index.js";
import { eventually } from "../../../support/eventually.js";
import { usePlace } from "../../../support/open/places.js";
import { lockCalls, openWithHeldLeases, stepped } from "../../../support/open/stepped.js";
import { failure } from "../../../support/txn/cluster.js";
import { elsewhere } from "../../../support/txn/elsewhere.js";

type Txn = Transaction<JsonForm>;
const NO_WAIT: object = { lockWaitMs: 0 };
const { each, options, target } = usePlace();
let db: Client<JsonForm>;
let other: Client<JsonForm>;
test.before.each(async () => {
  db = (await open(target(), options())).json;
  other = (await open(target(), options())).json;
});
test.after.each(async () => {
  mock.restoreAll();
  await other.close();
  await db.close();
});

/** Runs a transaction whose first attempt conflicts on `key`. The later ones hold that key, and call `work`. */
async function retryOn(key: string, work: (run: number, txn: Txn) => Promise<unknown>, how: TransactionOptions = {}) {
  let runs = 0;
  await db.transaction(async (txn) => {
    await txn.get(key);
    await (++runs === 1 ? other.put(key, 0) : work(runs, txn));
    await txn.put(key, "retry");
  }, how);
  return runs;
}

/** Replaces `db` by a client whose leases end only when the test says so. */
async function holdLeases() {
  await db.close();
  const held = await openWithHeldLeases(target(), options());
  db = held.db;
  return held;
}

const batchOf = (client: Client<JsonForm>, ...keys: string[]) =>
  client.batchPut(keys.map((key) => ({ key, value: 10 })));

async function deliverAfterFence(endsLease: boolean): Promise<void> {
  const { leases } = await holdLeases();
  await db.put("balance", 100);
  const holder = await other.begin({ pessimistic: true });
  const { send, sendDirectNow } = RegionSender.prototype;
  let deliver: (() => Promise<unknown>) | undefined;
  mock.method(RegionSender.prototype, "send", async function (this: RegionSender, ...given: Parameters<typeof send>) {
    const response = await send.apply(this, given);
    if (given[1] === "CheckSecondaryLocks") await holder.rollback().then(deliver);
    return response;
  });
  async function delay(this: RegionSender, ...given: Parameters<typeof sendDirectNow>) {
    deliver = () => sendDirectNow.apply(this, given);
    return { ok: false, error: { sent: true, message: "the connection broke" } };
  }
  const runs = await retryOn("orders", async (run, txn) => {
    await txn.increment("balance", -30);
    if (run > 2) return;
    if (endsLease) leases.pop()?.end();
    await holder.lockKeys(["balance"]);
    mock.method(RegionSender.prototype, "sendDirectNow", delay, { times: 1 });
  });
  assert.equal([runs, await db.get("balance")], [3, 70]);
}

each("the request of a retry does not commit after its fence", () => deliverAfterFence(false));
each("nor does the request of a retry whose lease has ended", () => deliverAfterFence(true));

each("a key that was locked in advance expires for the calls of a pessimistic retry", async () => {
  await holdLeases();
  const keys = ["expire", "increment", "read", "insert"];
  await db.batchPut(
    keys.map((key) => ({ key, value: 5 })),
    { ttlSeconds: 1 },
  );
  let [runs, found] = [0, [] as unknown[]];
  const work = async (txn: Txn) => {
    if (++runs === 1) {
      await txn.lockKeys(keys);
      await txn.get("hot");
      await other.put("hot", 0);
      return txn.put("hot", 1);
    }
    await eventually("the keys expire", async () => (await other.get("expire")) === undefined);
    found = [await txn.expire("expire", 600), await txn.increment("increment"), await txn.getForUpdate("read")];
    await txn.insert("insert", 7);
  };
  await db.transaction(work, { pessimistic: true });
  assert.equal(found, [false, 1, undefined]);
  assert.equal(await db.batchGet(keys), [undefined, 1, undefined, 7]);
});

each("a serializable transaction that only reads a key does not wait for a retry of its client", async () => {
  await holdLeases();
  let runs = 0;
  const order = async (txn: Txn) => txn.put("order", [++runs, await txn.get("price")]);
  await retryOn("price", () => db.transaction(order, { isolation: "serializable", retry: 1 }));
  assert.equal(await db.get("order"), [1, 0]);
});

for (const [name, call] of Object.entries({
  "an increment": (key: string) => db.increment(key),
  "a transaction": (key: string) => db.transaction((txn) => txn.increment(key)),
  "a pessimistic transaction": (key: string) => db.transaction((txn) => txn.increment(key), { pessimistic: true }),
}))
  each(`${name} inside a retry ends beside a batch that wants both keys`, async () => {
    // The batch has locked "a" when it waits for "m". It has only latched "z".
    for (const [client, key] of [
      [db, "a"],
      [other, "a"],
      [db, "z"],
    ] as const) {
      const count = lockCalls();
      let batch: Promise<unknown> | undefined;
      const runs = await retryOn("m", async (run) => {
        if (run > 2) return;
        const before = count();
        batch = elsewhere(() => batchOf(client, "m", key));
        await eventually("the batch waits", () => count() > before);
        await call(key);
      }).finally(() => batch);
      assert.ok(runs <= 3, `${key}: ${runs} runs`);
      mock.restoreAll();
    }
  });

each("two retries that write each other's keys through the client both end", async () => {
  let holders = 0;
  const cross = (held: string, wanted: string) =>
    retryOn(held, async (run) => {
      if (run > 2) return;
      holders++;
      await eventually("both hold their keys", () => holders === 2);
      await db.put(wanted, 1);
    });
  assert.ok(Math.max(...(await Promise.all([cross("x", "y"), cross("y", "x")]))) <= 3);
});

each("a retry that writes the same key in another database keeps its lock", async () => {
  await holdLeases();
  const second = (await open(":memory:")).json;
  let runs = 0;
  const work = async (txn: Txn) => {
    await txn.put("mirrored", ++runs);
    await second.put("mirrored", runs);
    if (runs === 1) return other.put("mirrored", 0);
    assert.is((await failure(other.put("mirrored", 0, NO_WAIT))).code, "RUTILE:Client:LockTimeout");
  };
  await db.transaction(work).finally(() => second.close());
  assert.is(await db.get("mirrored"), 2);
});

each("a retry that waits for an application lock lets the holder of that lock write its key", async () => {
  for (const pessimistic of [false, true]) {
    const printer = await other.lock("printer");
    let write: Promise<unknown> | undefined;
    const print = async () => {
      write ??= other.put("invoices", 1).finally(() => printer.release());
      await (await db.lock("printer")).release();
    };
    assert.ok((await retryOn("invoices", print, { pessimistic })) > 2, "the write conflicts with the retry");
    await write;
  }
});

each("a retry that waits for a lock lets the holder write the keys that the retry has locked", async () => {
  const [holder, count] = [await other.begin({ pessimistic: true }), lockCalls()];
  let [runs, isHeld] = [0, false];
  const retry = stepped(
    db,
    async (txn) => {
      await txn.put("first", (await txn.get("second")) ?? 0);
      await txn.put("second", "retry");
      await txn.get("third");
      if (runs++ < 2) await other.put("third", runs);
    },
    { retry: 2 },
  );
  await retry.reaches(1);
  retry.next();
  await retry.reaches(2);
  const { sendDirect } = RegionSender.prototype;
  async function lockFirst(this: RegionSender, ...given: Parameters<typeof sendDirect>) {
    if (given[1] === DIRECT.lockRead && !isHeld) await holder.put("second", "holder");
    isHeld ||= given[1] === DIRECT.lockRead;
    return sendDirect.apply(this, given);
  }
  const before = count();
  mock.method(RegionSender.prototype, "sendDirect", lockFirst);
  retry.next();
  await eventually("the retry asks again for the other key", () => count() > before + 1);
  await other.put("first", 2);
  await holder.commit();
  await retry.reaches(3);
  assert.is((await failure(other.put("first", 3, NO_WAIT))).code, "RUTILE:Client:LockTimeout");
  retry.next();
  await retry.result;
  assert.is(await db.get("first"), "holder");
});

each("the lease is four times the first attempt, doubles at each expiry, and ends locking after three", async () => {
  const [{ leases, pause }, count] = [await holdLeases(), lockCalls()];
  const slow = stepped(db, (txn) => txn.put("slow", "mine"));
  await slow.reaches(1);
  pause(300);
  for (const run of [1, 2, 3, 4]) {
    await slow.reaches(run);
    leases[run - 2]?.end();
    await other.put("slow", run);
    slow.next();
  }
  await slow.reaches(5);
  const before = count();
  await other.put("slow", 5, NO_WAIT);
  slow.next();
  await slow.reaches(6);
  slow.next();
  await slow.result;
  const [first = 0, ...later] = leases.map(({ ms }) => ms);
  assert.ok(first >= 4 * 300, `${first} ms`);
  assert.equal([later, count()], [[2 * first, 4 * first], before]);
});

each("a retry whose lease has ended commits, unless its keys have changed since its snapshot", async () => {
  const { leases } = await holdLeases();
  for (const isChanged of [false, true]) {
    await db.put("sum", 0);
    const holder = await other.begin({ pessimistic: true });
    await holder.put("sum", 10);
    const count = lockCalls();
    const late = stepped(db, (txn) => txn.increment("sum"), { retry: 1 });
    await late.reaches(1);
    late.next();
    await eventually("the retry waits", () => count() > 0);
    await holder.commit();
    await late.reaches(2);
    leases.pop()?.end();
    if (isChanged) await other.increment("sum", 100);
    late.next();
    if (isChanged) assert.is((await failure(late.result)).code, "KV:Storage:WriteConflict");
    else await late.result;
    assert.is(await db.get("sum"), isChanged ? 110 : 11);
  }
});

each("a serializable retry that has given its locks up still checks its reads", async () => {
  const { leases } = await holdLeases();
  let runs = 0;
  const work = async (txn: Txn) => {
    await txn.put("copy", (await txn.get("source")) ?? 0);
    if (++runs > 2) leases.pop()?.end();
    if (runs < 4) await other.put("source", runs);
    else await txn.put("source", "taken");
  };
  await db.transaction(work, { isolation: "serializable" });
  assert.equal([runs, await db.batchGet(["copy", "source"])], [4, [3, "taken"]]);
});

each("after its lease, a retry does not conflict on a key that only the attempt before has written", async () => {
  const { leases } = await holdLeases();
  let runs = 0;
  const work = async (txn: Txn) => {
    await txn.put(`slot ${++runs}`, "mine");
    leases.pop()?.end();
    await other.put("slot 1", runs);
  };
  await db.transaction(work, { retry: 1 });
  assert.equal(await db.batchGet(["slot 1", "slot 2"]), [2, "mine"]);
});

each("after three expiries, a transaction still removes the lock of a dead client", async () => {
  const { leases } = await holdLeases();
  const dead = (await open(target(), { ...options(), managedTtlMs: 1, lifetimeMaxMs: 1 })).json;
  let runs = 0;
  const work = async (txn: Txn) => {
    await txn.put("orphan", ++runs);
    leases.pop()?.end();
    if (runs < 5) await other.put("orphan", 0);
    else if (runs === 5) await (await dead.begin({ pessimistic: true })).put("orphan", 0);
    assert.ok(runs < 16, "the lock is gone before the last attempt");
  };
  await db.transaction(work).finally(() => dead.close());
});

each("the end of a lease does not use up the retries of a pessimistic transaction", async () => {
  const { leases } = await holdLeases();
  assert.is(await retryOn("last", async () => leases.pop()?.end(), { pessimistic: true, retry: 1 }), 5);
});

each("the lease covers a slow part that a conflict has kept the first attempt from reaching", async () => {
  const { leases, pause } = await holdLeases();
  let runs = 0;
  const work = async (txn: Txn) => {
    await txn.batchGet(["early", "late"]);
    if (++runs === 1) await other.put("early", 0);
    await txn.put("early", 1);
    pause(10_000);
    if (runs === 2) await other.put("late", 0);
    await txn.put("late", 1);
  };
  await db.transaction(work, { pessimistic: true });
  assert.ok((leases[1]?.ms ?? 0) > 10_000, `${leases.map(({ ms }) => ms)} ms`);
});

each("a pessimistic retry keeps the locks for which its function has asked", async () => {
  const { leases } = await holdLeases();
  const work = async (_: number, txn: Txn) => {
    await txn.lockKeys(["asked"]);
    leases[0]?.end();
    assert.is((await failure(other.put("asked", 1, NO_WAIT))).code, "RUTILE:Client:LockTimeout");
  };
  assert.equal([await retryOn("asked", work, { pessimistic: true }), leases.length], [2, 1]);
});

each("a pause of the client does not keep its keys for long after its death", async () => {
  const { leases, pause } = await holdLeases();
  const sent = mock.method(kvrpcpb.PessimisticLockRequest, "encode");
  const heldForMs = async (pausedRun: number): Promise<number> => {
    let runs = 0;
    await db.transaction(async (txn) => {
      await txn.put("paused", ++runs);
      if (runs === pausedRun) pause(17_000);
      if (runs > 2) return;
      leases.pop()?.end();
      await other.put("paused", 0);
    });
    leases.length = 0;
    return Number(sent.mock.calls.at(-1)?.arguments[0].lockTtl);
  };
  const [second, first] = [await heldForMs(2), await heldForMs(1)];
  assert.ok(second < 17_000, `${second} ms after a pause in a retry`);
  assert.ok(
    first < 2 * 17_000,
    `${first} ms after a pause in the first attempt, which could be a function that blocks`,
  );
});

each("aborted retries whose functions continue leave their key to the client's other retries", async () => {
  await holdLeases();
  const aborted = [];
  for (let i = 0; i < 9; i++) {
    const stop = new AbortController();
    const retry = stepped(db, (txn) => txn.put("free", i), { signal: stop.signal });
    await retry.reaches(1);
    await other.put("free", 0);
    retry.next();
    await retry.reaches(2);
    stop.abort();
    aborted.push(retry);
  }
  await db.transaction((txn) => txn.put("free", "next"));
  for (const { next, result } of aborted) {
    next();
    assert.is((await failure(result)).code, "RUTILE:Client:Aborted");
  }
});

each("a retry whose connection breaks queues again, under a new start_ts", async () => {
  const { sendDirect } = RegionSender.prototype;
  const asked = mock.method(kvrpcpb.PessimisticLockRequest, "encode");
  const byRegion = mock.method(RegionSender.prototype, "send");
  let calls = 0;
  async function lose(this: RegionSender, ...given: Parameters<typeof sendDirect>) {
    const reply = await sendDirect.apply(this, given);
    const isLost = given[1] === DIRECT.lockRead && ++calls === 1;
    return isLost ? { ok: false, error: { sent: true, message: "the connection broke" } } : reply;
  }
  mock.method(RegionSender.prototype, "sendDirect", lose);
  assert.is(await retryOn("far", async () => {}), 2);
  assert.not(
    byRegion.mock.calls.some((it) => it.arguments[1] === "PessimisticLock"),
    "no unfair request",
  );
  assert.is(new Set(asked.mock.calls.map((it) => `${it.arguments[0].startVersion}`)).size, 2);
});

each("a retry reports the error with which its store fails, and does not queue again", async () => {
  const { send, sendDirect } = RegionSender.prototype;
  const damage = new Error("the table is damaged");
  let calls = 0;
  mock.method(RegionSender.prototype, "send", function (this: RegionSender, ...given: Parameters<typeof send>) {
    return given[1] === "PessimisticLock" ? Promise.reject(damage) : send.apply(this, given);
  });
  async function fail(this: RegionSender, ...given: Parameters<typeof sendDirect>) {
    if (given[1] !== DIRECT.lockRead) return sendDirect.apply(this, given);
    assert.is(++calls, 1, "one request for the lock");
    return { ok: false, error: { kind: "protocol", sent: true, message: damage.message } };
  }
  mock.method(RegionSender.prototype, "sendDirect", fail);
  assert.is(await retryOn("damaged", async () => {}).catch((error: unknown) => error), damage);
});

each("a retry commits although its call is slower than its lease", async () => {
  const { leases } = await holdLeases();
  const holder = await other.begin({ pessimistic: true });
  await holder.lockKeys(["held"]);
  const runs = await retryOn("hot", async () => {
    const put = db.put("held", 1);
    leases.pop()?.end();
    await holder.rollback();
    await put;
  });
  assert.is(runs, 2);
});

each("the locks of a third attempt outlast a function that blocks the event loop", async () => {
  // The rival is blocked too. Without heartbeats it finds the lock as another process would during the stall.
  const { sendTo } = RegionSender.prototype;
  mock.method(RegionSender.prototype, "sendTo", function (this: RegionSender, ...given: Parameters<typeof sendTo>) {
    return given[1] === "TxnHeartBeat" ? Promise.resolve({}) : sendTo.apply(this, given);
  });
  let runs = 0;
  await db.transaction(async (txn) => {
    await txn.put("count", ++runs);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2200);
    await (runs < 3 ? other.put("count", 0) : failure(other.put("count", 0, NO_WAIT)));
  });
  assert.is(runs, 3);
});

each("close() releases the locks of open retries, of waiting ones, and of pessimistic transactions", async () => {
  await holdLeases();
  const blocker = await other.begin({ pessimistic: true });
  await blocker.put("close/d", 1);
  const isFree = (key: string) =>
    other.put(key, 2, NO_WAIT).then(
      () => true,
      () => false,
    );
  const waiting = failure(db.transaction((txn) => txn.lockKeys(["close/c", "close/d"]), { pessimistic: true }));
  await eventually("it has its first lock", async () => !(await isFree("close/c")));
  await (await db.begin({ pessimistic: true })).put("close/b", 1);
  const closeAndWrite = async (): Promise<void> => {
    await db.close();
    for (const key of ["close/a", "close/b"]) await other.put(key, 2, NO_WAIT);
    await eventually("the store releases what the waiting call has locked", () => isFree("close/c"));
  };
  const errors = [await failure(retryOn("close/a", closeAndWrite)), await waiting];
  assert.equal(
    errors.map(({ code }) => code),
    ["RUTILE:Client:Closed", "RUTILE:Client:Closed"],
  );
  await blocker.rollback();
});

each("a transaction that loses on its own function's write is not run again, and names that call", async () => {
  const accounts = await db.collection("account", { key: "id", indexes: { cents: { on: "cents" } } });
  const [jobs, keyed] = [db.queue("jobs"), { key: "one", replace: true }];
  const read = (txn: Txn) => txn.get("own");
  const lostEarlier = (txn: Txn) => txn.batchGet(["a", "own"]).then(() => other.put("a", 1));
  const manual = async (): Promise<void> => {
    const txn = await db.begin();
    await txn.put("own", 1);
    await txn.commit();
  };
  const charge = () => accounts.update(1, (old) => ({ ...old, cents: Number(old.cents) - 10 }));
  const cases: [string, (txn: Txn) => Promise<unknown>, () => Promise<unknown>, TransactionOptions?, string?][] = [
    ["put()", read, () => db.put("own", 1)],
    ["put()", (txn) => txn.count({ prefix: "ow" }), () => db.put("own", 1)],
    ["put()", (txn) => txn.put("own", 2), () => db.put("own", 1), { isolation: "snapshot" }],
    ["put()", read, () => db.put("own", 1), { pessimistic: true }],
    ["put()", read, () => db.put("own", 1), { pessimistic: true, isolation: "snapshot" }, "own"],
    // It loses on a key that another client has written, before it reaches its own.
    ["put()", lostEarlier, () => db.put("own", 1), { pessimistic: true, isolation: "snapshot" }, "a"],
    ["put()", (txn) => txn.get("a").then(() => other.put("a", 1)), () => db.put("own", 1), { pessimistic: true }, "a"],
    ["put()", read, () => db.transaction(() => db.put("own", 1))],
    // The store names the key that another client has written.
    ["put()", (txn) => txn.batchGet(["a", "own", "z"]), () => batchOf(other, "a", "z").then(() => db.put("own", 1))],
    ["delete()", read, () => db.delete("own")],
    ["a batch", read, () => batchOf(db, "another", "own")],
    ["increment()", read, () => db.increment("own")],
    ["compareAndSwap()", read, () => db.compareAndSwap("own", 0, 1)],
    ["expire()", read, () => db.expire("own", 600)],
    ["deleteRange()", read, () => db.deleteRange({ prefix: "own" })],
    ["transaction()", read, () => db.transaction((txn) => txn.add("own", 1))],
    ["begin()", read, manual],
    ["a call of a queue", (txn) => jobs.add(1, { txn, ...keyed }), () => jobs.add(2, keyed)],
    ['update() of the collection "account"', (txn) => accounts.get(1, { txn }), charge],
    ['update() of the collection "account"', (txn) => accounts.index("cents").count({ txn }), charge],
  ];
  for (const [i, [call, use, write, how, last = "receipt"]] of cases.entries()) {
    await Promise.all([db.put("own", 0), accounts.put({ id: 1, cents: 1000 })]);
    let runs = 0;
    const work = async (txn: Txn): Promise<void> => {
      runs++;
      await use(txn);
      await write();
      await Promise.all([txn.put(last, 1), last === "a" && txn.put("own", 1)]);
    };
    const error = await failure(db.transaction(() => db.transaction(work, how)));
    assert.equal([error.code, runs], ["KV:Storage:WriteConflict", 1], `case ${i}`);
    assert.ok(error.message.includes(call) && error.message.includes("{ txn }"), error.message);
  }
});

each("nor is one that loses on a job that it has added, or on a write that it has not awaited", async () => {
  const accounts = await db.collection("unawaited", { key: "id" });
  await accounts.put({ id: 1, cents: 1000 });
  const jobs = db.queue("unkeyed");
  const chargeLater = async (txn: Txn): Promise<void> => {
    await accounts.get(1, { txn });
    const charged = accounts.update(1, (old) => ({ ...old, cents: Number(old.cents) - 10 }));
    await txn.put("unawaited", 1);
    // It holds the commit back until the charge is made.
    void innerOf(txn as never).change(() => charged);
  };
  const cases: [string, (txn: Txn) => Promise<unknown>][] = [
    ["add() of a queue", async (txn) => jobs.cancel(await jobs.add(1), { txn })],
    ["add() of a queue", async (txn) => jobs.cancel(await jobs.add(1, { delayMs: 60_000 }), { txn })],
    ["add() of a queue", async (txn) => jobs.cancel(`${await jobs.addMany([{ value: 1, priority: 1 }])}`, { txn })],
    ['update() of the collection "unawaited"', chargeLater],
  ];
  for (const [call, work] of cases) {
    const counted = mock.fn(work);
    assert.match((await failure(db.transaction(counted))).message, call);
    assert.is(counted.mock.callCount(), 1);
  }
});

each("a retry gives up a key that it only reads while it queues behind many holders of another", async () => {
  await batchOf(db, "queue/price", "queue/stock");
  const holders: Promise<unknown>[] = [];
  let isWritten = false;
  const hold = () =>
    other.transaction(
      async (txn) => {
        await txn.lockKeys(["queue/stock"]);
        if (!isWritten) await sleep(400);
      },
      { pessimistic: true },
    );
  let runs = 0;
  const reader = db.transaction(async (txn) => {
    await txn.put("queue/stock", await txn.get("queue/price"));
    if (++runs > 2) return;
    await other.put("queue/price", runs);
    if (runs === 1) return;
    // They are older than the third attempt, so all 22 come before it. Together they outlast the wait below.
    for (let i = 0; i < 22; i++) holders.push(hold());
    await other.timestamp();
  });
  await eventually("the second attempt has ended", () => holders.length > 0);
  await sleep(300);
  await other.transaction((txn) => txn.put("queue/price", 9), { pessimistic: true, lockWaitMs: 5000 });
  isWritten = true;
  await Promise.all([reader, ...holders]);
});

each("a function's own call that changes none of the transaction's keys does not prevent a retry", async () => {
  await db.put("kept", 0);
  const calls = [
    () => db.put("audit", 1),
    () => db.compareAndSwap("kept", undefined, 1),
    () => db.transaction((txn) => txn.get("kept")),
    () => failure(db.increment("kept", 1, { max: -1 })),
    () => elsewhere(() => db.put("kept", 1)),
  ];
  for (const [i, call] of calls.entries()) {
    let runs = 0;
    await db.transaction(async (txn) => {
      await txn.increment("kept");
      if (++runs === 1) await call().then(() => other.put("kept", 0));
    });
    assert.is(runs, 2, `call ${i}`);
  }
});

test.run();
