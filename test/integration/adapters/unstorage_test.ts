/**
 * The driver under the real unstorage, with that package's own driver in memory as its model.
 *
 * @variants PLACE=directory,memory,librocksdb,cluster
 */
import { createStorage, type Storage } from "unstorage";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../src/base/index.js";
import { open } from "../../../src/open/index.js";
import { rutileDriver } from "../../../src/open/unstorage.js";
import { eventually } from "../../support/eventually.js";
import { usePlace } from "../../support/open/places.js";
import { UserProgram } from "../../support/open/program.js";
import { seedOf } from "../../support/seeds.js";

const { each, options, target } = usePlace();
const SEED = seedOf(63);
const KEYS = ["a", "a:b", "a:b:c", "a;", "ab", "/a/c", "b:ü", "b:\0", "😀:x?query"];
const VALUES = ["text", "", 0, false, null, { deep: [1] }, "ü\n"];

const mounted = (more = {}): Storage =>
  createStorage({ driver: rutileDriver({ target: target(), ...options(), ...more }) });

each(`calls answer as those in memory do (seed ${SEED})`, async () => {
  const prng = new Prng(BigInt(SEED));
  const [storage, model] = [mounted({ base: "model" }), createStorage()];
  for (let step = 0; step < 300; step++) {
    const [key, other, value] = [prng.pick(KEYS), prng.pick(KEYS), prng.pick(VALUES)];
    const depth = prng.pick([{}, { maxDepth: 0 }, { maxDepth: 1 }]);
    const call = prng.pick<(it: Storage) => unknown>([
      (it) => it.setItem(key, value),
      (it) => it.setItems([key, other].map((each) => ({ key: each, value }))),
      (it) => it.removeItem(key),
      (it) => it.getItem(key),
      (it) => it.hasItem(key),
      (it) => it.getItems([key, other]),
      async (it) => (await it.getKeys(step % 2 ? key : undefined, depth)).sort(),
      (it) => (step % 5 === 0 ? it.clear() : it.getMeta(key)),
    ]);
    assert.equal(await call(storage), await call(model), `step ${step}: ${call} of ${key}`);
  }
  await storage.dispose();
});

each("bytes stay bytes, items expire, and mounts and a program's keys stay apart", async () => {
  await using db = await open(target(), options());
  await db.put("own", "1");
  const [cache, data] = [mounted({ target: db, base: "cache", ttl: 3600 }), mounted({ target: db, base: "cache2" })];
  const events: string[] = [];
  await mounted({ target: db, base: "cache" }).watch((event, key) => events.push(`${event} ${key}`));
  const bytes = Buffer.from([0xff, 0, 0xfe]);
  await data.setItemRaw("bytes", bytes);
  await cache.setItem("long", 1);
  await cache.setItems([{ key: "short:x", value: 1, options: { ttl: 0.2 } }]);
  await eventually("the expiry", () => events.length === 3);
  assert.equal(events, ["update long", "update short:x", "remove short:x"]);
  assert.ok(Number((await cache.getMeta("long")).ttl) > 3000);
  await cache.setItem("text", 1, { ttl: "600" });
  await cache.setItem("endless", 1, { ttl: Infinity });
  const [text, endless] = [await cache.getMeta("text"), await cache.getMeta("endless")];
  assert.equal([Math.ceil(Number(text.ttl) / 600), endless.ttl, await cache.getItem("endless")], [1, undefined, 1]);
  await cache.clear();
  await cache.dispose();
  assert.equal([await cache.getKeys(), await data.getItemRaw("bytes"), await db.text.get("own")], [[], bytes, "1"]);
  assert.equal(await db.get(["unstorage", "cache2", "bytes"]), new Uint8Array(bytes), "the stored layout");
});

each("an idle driver lets its process end, and one without a target says so", async () => {
  const code = `const driver = (await import("rutile/unstorage")).default({
      driver: "rutile/unstorage", target: args[0], ...JSON.parse(args[1]) });
    await driver.setItem("k", "v");
    console.log(await driver.getItem("k"));`;
  const given = JSON.stringify(options(), (_, value) => (value === Infinity ? 1e9 : value));
  assert.is(await new UserProgram(code, target(), given).output(), "v");
  assert.throws(() => rutileDriver({} as never), /needs the target option/);
});

test.run();
