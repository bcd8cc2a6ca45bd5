/**
 * What connect()'s client adds to bytes: text and JSON, counters, batches, signals and disposal, for
 * raw pairs and transactions on one cluster of API V2.
 *
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, connect, UndecodableError } from "../../../src/client/index.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { finite } from "../../support/client/ttl.js";
import { setUp } from "../../support/set_up.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

let started: Awaited<ReturnType<typeof startTxnCluster>>;
let client: Client;

setUp(test, async () => {
  const config = { "storage.api-version": 2, "storage.enable-ttl": true };
  started = await startTxnCluster({ config });
  client = await connect(started.cluster.pdEndpoints, PATIENT);
});
test.after(async () => {
  await client.close();
  await started.stop();
});

async function listOf<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

test("text in, text out", async () => {
  const { text } = client;
  await text.put("t/1", "eins");
  await text.batchPut([{ key: "t/2", value: "zwölf" }]);
  assert.is(await text.get("t/1"), "eins");
  assert.is(await text.get("t/9"), undefined);
  assert.equal(await text.batchGet(["t/2", "t/9"]), ["zwölf", undefined]);
  assert.equal(await listOf(text.scan({ prefix: "t/" })), [
    { key: "t/1", value: "eins" },
    { key: "t/2", value: "zwölf" },
  ]);
  assert.equal(await text.compareAndSwap("t/1", "eins", "uno"), {
    swapped: true,
    previous: "eins",
  });
  assert.equal(await client.get("t/1"), new Uint8Array(Buffer.from("uno")));
});

test("JSON in, JSON out", async () => {
  const { json } = client;
  await json.put("j/1", { name: "alice", tags: [1, null] });
  await json.put("j/2", null);
  const found = await json.get<{ name: string }>("j/1");
  assert.is(found?.name, "alice");
  assert.equal(await json.batchGet(["j/1", "j/2", "j/9"]), [{ name: "alice", tags: [1, null] }, null, undefined]);
  assert.equal(await listOf(json.reverseScan({ prefix: "j/", keyOnly: true, limit: 1 })), [
    { key: "j/2", value: undefined },
  ]);
  const loop: { self?: object } = {};
  loop.self = loop;
  for (const value of [undefined, () => 1, 1n, loop]) {
    assert.match(await rejection(json.put("j/3", value)), /InvalidArgument: the value/);
  }
});

test("a value that does not fit its view names the key, in transactions too", async () => {
  await client.put("bad", Uint8Array.of(0xff));
  await client.transaction((txn) => txn.put("bad", Uint8Array.of(0xff)));
  const snapshot = await client.snapshot();
  const reads = await Promise.allSettled<unknown>([
    client.text.get("bad"),
    client.json.get("bad"),
    snapshot.text.get("bad"),
    listOf(snapshot.json.scan()),
  ]);
  for (const { reason: error } of reads as PromiseRejectedResult[]) {
    assert.instance(error, UndecodableError);
    assert.is(Buffer.from((error as UndecodableError).key).toString(), "bad");
    assert.match((error as Error).message, /^the value of "bad" is not valid (UTF-8 text|JSON)/);
  }
  await client.transaction((txn) => txn.delete("bad"));
  await client.put(Uint8Array.of(0xfe), "x");
  assert.match(await rejection(listOf(client.text.scan({ start: "z" }))), /the key 0xfe is not valid UTF/);
  await client.delete(Uint8Array.of(0xfe));
});

test("views of one transaction share its writes", async () => {
  const sum = await client.json.transaction(async (txn) => {
    await txn.put("account", { left: 5 });
    await txn.text.put("note", "x");
    assert.equal(await txn.text.get("account"), '{"left":5}');
    assert.equal(await txn.json.getForUpdate("account"), { left: 5 });
    return listOf(txn.text.scan());
  });
  assert.ok(sum.some(({ key, value }) => key === "note" && value === "x"));
  assert.is(await client.text.get("note"), undefined, "raw pairs are apart");
  assert.is(await (await client.snapshot()).text.get("note"), "x");
});

test("increments add up, each caller gets its own sum", async () => {
  const other = await connect(started.cluster.pdEndpoints, PATIENT);
  const calls = Array.from({ length: 300 }, (_, i) => (i % 2 === 0 ? client : other));
  const sums = await Promise.all(calls.map((view) => view.increment("hot")));
  await other.close();
  assert.equal(
    sums.sort((a, b) => a - b),
    calls.map((_, i) => i + 1),
  );
  assert.is(await client.text.get("hot"), "300");
  assert.is(await client.increment("hot", -301), -1);
});

test("what is no number, or becomes too large, is refused and changes nothing", async () => {
  await client.put("word", "many");
  await client.put("large", String(Number.MAX_SAFE_INTEGER - 1));
  assert.match(await rejection(client.increment("word")), /^RUTILE:Client:NotANumber/);
  const both = [rejection(client.increment("large", 2)), client.increment("large", 1)] as const;
  assert.match(await both[0], /^RUTILE:Client:NotANumber: key "large": the sum/);
  assert.is(await both[1], Number.MAX_SAFE_INTEGER);
  assert.match(await rejection(client.increment("x", 0.5)), /^RUTILE:Client:InvalidArgument: by/);
  assert.is(await client.text.get("word"), "many");
});

test("a counter can expire", async () => {
  await client.increment("visits", 1, { ttlSeconds: 600 });
  assert.ok(finite(await client.ttl("visits")) > 500);
});

test("a batch sends the last write of each key; count counts a range", async () => {
  const batch = client.text.batch();
  const key = Buffer.from("b/1");
  batch.put(key, "one").put("b/2", "two", { ttlSeconds: 600 }).put("b/3", "three").delete("b/3");
  key.fill(0);
  assert.is(batch.size, 3);
  await batch.write();
  assert.is(batch.size, 0);
  assert.is(await client.count({ prefix: "b/" }), 2);
  assert.ok((await client.count()) > 2);
  assert.is(await client.text.get("b/1"), "one");
  assert.ok(finite(await client.ttl("b/2")) > 500);
});

test("a signal ends operations, iterators and transactions", async () => {
  const ended = AbortSignal.abort();
  const calls = [
    client.get("k", { signal: ended }),
    client.increment("k", 1, { signal: ended }),
    client.batch().put("k", "v").write({ signal: ended }),
    client.count({ signal: ended }),
    listOf(client.scan({ signal: ended })),
    client.begin({ signal: ended }),
    client.snapshot(undefined, { signal: ended }),
    client.transaction(async () => {}, { signal: ended }),
  ];
  for (const text of await Promise.all(calls.map(rejection))) {
    assert.match(text, /^RUTILE:Client:Aborted/);
  }
  const controller = new AbortController();
  const work = client.transaction(
    async (txn) => {
      await txn.get("k", { signal: new AbortController().signal });
      controller.abort();
      await txn.get("k");
    },
    { signal: controller.signal },
  );
  assert.match(await rejection(work), /^RUTILE:Client:Aborted/);
});

test("await using closes a client and rolls back a transaction", async () => {
  let left: Client | undefined;
  {
    await using own = await connect(started.cluster.pdEndpoints, PATIENT);
    left = own;
    await using txn = await own.begin({ pessimistic: true });
    await txn.put("left", "x");
  }
  assert.match(await rejection(left.get("k")), /^RUTILE:Client:Closed/);
  await client.transaction((txn) => txn.put("left", "y", { lockWaitMs: 0 }), { pessimistic: true });
});

test.run();
