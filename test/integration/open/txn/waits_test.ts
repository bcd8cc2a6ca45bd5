/**
 * What calls wait for while a function holds locks. The functions wait for the test, so no step depends on time.
 * @variants PLACE=directory,librocksdb,server,cluster
 */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";

import { RegionSender } from "../../../../src/client/region/request.js";
import { TS_MAX } from "../../../../src/format/codec/index.js";
import { kvrpcpb, toBigInt } from "../../../../src/format/pb/index.js";
import type { Client, JsonForm, Transaction, TransactionOptions } from "../../../../src/open/index.js";
import { DIRECT } from "../../../../src/rpc/link/index.js";
import { eventually } from "../../../support/eventually.js";
import { usePlace } from "../../../support/open/places.js";
import { lockCalls, openWithHeldLeases, stepped } from "../../../support/open/stepped.js";
import { failure } from "../../../support/txn/cluster.js";

type Txn = Transaction<JsonForm>;
const SERIALIZABLE = { isolation: "serializable" } as const;
const { each, options, target } = usePlace();
let db: Client<JsonForm>;
let pause: (ms: number) => void;
test.before.each(async () => {
  ({ db, pause } = await openWithHeldLeases(target(), options()));
});
test.after.each(() => {
  mock.restoreAll();
  return db.close();
});

/** Returns a transaction that has stopped in its second run, and so holds `key`. */
async function holderOf(key: string, how: TransactionOptions = {}) {
  const holder = stepped(db, (txn) => txn.put(key, "holder"), how);
  await holder.reaches(1);
  await db.put(key, "between");
  holder.next();
  await holder.reaches(2);
  return holder;
}

each("readers of a key hold its writers up only from their third run on, and take turns then", async () => {
  await db.put("price", 1);
  const orders = [0, 1, 2, 3].map((id) =>
    stepped(db, async (txn) => txn.put(["order", id], await txn.get("price")), SERIALIZABLE),
  );
  const [first, ...others] = orders;
  for (const run of [1, 2]) {
    for (const order of orders) await order.reaches(run);
    await db.put("price", run + 1, { lockWaitMs: 0 } as object);
    for (const order of run === 1 ? orders : [first]) order?.next();
  }
  await first?.reaches(3);
  const refused = await failure(db.put("price", 0, { lockWaitMs: 0, ttlSeconds: Infinity } as object));
  assert.is(refused.code, "RUTILE:Client:LockTimeout");
  await db.transaction(async (txn) => txn.put("newcomer", await txn.get("price")), SERIALIZABLE);
  for (const order of orders) order.next();
  await Promise.all(others.map((order) => order.reaches(3).then(order.next)));
  await Promise.all(orders.map(({ result }) => result));
  await db.put("price", 4, { lockWaitMs: 0 } as object);
  assert.equal(await db.batchGet([["order", 0], ["order", 3], "newcomer", "price"]), [3, 3, 3, 4]);
});

each("a call that gives up its wait has written nothing, and says so", async () => {
  const holder = await holderOf("stock");
  const count = lockCalls();
  const calls = [
    (limit: object) => db.put("stock", 1, limit),
    (limit: object) => db.compareAndSwap("stock", "between", 1, limit),
    (limit: object) =>
      db.batchPut(
        [
          { key: "alice", value: 1 },
          { key: "stock", value: 1 },
        ],
        limit,
      ),
    (limit: object) => db.transaction((txn) => txn.put("stock", 1), limit),
  ];
  for (const call of calls) {
    const [stop, before] = [new AbortController(), count()];
    const aborted = failure(call({ signal: stop.signal }));
    await eventually("it waits", () => count() > before);
    assert.is(await db.get("alice"), undefined, "a read does not wait");
    stop.abort();
    const errors = [await aborted, await failure(call({ timeoutMs: 1500 }))];
    assert.equal(
      errors.map(({ code }) => code),
      ["RUTILE:Client:Aborted", "RUTILE:Client:Timeout"],
    );
    for (const { message } of errors) assert.match(message, /waiting to lock .*nothing was written/);
  }
  await db.put("alice", 2);
  holder.next();
  await holder.result;
  assert.equal(await db.batchGet(["alice", "stock"]), [2, "holder"]);
});

each("a lock that is granted after its caller has given up is released", async () => {
  const holder = await holderOf("stock");
  const [count, stop] = [lockCalls(), new AbortController()];
  const sent = mock.method(RegionSender.prototype, "send");
  const aborted = failure(db.transaction((txn) => txn.put("stock", 1), { signal: stop.signal }));
  await eventually("it waits", () => count() > 0);
  const waitedTs = await db.timestamp();
  stop.abort();
  await aborted;
  holder.next();
  await holder.result;
  // The transaction's own rollback has the largest timestamp, and may come too early. The release takes a new one.
  const isRelease = ([, name, body]: unknown[]) => {
    const ts = name === "PessimisticRollback" ? toBigInt((body as kvrpcpb.PessimisticRollbackRequest).forUpdateTs) : 0n;
    return waitedTs < ts && ts < TS_MAX;
  };
  await eventually("the release", () => sent.mock.calls.some((it) => isRelease(it.arguments)));
  assert.is(await db.get("stock"), "holder");
});

each("a renewal that has waited does not bring an expired key back", async () => {
  const renewals = [
    () => db.expire("lease", 600),
    async () => (await db.compareAndSwap("lease", "mine", "mine", { ttlSeconds: 600 })).swapped,
  ];
  for (const renew of renewals) {
    const holder = await db.begin({ pessimistic: true });
    await db.put("lease", "mine", { ttlSeconds: 1 });
    await holder.lockKeys(["lease"]);
    const renewed = renew();
    await eventually("the key expires", async () => (await db.get("lease")) === undefined);
    await holder.rollback();
    assert.equal([await renewed, await db.get("lease")], [false, undefined]);
  }
});

each("a commit of begin() that meets a lock is a conflict, and leaves none of its own", async () => {
  const holder = await holderOf("stock");
  const txn = await db.begin();
  await txn.batchPut([
    { key: "alice", value: 1 },
    { key: "stock", value: 1 },
  ]);
  assert.is((await failure(txn.commit())).code, "KV:Storage:WriteConflict");
  await db.put("alice", 2, { lockWaitMs: 0, ttlSeconds: Infinity } as object);
  holder.next();
  await holder.result;
});

each("a retry reads at its startTs, and a key that it has not locked conflicts only above that", async () => {
  const holder = await holderOf("hot");
  const [seen, count] = [[] as unknown[], lockCalls()];
  const waiter = stepped(db, async (txn) => {
    seen.push(await txn.get("other"));
    const snapshot = await db.snapshot(txn.startTs);
    assert.is(await snapshot.get("other").finally(() => snapshot.close()), seen.at(-1));
    await txn.batchPut([
      { key: "hot", value: 1 },
      { key: "other", value: `${seen.at(-1)}+` },
    ]);
  });
  await waiter.reaches(1);
  waiter.next();
  await eventually("it waits", () => count() > 0);
  await db.put("other", "during the wait");
  holder.next();
  await waiter.reaches(2);
  await db.put("other", "during the run");
  waiter.next();
  await waiter.reaches(3);
  waiter.next();
  await Promise.all([holder.result, waiter.result]);
  assert.equal(seen, [undefined, "during the wait", "during the run"]);
  assert.is(await db.get("other"), "during the run+");
});

each("a write during the wait for one key is no conflict on another", async () => {
  const holder = await holderOf("hot");
  const count = lockCalls();
  let runs = 0;
  const waiter = db.transaction(async (txn) => {
    runs++;
    await txn.increment("sum");
    await txn.put("hot", 1);
  });
  await eventually("it waits", () => count() > 0);
  await db.put("sum", 10);
  holder.next();
  await Promise.all([holder.result, waiter]);
  assert.equal([runs, await db.get("sum")], [2, 11]);
});

each("a retry that inserts a key which it has locked finds its value", async () => {
  let runs = 0;
  const loser = stepped(db, (txn) => (++runs === 1 ? txn.put("name", 1) : txn.insert("name", 1)));
  await loser.reaches(1);
  await db.put("name", "taken");
  loser.next();
  await loser.reaches(2);
  loser.next();
  assert.is((await failure(loser.result)).code, "KV:Storage:AlreadyExist");
  assert.is(await db.get("name"), "taken");
});

each("a retry may write a key that it has only read before, and leave one alone that it has locked", async () => {
  for (const pessimistic of [false, true]) {
    let runs = 0;
    // Another key each time: the client remembers on which ones its retries have lost.
    const read = `read ${pessimistic}`;
    const work = async (txn: Txn) => txn.put(++runs < 3 ? "mine" : read, `${await txn.get(read)}+`);
    const fickle = stepped(db, work, { ...SERIALIZABLE, pessimistic });
    for (const run of [1, 2]) {
      await fickle.reaches(run);
      await db.put(read, run);
      fickle.next();
    }
    await fickle.reaches(3);
    fickle.next();
    await fickle.result;
    assert.equal(await db.batchGet(["mine", read]), [undefined, "2+"]);
    await db.batchDelete(["mine", read], { lockWaitMs: 0 } as object);
  }
});

each(
  "transactions that all add to a range which they count take turns, though the crowd has made them slow",
  async () => {
    let [runs, running] = [0, 0];
    await Promise.all(
      Array.from({ length: 40 }, (_, guest) =>
        db.transaction(async (txn) => {
          runs++;
          running++;
          await txn.put(["seat", guest], await txn.count({ prefix: ["seat"] }));
          // Only a function that runs alone is short.
          if (--running > 0) pause(20);
        }, SERIALIZABLE),
      ),
    );
    const seats = await db.scan({ prefix: ["seat"] }).toArray();
    assert.is(new Set(seats.map(({ value }) => value)).size, 40);
    assert.ok(runs <= 3 * 40, `${runs} runs`);
  },
);

each("the signal of a retry frees its keys, although its function goes on", async () => {
  const stop = new AbortController();
  const holder = await holderOf("stock", { signal: stop.signal });
  stop.abort();
  await db.put("stock", "next");
  holder.next();
  assert.is((await failure(holder.result)).code, "RUTILE:Client:Aborted");
  assert.is(await db.get("stock"), "next");
});

each("calls of getForUpdate that are made together share their lockWaitMs", async () => {
  const holder = await db.begin({ pessimistic: true });
  await holder.lockKeys(["a", "b"]);
  const txn = await db.begin({ pessimistic: true, lockWaitMs: 300 });
  const waits = ["a", "b"].map(async (key) => {
    const { message } = await failure(txn.getForUpdate(key));
    return Number(/waited (\d+) ms/.exec(message)?.[1]);
  });
  const send = mock.method(RegionSender.prototype, "sendDirect");
  const [first = 0] = await Promise.all(waits);
  const last = send.mock.calls.findLast((it) => it.arguments[1] === DIRECT.lock)?.arguments[2];
  assert.ok(first >= 299, `${first} ms`);
  assert.is(Number(kvrpcpb.PessimisticLockRequest.decode(last as Uint8Array).waitTimeout), -1);
  await Promise.all([txn.rollback(), holder.rollback()]);
});

each("a rollback does not wait for a call that waits for a lock", async () => {
  const [holder, txn] = await Promise.all([
    db.begin({ pessimistic: true }),
    db.begin({ pessimistic: true, lockWaitMs: Infinity }),
  ]);
  await holder.lockKeys(["b"]);
  await txn.lockKeys(["a"]);
  const waiting = failure(txn.getForUpdate("b"));
  await txn.rollback();
  await holder.rollback();
  assert.is((await waiting).code, "RUTILE:Client:TxnFinished");
  await db.batchDelete(["a", "b"]);
});

test.run();
