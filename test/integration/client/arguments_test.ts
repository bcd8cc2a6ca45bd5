/**
 * What programs without types give to a client: bytes of any kind are stored whole, ranges are what
 * they say, and everything else is refused by name before anything is sent.
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { type ClientCluster, rejection, withCluster } from "../../support/client/cluster.js";

const text = (bytes: Uint8Array | undefined): string | undefined =>
  bytes === undefined ? undefined : Buffer.from(bytes).toString();
const hex = (bytes: Uint8Array | undefined): string | undefined =>
  bytes === undefined ? undefined : Buffer.from(bytes).toString("hex");

async function keysOf(pairs: AsyncIterable<{ readonly key: Uint8Array }>): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of pairs) keys.push(text(key) as string);
  return keys;
}

/** As a program without types calls it. */
type Untyped = Record<string, (...args: unknown[]) => Promise<unknown>>;
const untyped = (client: unknown): Untyped => client as Untyped;

function shared(...bytes: number[]): Uint8Array {
  const view = new Uint8Array(new SharedArrayBuffer(bytes.length));
  view.set(bytes);
  return view;
}

test("the bytes of any view or buffer are stored whole", () =>
  withCluster(async ({ client }) => {
    const { buffer } = new Uint8Array([0, 1, 2, 3, 4, 5]);
    const cases: [string, Parameters<typeof client.put>[1], string][] = [
      ["Uint8Array", new Uint8Array(buffer, 1, 2), "0102"],
      ["Buffer", Buffer.from("0102", "hex"), "0102"],
      ["ArrayBuffer", buffer, "000102030405"],
      ["DataView", new DataView(buffer, 2, 3), "020304"],
      ["Uint16Array", new Uint16Array(buffer, 2, 2), "02030405"],
      ["SharedArrayBuffer", shared(7, 8).buffer, "0708"],
      ["view of a SharedArrayBuffer", shared(7, 8), "0708"],
      ["empty ArrayBuffer", new ArrayBuffer(0), ""],
      ["text", "é😀", "c3a9f09f9880"],
    ];
    for (const [name, value, expected] of cases) {
      await client.put(name, value);
      assert.is(hex(await client.get(name)), expected, name);
      assert.ok((await client.compareAndSwap(name, value, "swapped")).swapped, `${name}, expected`);
      await client.batchPut([{ key: name, value }]);
      assert.is(hex((await client.batchGet([name]))[0]), expected, `${name} in a batch`);
    }
    await client.put(new Uint16Array([0x6261]), "by a wide key");
    assert.is(text(await client.get("ab")), "by a wide key");
  }));

test("what the caller changes after a call is not sent", () =>
  withCluster(async ({ client, cluster }) => {
    const bytes = (content: string): Uint8Array => new Uint8Array(Buffer.from(content));
    const given = ["a", "1", "b", "2", "c", "3", "x", "y"].map(bytes);
    const [a, valueA, b, valueB, c, valueC, x, y] = given as [Uint8Array, ...Uint8Array[]] & Record<number, Uint8Array>;
    for (const key of ["x", "y"]) cluster.put(Buffer.from(key), Buffer.from("v"));
    const calls = [
      client.put(a, valueA as Uint8Array),
      client.batchPut([{ key: b as Uint8Array, value: valueB as Uint8Array }]),
      client.compareAndSwap(c as Uint8Array, undefined, valueC as Uint8Array),
      client.batchDelete([y as Uint8Array]),
    ];
    const scan = client.scan({ start: x as Uint8Array });
    for (const view of given) view.fill(0x7a);
    await Promise.all(calls);
    assert.equal(await keysOf(scan), ["x"]);
    const pairs = [...cluster.pairs.values()].map(({ value }) => text(value));
    assert.equal(pairs.sort(), ["1", "2", "3", "v"]);
  }));

const REFUSED: readonly [string, (client: Untyped) => Promise<unknown> | undefined, RegExp][] = [
  ["a number as key", (c) => c.put?.(42, "x"), /^the key: given the number 42, expected a string or/],
  ["undefined as value", (c) => c.put?.("k", undefined), /^the value: given undefined, expected/],
  ["null as value", (c) => c.put?.("k", null), /^the value: given null/],
  ["an object as value", (c) => c.put?.("k", { a: 1 }), /^the value: given an object/],
  ["an array as value", (c) => c.put?.("k", [1, 2]), /^the value: given an array/],
  ["a date as value", (c) => c.put?.("k", new Date()), /^the value: given a Date/],
  ["a promise", (c) => c.put?.("k", Promise.resolve("v")), /given a promise \(await it first\)/],
  ["half a pair as key", (c) => c.get?.("\ud83d"), /^the key: .*surrogate/],
  ["half a pair as value", (c) => c.put?.("k", "a\udc00"), /^the value: .*surrogate/],
  ["one text for many keys", (c) => c.batchGet?.("abc"), /^keys: given the string "abc", expected an/],
  ["a hole among keys", (c) => c.batchGet?.(new Array(2)), /^keys\[0\]: given undefined/],
  ["an empty key among keys", (c) => c.batchDelete?.(["a", ""]), /^keys\[1\] is empty/],
  ["pairs of another form", (c) => c.batchPut?.([["k", "v"]]), /^pairs\[0\]\.key: given undefined/],
  ["a text as pair", (c) => c.batchPut?.(["k"]), /^pairs\[0\]: given the string "k"/],
  ["a misnamed TTL", (c) => c.batchPut?.([{ key: "k", value: "v", ttl: 5 }]), /mean ttlSeconds\?/],
  ["a number as expected", (c) => c.compareAndSwap?.("k", 1, "v"), /^the expected value: given the/],
  ["an unknown option", (c) => c.put?.("k", "v", { ttl: 5 }), /"ttl"; did you mean ttlSeconds\?/],
  ["another habit", (c) => c.get?.("k", { timeout_ms: 5 }), /"timeout_ms"; did you mean timeoutMs/],
  ["a far name", (c) => c.get?.("k", { consistency: 5 }), /"consistency"; there are timeoutMs, sig/],
  ["a number as options", (c) => c.get?.("k", 500), /^options: given the number 500, expected an obj/],
  ["null as options", (c) => c.put?.("k", "v", null), /^options: given null/],
  ["a text as timeout", (c) => c.get?.("k", { timeoutMs: "5" }), /^timeoutMs: given the string "5"/],
  ["a controller", (c) => c.get?.("k", { signal: new AbortController() }), /given an AbortController/],
  ["deletion without an end", (c) => c.deleteRange?.("zz/"), /^end is missing.*\{ prefix \}/],
  ["deletion without a start", (c) => c.deleteRange?.(undefined, "b"), /^start: given undefined/],
  ["deletion without anything", (c) => c.deleteRange?.(), /^start is missing/],
  ["deletion up to null", (c) => c.deleteRange?.("a", null), /^end: given null/],
  ["deletion from a range", (c) => c.deleteRange?.({ start: "a" }), /^end is missing/],
  ["deletion by no prefix", (c) => c.deleteRange?.({ prefix: "" }), /^start is missing/],
  ["deletion by undefined", (c) => c.deleteRange?.({ prefix: undefined }), /^prefix: given undefined/],
  ["a misnamed prefix", (c) => c.deleteRange?.({ prefx: "a" }), /"prefx"; did you mean prefix\?/],
  ["options as end", (c) => c.deleteRange?.("a", { timeoutMs: 5 }), /^end: given an object/],
  ["two ends", (c) => c.deleteRange?.({ prefix: "a" }, "b"), /^end: given the string "b", expected only/],
  ["a sum from a number", (c) => c.checksum?.(1, 2), /^start: given the number 1/],
];

test("everything else is refused by name, and nothing is sent", () =>
  withCluster(async ({ client, cluster, stores }) => {
    cluster.put(Buffer.from("zz/1"), Buffer.from("v"));
    for (const [name, call, expected] of REFUSED) {
      const [code, message] = split(await rejection(call(untyped(client)) as Promise<unknown>));
      assert.is(code, "RUTILE:Client:InvalidArgument", `${name}: ${message}`);
      assert.match(message, expected, name);
    }
    const moved = new Uint8Array([1, 2]);
    structuredClone(moved, { transfer: [moved.buffer] });
    assert.match(await rejection(client.put("k", moved)), /its buffer was transferred/);
    assert.equal(stores[0]?.log, []);
    assert.is(cluster.pairs.size, 1);
  }));

function split(text: string): [string, string] {
  const at = text.indexOf(": ");
  return [text.slice(0, at), text.slice(at + 2)];
}

test("wrong arguments of a scan reach whoever reads from it", () =>
  withCluster(async ({ client }) => {
    const cases: [object, RegExp][] = [
      [{ prefx: "a" }, /did you mean prefix\?/],
      [{ start: 5 }, /start: given the number 5/],
      [{ after: 5 }, /after: given the number 5/],
      [{ limit: "3" }, /limit: given the string "3"/],
      [{ keysOnly: true }, /did you mean keyOnly\?/],
    ];
    for (const [options, expected] of cases) {
      assert.match(await rejection(client.scan(options).next()), expected);
      assert.match(await rejection(client.reverseScan(options).next()), expected);
    }
  }));

async function fill({ cluster }: ClientCluster, keys: readonly string[]): Promise<void> {
  for (const key of keys) cluster.put(Buffer.from(key, "latin1"), Buffer.from("v"));
}

test("a prefix is a range, alone and within start and end, in both directions", () =>
  withCluster(async (parts) => {
    const { client, cluster } = parts;
    await fill(parts, ["row", "row/1", "row/2", "row/3", "row0", "s"]);
    cluster.split(Buffer.from("row/2"));
    assert.equal(await keysOf(client.scan({ prefix: "row/" })), ["row/1", "row/2", "row/3"]);
    const back = await keysOf(client.reverseScan({ prefix: "row/", limit: 2 }));
    assert.equal(back, ["row/3", "row/2"]);
    const within = { prefix: "row/", start: "row/2", end: "z" };
    assert.equal(await keysOf(client.scan(within)), ["row/2", "row/3"]);
    assert.equal(await keysOf(client.scan({ prefix: "row/", start: "a", end: "row/2" })), ["row/1"]);
    assert.equal(await keysOf(client.scan({ prefix: "row/", start: "s" })), []);
    assert.equal(await keysOf(client.scan({ prefix: "" })), await keysOf(client.scan()));
    assert.is((await client.checksum({ prefix: "row/" })).totalKvs, 3n);
    assert.equal(await client.checksum({}), await client.checksum("", ""));
    await client.deleteRange({ prefix: "row/", start: "row/2" });
    assert.equal(await keysOf(client.scan()), ["row", "row/1", "row0", "s"]);
    await client.deleteRange("row/", "row/~");
    await client.deleteRange("s", "");
    assert.equal(await keysOf(client.scan()), ["row", "row0"]);
  }));

test("a prefix of the highest bytes reaches to the end", () =>
  withCluster(async (parts) => {
    const { client, cluster } = parts;
    await fill(parts, ["a", "a\xff", "a\xff\xff1", "b", "\xff", "\xff\xff", "\xff\xff\xff"]);
    const count = async (prefix: number[]): Promise<number[]> => {
      const range = { prefix: new Uint8Array(prefix) };
      const forward = await keysOf(client.scan(range));
      const backward = await keysOf(client.reverseScan(range));
      return [forward.length, backward.length, Number((await client.checksum(range)).totalKvs)];
    };
    assert.equal(await count([0x61, 0xff]), [2, 2, 2]);
    assert.equal(await count([0xff]), [3, 3, 3]);
    assert.equal(await count([0xff, 0xff]), [2, 2, 2]);
    await client.deleteRange({ prefix: new Uint8Array([0xff, 0xff]) });
    assert.is(cluster.pairs.size, 5);
  }));

test("connect says what is wrong or unknown, at once", async () => {
  const refusal = (config?: unknown): Promise<string> => rejection(connect(config as never));
  const cases: [unknown, RegExp][] = [
    [{ pdEndpoints: "10.0.0.1:2379" }, /pdEndpoints: given the string .*expected an array/],
    [{ pdEndpoints: [] }, /pdEndpoints is empty/],
    [{ pdEndpoints: ["host:port"] }, /pdEndpoints\[0\]: given the string "host:port", expected "host:p/],
    [{ pdEndpoints: ["10.0.0.1:2379", 5] }, /pdEndpoints\[1\]: given the number 5/],
    [{ endpoints: ["10.0.0.1:2379"] }, /"endpoints"; did you mean pdEndpoints\?/],
    [{ pdEndpoints: ["a:1"], apiVersion: "v2" }, /apiVersion: given the string "v2", expected "auto" or "V1"/],
    [{ pdEndpoints: ["a:1"], concurrencyMax: 0 }, /concurrencyMax: given the number 0/],
    [{ pdEndpoints: ["a:1"], log: console.log }, /log: given a function, expected console, a pino logger/],
  ];
  for (const [config, expected] of cases) assert.match(await refusal(config), expected);
});

test("one address of PD is enough beside others that are none", () =>
  withCluster(async ({ pd }) => {
    const client = await connect({ pdEndpoints: ["", pd.address, "host:port"], apiVersion: "V1" });
    await client.put("k", "v");
    await client.close();
  }));

test("options that are undefined or null count as not given", () =>
  withCluster(
    async ({ client }) => {
      await client.put("k", "v", { ttlSeconds: undefined, timeoutMs: null } as never);
      assert.is(text(await client.get("k", { signal: null } as never)), "v");
      assert.equal(await keysOf(client.scan({ limit: null, start: undefined } as never)), ["k"]);
    },
    { timeoutMs: undefined, cf: null } as never,
  ));

test.run();
