/** Which regions own the keys of a span, against a model that lists each key. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, Prng } from "../../../../../src/base/index.js";
import { StoreMeta } from "../../../../../src/store/raftstore/shared/meta.js";

const KEYS = 12;
const keyOf = (at: number) => (at % KEYS === 0 ? EMPTY_BYTES : Uint8Array.of(at));

test("searches between changes find exactly the owners", () => {
  const [prng, meta, model] = [new Prng(1n), new StoreMeta(), new Map<number, number[]>()];
  for (let step = 0; step < 5000; step++) {
    const [id, from] = [prng.below(5), prng.below(KEYS)];
    const keys = Array.from({ length: prng.range(1, KEYS - from + 1) }, (_, i) => from + i);
    const span = { startKey: keyOf(from), endKey: keyOf(from + keys.length) };
    if (prng.ratio(1, 8)) {
      meta.setSpans(id, [span]);
      model.set(id, keys);
    } else if (prng.ratio(1, 7)) {
      meta.removeSpans(id);
      model.delete(id);
    }
    const owners = [...model].filter(([other, own]) => other !== id && own.some((key) => keys.includes(key)));
    assert.equal(
      meta.overlapping(span, id),
      owners.map(([other]) => other),
      `step ${step}`,
    );
  }
});

test.run();
