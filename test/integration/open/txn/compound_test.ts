/** Increments, counts, batches and deleted ranges of transactions, on many keys. sequences_test.ts has rivals. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, type JsonForm, open, type Transaction } from "../../../../src/open/index.js";
import { rejection } from "../../../support/client/cluster.js";
import { usePlace } from "../../../support/open/places.js";
import { MODES } from "../../../support/open/sequences.js";

const { each, options, target } = usePlace();
let db: Client<JsonForm>;
test.before.each(async () => {
  db = (await open(target(), { ...options(), txnBytesMax: 100_000 })).json;
});
test.after.each(() => db.close());

type Call = (on: Client<JsonForm> | Transaction<JsonForm>, p: string) => Promise<unknown>;
const pairs = (p: string, ids: number[]) => ids.map((id, value) => ({ key: [p, id], value }));
const upTo = (length: number): number[] => Array.from({ length }, (_, i) => i);
const CALLS: readonly Call[] = [
  (on, p) => on.increment([p, 2], -7),
  (on, p) => on.count({ prefix: [p] }),
  (on, p) => on.batchPut(pairs(p, [4, 2, 0, 2])),
  (on, p) => on.deleteRange({ prefix: [p], limit: 2 }),
  (on, p) => on.put([p, 2], 50),
  (on, p) =>
    on.batchDelete([
      [p, 2],
      [p, 3],
      [p, 2],
    ]),
  (on, p) => on.deleteRange([p, 2], [p, 4]),
  (on, p) => on.get([p, 2]),
];

each("calls that nobody awaits do what the client's calls do one after the other", async () => {
  const stateOf = async (p: string) =>
    (await db.scan({ prefix: [p] }).toArray()).map(({ key, value }) => [key[1], value]);
  const programs = CALLS.flatMap((first) => CALLS.map((second) => [first, second, first]));
  const checks = programs.map(async (calls, n) => {
    await db.batchPut(pairs(`${n}`, [1, 2, 3]));
    const expected: unknown[] = [];
    for (const call of calls) expected.push(await call(db, `${n}`));
    const state = await stateOf(`${n}`);
    for (const mode of MODES) {
      const p = `${n} ${JSON.stringify(mode)}`;
      await db.batchPut(pairs(p, [1, 2, 3]));
      const txn = await db.begin(mode);
      const results = Promise.all(calls.map((call) => call(txn, p)));
      // A commit waits for no read, and one of the newest state could see that commit.
      if (mode.isolation === "readCommitted") await results;
      await txn.commit();
      assert.equal([await results, await stateOf(p)], [expected, state], p);
    }
  });
  await Promise.all(checks);
});

for (const pessimistic of [false, true]) {
  each(`expiries, long ranges and calls that fail: pessimistic ${pessimistic}`, async () => {
    await db.batchPut(pairs("ttl", [0, 1, 2]), { ttlSeconds: 10_000 });
    await db.batchPut(pairs("long", upTo(1100)));
    const txn = await db.begin({ pessimistic });
    await txn.increment(["ttl", 0]);
    await txn.increment(["ttl", 1], 1, { ttlSeconds: Infinity });
    await txn.increment(["ttl", 2], 1, { ttlSeconds: 20_000 });
    const own = { key: ["ttl", 4], value: 1, ttlSeconds: 40_000 };
    await txn.batchPut([...pairs("ttl", [3]), own], { ttlSeconds: 30_000 });
    await txn.increment(["ttl", 3]);
    assert.is(await txn.count({ prefix: ["long"] }), 1100);
    await txn.deleteRange({ prefix: ["long"], limit: 1090 });
    await txn.deleteRange("z", "a");
    await txn.batchPut([]);
    await txn.put("text", "x");
    const large = upTo(3).map((i) => ({ key: ["long", i], value: "x".repeat(40_000) }));
    assert.match(await rejection(txn.batchPut(large)), /TxnTooLarge/);
    assert.match(await rejection(txn.increment("text")), /NotANumber/);
    assert.match(await rejection(txn.increment(own.key, Number.MAX_SAFE_INTEGER)), /NotANumber/);
    assert.match(await rejection(txn.increment("n", 0.5)), /InvalidArgument/);
    assert.match(await rejection(txn.deleteRange({ prefix: "" })), /start is missing/);
    await txn.commit();
    assert.match(await rejection(txn.batchDelete([])), /TxnFinished/);
    assert.is(await db.count({ prefix: ["long"] }), 10);
    const ttls = upTo(5).map(async (i) => Math.round(Number(await db.ttl(["ttl", i])) / 10_000));
    assert.equal(await Promise.all(ttls), [1, Infinity, 2, 3, 4]);
  });
}

test.run();
