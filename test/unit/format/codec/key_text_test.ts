/** What the tools print of a key, they take as that key. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, toHex } from "../../../../src/base/index.js";
import { cutArrayText, parseKey, printKey, printWireKey } from "../../../../src/format/codec/index.js";
import { testPrng } from "../../../support/seeds.js";

test("any bytes come back from their text", () => {
  const prng = testPrng(37);
  const alphabet = [0, 0, 1, 2, 2, 0x14, 0x15, 0x21, 0x26, 0x27, 0x22, 0x30, 0x78, 0x5c, 0xc3, 0xa9, 0xff];
  for (let round = 0; round < 5000; round++) {
    const key = Uint8Array.from({ length: prng.below(10) }, () => prng.pick(alphabet));
    assert.is(toHex(parseKey(printKey(key))), toHex(key));
  }
});

test("numbers beyond 2^53 come back as they are printed", () => {
  for (const text of [`[${2 ** 62}]`, "[1e+21]", "[9007199254740993n]"]) {
    assert.is.not(parseKey(text)[0], "[".charCodeAt(0));
    assert.is(printKey(parseKey(text)), text);
  }
});

test("a key of a keyspace names it, and a text that begins alike does not", () => {
  const shown = ["78000102026100", "72000000", "7261696e79"].map((hex) => printWireKey(fromHex(hex)));
  assert.equal(shown, ['txn/258 ["a"]', "raw/0", "rainy"]);
});

test("the first bytes of an array do not read as a whole key", () => {
  const shown = ["0261", "02610021c0", "02610021", "2161", "ff"].map((hex) => cutArrayText(fromHex(hex)));
  assert.equal(shown, ['["a…', '["a",…]', '["a",…]', undefined, undefined]);
});

test.run();
