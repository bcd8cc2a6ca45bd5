/** What the page writes: every byte of a key can be seen, and none does anything. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { toHex, utf8 } from "../../../../src/base/index.js";
import { duration, pieces, roundUp, short, size, timeOfTs } from "../../../../src/pd/dashboard/web/text.js";

/** Escapes in brackets. */
function shown(bytes: Uint8Array): string {
  return pieces(toHex(bytes))
    .map(({ isEscape, text }) => (isEscape ? `[${text}]` : text))
    .join("");
}

for (const [given, expected] of [
  ["user/1 ключ 日本 🙂", "user/1 ключ 日本 🙂"],
  ["❤️ 👩‍👧 1️⃣", "❤️ 👩‍👧 1️⃣"],
  ["a\ufe0f👩\u200db", "a[\\u{fe0f}]👩[\\u{200d}]b"],
  ["<img src=x onerror=alert(1)>", "<img src=x onerror=alert(1)>"],
  ["a\u202egnp.exe", "a[\\u{202e}]gnp.exe"],
  ["a\u2066b\u200bc\ufeffd", "a[\\u{2066}]b[\\u{200b}]c[\\u{feff}]d"],
  ["tab\tline\n\u0000\u007f", "tab[\\x09]line[\\x0a\\x00\\x7f]"],
  ["a\u00a0b\u2028c\u3164", "a[\\u{a0}]b[\\u{2028}]c[\\u{3164}]"],
  ["\\x00", "\\x00"],
] as const) {
  test(`text ${JSON.stringify(given)}`, () => assert.is(shown(utf8(given)), expected));
}

test("bytes that are no text are shown one by one", () => {
  assert.is(shown(Uint8Array.of(0x41, 0xff, 0x00, 0x42)), "A[\\xff\\x00]B");
  assert.is(shown(new Uint8Array()), "");
});

test("numbers are short", () => {
  assert.equal([0, 12.345, 1234, 45_678, 2.5e6].map(short), ["0", "12.3", "1,230", "45.7k", "2.5M"]);
  assert.equal([0, 1536, 2 ** 40].map(size), ["0 B", "1.5 KiB", "1 TiB"]);
  const times = [0, 0.25, 12, 3500, 150_000, 2 * 3_600_000, 72 * 3_600_000];
  assert.equal(times.map(duration), ["0 s", "250 µs", "12 ms", "3.5 s", "2 min 30 s", "2 h", "3 d"]);
  const near = [90_000, 7_080_000, 3_599_700, 7_199_000, 47.999 * 3_600_000, 76.6 * 3_600_000];
  assert.equal(near.map(duration), ["1 min 30 s", "1 h 58 min", "1 h", "2 h", "2 d", "3 d 5 h"]);
  assert.is(timeOfTs(String(1_700_000_000_000n << 18n)), 1_700_000_000_000);
  assert.is(timeOfTs("0"), undefined);
  assert.is(timeOfTs(null), undefined);
});

test("scales end at round numbers", () => {
  assert.equal(
    [0, 0.3, 1, 7, 120].map((value) => roundUp(value)),
    [1, 0.5, 1, 10, 200],
  );
  assert.is(roundUp(150 * 2 ** 20, true), 200 * 2 ** 20);
});

test.run();
