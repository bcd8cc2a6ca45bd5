/** What a watch reports, for the keys of open() in both modes and for the raw pairs of V2. */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { type Client, connect, open, type TextForm, WatchTooOldError } from "../../../src/open/index.js";
import { NO_DEADLINES, PATIENT, rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { setUp } from "../../support/set_up.js";
import { HeldClock } from "../../support/time/held_clock.js";
import { startTxnCluster } from "../../support/txn/cluster.js";
import { lineOf, lines, take } from "../../support/watch/changes.js";

const OPTIONS = { ...PATIENT, ...NO_DEADLINES };
const KINDS = [
  { title: "open()", version: 1, reach: open },
  { title: "open() on V2", version: 2, reach: open },
  { title: "raw pairs of V2", version: 2, reach: connect },
];

const suites = KINDS.map(({ reach, title, version }) => {
  const test = suite(title);
  const isRaw = reach === connect;
  const clock = new HeldClock();
  let started: Awaited<ReturnType<typeof startTxnCluster>>;
  let client: Client;
  let db: Client<TextForm>;
  const another = (): Promise<Client> => reach(started.cluster.pdEndpoints, OPTIONS);

  setUp(test, async () => {
    const config = { "storage.api-version": version, "cdc.min-ts-interval": "50ms" };
    started = await startTxnCluster({ config, nowMs: clock.nowMs });
    client = await another();
    db = client.text;
  });
  test.after(async () => {
    await client.close();
    await started.stop();
  });

  test("a write that follows the call is reported, and one before it is not", async () => {
    for (let round = 0; round < 20; round++) {
      await db.put("a", `before ${round}`);
      const watch = db.watch("a");
      await db.put("a", "");
      await db.put("a/other", "x");
      await db.delete("a");
      assert.equal(await lines(watch, 2), [`a= was before ${round}`, "-a was "]);
      await watch.return();
    }
  });

  test("deleteRange is reported, or ends the watches of its range and no others", async () => {
    await db.put("gap/a", "1");
    const [inside, beside] = [db.watch({ prefix: "gap/" }), db.watch({ start: "gap0", end: "gap1" })];
    const since = await inside.ready;
    await beside.ready;
    await db.deleteRange({ prefix: "gap/" });
    const fresh = db.watch({ prefix: "gap/", initial: true });
    const [resumed, resumedBeside] = [db.watch("gap/a", { since }), db.watch("gap0", { since })];
    for (const key of ["gap/a", "gap0"]) await db.put(key, "2");
    for (const watch of [inside, resumed]) {
      if (isRaw) {
        const error = await watch.next().catch((cause: unknown) => cause);
        assert.ok(error instanceof WatchTooOldError);
        assert.match(error.message, /^a range deletion, a bulk load or a flashback at \d+ overlaps the watched range/);
      } else assert.equal(await lines(watch, 2), ["-gap/a was 1", "gap/a=2"]);
    }
    assert.equal(await lines(fresh, 1), ["gap/a=2"]);
    for (const watch of [beside, resumedBeside]) assert.equal(await lines(watch, 1), ["gap0=2"]);
    await Promise.all([inside, beside, fresh, resumed, resumedBeside].map((watch) => watch.return()));
  });

  test("after ready, the writes of another client are reported", async () => {
    const other = await another();
    await other.put("b/0", "old");
    const watch = db.watch({ start: "b/", end: "b/2" });
    const fromTs = await watch.ready;
    for (const key of ["b/2", "b/1", "b/0"]) await other.put(key, "L".repeat(1000));
    const changes = await take(watch, 2);
    assert.equal(Object.keys(changes[0] ?? {}), ["type", "key", "value", "previous", "timestamp"]);
    assert.equal(
      changes.map(({ key, previous, timestamp, value }) => [key, previous, value?.length, timestamp > fromTs]),
      [
        ["b/1", undefined, 1000, true],
        ["b/0", "old", 1000, true],
      ],
    );
    await Promise.all([watch.return(), other.close()]);
  });

  test("each view gives keys and values its form, and arrays come back as arrays", async () => {
    const [json, bytes] = [client.json.watch({ prefix: ["c"] }), client.watch({ key: utf8("c") })];
    const one = client.json.watch(["c", 2]);
    await client.json.put(["c", 10], { n: 1 });
    await client.json.put(["c", 2], null);
    await client.put("c", Uint8Array.of(0xff));
    const shown = (await take(json, 2)).map(({ key, type, value }) => [type, key, value]);
    assert.equal(shown, [
      ["put", ["c", 10], { n: 1 }],
      ["put", ["c", 2], null],
    ]);
    assert.equal((await take(one, 1))[0]?.key, ["c", 2]);
    const [change] = await take(bytes, 1);
    assert.equal([change?.key, change?.value], [utf8("c"), Uint8Array.of(0xff)]);
    const text = db.watch("c", { since: (change?.timestamp ?? 0n) - 1n });
    assert.match(await rejection(text.next()), /^RUTILE:Client:Undecodable/);
    assert.ok((text.checkpoint ?? 0n) < (change?.timestamp ?? 0n));
    await Promise.all([json.return(), bytes.return(), one.return()]);
  });

  test("an old value that the view cannot decode comes as bytes, and the watch goes on", async () => {
    await client.put("i", Uint8Array.of(0xff));
    const watches = [client.json.watch("i"), db.watch("i")];
    await db.put("i", "1");
    await db.put("i", "2");
    for (const watch of watches) {
      const changes = await take<string, unknown>(watch, 2);
      assert.equal(changes.map(lineOf), ["i=1", "i=2 was 1"]);
      assert.equal(
        changes.map(({ previousBytes }) => previousBytes),
        [Uint8Array.of(0xff), undefined],
      );
      await watch.return();
    }
  });

  test("a swap or put that follows an expiry is reported after it, also if nobody watched then", async () => {
    const first = db.watch("k");
    const since = await first.ready;
    await first.return();
    const lease = { ttlSeconds: 1000 };
    const expire = async (): Promise<void> => {
      clock.advance(2_000_000);
      await eventually("PD follows", async () => (await db.timestamp()) >> 18n >= clock.nowMs());
    };
    await db.put("k", "1", lease);
    await expire();
    assert.ok((await db.compareAndSwap("k", undefined, "2", lease)).swapped);
    await expire();
    await db.put("k", "3");
    const watch = db.watch("k", { since });
    for (const line of ["k=1", "-k was 1", "k=2", "-k was 2", "k=3"]) {
      assert.equal(await lines(watch, 1), [line]);
    }
    await watch.return();
  });

  test("initial is the state at the call, in pages, however late it is read", async () => {
    const keys = Array.from({ length: 300 }, (_, i) => `d/${1000 + i}`);
    await db.batchPut(keys.map((key) => ({ key, value: "0" })));
    await db.delete("d/1001");
    const watch = db.watch({ prefix: "d/", initial: true, bufferBytes: 100_000 });
    await db.put("d/1299", "1");
    await db.delete("d/1000");
    await db.put("d/2000", "1");
    const there = keys.filter((key) => key !== "d/1001").map((key) => `${key}=0`);
    assert.equal(await lines(watch, 298), there.slice(0, -1));
    assert.is(watch.checkpoint, undefined);
    assert.equal(await lines(watch, 1), ["d/1299=0"]);
    assert.ok((watch.checkpoint ?? 0n) >= (await watch.ready));
    assert.equal(await lines(watch, 3), ["d/1299=1 was 0", "-d/1000 was 0", "d/2000=1"]);
    await watch.return();
  });

  test("a reader that stops inside a batch gets all of it again, and otherwise nothing twice", async () => {
    const first = db.watch({ prefix: "e/" });
    await db.put("e/0", "0");
    await db.batchPut(["e/1", "e/2"].map((key) => ({ key, value: "1" })));
    await db.put("e/3", "2");
    await lines(first, 2);
    await first.return();
    const second = db.watch({ prefix: "e/", since: first.checkpoint });
    assert.equal(await lines(second, 2), ["e/1=1", "e/2=1"]);
    await second.return();
    const third = db.watch({ prefix: "e/", since: second.checkpoint });
    assert.equal(await lines(third, 1), ["e/3=2"]);
    const idleTs = await db.timestamp();
    await eventually("an idle watch moves on", () => (third.checkpoint ?? 0n) >= idleTs);
    await third.return();
  });

  test("a key that expires is deleted once, at its time, also if it is older than the watch", async () => {
    await db.put("f/old", "1", { ttlSeconds: 10 });
    await db.put("f/saved", "2", { ttlSeconds: 10 });
    const watch = db.watch({ prefix: "f/" });
    await db.put("f/new", "3", { ttlSeconds: 20 });
    await db.put("f/saved", "4");
    assert.equal(await lines(watch, 2), ["f/new=3", "f/saved=4 was 2"]);
    const since = watch.checkpoint;
    clock.advance(30_000);
    const expiries = await take(watch, 2);
    assert.equal(expiries.map(lineOf), ["-f/old was 1", "-f/new was 3"]);
    await db.put("f/old", "5");
    assert.equal(await lines(watch, 1), ["f/old=5"]);
    const resumed = db.watch({ prefix: "f/", since });
    assert.equal(await take(resumed, 2), expiries);
    await Promise.all([watch.return(), resumed.return()]);
    for (const { key, previous, timestamp } of isRaw ? [] : expiries) {
      assert.is(await (await db.snapshot(timestamp - 1n)).get(key), previous);
      assert.is(await (await db.snapshot(timestamp)).get(key), undefined);
    }
  });

  test("a slow reader with little memory misses no change and no expiry", async () => {
    const count = 200;
    const keys = Array.from({ length: count }, (_, i) => `g/${1000 + i}`);
    const put = (key: string, i: number) => db.put(key, "v", { ttlSeconds: 10 + count - i });
    await Promise.all(keys.slice(0, 100).map(put));
    const watch = db.watch({ prefix: "g/", bufferBytes: 30_000 });
    for (let i = 100; i < count; i++) await put(keys[i] as string, i);
    clock.advance(1_000_000);
    const puts = keys.slice(100).map((key) => `${key}=v`);
    const expiries = keys.map((key) => `-${key} was v`).reverse();
    assert.equal(await lines(watch, 300), [...puts, ...expiries]);
    await db.put("g/end", "v");
    assert.equal(await lines(watch, 1), ["g/end=v"]);
    await watch.return();
  });

  test("signal, break and close() end a loop without an error", async () => {
    const other = await another();
    const stopping = new AbortController();
    const count = async (watch: AsyncIterable<unknown>, most = Infinity): Promise<number> => {
      let seen = 0;
      for await (const _ of watch) if (++seen >= most) break;
      return seen;
    };
    const [signalled, broken, closed] = [{ signal: stopping.signal }, {}, {}].map((options) =>
      other.watch({ prefix: "h/", ...options }),
    );
    assert.ok(signalled && broken && closed);
    const loops = [count(signalled), count(closed), count(other.watch("h/none", { initial: true }))];
    await other.put("h/1", "v");
    assert.is(await count(broken, 1), 1);
    assert.equal(await broken.next(), { done: true, value: undefined });
    const ts = broken.checkpoint ?? 0n;
    await eventually("all have it", () => [signalled, closed].every((it) => (it.checkpoint ?? 0n) > ts));
    stopping.abort();
    assert.is(await loops[0], 1);
    const unread = other.watch({ initial: true });
    await other.close();
    assert.equal(await Promise.all([...loops, count(unread)]), [1, 1, 0, 0]);
    assert.match(await rejection(other.watch("h").next()), /^RUTILE:Client:Closed/);
    assert.is(await count(db.watch({ initial: true, signal: AbortSignal.abort() })), 0);
  });

  test("a watch goes on from a checkpoint that json has stored", async () => {
    const first = db.watch("resumed");
    assert.is(first.checkpointText, undefined);
    await db.put("resumed", "1");
    await first.next();
    await first.return();
    await db.put("resumed", "2");
    await db.json.put("resumed/at", first.checkpointText);
    const second = db.watch("resumed", { since: await db.json.get<string>("resumed/at") });
    assert.is(await second.ready, first.checkpoint);
    assert.equal(await lines(second, 1), ["resumed=2 was 1"]);
    await second.return();
  });

  test("what a watch cannot obey is refused", async () => {
    const refused: [unknown, RegExp][] = [
      [{ key: undefined }, /the key/],
      ["", /the key is empty/],
      [7, /options/],
      [{ key: "a", prefix: "a" }, /key: /],
      [{ start: "b", end: "a" }, /range is empty/],
      [{ since: 5 }, /since/],
      [{ since: "" }, /since/],
      [{ since: "0x10" }, /since/],
      [{ since: 1n << 70n }, /later than the cluster's current timestamp/],
      [{ limit: 1 }, /limit: /],
      [{ reverse: true }, /reverse: /],
      [{ keyOnly: true }, /keyOnly: /],
      [{ inital: true }, /did you mean initial/],
      [{ bufferBytes: 0 }, /bufferBytes/],
    ];
    for (const [options, text] of refused) {
      const watch = db.watch(options as object);
      for (const outcome of [watch.ready, watch.next()].map(rejection)) {
        assert.match(await outcome, /^RUTILE:Client:InvalidArgument/);
        assert.match(await outcome, text);
      }
    }
    assert.match(await rejection(db.watch({ timeoutMs: 0 }).next()), /^RUTILE:Client:Timeout/);
  });

  return test;
});

for (const test of suites) test.run();
