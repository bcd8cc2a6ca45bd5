/** The index of spans against a plain search, while spans come and go. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { SpanIndex, spanHolds, textSpanOf } from "../../../src/base/index.js";
import { seedsFrom, testPrng } from "../../support/seeds.js";

test("it finds exactly the spans that hold a key", () => {
  for (const seed of seedsFrom(1, 20)) {
    const prng = testPrng(seed);
    const key = (): Uint8Array => Uint8Array.from({ length: prng.below(3) }, () => prng.pick([0, 1, 0x7f, 0x80, 0xff]));
    const index = new SpanIndex<{ id: number; span: ReturnType<typeof textSpanOf> }>();
    const items: Parameters<typeof index.add>[0][] = [];
    for (let id = 0; id < 300; id++) {
      if (items.length > 0 && prng.ratio(1, 3)) {
        for (const item of items.splice(prng.below(items.length), 1)) index.delete(item);
      } else {
        const item = { id, span: textSpanOf({ start: key(), end: key() }) };
        items.push(item);
        index.add(item);
      }
      const text = Buffer.from(key()).toString("latin1");
      const found = index.holding(text).sort((a, b) => a.id - b.id);
      assert.equal(
        found,
        items.filter(({ span }) => spanHolds(span, text)),
        `seed ${seed}, step ${id}`,
      );
    }
  }
});

test.run();
