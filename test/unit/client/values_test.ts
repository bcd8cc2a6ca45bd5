/** The coding of the view `values`: what it keeps, what it refuses, and its stored bytes. */
import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { inspect } from "node:util";
import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import { test } from "uvu";
import { fromHex, toHex, utf8 } from "../../../src/base/index.js";
import { VALUES } from "../../../src/client/coding.js";
import { markedValue, readValue } from "../../../src/client/values/read.js";
import { STORED_VALUES } from "../../support/client/values.js";
import { seedOf } from "../../support/seeds.js";

const write = (value: unknown): Uint8Array => VALUES.bytes("the value", value);
const readHex = (hex: string): unknown => readValue(fromHex(`d9d9f7${hex}`));
const nested = (depth: number): unknown => (depth === 0 ? 1 : new Set([nested(depth - 1)]));

const DATES = fc.date({ noInvalidDate: true });
const ANY = fc.anything({
  withMap: true,
  withSet: true,
  key: fc.oneof(fc.string(), fc.constantFrom("__proto__", "7", "4294967294")),
  values: [
    DATES,
    fc.double(),
    fc.maxSafeInteger(),
    fc.bigInt(),
    fc.uint8Array(),
    fc.string({ unit: "binary" }),
    fc.constantFrom(null, undefined, true, false, -0, "\ufeff"),
  ],
});

test("a value comes back as structuredClone copies it, and in its order", async () => {
  const law = fc.property(fc.tuple(ANY, DATES), (value) => {
    const [back, copy] = [readValue(write(value)), structuredClone(value)];
    deepEqual(back, copy);
    equal(inspect(back, { depth: null }), inspect(copy, { depth: null }));
  });
  await fc.assert(law, { seed: seedOf(1), numRuns: 500 });
});

test("the stored layout stays, and Python's bytes read as the same values", () => {
  for (const { cbor2, name, rutile, value } of STORED_VALUES) {
    equal(toHex(write(value)), toHex(rutile), name);
    deepEqual([readValue(rutile), readValue(cbor2)], [value, value], name);
  }
});

test("the choices of other encoders are read", () => {
  deepEqual(readValue(fromHex("bf61619f1801ffff")), { a: [1] });
  deepEqual(readHex("c11a514b67b0"), new Date("2013-03-21T20:04:00Z"));
  const time = toHex(utf8("2020-01-01T00:00:00.123456+02:00"));
  deepEqual(readHex(`c07820${time}`), new Date("2019-12-31T22:00:00.123Z"));
});

test("values of another realm are kept, and no bytes are shared", () => {
  const made = runInNewContext("({ a: [new Date(1), new Map([[1, new Set([Uint8Array.of(1)])]])] })");
  deepEqual(readValue(write(made)), structuredClone(made));
  const given = Buffer.alloc(100_000, 1);
  const stored = write(given);
  given.fill(2);
  const back = readValue(Buffer.from(stored.buffer, stored.byteOffset, stored.length));
  stored.fill(3);
  ok(back instanceof Uint8Array && back.every((byte) => byte === 1));
});

test("what would change is refused, with its place", () => {
  const loop: unknown[] = [];
  loop.push(loop);
  const detached = new Uint8Array(1);
  structuredClone(detached, { transfer: [detached.buffer] });
  const refused = [
    ...[() => 1, Symbol(), /a/, new Error(), Promise.resolve(), new WeakMap(), Object(1)],
    ...[new (class {})(), new (class extends Map {})(), new (class extends Uint8Array {})()],
    ...[new ArrayBuffer(1), new Float32Array(1), detached, Object.create({ a: 1 })],
    ...[new Date(NaN), "\ud800", { "\ud800": 1 }, new Array(1), { [Symbol()]: 1 }, loop],
    ...[[], new Date(), new Map(), new Set()].map((it) => Object.assign(it, { extra: 1 })),
  ];
  for (const value of refused) {
    throws(
      () => write({ a: [new Map([[1, value]])] }),
      {
        code: "RUTILE:Client:InvalidArgument",
        message: /the value\.a\[0\]\.values\(\)\[0\]/,
      },
      inspect(value),
    );
  }
});

test("writing and reading have the same bounds", () => {
  for (const value of [nested(100), 2n ** 32768n - 1n]) deepEqual(readValue(write(value)), value);
  throws(() => write(nested(101)), /100 levels/);
  throws(() => readHex(`${"81".repeat(101)}01`), /100 levels/);
  throws(() => write(2n ** 32768n), /4096 bytes/);
  throws(() => readHex(`c2591001${"01".repeat(4097)}`), /4096 bytes/);
  const rows = new Array(999).fill(new Array(1000).fill(0));
  const most = write(rows);
  equal((readValue(most) as unknown[]).length, 999);
  throws(() => write([rows]), /1000000 items/);
  throws(() => readValue(Buffer.concat([fromHex("81"), most.subarray(3)])), /1000000 items/);
  throws(() => write(new Array(257).fill(new Uint8Array(1 << 20))), /256 MiB/);
});

test("objects with numbers as names take memory in proportion to their bytes", () => {
  const before = process.memoryUsage().heapUsed;
  const objects = readHex(`994e20${"a1643130303000".repeat(20_000)}`) as unknown[];
  ok(process.memoryUsage().heapUsed - before < 100e6);
  deepEqual(objects.at(-1), { 1000: 0 });
});

test("bad bytes are refused, and so are those of other views", () => {
  const cut = ["", "9affffffff", "5affffffff", "9f", "bf01ff"];
  const wrong = ["0101", "ff", "81ff", "61ff", "7f6161ff", "a201010102", "d90102820101"];
  const tags = ["d81c80", "c201", "c1f97e00", "c06131", "d9d9f7".repeat(50_000)];
  for (const hex of [...cut, ...wrong, ...tags, `c074${toHex(utf8("2021-02-30T00:00:00Z"))}`]) {
    throws(() => readHex(hex), { name: "Error" }, hex.slice(0, 40));
  }
  for (const text of ["", "ab", "{}", "1.5", "!"]) throws(() => readValue(utf8(text)), /55799/);
});

test("whatever damaged bytes read as can be the expected value of a swap", async () => {
  const law = fc.property(ANY, fc.nat(), fc.nat(255), (value, at, byte) => {
    const bytes = write(value);
    bytes[at % bytes.length] = byte;
    const found = markedValue(bytes);
    return found === undefined || VALUES.isSame(bytes, write(found.value));
  });
  await fc.assert(law, { seed: seedOf(2), numRuns: 500 });
});

test.run();
