/** Array keys: their bytes, their order, how they are told from other keys, and their text. */
import * as fc from "fast-check";
import { pack } from "fdb-tuple";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes, fromHex, keyInRange, prefixNext, toHex, utf8 } from "../../../../src/base/index.js";
import {
  arrayKeyText,
  arrayPrefixRange,
  decodeArrayKey,
  encodeArrayKey,
  extendArrayKey,
  isAmongArrays,
  isAmongTexts,
  isPlainText,
  KEY_BIGINT_BOUND,
  type KeyPart,
  parseArrayKey,
  recordKeyOf,
} from "../../../../src/format/codec/index.js";
import { compareArrays } from "../../../support/open/order.js";

/** The first four are the examples of FoundationDB's design document; the others follow its rules. */
const VECTORS: readonly (readonly [readonly KeyPart[], string])[] = [
  [[utf8("foo\0bar")], "01666f6f00ff62617200"],
  [["F\u00d4O\0bar"], "0246c3944f00ff62617200"],
  [[-5551212n], "11ab4b93"],
  [[-42], "213fbaffffffffffff"],
  [[0n], "14"],
  [[255n, 256n, -1n], "15ff16010013fe"],
  [[2n ** 64n], "1d09010000000000000000"],
  [[-(2n ** 64n)], "0bf6feffffffffffffffff"],
  [["user", 10], "02757365720021c024000000000000"],
  [["", false, true], "02002627"],
];

test("arrays have the bytes of FoundationDB's tuples", () => {
  for (const [parts, hex] of VECTORS) {
    assert.is(toHex(encodeArrayKey(parts)), hex);
    assert.equal(decodeArrayKey(fromHex(hex))?.map(String), parts.map((it) => plain(it)).map(String));
  }
});

const plain = (part: KeyPart): KeyPart => (typeof part === "object" ? Uint8Array.from(part) : part);

const BIGGEST = KEY_BIGINT_BOUND - 1n;
const PART = fc.oneof(
  fc.uint8Array({ maxLength: 3 }),
  fc.array(fc.constantFrom(0, 1, 255), { maxLength: 3 }).map((bytes) => Uint8Array.from(bytes)),
  fc.string({
    unit: fc.constantFrom("a", "b", "\0", "\ufeff", "\uffff", "😀", '"', "]"),
    maxLength: 3,
  }),
  fc.bigInt({ min: -300n, max: 300n }),
  fc.bigInt({ min: -(2n ** 70n), max: 2n ** 70n }),
  fc.bigInt({ min: -BIGGEST, max: BIGGEST }),
  fc.integer({ min: -3, max: 3 }),
  fc.double({ noNaN: true }).map((number) => number + 0),
  fc.boolean(),
);
const ARRAY = fc.array(PART, { minLength: 1, maxLength: 3 });
const RUNS = { numRuns: 2000 };

test("an array comes back from its bytes and from its text, each part in its type", async () => {
  const law = fc.property(ARRAY, (parts) => {
    const key = encodeArrayKey(parts);
    assert.equal(decodeArrayKey(key), parts);
    assert.equal(parseArrayKey(arrayKeyText(key) as string), parts);
  });
  await fc.assert(law, RUNS);
});

test("parts have the bytes that FoundationDB's library gives them, however long they are", async () => {
  const itemOf = (part: KeyPart) =>
    typeof part === "number"
      ? ({ type: "double", value: part } as const)
      : typeof part === "object"
        ? Buffer.from(part)
        : part;
  const check = (parts: KeyPart[]): void => {
    const key = encodeArrayKey(["a", ...parts]);
    assert.is(toHex(key), pack(["a", ...parts].map(itemOf)).toString("hex"));
    assert.equal(decodeArrayKey(key), ["a", ...parts]);
  };
  await fc.assert(fc.property(ARRAY, check), RUNS);
  for (let bits = 56n; bits <= 72n; bits += 8n)
    check([-1n, 0n, 1n].flatMap((it) => [2n ** bits + it, it - 2n ** bits]));
  check(["\0".repeat(20_000), "€".repeat(20_000), new Uint8Array(20_000)]);
});

test("an entry of an index leads to its record's key, and other bytes to none outside the records", async () => {
  const [index, recordPrefix] = [encodeArrayKey(["a", "#index", "i"]), encodeArrayKey(["a", "#record"])];
  const law = fc.property(ARRAY, ARRAY, (fields, own) => {
    const shape = { recordPrefix, after: { bytes: index.length, parts: fields.length } };
    const entry = extendArrayKey(index, [...fields, ...own]);
    assert.equal(recordKeyOf(shape, entry, utf8("")), extendArrayKey(recordPrefix, own));
    assert.is(recordKeyOf(shape, extendArrayKey(index, fields), utf8("")), undefined);
  });
  await fc.assert(law, RUNS);
  const ofValue = (text: string) => recordKeyOf({ recordPrefix }, index, utf8(text));
  assert.equal(ofValue('["é",-0,true]'), extendArrayKey(recordPrefix, ["é", 0, true]));
  for (const text of ["", "1", "[null]", "[[1]]", '{"a":1}']) assert.is(ofValue(text), undefined, text);
  assert.is(recordKeyOf({ recordPrefix, after: { bytes: 2 ** 32 - 1, parts: 2 ** 32 - 1 } }, index, index), undefined);
});

test("bytes sort as their parts do, and a prefix holds the arrays that begin with its parts", async () => {
  const law = fc.property(fc.array(PART, { maxLength: 1 }), ARRAY, ARRAY, (shared, left, right) => {
    const [a, b] = [shared.concat(left), shared.concat(right)];
    const order = compareBytes(encodeArrayKey(a), encodeArrayKey(b));
    assert.is(Math.sign(order) + 0, compareArrays(a, b));
    const { end, start } = arrayPrefixRange(a);
    assert.ok(keyInRange(encodeArrayKey([...a, ...b]), start, end));
    const begins = compareArrays(a, b.slice(0, a.length)) === 0;
    assert.is(keyInRange(encodeArrayKey(b), start, end), begins);
  });
  await fc.assert(law, RUNS);
});

test("a prefix does not hold a longer text", () => {
  const { end, start } = arrayPrefixRange(["user"]);
  for (const name of ["users", "user\0", "user\0x"]) {
    assert.not(keyInRange(encodeArrayKey([name]), start, end), name);
  }
});

test("a prefix of booleans does not hold the words that begin with their bytes", () => {
  const [yes, no] = [arrayPrefixRange([true]), arrayPrefixRange([false])];
  assert.not(keyInRange(Buffer.from("'tis"), yes.start, yes.end));
  assert.not(keyInRange(Buffer.from("&amp;"), no.start, no.end));
  assert.ok(keyInRange(encodeArrayKey([true, true]), yes.start, yes.end));
});

test("a plain text begins with the bytes of a prefix only if isAmongTexts says so", () => {
  const numberOf = (text: Uint8Array) => Buffer.from(text.map((byte) => ~byte)).readDoubleBE();
  const prefixes = [[true], [false, true], [true, "a"], [true, 1], [7], [0.1], [5n], ["a"]];
  const texts = ["'", "' x", "&'é", "'tis", "!", "!12345678x", "!1234567é", "a"].map((text) => utf8(text));
  for (const digits of ["12345678", "1234567é"]) prefixes.push([numberOf(utf8(digits).subarray(0, 8))]);
  for (const prefix of prefixes) {
    const { start } = arrayPrefixRange(prefix);
    const beginsText = texts.some((text) => keyInRange(text, start, prefixNext(start)));
    assert.is(isAmongTexts(prefix), beginsText, `${prefix}`);
  }
  assert.is(prefixes.filter(isAmongTexts).length, 4);
});

test("all keys in the range of a prefix are among the arrays, except plain texts", () => {
  const spaced = decodeArrayKey(utf8("!@ spaced\0"));
  assert.ok(spaced !== undefined);
  for (const parts of [...VECTORS.map(([parts]) => parts), [true], [false], spaced]) {
    const { end, start } = arrayPrefixRange(parts.slice(0, 1));
    assert.ok(isAmongArrays(encodeArrayKey(parts)), toHex(start));
    for (const rest of ["\0", "x", "x\0", "'", "'\0", "(\0", "\x02eve\0x"]) {
      const key = Buffer.concat([start, utf8(rest)]);
      assert.is(isAmongArrays(key), keyInRange(key, start, end) && !isPlainText(key), toHex(key));
    }
  }
  for (const text of ["", "a\0", "\0a", "\n\0", "#\0", "!a\0b", "\rabc"])
    assert.not.ok(isAmongArrays(utf8(text)), text);
});

test("-0 is the key of 0", () => {
  assert.equal(encodeArrayKey([-0]), encodeArrayKey([0]));
});

test("no plain text is an array, although some are tuples", () => {
  for (const text of ["&", "'", "&&", "!12345678", "\r1234567", "'!abcdefgh", "user/1", "é"]) {
    assert.is(decodeArrayKey(utf8(text)), undefined, text);
  }
  assert.is(toHex(encodeArrayKey([true])), "2700");
});

test("bytes are an array only if that array has the same bytes", async () => {
  const cut = ["0261", "15", "1500", "2100", "0200ff", "02ff00", "1400", "050000", "217fffffffffffffff"];
  for (const hex of ["", ...cut]) assert.is(decodeArrayKey(fromHex(hex)), undefined, hex);
  const byte = fc.oneof(fc.integer({ min: 0, max: 0x33 }), fc.constantFrom(0, 0xff));
  const law = fc.property(fc.array(byte, { maxLength: 12 }), (list) => {
    const parts = decodeArrayKey(Uint8Array.from(list));
    if (parts !== undefined) assert.equal([...encodeArrayKey(parts)], list);
  });
  await fc.assert(law, RUNS);
});

test("the text of an array is safe for a terminal, and other texts are no arrays", () => {
  const key = encodeArrayKey(["a\u202e\x1b", 1.5, 7n, true, Uint8Array.of(0, 255)]);
  assert.is(arrayKeyText(key), '["a\\u202e\\u001b",1.5,7n,true,0x00ff]');
  assert.equal(parseArrayKey('[ "user" , 10 ] '), ["user", 10]);
  for (const text of ["[]", "[1,]", "[1", "[1]x", "[null]", "[[1]]", "[a]", "[0x1]", "[NaN]", "1"]) {
    assert.is(parseArrayKey(text), undefined, text);
  }
});

test.run();
