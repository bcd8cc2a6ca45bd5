/** The order of work on ranges. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8 } from "../../../../../src/base/index.js";
import { gapsBetween, type KeySpan, mergeSpans, spansOverlap } from "../../../../../src/format/region/index.js";
import { RangeJobs } from "../../../../../src/store/raftstore/snapshot/range_jobs.js";
import { testPrng } from "../../../../support/seeds.js";

function span(startKey: string, endKey: string): KeySpan {
  return { startKey: utf8(startKey), endKey: utf8(endKey) };
}

function text(spans: readonly KeySpan[]): string {
  return spans.map((range) => `${utf8Text(range.startKey)}-${utf8Text(range.endKey)}`).join(" ");
}

function utf8Text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

test("spans merge where they overlap or touch; gaps are the rest", () => {
  const spans = [span("m", "p"), span("a", "c"), span("b", "d"), span("d", "e"), span("x", "")];
  assert.is(text(mergeSpans(spans)), "a-e m-p x-");
  assert.is(text(gapsBetween(spans)), "-a e-m p-x");
  assert.is(text(gapsBetween([])), "-");
  assert.is(text(gapsBetween([span("", "")])), "");
  assert.is(text(mergeSpans([span("c", ""), span("d", "e")])), "c-");
  assert.not(spansOverlap(span("a", "b"), span("b", "c")));
  assert.ok(spansOverlap(span("a", ""), span("x", "y")));
});

test("jobs never run beside or before an earlier one that overlaps", () => {
  const prng = testPrng(3);
  for (let round = 0; round < 200; round++) {
    const jobs = new RangeJobs(prng.range(1, 4));
    const started: number[] = [];
    const ended = new Set<number>();
    const finish = new Map<number, () => void>();
    const spans: KeySpan[] = [];
    for (let i = 0; i < 20; i++) {
      const start = prng.below(200);
      const keys = {
        startKey: Uint8Array.of(start),
        endKey: prng.ratio(1, 10) ? new Uint8Array(0) : Uint8Array.of(Math.min(255, start + prng.range(1, 60))),
      };
      spans.push(keys);
      jobs.add([keys], (done) => {
        for (let before = 0; before < i; before++) {
          const earlier = spans[before] as KeySpan;
          const blocks = !ended.has(before) && spansOverlap(earlier, keys);
          assert.not(blocks, `round ${round}: ${i} runs before ${before} ended`);
        }
        started.push(i);
        finish.set(i, done);
      });
      if (prng.ratio(1, 2)) endOne();
    }
    while (jobs.size > 0) endOne();
    assert.is(started.length, 20, `round ${round}: all ran`);

    function endOne(): void {
      const running = [...finish.keys()];
      const job = running[prng.below(Math.max(1, running.length))];
      if (job === undefined) return;
      const done = finish.get(job);
      finish.delete(job);
      ended.add(job);
      done?.();
    }
  }
});

test("jobs that touch nothing in common run side by side, up to the bound", () => {
  const jobs = new RangeJobs(2);
  const running: string[] = [];
  const ends: (() => void)[] = [];
  for (const range of [span("a", "b"), span("c", "d"), span("e", "f")]) {
    jobs.add([range], (done) => {
      running.push(toHex(range.startKey));
      ends.push(done);
    });
  }
  assert.is(running.length, 2);
  ends[0]?.();
  assert.is(running.length, 3);
  assert.throws(() => ends[0]?.(), /a job ends once/);
});

test.run();
