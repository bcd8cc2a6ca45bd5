/** Values as the browser of keys lays them out. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8 } from "../../../../src/base/index.js";
import { jsonLines } from "../../../../src/pd/dashboard/web/json.js";
import { cutHex } from "../../../../src/pd/dashboard/web/text.js";

const hex = (text: string): string => toHex(utf8(text));

test("JSON is indented as JSON.stringify does it", () => {
  const value = { a: [1, { b: null }, [], {}], 'c"{,': "x: [y] \\", d: { e: "<b>é</b>" } };
  for (const indent of [0, 1]) {
    const lines = jsonLines(hex(JSON.stringify(value, null, indent)));
    assert.is(lines?.join("\n"), JSON.stringify(value, null, 2));
  }
});

test("long numbers, escapes and repeated names stay as they are", () => {
  const lines = jsonLines(hex('{"id":9007199254740993,"id":1.0,"s":"\\u0041"}'));
  assert.equal(lines, ["{", '  "id": 9007199254740993,', '  "id": 1.0,', '  "s": "\\u0041"', "}"]);
});

test("what is no object or array is left alone", () => {
  for (const text of ["", "12", '"a"', "null", '{"a":', "{a:1}", "[1] x"]) {
    assert.is(jsonLines(hex(text)), undefined, text);
  }
  assert.is(jsonLines("5b22ff225d"), undefined);
});

test("deep JSON does not grow by the square", () => {
  const lines = jsonLines(hex("[".repeat(2000) + "]".repeat(2000))) ?? [];
  assert.ok(lines.length > 0 && lines.every((line) => line.length < 40));
});

test("a value is cut between its characters", () => {
  const text = "aé€😀é€";
  for (let max = 1; max < utf8(text).length; max++) {
    const cut = Buffer.from(cutHex(hex(text), max), "hex");
    assert.ok(text.startsWith(cut.toString()) && cut.length > max - 4, `${max}`);
  }
});

test.run();
