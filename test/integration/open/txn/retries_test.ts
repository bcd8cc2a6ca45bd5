/**
 * Retries beside other features: fences, expiry, other calls of the client, and functions that block.
 * @variants PLACE=directory,librocksdb,server,cluster
 */
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RegionSender } from "../../../../src/client/region/request.js";
import {
  type Client,
  type JsonForm,
  open,
  type Transaction,
  type TransactionOptions,
} from "../../../../src/open/index.js";
import { eventually } from "../../../support/eventually.js";
import { usePlace } from "../../../support/open/places.js";
import { lockCalls } from "../../../support/open/stepped.js";
import { failure } from "../../../support/txn/cluster.js";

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

/** Prepares a call that does not count as made by the function that starts it. */
function outside(call: () => Promise<unknown>) {
  let start = () => {};
  const done = new Promise<void>((resolve) => {
    start = resolve;
  }).then(call);
  return { start: async () => start(), done };
}

const batchOf = (client: Client<JsonForm>, ...keys: string[]) =>
  client.batchPut(keys.map((key) => ({ key, value: 10 })));

each("the request of a retry does not commit after its fence", async () => {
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
    await holder.lockKeys(["balance"]);
    mock.method(RegionSender.prototype, "sendDirectNow", delay, { times: 1 });
  });
  assert.equal([runs, await db.get("balance")], [3, 70]);
});

each("a key that was locked in advance expires for the calls of a pessimistic retry", async () => {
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
      const [batch, count] = [outside(() => batchOf(client, "m", key)), lockCalls()];
      const runs = await retryOn("m", async (run) => {
        if (run > 2) return;
        const before = count();
        await batch.start();
        await eventually("the batch waits", () => count() > before);
        await call(key);
      }).finally(() => batch.done);
      assert.ok(runs <= 3, `${key}: ${runs} runs`);
      mock.restoreAll();
    }
  });

each("a cycle through earlier writes of the client is found, and they keep their order", async () => {
  for (const client of [db, other]) {
    const count = lockCalls();
    const batch = outside(() => batchOf(client, "a", "m"));
    const between = outside(() => Promise.all([batchOf(db, "a", "b"), db.increment("b")]));
    await retryOn("m", async (run) => {
      if (run > 2) return;
      const before = count();
      await batch.start();
      await eventually("the batch waits", () => count() > before);
      await between.start();
      assert.is(await db.increment("b"), 12, "the increment follows the batch and the other increment");
    });
    await Promise.all([batch.done, between.done]);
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
  assert.is(Math.max(...(await Promise.all([cross("x", "y"), cross("y", "x")]))), 3);
});

each("a transaction that closes a cycle through a retry's call waits, and the retry gives way", async () => {
  const bystander = await other.begin({ pessimistic: true });
  await bystander.put("b", 1);
  const closing = outside(() => bystander.put("z", 1).then(() => bystander.commit()));
  const runs = await retryOn("z", async (run) => {
    if (run > 2) return;
    const [count, call] = [lockCalls(), db.increment("b")];
    await eventually("the call names the retry", () => count() > 1);
    await closing.start();
    await Promise.all([call, closing.done]);
  });
  assert.equal([runs, await db.get("b")], [3, 2]);
});

async function breakUnseenCycles(timeoutMs: number): Promise<void> {
  const cycles = [1, 2].map(() => {
    const begun = other.begin({ pessimistic: true });
    return { begun, hidden: outside(() => other.put("z", 1).then(async () => (await begun).commit())) };
  });
  const runs = await retryOn("z", async (run) => {
    const cycle = cycles[run - 2];
    if (cycle === undefined) return;
    await (await cycle.begun).put(`unseen ${run}`, 1);
    await cycle.hidden.start().then(() => db.increment(`unseen ${run}`, 1, { timeoutMs }));
  });
  assert.equal([runs, await db.batchGet(["unseen 2", "unseen 3"])], [4, [2, 2]]);
}

for (const timeoutMs of [2000, 60_000]) {
  each(`cycles that no detector sees end before the call's ${timeoutMs} ms do, also the second one`, () =>
    breakUnseenCycles(timeoutMs),
  );
}

each("a retry keeps its locks beside a call that may not wait, and need not", async () => {
  const inner = () => db.transaction((txn) => txn.increment("free"), { pessimistic: true, ...NO_WAIT });
  assert.equal([await retryOn("z", inner), await db.get("free")], [2, 1]);
});

each("a retry commits although its call times out in every attempt", async () => {
  const add = (client: Client<JsonForm>, how: { txn?: Txn; timeoutMs?: number } = {}) =>
    client.queue("blocked").add(1, { key: "k", replace: true, ...how });
  const holder = await other.begin({ pessimistic: true });
  await add(other, { txn: holder });
  const count = lockCalls();
  const earlier = add(db);
  await eventually("the earlier add waits", () => count() > 0);
  const runs = await retryOn("z", () => failure(add(db, { timeoutMs: 300 })));
  assert.ok(runs <= 5, `${runs} attempts`);
  await holder.rollback();
  await earlier;
});

each("a cycle through an earlier add of the same job key ends", async () => {
  const add = (client: Client<JsonForm>, txn?: Txn) => client.queue("latched").add(1, { key: "k", replace: true, txn });
  const holder = await other.begin({ pessimistic: true });
  await add(other, holder);
  const earlier = outside(() => Promise.all([add(db), holder.put("z", 1).then(() => holder.commit())]));
  const runs = await retryOn("z", async (run) => {
    if (run !== 2) return;
    const count = lockCalls();
    await earlier.start();
    await eventually("the earlier add waits", () => count() > 0);
    await add(db);
  });
  await earlier.done;
  assert.is(runs, 3);
});

each("a transaction inside a retry does not wait behind its client's other retries", async () => {
  const holder = await other.begin({ pessimistic: true });
  await holder.put("queued", 0);
  const increment = () => db.transaction((txn) => txn.increment("queued"));
  const rivals = outside(() => Promise.all(Array.from({ length: 12 }, increment)));
  const closing = outside(() => holder.put("z", 1).then(() => holder.commit()));
  await retryOn("z", async (run) => {
    if (run !== 2) return;
    const count = lockCalls();
    await rivals.start();
    await eventually("the rivals have filled the key's places", () => count() >= 8);
    await closing.start();
    await increment();
  });
  await Promise.all([rivals.done, closing.done]);
  assert.is(await db.get("queued"), 13);
});

each("a retry that does not await its call commits, although a batch comes between in every run", async () => {
  const batches = [1, 2, 3].map(() => outside(() => batchOf(db, "b", "z")));
  const calls: Promise<unknown>[] = [];
  await db.transaction(async (txn) => {
    await txn.put("z", 1);
    const batch = batches[calls.length];
    await batch?.start();
    calls.push(db.increment("b"));
    if (calls.length < 3) await batch?.done;
    await sleep(calls.length === 1 ? 500 : 100);
  });
  await Promise.all(calls);
  assert.is(calls.length, 3);
});

each("a retry keeps its locks while a call on another key is slow", async () => {
  const holder = await other.begin({ pessimistic: true });
  await holder.lockKeys(["slow"]);
  const beganMs = performance.now();
  const runs = await retryOn("hot", async (run) => {
    if (run > 2) return;
    const count = lockCalls();
    const put = db.put("slow", 1);
    await eventually("a whole wait in the store has passed", () => count() > 2);
    await holder.rollback();
    await put;
  });
  assert.ok(runs === 2 || performance.now() - beganMs > 5000, "only a call that waits for 5 s is taken for a cycle");
});

each("the locks of a third attempt outlast a function that blocks the event loop", async () => {
  // The rival is blocked too. Without heartbeats it finds the lock as another process would during the stall.
  const { sendTo } = RegionSender.prototype;
  mock.method(RegionSender.prototype, "sendTo", function (this: RegionSender, ...given: Parameters<typeof sendTo>) {
    return given[1] === "TxnHeartBeat" ? Promise.resolve({}) : sendTo.apply(this, given);
  });
  const rivals = [outside(() => other.put("count", 1)), outside(() => failure(other.put("count", 1, NO_WAIT)))];
  const runs = await retryOn("count", async (run) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2200);
    await rivals[run - 2]?.start();
    await rivals[run - 2]?.done;
  });
  assert.is(runs, 3);
});

test.run();
