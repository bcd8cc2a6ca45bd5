/** What the text in a search field stands for. */
import { inspect } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { keyInRange, prefixNext, toHex, utf8 } from "../../../../src/base/index.js";
import { arrayKeyText, encodeArrayKey, type KeyPart } from "../../../../src/format/codec/index.js";
import { readingsOf, spellingsOf, typedArray } from "../../../../src/pd/dashboard/typed_keys.js";
import { pieces } from "../../../../src/pd/dashboard/web/text.js";

const shown = (bytes: Uint8Array): string =>
  pieces(toHex(bytes))
    .map(({ text }) => text)
    .join("");

function finds(typed: string, key: Uint8Array): boolean {
  return readingsOf(utf8(typed)).some(({ end, prefix }) => keyInRange(key, prefix, end ?? prefixNext(prefix)));
}

const ARRAYS: readonly KeyPart[][] = [
  ["user", 10],
  ["it's", 'a "b"', "'\"`", -1.5, 7n, true],
  ["👩‍👧", "\\u{41}", "a\n\u0000\u202e\u007f", "],"],
  [Uint8Array.of(1, 255), new Uint8Array(0), new Uint8Array(32), "<Buffer 01>"],
];

test("an array is read as Node prints it, and as the list shows it", () => {
  for (const parts of ARRAYS) {
    const listed = shown(utf8(arrayKeyText(encodeArrayKey(parts)) ?? ""));
    for (const text of [inspect(parts), listed, ` ${listed} `]) assert.equal(typedArray(text), parts, text);
  }
  assert.equal(typedArray(inspect(["id", Buffer.of(1, 255)])), ["id", Uint8Array.of(1, 255)]);
});

test("a beginning finds the keys that it begins, and no others", () => {
  const key = encodeArrayKey(["user", "ada", 1]);
  for (const typed of ["us", "user ", '["us', '["user"', '["user",', "['user', 'a", '["user",…]'])
    assert.ok(finds(typed, key), typed);
  for (const typed of ["users", '["us"', '["user","b', "[user]", "[", '["user",1'])
    assert.not.ok(finds(typed, key), typed);
});

test("other keys are found as the list shows them, and as they are", () => {
  for (const key of [utf8("a\u200d\u0000"), Uint8Array.of(0x41, 0xff, 0), utf8("a\\x00"), utf8(" a"), utf8('["a"]')])
    assert.ok(finds(shown(key), key), shown(key));
  for (const bytes of [Uint8Array.of(0xff), utf8("\ufeff"), utf8(" a"), utf8("\\u{110000}")])
    assert.equal(spellingsOf(bytes), [bytes]);
});

test("hex after 0x stands for bytes, and then for a text", () => {
  const prefixes = (typed: string) => readingsOf(utf8(typed)).map(({ prefix }) => toHex(prefix));
  assert.equal(prefixes("0xFF00").slice(0, 2), ["ff00", toHex(utf8("0xFF00"))]);
  assert.is(prefixes("0xF")[0], "307846");
});

test.run();
