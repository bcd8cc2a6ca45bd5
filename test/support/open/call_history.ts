/** Calls that must cost and answer the same in a directory and over the network. */
import * as assert from "uvu/assert";
import { Prng } from "../../../src/base/index.js";
import type { Client } from "../../../src/open/index.js";

export const LONG = { ttlSeconds: 1e6 };

/** Returns calls with their round trips, once the client has made each. */
export function singleCalls(db: Client["text"]): (readonly [number, () => Promise<unknown>])[] {
  const keys = Array.from({ length: 50 }, (_, i) => `k${i}`);
  const queue = db.queue("trips");
  const single = [
    () => db.put("k1", "v"),
    () => db.get("k1"),
    () => db.get("k1", { timeoutMs: 600_000 }),
    () => db.delete("k1"),
    () => db.batchPut(keys.map((key) => ({ key, value: key }))),
    () => db.batchGet(keys),
    () => db.put("n", "1", LONG),
    () => db.compareAndSwap("n", "1", "1"),
    () => db.compareAndSwap("n", "0", "3"),
    () => Promise.all([db.increment("n"), db.increment("n", -1)]),
    () => db.expire("n", 1e6),
    () => db.ttl("n"),
    () => db.compareAndDelete("n", "1"),
    async () => assert.equal(await Promise.all(keys.map((key) => db.get(key))), keys),
    async () => assert.is((await db.scan({ prefix: "k" }).toArray()).length, keys.length),
    async () => assert.is((await db.reverseScan({ prefix: "k", limit: 1 }).toArray())[0]?.key, "k9"),
    () => queue.add("job"),
    () => queue.add("job", { delayMs: 1000 }),
  ];
  const copy = () => db.transaction(async (txn) => txn.put("k1", `${await txn.get("k1")}`));
  return [...single.map((work) => [1, work] as const), [3, copy]];
}

/** Returns all that random calls answer. */
export async function historyOf(db: Client["text"], seed: bigint, steps = 200): Promise<unknown[]> {
  const prng = new Prng(seed);
  const key = (): string => prng.pick([..."abc"]);
  const value = (): string => prng.pick(["", "1", "1", "1.0", "-7", "007", "9007199254740990"]);
  const life = () => prng.pick([{}, {}, LONG, { ttlSeconds: Infinity }, { ttlSeconds: 3e6 }]);
  const seen: unknown[] = [];
  for (let i = 0; i < steps; i++) {
    // It begins before the snapshot, which must not see its commit.
    const txn = await db.begin();
    await db.timestamp();
    const before = await db.snapshot();
    const calls = prng.pick<() => Promise<unknown>[]>([
      () => [db.put(key(), value(), life())],
      () => [db.batchDelete([key(), key()])],
      () => [
        db.batchPut(
          [
            { key: key(), value: value(), ...life() },
            { key: key(), value: "2" },
          ],
          life(),
        ),
      ],
      () => [db.increment(key(), prng.pick([1, -3, 2 ** 52]), life()), db.increment(key())],
      () => [db.compareAndSwap(key(), prng.pick([undefined, value()]), value(), life())],
      () => [db.json.compareAndDelete(key(), 1)],
      () => [db.json.getAndDelete(key())],
      () => [db.expire(key(), prng.pick([null, 2e6]))],
      () => [txn.insert(key(), value(), life()), txn.commit().then(Boolean)],
      () => [txn.put(key(), value(), life()), txn.delete(key()), txn.commit().then(Boolean)],
      () => [db.deleteRange(key(), key())],
    ])();
    seen.push(await Promise.all(calls.map((it) => it.catch((error) => error.code))));
    await txn.rollback();
    const keys = [key(), key(), key()];
    const ttl = db.ttl(key()).then((left) => left && Math.ceil(left / 1e6));
    seen.push(await Promise.all([ttl, before.batchGet(keys), db.batchGet(keys), ...keys.map((it) => db.get(it))]));
  }
  return seen;
}
