/** The summary of a region against a model: a plan never skips a key that has an event above its checkpoint. */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { spanHolds } from "../../../../src/base/index.js";
import { FeedQuota } from "../../../../src/store/cdc/index.js";
import type { KeyChange } from "../../../../src/store/cdc/records.js";
import { KeySummary } from "../../../../src/store/cdc/summary.js";
import { seedsFrom } from "../../../support/seeds.js";

const KEYS = 200;
const keyOf = (i: number): string => `${1000 + i}`;
const hasEventAbove = (change: KeyChange, ts: bigint): boolean => change.commitTs > ts || change.expiresTs > ts;

const WRITES = fc.array(fc.tuple(fc.nat(KEYS), fc.oneof(fc.constant(0), fc.nat(300)), fc.nat(4)), {
  maxLength: 40,
  size: "max",
});
const WATCH = fc.record({
  ...{
    first: fc.nat(KEYS),
    length: fc.nat(KEYS),
    age: fc.nat(60),
    blockKeys: fc.integer({ min: 1, max: 100 }),
  },
  ...{ duringSurvey: WRITES, beforePlan: WRITES, isCleared: fc.nat(9).map((n) => n === 5) },
});

test("a plan has each key with a later event exactly once", async () => {
  const property = fc.property(fc.array(WATCH, { maxLength: 20, size: "max" }), (watches) => {
    const quota = new FeedQuota(0);
    const summary = new KeySummary(quota, 16);
    const model = new Map<string, KeyChange>();
    let nowTs = 100n;
    const write = ([at, ttl, kind]: [number, number, number]): void => {
      const change = {
        key: keyOf(at),
        commitTs: ++nowTs,
        expiresTs: ttl === 0 ? 0n : nowTs + BigInt(ttl),
      };
      const known = model.get(change.key);
      // A bulk load may write below the newest version.
      if (kind === 3 && known !== undefined) change.commitTs = known.commitTs - 1n;
      else model.set(change.key, change);
      summary.onWrite(change);
    };
    for (const { age, beforePlan, blockKeys, duringSurvey, first, isCleared, length } of watches) {
      const span = { start: keyOf(first), end: keyOf(first + length) };
      const ts = nowTs - BigInt(age);
      for (let gap = summary.firstGap(span, ts); gap !== undefined;) {
        const block = { start: gap.start, end: `${Math.min(+gap.start + blockKeys, +gap.end)}` };
        const found = [...model.values()].filter((it) => spanHolds(block, it.key) && hasEventAbove(it, ts));
        summary.beginDraft(gap);
        duringSurvey.forEach(write);
        summary.finishDraft(block.end, ts, found);
        gap = summary.firstGap(span, ts, block.end);
      }
      const planner = summary.planner(span, ts);
      if (isCleared) summary.clear();
      beforePlan.forEach(write);
      const { parts } = planner();
      for (const [key, change] of model) {
        const reads = parts.filter((it) => ("key" in it ? it.key === key : spanHolds(it, key))).length;
        const single = parts.find((it) => "key" in it && it.key === key);
        if (single && "key" in single) assert.ok(single.commitTs >= change.commitTs, `no change of ${key} is newer`);
        if (!spanHolds(span, key)) assert.is(reads, 0, key);
        else assert.ok(hasEventAbove(change, ts) ? reads === 1 : reads <= 1, key);
      }
    }
    summary.clear();
    assert.not(quota.isExceeded, "all memory is given back");
  });
  for (const seed of seedsFrom(1, 3)) await fc.assert(property, { seed, numRuns: 20, endOnFailure: true });
});

test.run();
