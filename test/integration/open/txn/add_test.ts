/**
 * txn.add, and the bigints and bounds of increment, as a program sees them.
 * @full
 * @variants PLACE=directory,server,cluster,librocksdb
 */
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../../src/base/index.js";
import {
  type Client,
  KeyExistsError,
  NotANumberError,
  OutOfBoundsError,
  open,
  WriteConflictError,
} from "../../../../src/open/index.js";
import { usePlace } from "../../../support/open/places.js";
import { failure } from "../../../support/txn/cluster.js";

type Db = Client["json"];
type Txn = Awaited<ReturnType<Db["begin"]>>;

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

const { each, options, target } = usePlace();
let db: Db;
test.before.each(async () => {
  db = (await open(target(), options())).json;
});
test.after.each(() => db.close());

const add: Txn["add"] = (...given) => db.transaction((txn) => txn.add(...given));

each("concurrent adds never conflict, and each has a timestamp and a version of its own", async () => {
  const commit = async (i: number) => {
    const txn = await db.begin();
    await txn.insert(["event", i], i);
    await txn.add(["total"], 1);
    const commitTs = (await txn.commit()) as bigint;
    assert.ok((await db.timestamp()) > commitTs, "a later transaction sees it");
    return commitTs;
  };
  const stamps = (await Promise.all(times(300, commit))).sort((a, b) => Number(a - b));
  for (const at of [0, 1, 2, 150, 298, 299]) {
    using snapshot = await db.snapshot(stamps[at]);
    assert.is(await snapshot.get(["total"]), at + 1);
    assert.is((await snapshot.scan({ prefix: ["event"] }).toArray()).length, at + 1);
  }
});

each("a bound lets exactly so many through, and a refused transaction writes nothing", async () => {
  await db.put(["stock"], 10);
  const buy = (i: number) =>
    db.transaction(async (txn) => {
      await txn.put(["order", i], i);
      await txn.add(["sold"], 1);
      await txn.add(["stock"], -1n, { min: 0n });
    });
  const errors = (await Promise.allSettled(times(40, buy))).flatMap((it) => ("reason" in it ? [it.reason] : []));
  assert.is(errors.length, 30);
  for (const error of errors) assert.instance(error, OutOfBoundsError);
  assert.equal([errors[0].userKey, errors[0].sum], [["stock"], -1n]);
  assert.match(errors[0].message, /key \["stock"\]: the sum would be -1, which is below min \(0\)/);
  assert.equal(await db.batchGet([["stock"], ["sold"]]), [0, 10]);
  assert.is((await db.scan({ prefix: ["order"] }).toArray()).length, 10);
  assert.instance(await failure(add(["sold"], 1, { max: 10 })), OutOfBoundsError);
});

each("a value that is no integer fails the commit, and a duplicate is reported before a bound", async () => {
  for (const value of ["text", 1.5, "9".repeat(400), { n: 1 }]) {
    await db.put("odd", value);
    const error = await failure(db.transaction((txn) => Promise.all([txn.put("beside", 1), txn.add("odd", 1)])));
    assert.instance(error, NotANumberError);
    assert.equal([(error as NotANumberError).userKey, await db.get("beside")], ["odd", undefined]);
  }
  for (const onePc of [true, false]) {
    const pay = () =>
      db.transaction((txn) => Promise.all([txn.insert(`paid/${onePc}`, 1), txn.add(`limit/${onePc}`, 1, { max: 1 })]), {
        onePc,
      });
    await pay();
    assert.instance(await failure(pay()), KeyExistsError);
  }
});

each("bigints stay exact in every view", async () => {
  const big = 2n ** 70n + 1n;
  await add("big", big);
  assert.equal([await db.get("big"), await db.values.get("big"), await db.text.get("big")], [big, big, `${big}`]);
  assert.is(await db.increment("big", -1n), big - 1n);
  assert.instance(await failure(add("big", 1)), NotANumberError);
  assert.instance(await failure(add("big", 2n ** 256n - 1n)), NotANumberError);
  await db.put("float", 1e20);
  assert.is(await db.get("float"), 1e20);
  await db.values.batchPut([
    { key: "cents", value: 100n },
    { key: "plain", value: 100 },
  ]);
  await db.values.transaction((txn) => Promise.all([txn.add("cents", -105), txn.add("plain", 1), txn.add("new", 0n)]));
  assert.equal(await db.values.batchGet(["cents", "plain", "new"]), [-5n, 101, 0n]);
  assert.equal([await db.values.increment("cents", 5n), await db.values.get("cents")], [0n, 0n]);
});

each("increment takes bounds, and of the calls that share a write only the refused ones fail", async () => {
  const sums = await Promise.all(times(5, () => db.increment("seats", 1, { max: 3 }).catch(({ code }) => code)));
  assert.equal(sums, [1, 2, 3, "RUTILE:Client:OutOfBounds", "RUTILE:Client:OutOfBounds"]);
  assert.instance(await failure(db.increment("absent", -1, { min: 0 })), OutOfBoundsError);
  assert.is(await db.get("absent"), undefined);
  await db.transaction(async (txn) => {
    assert.instance(await failure(txn.increment("seats", 1n, { max: 3 })), OutOfBoundsError);
    assert.is(await txn.increment("seats", -3n, { min: 0 }), 0n);
  });
});

each("wrong arguments are refused at the call", async () => {
  const wrong = [[1.5], ["1"], [undefined], [2n ** 256n], [1, { min: 0.5 }], [1, { min: 2, max: 1 }], [1, { mn: 0 }]];
  for (const given of wrong)
    assert.is((await failure(add("k", ...(given as [number])))).code, "RUTILE:Client:InvalidArgument", `${given}`);
});

each("an add keeps an expiry, sets one, and counts an expired value as none", async () => {
  for (const onePc of [true, false]) {
    const [key, brief] = [`window/${onePc}`, `brief/${onePc}`];
    const ttlAfter = async (given: object) => {
      await db.transaction((txn) => txn.add(key, 1, given), { onePc });
      return Math.ceil(((await db.ttl(key)) as number) / 100);
    };
    assert.is(await ttlAfter({ initialTtlSeconds: 200 }), 2);
    assert.equal([await ttlAfter({ initialTtlSeconds: 900 }), await ttlAfter({})], [2, 2]);
    assert.equal([await ttlAfter({ ttlSeconds: 500 }), await ttlAfter({ ttlSeconds: Infinity })], [5, Infinity]);
    await db.put(brief, 7, { ttlSeconds: 0.01 });
    await sleep(120);
    await db.transaction((txn) => Promise.all([txn.add(brief, 1), txn.put(`${key}/x`, 1, { ttlSeconds: 300 })]), {
      onePc,
    });
    assert.equal([await db.get(brief), await db.ttl(brief)], [1, Infinity]);
    assert.is(Math.ceil(((await db.ttl(`${key}/x`)) as number) / 100), 3);
  }
});

each("a key that is also read conflicts as usual, and so do the other keys", async () => {
  const uses: ((txn: Txn) => Promise<unknown>)[] = [
    (txn) => txn.get("used/a").then(() => txn.add("used/a", 1)),
    (txn) => txn.add("used/a", 1).then(() => txn.get("used/a")),
    (txn) =>
      txn
        .scan({ prefix: "used/" })
        .toArray()
        .then(() => txn.add("used/a", 1)),
    (txn) => Promise.all([txn.add("used/a", 1), txn.lockKeys(["used/a"])]),
    (txn) => Promise.all([txn.add("other", 1), txn.put("used/a", 1)]),
  ];
  const outcomeOf = async (use: (txn: Txn) => Promise<unknown>, isolation: "serializable" | "snapshot") => {
    const txn = await db.begin({ isolation });
    await use(txn);
    await add("used/a", 1);
    return txn.commit().catch((error) => error);
  };
  for (const use of uses)
    for (const level of ["serializable", "snapshot"] as const)
      assert.instance(await outcomeOf(use, level), WriteConflictError, `${use}`);
  const readElsewhere = (txn: Txn) => Promise.all([txn.get("used/a"), txn.add("other", 1)]);
  assert.instance(await outcomeOf(readElsewhere, "serializable"), WriteConflictError);
  assert.is(typeof (await outcomeOf(readElsewhere, "snapshot")), "bigint");
});

each("calls take effect in their order, awaited or not, as a plain model says", async () => {
  for (let seed = 1; seed <= 120; seed++) {
    const prng = new Prng(BigInt(seed));
    const [prefix, model] = [`model/${seed}/`, new Map<string, number>()];
    model.set(`${prefix}0`, 3);
    await db.put(`${prefix}0`, 3);
    const stored = () => [...model].sort().map(([key, value]) => ({ key, value }));
    const before = stored();
    const txn = await db.begin({ pessimistic: seed % 4 === 0, onePc: seed % 3 > 0 });
    const calls: Promise<unknown>[] = [];
    let isBroken = false;
    for (let step = 0; step < 7; step++) {
      const [key, by, kind] = [`${prefix}${prng.below(3)}`, prng.below(7) - 2, prng.below(10)];
      const sum = (model.get(key) ?? 0) + by;
      const expect = (call: Promise<unknown>, wanted: unknown) =>
        calls.push(call.then((found) => assert.equal(found, wanted, `seed ${seed}, step ${step}`)));
      if (kind < 5) calls.push(txn.add(key, by, kind === 0 ? { min: 0 } : {}));
      else if (kind === 5) expect(txn.increment(key, by), sum);
      else if (kind === 6) expect(txn.get(key), model.get(key));
      else if (kind === 7)
        await txn
          .scan({ prefix })
          .toArray()
          .then((found) => assert.equal(found, stored()));
      else calls.push(kind === 8 ? txn.put(key, sum) : txn.delete(key));
      isBroken ||= kind === 0 && sum < 0;
      if (kind <= 5 || kind === 8) model.set(key, sum);
      if (kind === 9) model.delete(key);
      if (prng.below(2) === 0) await calls.at(-1);
    }
    const outcome = await txn.commit().catch((error) => error);
    await Promise.all(calls);
    assert.is(outcome instanceof OutOfBoundsError, isBroken, `seed ${seed}: ${outcome}`);
    assert.equal(await db.scan({ prefix }).toArray(), isBroken ? before : stored(), `seed ${seed}`);
  }
});

each("adds, increments and readers of one key all get through, and the adds run once", async () => {
  let runs = 0;
  const adder = async () => {
    for (let i = 0; i < 20; i++)
      await db.transaction(async (txn) => {
        runs++;
        await txn.add("mixed", 1);
      });
  };
  const reader = async (i: number) => {
    for (let n = 0; n < 10; n++) await db.transaction((txn) => txn.increment("mixed"), { pessimistic: i === 0 });
  };
  await Promise.all([...times(16, adder), ...times(4, reader), ...times(5, () => db.increment("mixed"))]);
  assert.equal([await db.get("mixed"), runs], [365, 320]);
});

each("an add waits for a lock that is held for long", async () => {
  const holder = await db.begin({ pessimistic: true });
  await holder.put("held", 10);
  const adds = Promise.all(times(5, () => db.transaction((txn) => txn.add("held", 1), { retry: 0 })));
  await sleep(400);
  await holder.commit();
  await adds;
  assert.is(await db.get("held"), 15);
});

test.run();
