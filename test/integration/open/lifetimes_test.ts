/** Fractions of seconds, the expiry of a new counter, and expire() with 0: on transactional and on raw pairs. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, open } from "../../../src/open/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { UserProgram } from "../../support/open/program.js";
import { onStore, upTo } from "../queue/support.js";

const V2 = { "storage.enable-ttl": true, "storage.api-version": 2 };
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
  assert.is(await db.ttl("lasting"), 0);
  await eventually("a limiter resets", async () => (await db.increment("rate", 1, { initialTtlSeconds: 1.5 })) > 1);
  await eventually("a limiter resets", async () => (await db.increment("rate", 1, { initialTtlSeconds: 1.5 })) === 1);

  assert.match(await rejection(db.increment("k", 1, { initialTtlSeconds: 1, ttlSeconds: 1 })), "pass only one of them");
  assert.match(await rejection(db.increment("k", 1, { initialTtlSeconds: -1 })), "initialTtlSeconds: given");
  assert.match(await rejection(db.put("k", "", { initialTtlSeconds: 1 } as never)), "there is no option");
  assert.match(await rejection(db.put("k", "", { ttlSeconds: Infinity })), "ttlSeconds: given");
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
    }
  }));

test("expire with 0 keeps the key, and warns once", async () => {
  const program = new UserProgram(`const db = await open(":memory:");
    await db.put("k", "", { ttlSeconds: 600 });
    await db.expire("k", null);
    console.error("so far none");
    await db.expire("k", 0);
    await db.transaction((txn) => txn.expire("k", 0));
    console.log(await db.ttl("k"));
    await db.close();`);
  assert.equal([await program.ended, program.stdout], [0, "0\n"]);
  assert.equal(
    program.stderr.match(/so far none|RutileWarning.*expire\(key, null\)/g)?.map((it) => it[0]),
    ["s", "R"],
  );
});

test.run();
