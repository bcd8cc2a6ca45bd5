/** What the view json refuses to store, and how errors name keys. */
import { runInNewContext } from "node:vm";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../src/base/index.js";
import { JSON_TEXT } from "../../../src/client/coding.js";
import { ClientError, KeyExistsError } from "../../../src/client/index.js";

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
