/**
 * The single calls of open(): what they send, how they fare under contention and with lost answers, and
 * in which form keys come back.
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { LOGICAL_BITS, utf8 } from "../../../src/base/index.js";
import { Client } from "../../../src/client/client.js";
import { keyModeOf } from "../../../src/client/key_mode.js";
import { TXN_CLIENT_DEFAULTS, type TxnClientOptions } from "../../../src/client/options/txn.js";
import { CommitUndeterminedError, connect, open } from "../../../src/open/index.js";
import { NO_DEADLINES, PATIENT, rejection } from "../../support/client/cluster.js";
import { clientOver, connectParts } from "../../support/client/ports.js";
import { finite } from "../../support/client/ttl.js";
import { eventually } from "../../support/eventually.js";
import { setUp } from "../../support/set_up.js";
import { DirectWire, failure, startTxnCluster, Wire } from "../../support/txn/cluster.js";

let started: Awaited<ReturnType<typeof startTxnCluster>>;
let db: Client;
let others: Client[];
let raw: Client;

setUp(test, async () => {
  started = await startTxnCluster({ config: { "storage.api-version": 2 } });
  const opened = () => open(started.cluster.pdEndpoints, { ...PATIENT, ...NO_DEADLINES });
  db = await opened();
  others = await Promise.all([opened(), opened(), opened()]);
  raw = await connect(started.cluster.pdEndpoints, PATIENT);
});
test.after(async () => {
  await Promise.all([db, raw, ...others].map((client) => client.close()));
  await started.stop();
});

/** Runs `body` with a client whose requests pass a wire, and which counts its timestamps. */
async function onWire(
  config: Partial<TxnClientOptions>,
  body: (client: Client, wire: Wire, timestamps: () => number) => Promise<void>,
  wire = new Wire(),
): Promise<void> {
  const { pdEndpoints } = started.cluster;
  const options = { ...TXN_CLIENT_DEFAULTS, ...NO_DEADLINES, pdEndpoints, ...config };
  const parts = await connectParts({ ...options, apiVersion: "V2" }, "txn");
  const { pd } = parts;
  const getTimestamps = pd.getTimestamps.bind(pd);
  let timestamps = 0;
  pd.getTimestamps = (count) => {
    timestamps++;
    return getTimestamps(count);
  };
  const rpc = { ...wire.over(parts.rpc), close: () => parts.rpc.close() };
  const client = clientOver({ ...parts, rpc }, { ...NO_DEADLINES, ...config }, "txn");
  await body(client, wire, () => timestamps).finally(() => client.close());
}

function onDirectWire(config: Partial<TxnClientOptions>, body: (client: Client, wire: Wire) => Promise<void>) {
  return onWire(config, body, new DirectWire());
}

test("without direct calls, a get is one timestamp and one request, and a blind write is two of each", () =>
  onWire({}, async (client, wire, timestamps) => {
    await client.get("cost");
    assert.equal([wire.sent("Get"), timestamps()], [1, 1]);
    await client.put("cost", "1");
    await client.delete("cost");
    await client.batch().put("cost/a", "1").delete("cost/b").write();
    assert.equal([wire.sent("Get"), wire.sent("Prewrite"), wire.sent("Commit"), timestamps()], [1, 3, 3, 7]);
  }));

test("a snapshot does not see a put that is called after it was taken", async () => {
  for (let i = 0; i < 20; i++) {
    const snapshot = await db.json.snapshot();
    await others[0]?.json.put("causal", i);
    assert.is(await snapshot.get("causal"), i === 0 ? undefined : i - 1);
    assert.is(await db.json.get("causal"), i);
    snapshot.close();
  }
});

test("a snapshot of the future waits for its time or is refused, and hides no write", async () => {
  const after = async (ms: bigint) => (await db.timestamp()) + (ms << LOGICAL_BITS);
  const snapshot = await db.snapshot(await after(300n));
  await snapshot.get("ahead");
  assert.ok((await db.timestamp()) > snapshot.ts);
  await others[0]?.put("ahead", "new");
  assert.equal(await db.text.batchGet(["ahead"]), ["new"]);
  assert.is(await snapshot.get("ahead"), undefined);
  assert.match(await rejection(db.snapshot(await after(3_600_000n))), /InvalidArgument.*ms ahead/);
});

test("a get is not older than a snapshot that was taken before it", () =>
  onWire({}, async (writer, wire) => {
    await db.put("time", "old");
    const reading = async () => [await db.text.snapshot(), await db.text.get("time")] as const;
    let read: ReturnType<typeof reading> | undefined;
    wire.before = async () => {
      read ??= reading();
      await read;
    };
    await writer.put("time", "new");
    const [snapshot, later] = (await read) ?? [];
    assert.equal([await snapshot?.get("time"), later], ["old", "old"]);
  }));

test("a swap of JSON accepts what get has returned, however it is spelt", async () => {
  for (const { json, text } of [db, raw]) {
    for (const stored of ['{ "a": [1, 2] }\n', "1.0", '"\\u00e9"', " null", '{"b":1,"2":-0}']) {
      await text.put("spelt", stored);
      const previous = await json.get("spelt");
      assert.equal(await json.compareAndSwap("spelt", 7, 8), { swapped: false, previous });
      assert.is((await text.compareAndSwap("spelt", JSON.stringify(previous), "")).swapped, false);
      assert.equal(await json.compareAndSwap("spelt", previous, 8), { swapped: true, previous });
      assert.is((await text.compareAndSwap("spelt", "8", stored)).swapped, true);
      assert.equal(await json.compareAndDelete("spelt", previous), { deleted: true, previous });
    }
    await text.put("spelt", "1e999");
    assert.is((await json.compareAndDelete("spelt", null)).deleted, false);
  }
});

test("getAndDelete gives a value to one caller, and leaves one that it cannot read", async () => {
  for (const clients of [others, [raw, raw, raw]]) {
    const [{ json, text }] = clients as [Client];
    for (const value of ["", "no JSON"]) {
      await text.put("once", value);
      assert.match(await rejection(json.getAndDelete("once")), /^RUTILE:Client:Undecodable/);
      const taken = await Promise.all(clients.map((client) => client.text.getAndDelete("once")));
      assert.equal(taken.sort(), [value, undefined, undefined]);
    }
  }
});

test("blind writes of several clients to the same keys all succeed, and batches stay whole", async () => {
  const mode = keyModeOf("V2", "txn", 0);
  await started.cluster.splitAt(mode.toPd(mode.toWire(utf8("hot/m"))));
  const calls = others.flatMap(({ json }, c) =>
    Array.from({ length: 12 }, (_, i) => [
      json.put("hot/k", i),
      json.delete("hot/k"),
      json.batch().put("hot/a", [c, i]).put("hot/z", [c, i]).write(),
      json.batchGet(["hot/a", "hot/z"]).then(([a, z]) => assert.equal(a, z)),
    ]).flat(),
  );
  await Promise.all(calls);
  const [a, z, k] = await db.json.batchGet<number[]>(["hot/a", "hot/z", "hot/k"]);
  assert.equal([a?.[1], z, k], [11, a, undefined], "a client's writes of a key keep their order");
});

test("increments, swaps and transactions on one key lose nothing", async () => {
  const swapping = async ({ json }: Client): Promise<number> => {
    for (let seen = await json.get<number>("n"); ;) {
      const { previous, swapped } = await json.compareAndSwap("n", seen, (seen ?? 0) + 1);
      if (swapped) return (seen ?? 0) + 1;
      seen = previous as number;
    }
  };
  const adding = ({ json }: Client): Promise<number> =>
    json.transaction(
      async (txn) => {
        const sum = ((await txn.getForUpdate<number>("n")) ?? 0) + 1;
        await txn.put("n", sum);
        return sum;
      },
      { pessimistic: true, lockWaitMs: 300_000 },
    );
  const sums = await Promise.all(
    others.flatMap((client) => [
      ...Array.from({ length: 200 }, () => client.increment("n")),
      ...Array.from({ length: 5 }, () => client.increment("n", 1, { timeoutMs: 300_000 })),
      swapping(client),
      adding(client),
    ]),
  );
  assert.equal(
    sums.toSorted((a, b) => a - b),
    sums.map((_, i) => i + 1),
  );
});

test("increments and other writes of a client take effect in the order of their calls", async () => {
  const { json } = db;
  const results = [json.increment("order"), json.put("order", 10), json.increment("order")];
  assert.equal(await Promise.all(results), [1, undefined, 11]);
});

test("a write waits for a lock, and one that gives up behind it writes nothing", () =>
  onWire({}, async (client, wire) => {
    const holder = await db.begin({ pessimistic: true });
    await holder.put("held", "5");
    const waiting = client.increment("held");
    const ending = new AbortController();
    const aborted = rejection(client.increment("held", 100, { signal: ending.signal }));
    const late = rejection(client.put("held", "200", { timeoutMs: 1 }));
    await eventually("a wait in the store's queue", () => wire.sent("PessimisticLock") > 0);
    assert.is(await client.get("held"), undefined, "a read does not wait");
    ending.abort();
    assert.match(await aborted, /^RUTILE:Client:Aborted/);
    assert.match(await late, /^RUTILE:Client:Timeout/);
    await holder.commit();
    assert.equal([await waiting, await client.increment("held")], [6, 7]);
  }));

test("a write whose answer is lost is said to be undetermined, and is done once", () =>
  onDirectWire({ retryBudgetMs: 250 }, async (client, wire) => {
    wire.unanswered.add("DirectPrewrite").add("Prewrite").add("CheckSecondaryLocks");
    const errors = await Promise.all([client.increment("lost"), client.increment("lost")].map(failure));
    for (const error of errors) assert.instance(error, CommitUndeterminedError);
    // A store that has declined the direct calls has committed nothing.
    assert.is((await db.json.get("lost")) ?? 2, 2);
  }));

test("a write whose first answer is lost learns its outcome from the second", () =>
  onDirectWire({}, async (client, wire) => {
    wire.unanswered.add("DirectPrewrite");
    assert.is(await client.increment("again"), 1);
    assert.is(await db.json.get("again"), 1);
  }));

test("a single write whose first request arrives after it has given way is done once", () =>
  onDirectWire({}, async (client, wire) => {
    const holder = await db.begin({ pessimistic: true });
    await holder.lockKeys(["late"]);
    wire.lost.add("DirectPrewrite");
    wire.before = async (command) => {
      if (wire.late.length > 0) wire.lost.clear();
      if (command !== "PessimisticLock" || holder.state !== "active") return;
      await holder.rollback();
      await wire.late[0]?.();
    };
    assert.equal([await client.increment("late"), await db.json.get("late")], [1, 1]);
  }));

test("writes that wait are bounded", () =>
  onWire({ pendingMax: 2 }, async (client) => {
    const ends = await Promise.all(["1", "2", "3"].map((it) => rejection(client.put("many", it))));
    assert.match(ends.join(), /^resolved,resolved,RUTILE:Client:TooManyPending/);
  }));

test("a batch that fails writes nothing", async () => {
  const batch = db
    .batch()
    .put("whole/a", "1")
    .put(`whole/${"z".repeat(9000)}`, "1");
  assert.match(await rejection(batch.write()), /^KV:Storage:KeyTooLarge/);
  assert.is(await db.count({ prefix: "whole/" }), 0);
});

test("a range of more keys than one transaction deletes is counted, summed and deleted", async () => {
  const pairs = Array.from({ length: 1100 }, (_, i) => ({ key: ["long", i], value: "v" }));
  await db.batchPut([...pairs, { key: ["longer"], value: "v" }]);
  assert.is(await db.count({ prefix: ["long"] }), 1100);
  const sum = (...range: [number, number]) => db.checksum(["long", range[0]], ["long", range[1]]);
  assert.is((await sum(0, 7)).checksum ^ (await sum(7, 1100)).checksum, (await sum(0, 1100)).checksum);
  await db.deleteRange({ prefix: ["long"] });
  assert.equal(await db.text.scan({ start: ["long"], end: ["m"] }).toArray(), [{ key: ["longer"], value: "v" }]);
});

const keysOf = async (scan: { toArray(): Promise<{ key: unknown }[]> }): Promise<unknown[]> =>
  (await scan.toArray()).map(({ key }) => key);

test("pages that go on after their last key add up to the scan, in both directions", async () => {
  const keys = [["p"], ["p", 1], ["p", 1, "x"], ["p", 2], "p/", "p/\0", "p/a", "p/ab", "p/b"];
  for (const client of [db, raw]) await client.batchPut(keys.map((key) => ({ key, value: "1" })));
  const txn = await db.text.begin();
  await Promise.all([txn.delete("p/a"), txn.put("p/aa", "1")]);
  for (const reader of [db, db.text, raw, raw.text, txn, await db.snapshot()] as Client[]) {
    for (const [i, prefix] of [["p"], "p/", ["p"], "p/"].entries()) {
      const range = { prefix, reverse: i > 1 };
      const all = await keysOf(reader.scan(range));
      const paged: string[] = [];
      for (let page = 0; page < 6; page++) {
        const after = paged.at(-1) ?? null;
        const scan = reader.scan({
          after,
          start: null,
          end: null,
          limit: 1 + (page % 2),
          ...range,
        });
        paged.push(...((await keysOf(scan)) as string[]));
      }
      assert.equal([paged, all.length], [all, 4 + (i % 2)]);
      const before = range.reverse ? "z" : "\x01";
      assert.equal(await keysOf(reader.scan({ after: before, ...range })), all);
    }
  }
  await txn.rollback();
  assert.is(await db.count({ prefix: "p/", start: null, end: null }), 5);
  for (const prefix of [["p"], "p/"]) await raw.deleteRange({ prefix });
});

test("an array bound must begin with the array prefix, and no cursor leaves the prefix", async () => {
  const [prefix, keys] = [
    ["in"],
    [
      ["im", 1],
      ["in", 1],
      ["in", 2],
      ["in\0", 1],
      ["io", 1],
    ],
  ];
  const refusal = /InvalidArgument: (start|end): .* does not begin with the prefix \["in"\]/;
  for (const client of [db, raw]) await client.batchPut(keys.map((key) => ({ key, value: "1" })));
  const [txn, snapshot] = [await db.begin(), await db.snapshot()];
  for (const reader of [db, raw, txn, snapshot] as Client[]) {
    for (const stem of [{ startsWith: "in" }, { prefix: "", startsWith: "in" }])
      assert.match(await rejection(reader.scan({ ...stem, start: ["in", 2] }).toArray()), /the prefix "in"/);
    for (const bound of [["2026"], [1], ["i"], ["in\0"], ["io"], "2026"]) {
      for (const range of [
        { prefix, start: bound },
        { prefix, end: bound },
      ]) {
        const calls: (() => Promise<unknown>)[] = [
          () => reader.scan(range).next(),
          () => reader.reverseScan(range).next(),
          () => reader.count(range),
        ];
        if ("deleteRange" in (reader as object)) calls.push(() => reader.deleteRange(range));
        if (reader instanceof Client)
          calls.push(
            () => reader.checksum(range),
            async () => reader.watch(range).ready,
          );
        for (const call of calls) assert.match(await rejection(call()), refusal);
      }
    }
    assert.equal(await keysOf(reader.scan({ prefix, start: prefix, end: ["in", 2] })), [["in", 1]]);
    assert.is(await reader.count({ prefix, start: [], end: [] }), 2);
    for (const [after, forward, backward] of [
      [["a"], 2, 0],
      [["z"], 0, 2],
      ["z", 0, 2],
    ] as const) {
      const found = [reader.scan({ prefix, after }), reader.reverseScan({ prefix, after })].map(keysOf);
      assert.equal(
        (await Promise.all(found)).map(({ length }) => length),
        [forward, backward],
      );
    }
  }
  snapshot.close();
  await txn.rollback();
  for (const client of [db, raw]) await client.batchDelete(keys);
});

test("a string is never an array key, but may be a cursor", async () => {
  const [ada, bob] = [
    ["visitor", "ada"],
    ["visitor", "bob"],
  ];
  const forged = "\x02visitor\0\x02ada\0";
  const refusal = /is a string that has control characters and begins like an array key/;
  for (const client of [db, raw]) {
    const { text } = client;
    await text.batchPut([ada, bob, utf8("\x02visit")].map((key) => ({ key, value: "own" })));
    const calls = [
      () => text.get(forged),
      () => text.put(forged, "forged"),
      () => text.put(`${forged}x`, "forged"),
      () => text.put("\x02visit", "forged"),
      () => text.delete(forged),
      () => text.batchGet([forged]),
      () => text.batchPut([{ key: forged, value: "forged" }]),
      () => text.batch().delete(forged).write(),
      () => text.getAndDelete(forged),
      () => text.expire(forged, 1),
      () => text.watch(forged).next(),
      () => text.deleteRange({ prefix: "\x02visitor\0" }),
      () => db.transaction((txn) => txn.put(forged, "forged")),
      () => db.lock(forged),
    ];
    for (const call of calls) assert.match(await rejection(Promise.try<unknown, []>(call)), refusal);
    assert.equal(await keysOf(text.scan({ prefix: utf8("\x02visit") })), ["\x02visit", ada, bob]);
    assert.equal(await keysOf(text.scan({ prefix: utf8("\x02visit"), after: "\x02visit" })), [ada, bob]);
    assert.is(await text.getAndDelete(utf8("\x02visit")), "own");
    assert.equal(await text.batchGet([ada, utf8(forged)]), ["own", "own"]);
    const prefix = utf8("\x02visitor");
    assert.equal(await keysOf(text.scan({ prefix })), [ada, bob], "what a scan returns is a key");
    assert.equal(await keysOf(text.scan({ prefix, after: forged })), [bob]);
    assert.equal(await keysOf(text.scan({ prefix, start: forged })), [ada, bob]);
    await text.batchDelete([ada, bob]);
  }
  await db.queue(forged).clear();
});

test("a checksum shows equal changes, swapped values and a moved boundary between key and value", async () => {
  const sums = new Set<bigint>();
  const balances = (value: (i: number) => string) =>
    Array.from({ length: 100 }, (_, i) => ({ key: `balance/${100 + i}`, value: value(i) }));
  const states = [
    ...["100", "999"].map((value) => balances(() => value)),
    ...[0, 1].map((odd) => balances((i) => (i % 2 === odd ? "100" : "999"))),
    [{ key: "balance/1", value: "23" }],
    [{ key: "balance/12", value: "3" }],
  ];
  for (const pairs of states) {
    await db.batchPut(pairs);
    sums.add((await db.checksum({ prefix: "balance/" })).checksum);
    await db.deleteRange({ prefix: "balance/" });
  }
  assert.is(sums.size, states.length);
});

test("a deletion refuses a bound that is given as undefined", async () => {
  const range = { prefix: "kept/", start: "kept/", end: "kept/z" };
  for (const client of [db, raw]) {
    await client.put("kept/a", "1");
    for (const name of ["prefix", "startsWith", "start", "end", "limit"]) {
      const { [name]: _, ...others } = range as Record<string, string>;
      const calls = [
        client.deleteRange({ ...range, [name]: undefined }),
        client.deleteRange(others as typeof range, { [name]: undefined }),
        db.transaction((txn) => txn.deleteRange({ ...range, [name]: undefined })),
      ];
      for (const end of await Promise.all(calls.map(rejection))) assert.match(end, `${name}: given undefined`);
    }
    for (const bounds of [
      { start: "kept/", end: undefined },
      { start: undefined, end: "kept/z" },
    ]) {
      const given = [bounds.start as string, bounds.end as string, { prefix: "kept/" } as object] as const;
      const calls = [client.deleteRange(...given), db.transaction((txn) => txn.deleteRange(...given))];
      const refusal = `${bounds.start === undefined ? "start" : "end"}: given undefined`;
      for (const end of await Promise.all(calls.map(rejection))) assert.match(end, refusal);
    }
    assert.is(await client.count(range), 1);
    await client.deleteRange({ ...range, signal: undefined });
    assert.is(await client.count(range), 0);
  }
});

test("a prefix of booleans passes over the strings that sort among its arrays", async () => {
  const arrays = [[true], [true, "a"], [true, 1], [true, true]];
  const texts = ["'", "' \u001b", "' x", "'!", "''", "'tis", "'tis\0index"];
  const prefix = [true];
  const fill = (writer: Client, keys: readonly unknown[]) =>
    writer.batchPut(
      keys.map((key) => ({ key: typeof key === "string" ? utf8(key) : (key as Uint8Array), value: "1" })),
    );
  for (const client of [db, raw]) {
    await fill(client, arrays);
    const alone = await client.checksum({ prefix });
    await fill(client, texts);
    assert.match(await rejection(client.delete("' x", { prefix } as never)), "names a key outside the range");
    const txn = await db.begin();
    await txn.put("' own", "1");
    for (const reader of (client === db ? [db, txn] : [raw]) as Client[]) {
      assert.equal(await keysOf(reader.scan({ prefix, pageSize: 1 })), arrays);
      assert.equal(await keysOf(reader.scan({ prefix, after: [true, "a"], limit: 1 })), [[true, 1]]);
      assert.equal(await keysOf(reader.reverseScan({ prefix, after: [true, true], limit: 1 })), [[true, 1]]);
      assert.equal([await reader.count({ prefix }), await reader.count({ prefix, limit: 3 })], [4, 3]);
    }
    if (client === db) {
      await txn.deleteRange({ prefix });
      assert.is(await txn.count({ prefix: "'" }), texts.length + 1);
    }
    await txn.rollback();
    assert.equal(await client.checksum({ prefix }), alone);
    assert.is(alone.checksum, (await client.checksum({ prefix, limit: 4 })).checksum);
    const watch = client.watch({ prefix, initial: true });
    await watch.ready;
    await client.put("' x", "2");
    await client.put([true, "b"], "2");
    const seen: unknown[] = [];
    for await (const { key } of watch) if (seen.push(key) > arrays.length) break;
    assert.equal(seen, [...arrays, [true, "b"]]);
    await client.deleteRange({ prefix });
    assert.equal(await keysOf(client.text.scan({ prefix: "'" })), texts);
    await client.batchDelete(texts.map((text) => utf8(text)));
  }
});

test("a string prefix passes over the arrays that begin with its bytes", async () => {
  const arrays = [[-(2n ** 50n)], [7, "a"], [false], [true, true]];
  const texts = ["\rx", "!users!ada", "&amp;", "''"];
  await db.batchPut([...arrays, ...texts].map((key) => ({ key, value: "1" })));
  for (const text of texts) {
    const start = text.slice(0, 1);
    for (const range of [{ prefix: start }, { startsWith: start }, { prefix: text }])
      assert.equal([await keysOf(db.text.scan(range)), await db.count(range)], [[text], 1]);
    await db.deleteRange({ prefix: start });
  }
  assert.equal(await db.text.batchGet([...arrays, ...texts]), [
    ...arrays.map(() => "1"),
    ...texts.map(() => undefined),
  ]);
  await db.batchDelete(arrays);
});

test("each key comes back in the form in which it was written", async () => {
  const own = await open(":memory:");
  const bytes = Uint8Array.of(0x15, 0x01);
  await own.batchPut([["a", 1], "&", [false], "'", [true], "k"].map((key) => ({ key, value: "1" })));
  const all = [["a", 1], "&", [false], "'", [true], "k"];
  assert.equal(await keysOf(own.json.scan()), all);
  assert.equal(await keysOf((await own.text.snapshot()).scan({ prefix: [] })), all);
  assert.equal((await keysOf(own.scan())).slice(0, 2), [["a", 1], Uint8Array.of(0x26)]);
  // These bytes are those of [1n]: the range decides.
  await own.put(bytes, "1");
  assert.equal(await keysOf(own.scan({ prefix: bytes })), [bytes]);
  assert.equal(await keysOf(own.scan({ prefix: [1n] })), [[1n]]);
  await own.close();
});

test("connect() takes arrays, and returns them only for a range of arrays", async () => {
  await raw.text.put(["raw", 1], "1");
  assert.equal(await keysOf(raw.scan({ prefix: ["raw"] })), [["raw", 1]]);
  assert.instance((await keysOf(raw.scan()))[0], Uint8Array);
  assert.is(await db.get(["raw", 1]), undefined);
});

test("raw pairs are deleted by comparison, and their expiry is set and removed", async () => {
  const { text } = raw;
  await text.put("r", "1");
  assert.equal(await text.compareAndDelete("r", "2"), { deleted: false, previous: "1" });
  assert.equal([await text.expire("r", 100_000), await text.expire("none", 1)], [true, false]);
  assert.ok(finite(await text.ttl("r")) > 90_000);
  assert.equal([await text.expire("r", null), await text.ttl("r")], [true, Infinity]);
  assert.equal(await text.compareAndDelete("r", "1"), { deleted: true, previous: "1" });
  assert.equal(await text.compareAndDelete("r", "1"), { deleted: false, previous: undefined });
});

test("what is no key or no range is refused, and errors name array keys", async () => {
  const wrong = (given: unknown): never => given as never;
  await db.put(["taken", 1], "not JSON");
  const cases: [Promise<unknown>, RegExp][] = [
    [db.get([]), /the key is empty/],
    [db.get(wrong(["a", undefined])), /the key\[1\]: given undefined, expected a string, a number/],
    [db.get(wrong([null])), /the key\[0\]: given null/],
    [db.get(wrong([["a"]])), /the key\[0\]: given an array/],
    [db.get(wrong([new Date()])), /given a Date/],
    [db.get([Number.NaN]), /given the number NaN/],
    [db.get(["\ud83d"]), /surrogate/],
    [db.get([1n << 2040n]), /limited to 255 bytes/],
    [db.batchGet(wrong(["user", 10])), /keys\[1\]: given the number 10/],
    [db.count(wrong(["post"])), /the range: given an array.*{ prefix }/],
    [raw.count(wrong("post")), /the range: given .*{ prefix }/],
    [db.checksum(wrong(["post"])), /the range: given an array/],
    [db.deleteRange({ prefix: [] }), /start is missing/],
    [db.deleteRange(wrong(["user"])), /end is missing/],
    [db.deleteRange(wrong({ prefix: "a", limit: 1, reverse: true })), /reverse: this call counts/],
    [db.reverseScan({ reverse: false }).toArray(), /always goes backward/],
    [db.json.compareAndDelete("k", undefined), /the expected value/],
    [db.expire("k", wrong(undefined)), /seconds: given undefined/],
    [db.expire("k", -1), /or Infinity for no expiry/],
    [db.json.get(["taken", 1]), /the value of \["taken",1\] is not valid JSON/],
  ];
  const ends = await Promise.all(cases.map(([call]) => rejection(call)));
  for (const [i, [, expected]] of cases.entries()) assert.match(ends[i] as string, expected);
});

test.run();
