/** What the view json refuses to store, and how errors name keys. */
import { runInNewContext } from "node:vm";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../src/base/index.js";
import { JSON_TEXT } from "../../../src/client/coding.js";
import { ClientError, KeyExistsError } from "../../../src/client/index.js";
import { keyModeOf } from "../../../src/client/internal.js";

const stored = (value: unknown): string => utf8Decode(JSON_TEXT.bytes("the value", value));

function refusalOf(value: unknown): string {
  try {
    return `stored as ${stored(value)}`;
  } catch (error) {
    assert.instance(error, ClientError);
    assert.is((error as ClientError).code, "RUTILE:Client:InvalidArgument");
    return (error as ClientError).message;
  }
}

class Hidden {
  readonly #amount = 5;
  get amount(): number {
    return this.#amount;
  }
}

const LOSSY: readonly (readonly [unknown, RegExp])[] = [
  [new Map([["a", 1]]), /a Map, .*Object\.fromEntries/],
  [runInNewContext("new Map([[1, 2]])"), /a Map/],
  [new Set([1]), /a Set, .*Array\.from/],
  [new WeakMap(), /a WeakMap/],
  [Promise.resolve(1), /a promise \(await it first\)/],
  [[1].values(), /Array\.from/],
  [new URLSearchParams("a=1"), /URLSearchParams/],
  [/a/, /a RegExp/],
  [Object.assign(new Error("lost"), { code: 1 }), /an Error/],
  [new Hidden(), /a Hidden/],
  [Uint8Array.of(1), /Uint8Array, .*base64/],
  [Buffer.from("a"), /a Buffer, .*base64/],
  [new ArrayBuffer(1), /an ArrayBuffer/],
  [Number.NaN, /NaN/],
  [Object(Number.NEGATIVE_INFINITY), /-Infinity/],
  [new Date(Number.NaN), /invalid Date/],
  [() => 1, /a function/],
  [Symbol("s"), /a symbol/],
  [1n, /cannot be represented in JSON/],
  [10n ** 18n, /would be read back as a number/],
  [{ toJSON: () => new Map() }, /a Map/],
];

test("json refuses what it would store as something else, and names the place", () => {
  for (const [value, expected] of LOSSY) {
    assert.match(refusalOf(value), /^the value[: ]/);
    const nested = refusalOf({ first: { a: [] }, "all users": [{}, { tags: value }] });
    assert.match(nested, /^the value\["all users"\]\[1\]\.tags[: ]/);
    assert.match(nested, expected);
  }
  assert.match(refusalOf(undefined), /^the value: given undefined/);
  assert.match(refusalOf([1, undefined]), /^the value\[1\]: given undefined/);
  assert.match(refusalOf(new Array(1)), /^the value\[0\]: given undefined/);
  const circle: unknown[] = [];
  circle.push(circle);
  assert.match(refusalOf(circle), /cannot be represented in JSON/);
});

test("json stores what JSON.stringify writes for everything else", () => {
  const shared = { a: 1 };
  const point = new (class {
    readonly x = 1;
  })();
  const values = [
    ...[null, 0, "", false, [], {}, Object.create(null), runInNewContext("({ a: {} })")],
    ...[{ absent: undefined }, [shared, shared], point, new Date(0), new URL("http://a/")],
    ...[Object("text"), JSON.parse('{"then": 1, "": {"": 2}}')],
  ];
  for (const value of values) assert.is(stored(value), JSON.stringify(value));
});

const read = (text: string): unknown => JSON_TEXT.value(utf8(text), utf8("key"), keyModeOf("V1", "txn", 0));

test("json reads an integer that a number would change as a bigint, wherever it is, and writes its digits", () => {
  for (const integer of [2n ** 53n + 1n, -1234567890123456789n, 2n ** 60n, 10n ** 21n, 10n ** 400n]) {
    assert.is(read(`${integer}`), integer);
    // The search for long integers looks only at some positions.
    for (let shift = 0; shift < 34; shift++) {
      const pad = "7".repeat(shift);
      for (const value of [[pad, integer], [pad, [integer, 1]], { [pad]: { a: 0.1 + 0.2, b: integer } }]) {
        assert.equal(read(stored(value)), value);
      }
      assert.equal(read(`[${" ".repeat(shift)}\n${integer} ]`), [integer]);
    }
  }
  const ids = '{"id":1234567890123456789,"like a number":1234567890123456800,"text":"a, 1234567890123456789"}';
  assert.is(stored(read(ids)), ids);
  assert.ok(JSON_TEXT.isSame(utf8(ids.replace(":", ": ")), utf8(ids)));
  assert.not.ok(JSON_TEXT.isSame(utf8("[9007199254740993]"), utf8("[9007199254740992]")));
});

test("json finds such an integer beside long strings and among many numbers", () => {
  const integer = 2n ** 53n + 1n;
  const many = (item: unknown): unknown[] => Array.from({ length: 2000 }, () => item);
  const long = "lorem ipsum ".repeat(500);
  for (const filler of [
    long,
    many(7),
    many(1767225600000),
    many(0.1 + 0.2),
    many([0.5, long.slice(0, 50)]),
    many({ a: 1 }),
  ]) {
    for (const value of [[filler], [filler, integer], { a: { b: -integer }, filler }, [integer, filler].flat()])
      assert.equal(read(stored(value)), value);
  }
  const deep = read(`${"[".repeat(1500)}${integer}${"]".repeat(1500)}`) as unknown[];
  assert.equal(deep.flat(1500), [integer]);
});

test("json keeps an integer that is written with a fraction of zeros", () => {
  const text = "[9007199254740993.0,-9007199254740993.00,9007199254740992.0,3.0]";
  assert.is(stored(read(text)), "[9007199254740993,-9007199254740993,9007199254740992,3]");
});

test("BigInt.prototype.toJSON decides for every bigint, and so keeps its digits too", () => {
  Reflect.set(BigInt.prototype, "toJSON", function (this: bigint) {
    return `${this}`;
  });
  try {
    assert.is(stored(read('{"id":1234567890123456789}')), '{"id":"1234567890123456789"}');
    assert.is(stored([5n, 10n ** 18n]), '["5","1000000000000000000"]');
  } finally {
    Reflect.deleteProperty(BigInt.prototype, "toJSON");
  }
});

test("json reads every number that it has written as that number", () => {
  const numbers = [2 ** 53, -(2 ** 60), 1e20, 1e21, 1.7e308, 1e-7 / 3, 1772373900123 * 1e6];
  assert.equal(read(stored(numbers)), numbers);
  assert.equal(read(stored([...numbers, 2n ** 64n])), [...numbers, 2n ** 64n]);
});

test("an error shows a key as text if it is text, and never as control codes", () => {
  const shown = (key: Uint8Array): string | undefined =>
    /^key (.*): it has a value/.exec(new KeyExistsError(key).message)?.[1];
  assert.is(shown(utf8("user/é😀")), '"user/é😀"');
  assert.is(shown(utf8("a\nb")), '"a\\nb"');
  assert.is(shown(Uint8Array.of(0x61, 0xff)), "0x61ff");
  assert.is(shown(utf8("\x1b[2J")), "0x1b5b324a");
  assert.is(shown(utf8("\u009b")), "0xc29b");
  assert.is(shown(utf8("k".repeat(5000))), `"${"k".repeat(200)}"… (5000 bytes)`);
});

test.run();
