/** Fields of JSON from outside: empty values for what is missing, a note of what is wrong. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { JsonFields } from "../../../src/base/index.js";

test("missing fields and null have the type's empty value", () => {
  const fields = new JsonFields({ a: null }, "it");
  const read = [fields.text("a"), fields.whole("b"), fields.flag("c"), fields.list("d")];
  assert.equal(read, ["", 0, false, []]);
  assert.equal([fields.texts("e"), fields.textMap("toString")], [[], {}]);
  assert.is(fields.wrong, undefined);
});

test("the first wrong field is noted, and reads as empty", () => {
  const fields = new JsonFields({ a: 1, b: 1.5, c: ["x", 2] }, "it");
  assert.equal([fields.text("a"), fields.whole("b"), fields.texts("c")], ["", 0, []]);
  assert.is(fields.wrong, "a: given the number 1, expected a string");
});

test("what is no object is wrong at once", () => {
  for (const given of [null, [], "x", undefined])
    assert.match(new JsonFields(given, "rule").wrong ?? "", /^rule: given .*expected a JSON object/);
});

test.run();
