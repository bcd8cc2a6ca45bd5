/** Latches on keys and ranges, against the rule written out: a call runs when no earlier one shares a key. */
import { setImmediate as turn } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { keyInRange, Prng, utf8 } from "../../../../src/base/index.js";
import { KeyLatches, type KeySpan } from "../../../../src/client/txn/order/latches.js";
import { seedsFrom } from "../../../support/seeds.js";

const KEYS = [..."a a\0 a\0\0 ab b c d e".split(" ").map(utf8), Uint8Array.of(255, 255)];

function spanOf(prng: Prng): KeySpan {
  if (prng.ratio(2, 3)) return Array.from({ length: prng.below(4) }, () => prng.pick(KEYS));
  return { start: prng.pick(KEYS), end: prng.pick([...KEYS, utf8("")]) };
}

test("a call runs exactly when all earlier calls on its keys have ended", async () => {
  for (const seed of seedsFrom(1, 60)) {
    const [prng, latches] = [new Prng(BigInt(seed)), new KeyLatches(Infinity)];
    let calls: { keys: readonly Uint8Array[]; end?: (it?: unknown) => void }[] = [];
    for (let step = 0; step < 60 || calls.length > 0; step++) {
      if (step < 60 && (calls.length === 0 || prng.ratio(3, 5))) {
        const span = spanOf(prng);
        const keys = "start" in span ? KEYS.filter((it) => keyInRange(it, span.start, span.end)) : span;
        const call = { keys };
        calls.push(call);
        void latches.run(span, () => new Promise((end) => Object.assign(call, { end })));
      } else {
        const ended = prng.pick(calls.filter(({ end }) => end));
        ended.end?.();
        calls = calls.filter((call) => call !== ended);
      }
      await turn();
      for (const [i, { end, keys }] of calls.entries()) {
        const waits = calls.slice(0, i).some((it) => it.keys.some((key) => keys.includes(key)));
        assert.is(end === undefined, waits, `step ${step}, call ${i}`);
      }
    }
    assert.ok(latches.isIdle);
  }
});

test.run();
