/** Which keys let a sum skip the shapes of all keys between them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { areOfOneSection, encodeArrayKey } from "../../../../src/format/codec/index.js";

test("only keys with one collection's name and section are of one section", () => {
  const first = encodeArrayKey(["a", "#record", 1]);
  const others = [["a", "#record", 2], ["c", "#record", 1], ["a", "#index", 1], ["a", "#record\0", 1], ["a"]];
  assert.equal(
    others.map((parts) => areOfOneSection(first, encodeArrayKey(parts))),
    [true, false, false, false, false],
  );
  assert.not.ok(areOfOneSection(encodeArrayKey(["a", "waiting", 1]), encodeArrayKey(["a", "waiting", 2])));
});

test.run();
