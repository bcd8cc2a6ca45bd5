// What Jest and Vitest both run. The arguments come from the runner's own loader.
const { mkdtempSync } = require("node:fs");

module.exports = ({ test, expect, timers, rutile, client, level, keyv, testing }) => {
  test("a directory opens again, and values and errors are of the test's realm", async () => {
    const directory = mkdtempSync("again-");
    const first = await rutile.open(directory);
    await first.json.put(["k", 1], { list: [1] });
    await first.close();
    const db = await rutile.open(directory);
    expect(await db.json.scan().toArray()).toStrictEqual([{ key: ["k", 1], value: { list: [1] } }]);
    await db.put(Buffer.from("bytes"), Uint8Array.of(1));
    expect(await db.get("bytes")).toStrictEqual(Uint8Array.of(1));
    const value = { at: new Date(1), map: new Map([[1, new Set([Uint8Array.of(1)])]]) };
    await db.values.put("value", structuredClone(value));
    expect(await db.values.get("value")).toStrictEqual(value);
    expect((await db.values.compareAndSwap("value", { map: value.map, at: value.at }, Buffer.of(1))).swapped).toBe(true);
    await expect(db.get(null)).rejects.toBeInstanceOf(client.ClientError);
    await db.close();
  });

  test("under fake timers, a directory serves transactions that conflict", async () => {
    timers.useFakeTimers();
    const db = await rutile.open(mkdtempSync("fake-"));
    const add = () => db.json.transaction(async (txn) => txn.put("n", ((await txn.get("n")) ?? 0) + 1));
    const adding = Promise.all([add(), add(), add()]);
    timers.advanceTimersByTime(3_600_000);
    await adding;
    expect(await db.json.get("n")).toBe(3);
    expect(timers.getTimerCount()).toBe(0);
    await db.close();
    timers.useRealTimers();
  });

  test("the adapters take a client of open()", async () => {
    const db = await rutile.open(":memory:");
    const pairs = new level.RutileLevel(db);
    await pairs.put("k", "level");
    const cache = new keyv.KeyvRutile(db);
    await cache.set("k", "keyv");
    expect([await db.text.get("level/k"), await cache.get("k")]).toEqual(["level", "keyv"]);
    await pairs.close();
    await db.close();
  });

  test.each(["inProcess", "processes"])("a cluster runs in mode %s", async (mode) => {
    const cluster = new testing.Cluster({ stores: 1, mode });
    await cluster.start();
    try {
      const db = await cluster.client();
      await db.put("k", "v");
      await cluster.kill(0);
      await cluster.restart(0);
      expect(await db.text.get("k")).toBe("v");
    } finally {
      await cluster.stop();
    }
  });
};
