/** Statistics: the hash against published values, sketches, histograms, samples. */
import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { fromHex, utf8 } from "../../../../src/base/index.js";
import { toBigInt } from "../../../../src/format/pb/index.js";
import { ColumnHistogram } from "../../../../src/store/copr/statistics/histogram.js";
import { h1, h2, murmur3 } from "../../../../src/store/copr/statistics/murmur3.js";
import { isTaken, WeightedSample } from "../../../../src/store/copr/statistics/sample.js";
import { CmSketch, FmSketch } from "../../../../src/store/copr/statistics/sketches.js";
import { testPrng } from "../../../support/seeds.js";

const FILE = new URL("../../../../../../test/compat/coprocessor.tsv", import.meta.url);
const ROWS = readFileSync(FILE, "utf8")
  .split("\n")
  .map((line) => line.split("\t") as [string, string, string])
  .filter(([kind]) => kind === "murmur3");

const hexOf = ({ low, high }: { low: number; high: number }): string =>
  [high, low].map((half) => (half >>> 0).toString(16).padStart(8, "0")).join("");

test("murmur3 gives the published hashes", () => {
  assert.ok(ROWS.length >= 5);
  for (const [, input, expected] of ROWS) {
    murmur3(fromHex(input.startsWith("hex ") ? input.slice(4) : ""));
    assert.is(`h1=${hexOf(h1)} h2=${hexOf(h2)}`, expected, input);
  }
});

test("a sketch counts few values exactly, and many within a few percent", () => {
  const sketch = new FmSketch(1000);
  const ndv = (): number => {
    const { mask = 0, hashset } = sketch.toPb();
    return Number(toBigInt(mask ?? 0) + 1n) * (hashset?.length ?? 0);
  };
  for (let i = 0; i < 2000; i++) sketch.insert(utf8(String(i % 500)));
  assert.is(ndv(), 500);
  for (let i = 0; i < 50_000; i++) sketch.insert(utf8(String(i)));
  assert.ok(Math.abs(ndv() - 50_000) < 5000, String(ndv()));
});

test("a count-min sketch never counts too few, and forgets what is taken out", () => {
  const sketch = CmSketch.of(5, 2048) as CmSketch;
  for (let i = 0; i < 1000; i++) sketch.insert(utf8(`k${i % 10}`));
  const sum = (): number => (sketch.toPb().rows?.[0]?.counters ?? []).reduce((a, b) => a + b, 0);
  assert.is(sum(), 1000);
  sketch.remove(utf8("k3"), 100);
  assert.is(sum(), 900);
  assert.is(CmSketch.of(0, 2048), undefined);
});

test("a histogram keeps its buckets, and counts all rows and values", () => {
  const histogram = new ColumnHistogram(8, true);
  const textOf = (i: number): Uint8Array => utf8(String(i).padStart(5, "0"));
  for (let i = 0; i < 1000; i++) for (let n = 0; n <= i % 3; n++) histogram.append(textOf(i));
  const { buckets = [], ndv } = histogram.toPb();
  const rows = Array.from({ length: 1000 }, (_, i) => 1 + (i % 3)).reduce((a, b) => a + b, 0);
  assert.is(ndv, 1000);
  assert.ok(buckets !== null && buckets.length <= 8 && buckets.length >= 4);
  assert.is(buckets?.at(-1)?.count, rows);
  assert.is(
    buckets?.reduce((sum, bucket) => sum + Number(bucket.ndv), 0),
    1000,
  );
  assert.equal(buckets?.at(-1)?.upperBound, textOf(999));
});

test("every item is as likely to be in a sample as the others", () => {
  const prng = testPrng(7);
  const taken = new Array<number>(10).fill(0);
  for (let round = 0; round < 2000; round++) {
    const sample = new WeightedSample<number>(3, prng, () => 1);
    for (let i = 0; i < 10; i++) sample.offer(() => i);
    for (const { item } of sample.take()) taken[item] = (taken[item] as number) + 1;
    assert.is(sample.bytes, 3, "what was cut does not count");
  }
  for (const count of taken) assert.ok(Math.abs(count - 600) < 120, taken.join(" "));
  const hits = Array.from({ length: 10_000 }, () => isTaken(prng, 0.3)).filter(Boolean).length;
  assert.ok(Math.abs(hits - 3000) < 300, String(hits));
});

test.run();
