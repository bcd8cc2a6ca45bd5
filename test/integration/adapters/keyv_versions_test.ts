/**
 * `rutile/keyv` under Keyv 5 and 6: namespaces, stored pairs, the order of calls, and the end.
 * The fixtures are what each has stored through the adapter of commit f509179c.
 */
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Keyv as Keyv5 } from "keyv";
import { Keyv as Keyv6 } from "keyv6";
import { test } from "uvu";
import { Prng } from "../../../src/base/index.js";
import { type Client, open } from "../../../src/open/index.js";
import { KeyvRutile } from "../../../src/open/keyv.js";
import { NO_DEADLINES } from "../../support/client/cluster.js";
import { finite } from "../../support/client/ttl.js";
import { eventually } from "../../support/eventually.js";
import { ROOT } from "../../support/interop.js";
import { seedsFrom, testPrng } from "../../support/seeds.js";
import { setUp } from "../../support/set_up.js";
import { tmpDir } from "../../support/tmp.js";

const NAMESPACES = [undefined, "a", "ab"];
const KEYS = ["j", "k", "x::y"];

let db: Client;
setUp(test, async () => {
  db = await open(":memory:", NO_DEADLINES);
});
test.before.each(() => db.deleteRange({ prefix: ["keyv"] }));
test.after(() => db.close());

async function entriesOf(keyv: Keyv6): Promise<unknown[][]> {
  const entries: unknown[][] = [];
  for await (const entry of keyv.iterator()) entries.push(entry);
  return entries.sort();
}

async function loadFixture(version: number): Promise<void> {
  const text = readFileSync(join(ROOT, `test/fixtures/keyv/keyv_${version}.jsonl`), "utf8");
  await db.deleteRange({ prefix: ["keyv"] });
  await db.batchPut(
    text
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line)),
  );
}

for (const version of [5, 6]) {
  /** The calls that these tests make are the same in both. */
  const keyvOf = (namespace?: string, store = new KeyvRutile(db)): Keyv6 => {
    const options = namespace === undefined ? {} : { namespace };
    if (version === 6) return new Keyv6(store, options);
    return new Keyv5(store, { throwOnErrors: true, ...options }) as unknown as Keyv6;
  };

  test(`Keyv ${version}: each namespace has its own pairs, and clears only those`, async () => {
    const all = [...NAMESPACES, version === 5 ? "c" : "a::x"].map((namespace) => keyvOf(namespace));
    const keys = ["ab", "x::y", "y", ...(version === 6 ? ["a::y"] : [])].sort();
    for (const [value, keyv] of all.entries()) await keyv.setMany(keys.map((key) => ({ key, value })));
    ok(await db.get(["keyv", "a", version === 5 ? "a:y" : "y"]));
    for (const [value, keyv] of all.entries()) {
      deepEqual(
        await entriesOf(keyv),
        keys.map((key) => [key, value]),
      );
      deepEqual(await keyv.hasMany(["y", "z"]), [true, false]);
      deepEqual(await keyv.deleteMany(["y", "z"]), version === 5 ? false : [true, false]);
      await keyv.clear();
      deepEqual(await entriesOf(keyv), []);
    }
  });

  test(`Keyv ${version}: stored pairs stay readable until their namespace changes them`, async () => {
    for (const seed of seedsFrom(1, 6)) {
      const prng = new Prng(BigInt(seed));
      await loadFixture(version);
      const spaces = NAMESPACES.map((name) => ({
        name,
        model: new Map(KEYS.map((key) => [key, `${name ?? "none"} ${key}`])),
      }));
      for (let step = 0; step < 8; step++) {
        for (const { model, name } of spaces) {
          deepEqual(
            await keyvOf(name).getMany(KEYS),
            KEYS.map((key) => model.get(key)),
          );
          // Without a namespace, Keyv 6 cannot tell the fixture's other pairs from its own.
          const own = (await entriesOf(keyvOf(name))).filter(([key]) => name || !/^ab?::/.test(`${key}`));
          deepEqual(own, [...model].sort());
        }
        const [{ model, name }, key, kind] = [prng.pick(spaces), prng.pick(KEYS), prng.below(3)];
        if (kind === 0) equal(await keyvOf(name).delete(key), model.delete(key));
        else if (kind === 1) await keyvOf(name).set(key, model.set(key, `${step}`).get(key));
        else
          await keyvOf(name)
            .clear()
            .then(() => model.clear());
      }
    }
  });

  test(`Keyv ${version}: Keyv and the store both know an expiry`, async () => {
    const keyv = keyvOf("a");
    await keyv.set("j", 1, 86_400_000);
    await keyv.setMany([{ key: "k", value: 1, ttl: 86_400_000 }]);
    for (const key of ["j", "k"]) {
      const seconds = finite(await db.ttl(["keyv", "a", version === 5 ? `a:${key}` : key]));
      ok(seconds > 80_000 && seconds < 90_000, `${seconds}`);
    }
    await keyv.set("k", 1, 5);
    const overMs = Date.now() + 5;
    await eventually("the time is over", () => Date.now() > overMs);
    equal(await keyv.has("k"), false);
  });

  test(`Keyv ${version}: a namespace can change, and can have two Keyvs`, async () => {
    await keyvOf("a").set("k", 1);
    const store = new KeyvRutile(db).on("error", () => {});
    const renamed = keyvOf("b", store);
    renamed.namespace = "a";
    deepEqual(await entriesOf(renamed), [["k", 1]]);
    await keyvOf("a", store).clear();
    equal(await renamed.get("k"), undefined);
  });

  test(`Keyv ${version}: writes that are not awaited take effect in their order`, async () => {
    const prng = testPrng(1);
    for (const namespace of ["a", undefined]) {
      const store = new KeyvRutile(db);
      keyvOf(namespace, store);
      const model = new Map<string, string>();
      for (let round = 0; round < 5; round++) {
        const calls = Array.from({ length: 15 }, (_, i): [Promise<unknown>, unknown] => {
          const key = prng.pick(KEYS);
          if (prng.ratio(1, 2)) return [store.set(key, `${i}`), model.set(key, `${i}`).has(key)];
          return prng.ratio(3, 4) ? [store.delete(key), model.delete(key)] : [store.clear(), model.clear()];
        });
        deepEqual(
          await Promise.all(calls.map(([call]) => call)),
          calls.map(([, result]) => result),
        );
        deepEqual(
          await store.getMany(KEYS),
          KEYS.map((key) => model.get(key)),
        );
      }
    }
  });

  test(`Keyv ${version}: disconnect() lets a set finish, which does not open the store again`, async () => {
    const dir = join(tmpDir("keyv"), "data");
    const onDisk = (): Keyv6 => keyvOf("a", new KeyvRutile(dir, NO_DEADLINES));
    const [unused, writer, reader] = [onDisk(), onDisk(), onDisk()];
    await unused.disconnect();
    ok(!existsSync(dir));
    const [isSet] = await Promise.all([writer.set("k", 1), writer.disconnect(), writer.disconnect()]);
    ok(isSet);
    // A store that still ran would refuse another configuration.
    await (await open(dir, { config: { "gc.life-time": "1h" } })).close();
    deepEqual(await Promise.all([reader.get("k"), reader.disconnect()]), [1, undefined]);
  });
}

const SHARED = /cannot tell the namespaces .* apart/;

test("Keyv 5: one adapter serves the keys of two namespaces, and refuses calls that could be either's", async () => {
  const store = new KeyvRutile(db);
  const a = new Keyv5(store, { namespace: "a", throwOnErrors: true });
  await a.set("early", 1);
  const b = new Keyv5(store, { namespace: "b", throwOnErrors: true });
  // Where the adapter of f509179c has put it.
  await db.put(["keyv", "b", "a:b"], '{"value":2}');
  await Promise.all([a.set("k", 3), b.set("k", 4)]);
  for (const keyv of [a, b]) await rejects(keyv.clear(), SHARED);
  await rejects(entriesOf(a as unknown as Keyv6), SHARED);
  deepEqual(await entriesOf(b as unknown as Keyv6), [["k", 4]]);
  deepEqual([await a.get(["early", "b", "k"]), await b.get("k")], [[1, 2, 3], 4]);
  deepEqual([await a.delete("b"), await a.get("b"), await b.delete("k")], [true, undefined, true]);
  equal(await new Keyv5(new KeyvRutile(db), { namespace: "a" }).get("k"), 3);
  a.useKeyPrefix = false;
  await rejects(a.set("k", 5), SHARED);
});

test("Keyv 6: one adapter refuses a second namespace", async () => {
  for (const options of [{}, { namespace: "a" }]) {
    const store = new KeyvRutile(db);
    const first = new Keyv6(store, options);
    await first.set("k", 1);
    throws(() => new Keyv6(store, { namespace: "b" }), SHARED);
    equal(await first.get("k"), 1);
    if ("namespace" in options) await rejects(new Keyv6(store).clear(), SHARED);
  }
  ok(await db.get(["keyv", "a", "k"]));
});

test.run();
