/** Deletions of many records and of whole collections, shared round trips, and the plain writes that are refused. */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, MIB } from "../../../src/base/index.js";
import { CollectionWriter } from "../../../src/client/collection/writer.js";
import { OpenTransaction } from "../../../src/client/txn/open_transaction.js";
import { BatchWrite } from "../../../src/client/txn/single/writes.js";
import { SnapshotReader } from "../../../src/client/txn/snapshot_reader.js";
import { type Client, open, type Transaction } from "../../../src/open/index.js";
import { elsewhere } from "../../support/txn/elsewhere.js";
import { textOf } from "../../tidy/sources.js";
import {
  ALL_READY,
  audit,
  bypass,
  type Customer,
  customer,
  customers,
  customersOf,
  failure,
  idsOf,
  TXN_MODES,
} from "./support.js";

type Customers = Awaited<ReturnType<typeof customersOf>>;

const PREFIX = { prefix: ["customer"] };
const opened = open(":memory:");
test.after(async () => (await opened).close());

/** All cases share one store, because starting it costs more than they do. */
function withCustomers(title: string, count: number, work: (all: Customers, db: Client) => Promise<void>): void {
  test(title, async () => {
    const db = await opened;
    await db.deleteRange({ start: "", end: "" });
    const all = await customersOf(db);
    await all.batchPut(customers(count));
    await work(all, db).finally(() => mock.restoreAll());
    await audit(db);
  });
}

/** Returns the number of requests for keys that `work` makes. */
async function readsOf(work: () => Promise<unknown>): Promise<number> {
  const spies = (["getEntries", "batchGet"] as const).map((name) => mock.method(SnapshotReader.prototype, name));
  await work().finally(() => mock.restoreAll());
  return spies.reduce((sum, spy) => sum + spy.mock.callCount(), 0);
}

withCustomers("batchDelete deletes all records or none, and counts those that existed", 5, async (all) => {
  await failure(all.batchDelete([0, undefined as never]), "InvalidArgument", "keys[1]");
  assert.equal([await all.batchDelete([1, 3, 1, 9]), await all.batchDelete([])], [2, 0]);
  assert.equal(idsOf(await all.scan().toArray()), [0, 2, 4]);
});

withCustomers("deleteRange takes the ranges of scan, and reads twice for each page", 600, async (all) => {
  await all.batchPut([1, 599].map((id) => customer(id, { status: "gone" })));
  assert.is(await all.index("status").deleteRange({ equal: ["gone"] }), 2);
  assert.is(await all.deleteRange({ start: 10, reverse: true, limit: 3 }), 3);
  assert.is(await all.index("email").deleteRange({ equal: ["nobody@x"] }), 0);
  const status = all.index("status");
  const reads = await readsOf(async () => assert.is(await status.deleteRange({ equal: ["trial"], limit: 593 }), 593));
  assert.ok(reads <= 3 * 3, `${reads} reads for three pages`);
  assert.equal(idsOf(await all.scan().toArray()), [594, 595]);
  void all.put(customer(7));
  assert.is(await all.deleteRange({ equal: [] }), 3);
});

withCustomers("deleteRange counts a record once, whatever entries lead to it", 0, async (_, db) => {
  const indexes = { tag: { on: [{ field: "tags", each: true }], covering: true } } as const;
  const posts = await db.json.collection<{ id: number; tags: string[] }>("post", { key: "id", indexes });
  const tag = posts.index("tag");
  for (const hasTxn of [false, true]) {
    const txn = hasTxn ? await db.begin({ pessimistic: true }) : undefined;
    await posts.batchPut(
      Array.from({ length: 9 }, (_, id) => ({ id, tags: ["aa", "ab", `x${id % 3}`] })),
      { txn },
    );
    assert.is(await tag.deleteRange({ equal: [{ anyOf: ["x0", "x1"] }], filter: ({ id }) => id > 2, txn }), 4);
    assert.is(await tag.deleteRange({ startsWith: "a", txn }), 5);
    await txn?.commit();
    assert.is(await db.count({ prefix: ["post"] }), 1);
  }
});

withCustomers("the limit of deleteRange counts entries as scan does, also across pages", 0, async (_, db) => {
  const indexes = { tag: { on: { field: "tags", each: true } } } as const;
  const posts = await db.json.collection<{ id: number; tags: number[] }>("post", { key: "id", indexes });
  const tag = posts.index("tag");
  const records = Array.from({ length: 400 }, (_, id) => ({ id, tags: [id, id + 100.5] }));
  for (const range of [{ limit: 200 }, { limit: 600 }, { limit: 600, reverse: true }]) {
    for (const hasTxn of [false, true]) {
      await posts.batchPut(records);
      const yielded = new Set(idsOf(await tag.scan(range).toArray()));
      const run = (txn?: Transaction) => tag.deleteRange({ equal: [], ...range, txn });
      assert.is(await (hasTxn ? db.transaction(run) : run()), yielded.size, JSON.stringify(range));
      assert.equal(idsOf(await posts.scan().toArray()), idsOf(records.filter(({ id }) => !yielded.has(id))));
    }
  }
});

withCustomers("deleteRange keeps its place among the client's writes", 0, async (all) => {
  for (const order of [all, all.index("status")]) {
    await all.batchPut(customers(300));
    const results = await Promise.all([
      all.put(customer(300)),
      order.deleteRange({ equal: [] }),
      all.update(298, (old) => old),
      all.put(customer(299)),
    ]);
    assert.equal([results[1], results[2], idsOf(await all.scan().toArray())], [301, undefined, [299]]);
  }
  const deleting = all.deleteRange({ start: 299 });
  await all.put(customer(1));
  assert.equal([await deleting, idsOf(await all.scan().toArray())], [1, [1]]);
});

test("close() waits for a deleteRange", async () => {
  const db = await open(":memory:");
  const all = await customersOf(db);
  await all.batchPut(customers(300));
  assert.is((await Promise.all([all.deleteRange({ equal: [] }), db.close()]))[0], 300);
});

test("a page of deleteRange is bounded in bytes, and so is a deleteRange in a transaction", async () => {
  await using db = await open(":memory:", { txnBytesMax: 6 * MIB });
  const all = await customersOf(db);
  for (const order of [all, all.index("status")]) {
    for (let id = 0; id < 9; id++) await all.put(customer(id, { unit: "x".repeat(MIB) }));
    await failure(
      db.transaction((txn) => order.deleteRange({ equal: [], txn })),
      "TxnTooLarge",
    );
    const spy = mock.method(CollectionWriter.prototype, "write");
    assert.is(await order.deleteRange({ equal: [] }).finally(() => spy.mock.restore()), 9);
    assert.equal(
      spy.mock.calls.map((call) => call.arguments[0].length),
      [4, 4, 1],
    );
  }
});

withCustomers("deleteRange refuses a bound that is missing", 3, async (all, db) => {
  using snapshot = await db.snapshot();
  const ranges = [
    { end: undefined },
    { start: null },
    { start: 1, end: undefined },
    { equal: undefined },
    { filter: undefined },
  ];
  for (const range of [
    ...ranges,
    { equal: [undefined] },
    {},
    { limit: 1 },
    { start: 1, limit: undefined },
    undefined,
    null,
    { equal: [], snapshot },
  ])
    await failure(all.deleteRange(range as never), "InvalidArgument");
  assert.is(await all.count(), 3);
});

withCustomers("deleteRange spares a record that leaves the range before its page commits", 3, async (all, db) => {
  const trial = { equal: ["trial"] } as const;
  for (const mode of [undefined, ...TXN_MODES]) {
    await all.batchPut(customers(3));
    // A single write of this client would wait for its turn.
    const leave = () => elsewhere(() => db.transaction((txn) => all.put(customer(1, { status: "active" }), { txn })));
    const status = all.index("status");
    // The first read of keys is that of the selection, so nothing is locked yet.
    const spy = mock.method(
      SnapshotReader.prototype,
      "batchGet",
      async function (this: SnapshotReader, ...given: Parameters<SnapshotReader["batchGet"]>) {
        spy.mock.restore();
        await leave();
        return this.batchGet(...given);
      },
    );
    const count = mode
      ? db.transaction((txn) => status.deleteRange({ ...trial, txn }), mode)
      : status.deleteRange(trial);
    assert.equal([await count, idsOf(await all.scan().toArray())], [2, [1]], JSON.stringify(mode));
  }
});

withCustomers("deleteRange ends while writers keep changing and adding records of its range", 300, async (all, db) => {
  let isOver = false;
  const writers = [0, 1, 2].map(async (writer) => {
    for (let i = 0; !isOver; i++) {
      await db.transaction((txn) => all.update((97 * i + writer) % 300, (old) => ({ ...old, unit: `${i}` }), { txn }));
      await db.transaction((txn) => all.put(customer(-1 - writer - 3 * (i % 20), { unit: `${i}` }), { txn }));
    }
  });
  const count = await all.deleteRange({ equal: [] }).finally(() => (isOver = true));
  await Promise.all(writers);
  assert.equal([count >= 300, await all.count({ start: 0 })], [true, 0]);
});

withCustomers("in a transaction, deleteRange takes its turn and is undone with it", 300, async (all, db) => {
  const txn = await db.begin();
  const [, count] = await Promise.all([
    all.put(customer(300), { txn }),
    all.index("status").deleteRange({ equal: ["trial"], txn }),
    all.put(customer(301), { txn }),
  ]);
  assert.equal([count, idsOf(await all.scan({ txn }).toArray())], [301, [301]]);
  await txn.rollback();
  assert.is(await all.count(), 300);
});

withCustomers("concurrent writes of a transaction share their reads", 80, async (all, db) => {
  const ids = Array.from({ length: 40 }, (_, id) => id);
  const together = (call: (id: number, options: object) => Promise<unknown>, isolation?: "readCommitted") =>
    readsOf(() => db.transaction((txn) => Promise.all(ids.map((id) => call(id, { txn }))), { isolation }));
  assert.is(await together((id, options) => all.delete(id, options)), 1);
  assert.is(await together((id, options) => all.insert(customer(id), { ...options, ttlSeconds: 3600 })), 1);
  assert.is(await together((id, options) => all.update(id, (old) => ({ ...old, unit: "u" }), options)), 1);
  // Records that expire read their unique entries too.
  assert.is(await together((id, options) => all.delete(id, options), "readCommitted"), 2);
  assert.is(await all.count(), 40);
  // Only its function knows which unique value an update takes.
  assert.is(await together((id, options) => all.update(40 + id, (old) => ({ ...old, email: `${id}@y` }), options)), 41);
});

withCustomers("writes that share their reads still take effect and fail one by one", 2, async (all, db) => {
  await db.transaction(async (txn) => {
    const results = await Promise.allSettled([
      all.delete(0, { txn }),
      all.delete(0, { txn }),
      all.insert(customer(2, { email: "0@x" }), { txn }),
      all.insert(customer(3, { email: "0@x" }), { txn }),
      all.insert(customer(1), { txn }),
      all.update(2, (old) => ({ ...old, unit: "u" }), { txn }).then((it) => it?.unit),
    ]);
    assert.equal(
      results.map((it) => (it.status === "rejected" ? it.reason.name : it.value)),
      [true, false, customer(2, { email: "0@x" }), "UniqueIndexError", "KeyExistsError", "u"],
    );
  });
});

for (const how of ["drop", "deleteRange"] as const) {
  withCustomers(`${how} leaves nothing under writers, and the old handle throws`, 300, async (all, db) => {
    // Each write is its own transaction, which waits for no latch of this client.
    const writers = [0, 1, 2].map(async (writer) => {
      for (let id = -1 - writer; ; id -= 3) await db.transaction((txn) => all.put(customer(id), { txn }));
    });
    const ended = writers.map((writer) => failure(writer, "CollectionMismatch", "has been deleted"));
    await (how === "drop" ? all.drop() : db.deleteRange(PREFIX));
    await Promise.all(ended);
    assert.is(await db.count(PREFIX), 0);
    await failure(all.get(1), "CollectionMismatch", "has been deleted");
    const commit = mock.method(OpenTransaction.prototype, "commit");
    await failure(all.put(customer(1)), "CollectionMismatch", "has been deleted");
    assert.is(commit.mock.callCount(), 0, "a write that cannot succeed takes no locks");
    await db.put(["customer"], "free again");
    await db.delete(["customer"]);
    const again = await customersOf(db);
    await again.put(customer(1));
    const calls = [
      () => all.get(1),
      () => all.batchGet([1]),
      () => all.scan().toArray(),
      () => all.page({ start: 5 }),
      () => all.count(),
      () => all.index("email").get("1@x"),
      () => db.transaction((txn) => all.get(1, { txn })),
      () => all.put(customer(2)),
      () => all.delete(1),
      () => all.deleteRange({ equal: [] }),
      () => all.migrate("m", (old) => old),
      () => all.dropIndex("email"),
      () => all.drop(),
      () => all.watch().ready,
    ];
    for (const call of calls) await failure(call(), "CollectionMismatch", "another collection has its name");
    assert.equal([await again.scan().toArray(), await audit(db)], [[customer(1)], ALL_READY]);
  });
}

/** Runs `step` once, before or after the next deletion of a page of plain keys. */
function aroundNextPage(when: "before" | "after", step: () => Promise<unknown>): void {
  const spy = mock.method(
    BatchWrite.prototype,
    "tryDirect",
    async function (this: BatchWrite, ...given: Parameters<BatchWrite["tryDirect"]>) {
      spy.mock.restore();
      if (when === "before") await step();
      const outcome = await this.tryDirect(...given);
      if (when === "after") await step();
      return outcome;
    },
  );
}

withCustomers(
  "a watch reports the deletions of a drop, and throws instead of following a new collection",
  1,
  async (all, db) => {
    await using watch = all.watch();
    await watch.ready;
    await all.drop();
    await (await customersOf(db)).put(customer(5));
    assert.is((await watch.next()).value?.type, "delete");
    await failure(watch.next(), "CollectionMismatch", "another collection has its name");
  },
);

withCustomers("a deletion of the prefix takes what was written after its scan", 0, async (all, db) => {
  aroundNextPage("before", () => db.transaction((txn) => all.put(customer(1), { txn })));
  await db.deleteRange(PREFIX);
  assert.is(await db.count(PREFIX), 0);
});

withCustomers("a deletion of the prefix takes no part of a collection that is created meanwhile", 1, async (_, db) => {
  aroundNextPage("after", async () => {
    const again = await customersOf(db);
    await db.transaction((txn) => again.put(customer(2), { txn }));
  });
  await db.deleteRange(PREFIX);
  assert.equal(await (await customersOf(db)).index("email").scan().toArray(), [customer(2)]);
});

withCustomers("an interrupted drop is completed by drop() or collection()", 0, async (all, db) => {
  const stored = Object.entries<string>(JSON.parse(textOf("test/fixtures/collection/format_1_dropped.json")));
  for (const complete of [() => all.drop(), async () => (await customersOf(db)).drop()]) {
    for (const [key, value] of stored) await bypass(db, fromHex(key), fromHex(value));
    await failure(all.count(), "CollectionMismatch", "has been deleted");
    await failure(db.deleteRange({ ...PREFIX, limit: 1 }), "InvalidArgument", "a part of the range");
    await complete();
    assert.is(await db.count(PREFIX), 0);
  }
});

withCustomers(
  "a stored revision tells a collection from its successor, however far it has counted",
  0,
  async (_, db) => {
    // The revisions are the first and the last of one identity, and the first of the next.
    const { first, last, successor } = JSON.parse(textOf("test/fixtures/collection/identities.json"));
    await bypass(db, ["customer"], first);
    const all = await db.json.collection("customer", { key: "id" });
    await bypass(db, ["customer"], last);
    assert.is(await all.count(), 0);
    await bypass(db, ["customer"], successor);
    await failure(all.count(), "CollectionMismatch", "another collection has its name");
  },
);

withCustomers(
  "a stored rebuild lets no write pass its unique index, until collection() completes it",
  0,
  async (_, db) => {
    const stored = Object.entries<string>(JSON.parse(textOf("test/fixtures/collection/format_1_rebuilding.json")));
    for (const [key, value] of stored) await bypass(db, fromHex(key), fromHex(value));
    // A handle that declares the index would refuse without the stored flag too.
    const older = await db.json.collection<Customer>("customer", { key: "id" });
    const duplicate = () => older.put(customer(2, { email: "1@x" }));
    await failure(duplicate(), "CollectionMismatch", "is being rebuilt");
    await customersOf(db);
    await failure(duplicate(), "UniqueIndex");
  },
);

withCustomers("plain writes of a collection's keys are refused", 3, async (all, db) => {
  const before = await db.scan(PREFIX).toArray();
  const [record, definition] = [["customer", "#record", 1], ["customer"]] as const;
  for (const key of [record, ["customer", "#index", "email", "1@x"], ["customer", "#migration", "m"], definition]) {
    const shared = (to: Pick<Client, "put" | "delete" | "batchPut" | "batchDelete" | "expire" | "increment">) => [
      () => to.put(key, "1"),
      () => to.delete(key),
      () => to.batchPut([{ key, value: "1" }]),
      () => to.batchDelete([key]),
      () => to.expire(key, 1),
      () => to.increment(key),
    ];
    const txn = await db.begin();
    const calls = [
      ...shared(db),
      ...shared(txn),
      () => db.batch().delete(key).write(),
      () => db.compareAndSwap(key, undefined, "1"),
      () => db.compareAndDelete(key, "1"),
      () => db.getAndDelete(key),
      () => txn.insert(key, "1"),
      () => txn.add(key, 1),
      () => txn.deleteRange(PREFIX),
    ];
    for (const call of calls) await failure(call(), "InvalidArgument", '"customer"', "internalKeys");
    await txn.commit();
  }
  for (const range of [{ prefix: record }, { prefix: ["customer", "#index"] }, { start: "", end: record }])
    await failure(db.deleteRange(range), "InvalidArgument", "a part of the range");
  for (const limit of [1, 2, 1000])
    await failure(db.deleteRange({ ...PREFIX, limit }), "InvalidArgument", "a part of the range");
  await failure(db.put(["copy"], before[0]?.value ?? ""), "InvalidArgument", '"copy"');
  await db.put(["customer", 1], "a key of the program");
  await db.deleteRange({ prefix: ["customer", 1] });
  assert.equal([await db.scan(PREFIX).toArray(), await all.count()], [before, 3]);
});

test("a client with internalKeys writes the keys of a collection", async () => {
  await using db = await open(":memory:", { internalKeys: true });
  const all = await customersOf(db);
  await db.json.put(["customer", "#record", 1], customer(1));
  assert.equal(await all.get(1), customer(1));
  await db.deleteRange({ prefix: ["customer", "#record"] });
  assert.is(await all.count(), 0);
});

for (const apiVersion of ["V1", "V2"] as const) {
  test(`${apiVersion}: no queue has the keys of a collection, and no record is taken for a queue's pair`, async () => {
    for (const internalKeys of [false, true]) {
      await using db = await open(":memory:", { apiVersion, internalKeys });
      assert.throws(() => db.queue(["chat", "#migration"]), /reserved for the collection "chat".*another name/);
      for (const part of ["#general", "#record\0"]) {
        const queue = db.json.queue(["chat", part]);
        assert.is((await queue.get(await queue.add(1)))?.value, 1);
      }
      const indexes = { "job-key": { on: "job", unique: true, covering: true } } as const;
      const declare = () => db.json.collection("shaped", { key: ["place", "job"], indexes });
      const all = await declare();
      const record = { job: "0123456789abcdef01234567", dueMs: 5, place: "job-key" };
      await all.put(record);
      assert.equal([await all.scan().toArray(), await all.index("job-key").scan().toArray()], [[record], [record]]);
      assert.is(await db.count({ prefix: ["shaped"] }), 3);
      await db.deleteRange({ prefix: ["shaped"] });
      assert.is(await (await declare()).count(), 0);
    }
  });
}

test.run();
