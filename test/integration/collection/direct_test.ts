/** The calls of a collection that need no transaction, and what happens between their read and their commit. */
import { AsyncLocalStorage } from "node:async_hooks";
import { mock } from "node:test";
import { setTimeout } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RegionSender } from "../../../src/client/region/request.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { type Client, open } from "../../../src/open/index.js";
import { audit, bypass, failure } from "./support.js";

type Row = {
  id: number;
  mail?: string;
  visits?: number;
};

const MAIL = { key: "id", indexes: { mail: { on: "mail", unique: true } } } as const;
const opened: Client[] = [];
test.after.each(async () => {
  mock.restoreAll();
  await opened.pop()?.close();
});

const rowsOf = (db: Client) => db.json.collection("row", MAIL);
const visited = (old: unknown): Row => ({ ...(old as Row), visits: ((old as Row).visits ?? 0) + 1 });

/** Returns a collection with the record 1. The client is new: after a conflict, it would run transactions. */
async function fresh() {
  const db = await open(":memory:");
  opened.push(db);
  const rows = await rowsOf(db);
  await rows.put({ id: 1, mail: "a" });
  return { db, rows };
}

/** Updates the record 1, and runs `meanwhile` between the first read and the commit, as another caller. */
async function updateAround(db: Client, change: (old: unknown) => Row, meanwhile: () => Promise<unknown>) {
  let pending: typeof meanwhile | undefined = AsyncLocalStorage.bind(meanwhile);
  async function validate(value: unknown) {
    const work = pending;
    pending = undefined;
    await work?.();
    return { value: value as Row };
  }
  const rows = await db.json.collection<Row>("row", { key: "id", schema: { "~standard": { validate } } });
  await rows.get(1);
  return rows.update(1, change);
}

for (const onePc of [true, false]) {
  test(`single writes run ${onePc ? "no transaction" : "one transaction each without onePc"}`, async () => {
    await using db = await open(":memory:", { onePc });
    const rows = await rowsOf(db);
    await rows.put({ id: 1, mail: "a" });
    const transactions = mock.method(Transactions.prototype, "runUntraced");
    await rows.insert({ id: 2, mail: "b" });
    await rows.batchPut([1, 2].map((id) => ({ id, mail: id === 1 ? "b" : "a" })));
    assert.equal(await rows.update(2, visited), { id: 2, mail: "a", visits: 1 });
    await rows.put({ id: 3, mail: "c" });
    assert.equal([await rows.delete(3), await rows.delete(3), await rows.update(3, visited)], [true, false, undefined]);
    assert.is(transactions.mock.callCount(), onePc ? 0 : 7);
    assert.equal(await rows.index("mail").scan().toArray(), await rows.batchGet([2, 1]));
    assert.equal(await audit(db, "row"), { mail: "ready" });
  });
}

test("a write of the record meanwhile is not lost, and leaves no entry", async () => {
  const { db, rows } = await fresh();
  const other = () => db.transaction((txn) => rows.put({ id: 1, mail: "b", visits: 10 }, { txn }));
  const result = await updateAround(db, (old) => ({ ...visited(old), mail: "c" }), other);
  assert.equal([result, await rows.index("mail").count()], [{ id: 1, mail: "c", visits: 11 }, 1]);
  const transactions = mock.method(Transactions.prototype, "runUntraced");
  await rows.update(1, visited);
  assert.is(transactions.mock.callCount(), 1, "a contended record goes to a transaction at once");
});

test("a unique value that is taken meanwhile fails the write", async () => {
  const { db, rows } = await fresh();
  const other = () => rows.insert({ id: 2, mail: "b" });
  await failure(
    updateAround(db, () => ({ id: 1, mail: "b" }), other),
    "UniqueIndex",
  );
  assert.equal(
    await rows.index("mail").scan().toArray(),
    [1, 2].map((id) => ({ id, mail: id === 1 ? "a" : "b" })),
  );
});

test("an index that is built meanwhile gets its entry", async () => {
  const { db } = await fresh();
  const build = () => db.json.collection("row", { key: "id", indexes: { visits: { on: "visits" } } });
  await updateAround(db, visited, build);
  assert.equal(
    [await (await build()).index("visits").count(), await audit(db, "row")],
    [1, { mail: "ready", visits: "ready" }],
  );
});

test("no write commits after the definition is gone", async () => {
  const { db } = await fresh();
  const stale = await rowsOf(db);
  await stale.get(1);
  const before = await db.scan({ prefix: ["row", "#record"] }).toArray();
  // drop() would wait for the latch of the update.
  await failure(
    updateAround(db, visited, () => bypass(db, ["row"], undefined)),
    "CollectionMismatch",
  );
  await failure(stale.insert({ id: 2 }), "CollectionMismatch");
  assert.equal(await db.scan({ prefix: ["row", "#record"] }).toArray(), before);
});

test("concurrent gets of two collections and of plain keys share one request", async () => {
  const { db, rows } = await fresh();
  const others = await db.json.collection("other", { key: "id" });
  await Promise.all([others.put({ id: 1 }), db.json.put("plain", 7)]);
  const requests = mock.method(RegionSender.prototype, "sendDirect");
  const found = await Promise.all([rows.get(1), db.json.get("plain"), others.get(1), rows.get(2), others.get(1)]);
  assert.equal(found, [{ id: 1, mail: "a" }, 7, { id: 1 }, undefined, { id: 1 }]);
  assert.is(requests.mock.callCount(), 1);
  await others.drop();
  const [kept] = await Promise.all([rows.get(1), failure(others.get(1), "CollectionMismatch")]);
  assert.equal(kept, { id: 1, mail: "a" });
});

test("three records, a job and an add commit in three round trips, or five if each call is awaited", async () => {
  const { db, rows } = await fresh();
  const others = await Promise.all(["comment", "event"].map((name) => db.json.collection(name, MAIL)));
  const jobs = db.json.queue("mails");
  let [inFlight, trips] = [0, 0];
  for (const name of ["send", "sendDirectNow"] as const) {
    const send = RegionSender.prototype[name];
    mock.method(RegionSender.prototype, name, function (this: RegionSender, ...given: unknown[]) {
      if (inFlight++ === 0) trips++;
      return Reflect.apply(send, this, given).finally(() => inFlight--);
    });
  }
  async function tripsOf(id: number, isEachAwaited: boolean) {
    // The timestamp comes from PD.
    trips = 1;
    await db.transaction(async (txn) => {
      const calls = [
        ...[rows, ...others].map((all) => () => all.insert({ id, mail: `${id}` }, { txn })),
        () => jobs.add(id, { txn }),
        () => txn.add("tickets", 1),
      ];
      if (isEachAwaited) for (const call of calls) await call();
      else await Promise.all(calls.map((call) => call()));
    });
    return trips;
  }
  await tripsOf(2, true);
  assert.equal([await tripsOf(3, false), await tripsOf(4, true), await db.json.get("tickets")], [3, 5, 3]);
});

for (const onePc of [true, false])
  test(`the wait for an earlier write of the record counts towards timeoutMs, with onePc ${onePc}`, async () => {
    await using db = await open(":memory:", { onePc });
    const rows = await rowsOf(db);
    await rows.put({ id: 1 });
    const validate = (value: unknown) => setTimeout(300, { value: value as Row });
    const slow = await db.json.collection<Row>("row", { key: "id", schema: { "~standard": { validate } } });
    await Promise.all([slow.update(1, visited), failure(slow.update(1, visited, { timeoutMs: 550 }), "Timeout")]);
    assert.is(Object(await rows.get(1)).visits, 1);
  });

test("a get does not see an insert that is called after it", async () => {
  const { rows } = await fresh();
  for (let id = 2; id < 50; id++) assert.is((await Promise.all([rows.get(id), rows.insert({ id })]))[0], undefined);
});

test.run();
