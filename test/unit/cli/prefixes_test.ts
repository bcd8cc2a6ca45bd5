/** Several prefixes as one set of keys, and the watches of their ranges as one stream. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes, EMPTY_BYTES, keyInRange, Prng, startsWith, utf8, utf8Decode } from "../../../src/base/index.js";
import { mergedChanges } from "../../../src/cli/ctl/watch/merge.js";
import type { Change } from "../../../src/client/index.js";
import { confinedReader, type RangeBounds, RangeSet } from "../../../src/tools/import_export/index.js";
import { seedsFrom, testPrng } from "../../support/seeds.js";

test("a set has each selected key in exactly one of its ascending ranges", () => {
  const prng = testPrng(1);
  const key = (): Uint8Array =>
    Uint8Array.from({ length: prng.below(3) }, () => [0, 1, 0xfe, 0xff][prng.below(4)] ?? 0);
  for (let round = 0; round < 500; round++) {
    const [start, end, prefixes] = [key(), key(), [key(), key(), key()]];
    const keys = new RangeSet(prefixes.map((prefix) => ({ prefix }))).within({ start, end });
    assert.equal(
      keys.ranges,
      keys.ranges.toSorted((a, b) => compareBytes(a.start, b.start)),
    );
    for (const probe of Array.from({ length: 20 }, key)) {
      const isSelected = keyInRange(probe, start, end) && prefixes.some((prefix) => startsWith(probe, prefix));
      const holders = keys.ranges.filter((range) => keyInRange(probe, range.start, range.end));
      assert.equal([keys.has(probe), holders.length], [isSelected, Number(isSelected)], `round ${round}`);
    }
  }
});

test("an export that resumes within, between or after its prefixes reads only what is left of them", async () => {
  const keys = new RangeSet(["e", "a", "c"].map((prefix) => ({ prefix: utf8(prefix) })));
  for (const [next, left] of [
    ["", "a-b c-d e-f"],
    ["b", "c-d e-f"],
    ["c5", "c5-d e-f"],
    ["f", ""],
  ] as const) {
    const asked: string[] = [];
    const read = async function* ({ end = EMPTY_BYTES, start = EMPTY_BYTES }: RangeBounds) {
      asked.push(`${utf8Decode(start)}-${utf8Decode(end)}`);
      yield [];
    };
    const reader = confinedReader({ timestamp: undefined, read }, keys);
    for await (const _ of reader.read({ ...keys.hull, start: utf8(next) }));
    assert.is(asked.join(" "), left);
  }
});

const BEGAN_TS = 10n;
const LAST_TS = 99n;

/** A watch that gets its changes at random turns. As a real one, it passes a change before its reader has it. */
function watchOf(name: string, timestamps: bigint[], prng: Prng) {
  const watch = {
    checkpoint: timestamps[0] === BEGAN_TS ? undefined : BEGAN_TS,
    async next(): Promise<IteratorResult<Change, undefined>> {
      while (prng.below(3) > 0) await nextTurn();
      const timestamp = timestamps.shift();
      const nextTs = timestamps[0] ?? LAST_TS + 1n;
      watch.checkpoint = nextTs === BEGAN_TS ? undefined : nextTs - 1n;
      if (timestamp === undefined) return new Promise(() => {});
      for (let hops = prng.below(30); hops > 0; hops--) await null;
      return { value: { type: "put", key: utf8(name), value: utf8(""), previous: undefined, timestamp } };
    },
  };
  return watch;
}

test("merged watches keep the order of commits, and no checkpoint passes a change to come", async () => {
  for (const seed of seedsFrom(1, 40)) {
    const prng = new Prng(BigInt(seed));
    const lanes = ["a", "b", "c"].map((name) => {
      const timestamps = Array.from({ length: prng.below(7) }, () => BEGAN_TS + BigInt(prng.below(5))).sort();
      return { name, timestamps };
    });
    const left = lanes.flatMap(({ name, timestamps }) => timestamps.map((ts) => `${ts} ${name}`)).sort();
    if (left.length === 0) continue;
    const watches = lanes.map(({ name, timestamps }) => watchOf(name, timestamps, prng));
    for await (const { change, checkpoint } of mergedChanges(watches, BEGAN_TS)) {
      assert.is(`${change.timestamp} ${utf8Decode(change.key)}`, left.shift(), `seed ${seed}`);
      if (left[0] === undefined) break;
      const nextTs = BigInt(left[0].slice(0, 2));
      assert.ok(checkpoint === undefined || (checkpoint < nextTs && nextTs > BEGAN_TS), `seed ${seed}`);
    }
  }
});

test.run();
