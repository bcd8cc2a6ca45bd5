/** What a search finds in stored text, and that no stored text holds up PD. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import { writeValue } from "../../../../src/client/values/write.js";
import { encodeArrayKey, SECTION } from "../../../../src/format/codec/index.js";
import { PairFilter } from "../../../../src/pd/dashboard/pair_filter.js";
import { collectionFacts } from "../../../../src/pd/dashboard/records.js";
import { typedArray } from "../../../../src/pd/dashboard/typed_keys.js";
import { ValueTexts } from "../../../../src/pd/dashboard/values.js";

const KEY = utf8("key");
const finds = (typed: string, stored: string): boolean => new PairFilter(utf8(typed)).fits(KEY, utf8(stored));

/** Normalization must move each mark of the second half past all of the first. */
const marks = (count: number): string => `a${"\u0301".repeat(count)}${"\u0316".repeat(count)}`;

/** Counts the time on the processor, which other processes do not prolong. */
function assertQuick(what: string, work: () => unknown): void {
  const before = process.threadCpuUsage();
  work();
  const ms = process.threadCpuUsage(before).user / 1000;
  assert.ok(ms < 500, `${what}: ${ms} ms`);
}

test("a letter is found composed or decomposed, however it is typed", () => {
  for (const typed of ["zo\u00eb", "zoe\u0308"])
    for (const stored of ["ZO\u00cb", "ZOE\u0308"]) assert.ok(finds(typed, stored), `${typed} in ${stored}`);
});

test("an escape finds its own character only", () => {
  for (const [typed, withIt, without] of [
    ["10\\u{a0}km", "10\u00a0km", "10 km"],
    ["}\\x0a", "{}\n", "{}"],
    [",\\x0d\\x0a", "x,\r\ny", "x,y"],
  ] as const)
    assert.equal([finds(typed, withIt), finds(typed, without)], [true, false], typed);
});

test("long runs of combining marks are searched and printed quickly", () => {
  const array = writeValue("value", Array(7).fill(marks(30_000)));
  const fields = Array.from({ length: 12 }, (_, at) => [`f${at}`, [marks(4999), 1, 2, 3, 4, 5, 6]]);
  const record = writeValue("value", Object.fromEntries(fields));
  assertQuick("a search in text", () => finds("hello", marks(60_000)));
  assertQuick("a search in an array", () => new PairFilter(utf8("hello")).fits(KEY, array));
  assertQuick("an array shown alone", () => new ValueTexts(1).whole(array));
  assertQuick("ten records", () => {
    for (let id = 0; id < 10; id++) collectionFacts(encodeArrayKey(["c", SECTION.record, id]), record);
  });
});

test("the name of a queue with a long run of spaces is read quickly", () => {
  const name = [`${" ".repeat(60_000)}a`];
  assertQuick("the name", () => assert.equal(typedArray(JSON.stringify(name)), name));
});

test.run();
