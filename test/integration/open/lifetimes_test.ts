/** Fractions of seconds, the expiry of a new counter, 0 and Infinity: on transactional and on raw pairs. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, open, type Transaction } from "../../../src/open/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { onStore, upTo } from "../queue/support.js";

const V2 = { "storage.enable-ttl": true, "storage.api-version": 2 };
const ZERO = /given .*0, expected a number above 0/;
const isAbout = (seconds: number | undefined, most: number): boolean =>
  Number(seconds) > most - 600 && Number(seconds) <= most;

async function checkLifetimes(db: Client): Promise<void> {
  await db.put("put", "", { ttlSeconds: 0.01 });
  await db.batchPut([{ key: "batch", value: "", ttlSeconds: 0.25 }]);
  await db.compareAndSwap("swap", undefined, "", { ttlSeconds: 0.5 });
  await db.increment("increment", 1, { ttlSeconds: 0.5 });
  await db.put("expire", "");
  await db.expire("expire", 0.5);
  await eventually("all expire", async () => (await db.count()) === 0);

  const first = await Promise.all(upTo(5).map((i) => db.increment("hits", 1, { initialTtlSeconds: 1000 * (i + 1) })));
  assert.equal([first, await db.increment("hits", 1, { initialTtlSeconds: 9000 })], [[1, 2, 3, 4, 5], 6]);
  assert.ok(isAbout(await db.ttl("hits"), 1000));
  await Promise.all([db.increment("lasting"), db.increment("lasting", 1, { initialTtlSeconds: 1000 })]);
  assert.is(await db.ttl("lasting"), Infinity);
  await eventually("a limiter resets", async () => (await db.increment("rate", 1, { initialTtlSeconds: 1.5 })) > 1);
  await eventually("a limiter resets", async () => (await db.increment("rate", 1, { initialTtlSeconds: 1.5 })) === 1);

  assert.match(await rejection(db.increment("k", 1, { initialTtlSeconds: 1, ttlSeconds: 1 })), "pass only one of them");
  assert.match(await rejection(db.increment("k", 1, { initialTtlSeconds: -1 })), "initialTtlSeconds: given");
  assert.match(await rejection(db.put("k", "", { initialTtlSeconds: 1 } as never)), "there is no option");
  await checkZeroAndInfinity(db);
  assert.match(await rejection(db.compareAndSwap("k", "1", "2", { ttlSeconds: 0 })), ZERO);
  assert.match(await rejection(db.batch().put("k", "").write({ ttlSeconds: 0 })), ZERO);
  assert.throws(() => db.batch({ ttlSeconds: 0 }), ZERO);
  await db.put("k", "1", { ttlSeconds: 1000 });
  await db.compareAndSwap("k", "1", "2", { ttlSeconds: Infinity });
  assert.is(await db.ttl("k"), Infinity);
}

async function checkZeroAndInfinity(db: Client | Transaction): Promise<void> {
  const writes: ((ttlSeconds: number) => Promise<unknown>)[] = [
    (ttlSeconds) => db.put("k", "1", { ttlSeconds }),
    (ttlSeconds) => db.batchPut([{ key: "k", value: "1" }], { ttlSeconds }),
    (ttlSeconds) => db.batchPut([{ key: "k", value: "1", ttlSeconds }], { ttlSeconds: 1000 }),
    (ttlSeconds) => db.increment("k", 1, { ttlSeconds }),
    (seconds) => db.expire("k", seconds),
  ];
  for (const write of writes) {
    await db.put("k", "1", { ttlSeconds: 1000 });
    for (const zero of [0, -0]) assert.match(await rejection(write(zero)), ZERO);
    assert.ok(isAbout(await db.ttl("k"), 1000));
    await write(Infinity);
    assert.is(await db.ttl("k"), Infinity);
  }
  await db.delete("k");
  assert.match(await rejection(db.increment("k", 1, { initialTtlSeconds: 0 })), ZERO);
  await db.increment("k", 1, { initialTtlSeconds: Infinity });
  assert.is(await db.ttl("k"), Infinity);
}

test("in memory", async () => {
  await using db = await open(":memory:", PATIENT);
  await checkLifetimes(db);
});

test("on raw pairs, with TTL and in V2", async () => {
  for (const config of [{ "storage.enable-ttl": true }, V2]) await onStore(config, checkLifetimes);
});

test("on a server, also in transactions", () =>
  onStore({}, async (_, { pdEndpoints }) => {
    await using db = await open(pdEndpoints, PATIENT);
    await checkLifetimes(db);
    for (const pessimistic of [false, true]) {
      for (const initialTtlSeconds of [1000.5, 9000])
        await db.transaction((txn) => txn.increment(`${pessimistic}`, 1, { initialTtlSeconds }), {
          pessimistic,
        });
      assert.ok(isAbout(await db.ttl(`${pessimistic}`), 1001));
      await db.transaction(checkZeroAndInfinity, { pessimistic });
      assert.is(await db.ttl("k"), Infinity);
    }
  }));

test.run();
