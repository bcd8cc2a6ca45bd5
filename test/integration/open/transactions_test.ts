/** What a transaction may write after its reads, and what becomes of calls that nobody awaits. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, open, type TextForm, type Transaction } from "../../../src/open/index.js";
import { NO_DEADLINES, rejection } from "../../support/client/cluster.js";
import { setUp } from "../../support/set_up.js";
import { elsewhere } from "../../support/txn/elsewhere.js";

type Call = (txn: Transaction<TextForm>) => Promise<unknown>;

let db: Client<TextForm>;
setUp(test, async () => {
  db = (await open(":memory:", { ...NO_DEADLINES, lockWaitMs: Infinity })).text;
});
test.after(() => db.close());

const CONFLICT = /^KV:Storage:WriteConflict/;

/** Returns how a pessimistic write of "m" ends under snapshot isolation, after a read and then a change by another. */
async function written(read: Call, change: Call, write: Call, options = {}): Promise<string> {
  await db.batchPut(["a", "m", "z"].map((key) => ({ key, value: "1" })));
  const txn = await db.begin({ isolation: "snapshot", pessimistic: true, ...options });
  await read(txn);
  await db.transaction(change, { pessimistic: true });
  const end = await rejection(write(txn));
  await txn.commit();
  return end;
}

const get: Call = (txn) => txn.get("m");
const put: Call = (txn) => txn.put("m", "2");

test("pessimistic: the write of a key that has changed since a plain read is a conflict", async () => {
  const reads: Call[] = [
    get,
    (txn) => txn.ttl("m"),
    (txn) => txn.batchGet(["a", "m"]),
    (txn) => txn.scan().toArray(),
    (txn) => txn.scan({ limit: 2 }).toArray(),
    (txn) => txn.reverseScan({ end: "n", keyOnly: true }).next(),
  ];
  const writes: Call[] = [
    put,
    (txn) => txn.put("m", "1"),
    (txn) => txn.delete("m"),
    (txn) => txn.expire("m", 1000),
    (txn) => txn.lockKeys(["m"]).then(() => put(txn)),
  ];
  for (const read of reads) assert.match(await written(read, put, put), CONFLICT, `${read}`);
  for (const write of writes) {
    assert.match(await written(get, write, put), CONFLICT, `after ${write}`);
    assert.match(await written(get, put, write), CONFLICT, `${write}`);
  }
  const create: Call = (txn) => txn.put("new", "1");
  assert.match(await written((txn) => txn.scan().toArray(), create, create), CONFLICT);
  await db.delete("new");
});

test("pessimistic: other writes are no conflict", async () => {
  const cases: Parameters<typeof written>[] = [
    [(txn) => txn.get("a"), put, put],
    [(txn) => txn.scan({ limit: 1 }).toArray(), put, put],
    [(txn) => txn.reverseScan().next(), put, put],
    [get, (txn) => txn.lockKeys(["m"]), put],
    [get, put, (txn) => txn.getForUpdate("m").then(() => put(txn))],
    [get, put, put, { isolation: "readCommitted" }],
  ];
  for (const given of cases) assert.is(await written(...given), "resolved", given.join("; "));
});

test("pessimistic: a scan is the latest read of a key from the moment when it passes that key", async () => {
  for (const direction of ["scan", "reverseScan"] as const) {
    const lockingAt =
      (at: string): Call =>
      async (txn) => {
        for await (const { key } of txn[direction]()) if (key === at) await txn.getForUpdate("m");
        await put(txn);
      };
    const [first, last] = direction === "scan" ? ["a", "z"] : ["z", "a"];
    assert.match(await written(get, put, lockingAt(first)), CONFLICT, direction);
    for (const at of ["m", last]) assert.is(await written(get, put, lockingAt(at)), "resolved");
  }
});

for (const pessimistic of [false, true]) {
  const key = (name: string) => [name, pessimistic];

  test(`pessimistic ${pessimistic}: ten that get, add one and put come to ten`, async () => {
    const add: Call = async ({ json }) => json.put(key("sum"), ((await json.get<number>(key("sum"))) ?? 0) + 1);
    await Promise.all(Array.from({ length: 10 }, () => db.transaction(add, { pessimistic })));
    assert.is(await db.get(key("sum")), "10");
  });

  test(`pessimistic ${pessimistic}: so do ten that call getForUpdate first`, async () => {
    const add: Call = async ({ json }) => {
      await json.getForUpdate(key("locked"));
      await json.put(key("locked"), ((await json.get<number>(key("locked"))) ?? 0) + 1);
    };
    await Promise.all(Array.from({ length: 10 }, () => db.transaction(add, { pessimistic })));
    assert.is(await db.get(key("locked")), "10");
  });

  test(`pessimistic ${pessimistic}: those that lose on a hot key queue, and seldom lose again`, async () => {
    let runs = 0;
    const add: Call = async ({ json }) => {
      runs++;
      await json.put(key("hot"), ((await json.get<number>(key("hot"))) ?? 0) + 1);
    };
    const count = pessimistic ? 30 : 500;
    await Promise.all(Array.from({ length: count }, () => db.transaction(add, { pessimistic })));
    assert.ok(runs < 3 * count, `${runs} runs`);
    // Here each winner is followed by a newcomer, which must not starve the queue.
    const worker = async () => {
      for (let i = 0; i < 25; i++) await db.transaction(add, { pessimistic });
    };
    await Promise.all([worker(), worker(), worker(), worker()]);
    assert.is(await db.json.get(key("hot")), count + 100);
  });

  test(`pessimistic ${pessimistic}: a commit fails with a write that was not awaited`, async () => {
    const failing: Call[] = [
      (txn) => txn.put(key("to"), 30 as never),
      (txn) => txn.put(key("to"), Buffer.alloc(7 << 20)),
      (txn) => txn.insert(key("from"), "0"),
    ];
    for (const write of failing) {
      const txn = await db.begin({ pessimistic });
      await txn.put(key("from"), "70");
      const [first, second] = await Promise.all([write(txn), txn.commit()].map(rejection));
      assert.is.not(first, "resolved");
      assert.equal([second, txn.state, await db.get(key("from"))], [first, "rolledBack", undefined]);
    }
  });

  test(`pessimistic ${pessimistic}: a write that is called after the commit is refused`, async () => {
    const txn = await db.begin({ pessimistic });
    const calls = [txn.put(key("end"), "1"), txn.commit(), txn.put(key("end"), "2")];
    const ends = await Promise.all(calls.map(rejection));
    assert.match(ends.join(), /^resolved,resolved,RUTILE:Client:TxnFinished/);
    assert.is(await db.get(key("end")), "1");
  });

  test(`pessimistic ${pessimistic}: transaction() waits for a commit that its work has begun`, async () => {
    const work = async (txn: Transaction<TextForm>) => {
      void txn.put(key("begun"), "1");
      void txn.commit();
      return txn;
    };
    assert.is((await db.transaction(work, { pessimistic })).state, "committed");
  });
}

test("a read does not wait for the lock that its transaction wants on another key", async () => {
  const [holder, txn] = [await db.begin({ pessimistic: true }), await db.begin({ pessimistic: true })];
  await holder.lockKeys(["wanted"]);
  const calls = [txn.put("wanted", "mine"), txn.get("wanted")];
  assert.is(await txn.get("free"), undefined);
  await holder.rollback();
  assert.equal(await Promise.all(calls), [undefined, "mine"]);
  await txn.rollback();
});

test("the head of a queue may wait for a transaction that is behind it", async () => {
  const losingOnce = (then: () => Promise<unknown>): Promise<void> => {
    let runs = 0;
    return db.transaction(async (txn) => {
      if (++runs < 3) await elsewhere(runs === 1 ? () => db.increment("nested") : then);
      await txn.put("nested", String(Number(await txn.get("nested")) + 10));
    });
  };
  await losingOnce(() => losingOnce(async () => {}));
  assert.is(await db.get("nested"), "22");
});

test.run();
