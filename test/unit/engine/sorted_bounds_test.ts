/** The list of the range cache's bounds finds what a plain search finds, for keys of any length. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes, concatBytes, Prng } from "../../../src/base/index.js";
import { SortedBounds } from "../../../src/engine/cache/sorted_bounds.js";
import { seedsFrom } from "../../support/seeds.js";

test("keys that differ before, at and after the end of their heads", () => {
  for (const seed of seedsFrom(0, 40)) {
    const prng = new Prng(BigInt(seed));
    const [list, model] = [new SortedBounds(), [] as Uint8Array[]];
    for (let step = 0; step < 300; step++) {
      const tail = Uint8Array.from({ length: prng.below(6) }, () => prng.pick([0, 7, 255]));
      const key = concatBytes(new Uint8Array(prng.pick([0, 28, 30, 50])).fill(7), tail);
      const index = model.filter((it) => compareBytes(it, key) <= 0).length;
      assert.is(list.firstAfter(concatBytes(tail, key, tail), tail.length, tail.length + key.length), index);
      const added = model.some((it) => compareBytes(it, key) === 0) ? [] : [key];
      const removed = model.splice(index, prng.pick([0, 0, 0, 0, 0, 1, 2]), ...added);
      list.splice(index, removed.length, added);
    }
  }
});

test.run();
