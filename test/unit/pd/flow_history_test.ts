/** The history of the heat map: bounded, true to its sums, and steady over splits. */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, utf8 } from "../../../src/base/index.js";
import { COLUMN_MS, FlowHistory, RANGES_MAX, type RegionInfo } from "../../../src/pd/core/index.js";
import { regionOf, regionsOf, startOf } from "../../support/page/regions.js";

const SECONDS = 60;
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const isNear = (a: number, b: number): boolean => Math.abs(a - b) <= 1e-6 * Math.max(1, a, b);

/** Lets regions report once a column, for so many columns. */
function run(history: FlowHistory, regions: readonly RegionInfo[], fromMs: number, columns: number) {
  for (let i = 0; i < columns; i++) {
    const nowMs = fromMs + i * COLUMN_MS;
    for (const region of regions) history.observe(region, SECONDS, nowMs);
    history.tick(nowMs, () => regions);
  }
  return fromMs + columns * COLUMN_MS;
}

test("10,000 regions are at most 256 ranges with the same sum, and a hot one stands out", () => {
  const hot = 7777;
  const regions = regionsOf(10_000, (at) => ({ written: at === hot ? 6_000_000 : 60 }));
  const history = new FlowHistory();
  const nowMs = run(history, regions, 1000, 2);
  const { columns, keys } = history.heatMap("writtenBytes", nowMs, regions);
  assert.ok(keys.length <= RANGES_MAX && keys.length > RANGES_MAX / 4, String(keys.length));
  for (const { values } of columns) assert.ok(isNear(sum(values), 100_000 + 9999));
  const at = columns[0]?.values.findIndex((value) => value >= 100_000) as number;
  assert.equal(keys[at], startOf(hot), "the hot region has a range of its own");
});

test("any flows give at most 256 ranges with the same sum", async () => {
  const flows = fc.array(fc.record({ written: fc.nat(1e6), read: fc.nat(1e6) }), {
    minLength: 300,
    maxLength: 900,
  });
  await fc.assert(
    fc.property(flows, (given) => {
      const regions = regionsOf(given.length, (at) => given[at] ?? {});
      const history = new FlowHistory();
      for (const region of regions) history.observe(region, 1, 0);
      const { columns, keys } = history.heatMap("readBytes", 0, regions);
      assert.ok(keys.length <= RANGES_MAX);
      assert.ok(isNear(sum(columns[0]?.values ?? []), sum(given.map(({ read }) => read))));
    }),
    { numRuns: 30 },
  );
});

test("three days leave an hour of minutes, a day of ten minutes, and nothing else", () => {
  const regions = regionsOf(3, () => ({ read: 600 }));
  const history = new FlowHistory();
  const nowMs = run(history, regions, 0, 3 * 24 * 60);
  const { columns } = history.heatMap("readBytes", nowMs, regions);
  const lengths = columns.map(({ endMs, startMs }) => (endMs - startMs) / COLUMN_MS);
  assert.is(lengths.filter((length) => length === 10).length, 144);
  const fine = lengths.filter((length) => length === 1).length;
  assert.ok(fine >= 60 && fine <= 71, String(fine));
  assert.is(columns.length, 144 + fine);
  for (const { values } of columns) assert.equal(values.map(Math.round), [10, 10, 10]);
  const ends = columns.slice(0, -1).map(({ endMs }) => endMs);
  assert.equal(
    columns.slice(1).map(({ startMs }) => startMs),
    ends,
  );
});

test("after a split the older columns are divided, and the new region goes on as before", () => {
  const whole = regionOf(1, EMPTY_BYTES, EMPTY_BYTES, { written: 6000 });
  const history = new FlowHistory();
  const nowMs = run(history, [whole], 0, 2);
  const halves = [
    regionOf(2, EMPTY_BYTES, utf8("m"), { written: 0 }),
    regionOf(3, utf8("m"), EMPTY_BYTES, { written: 0 }),
  ];
  const { columns } = history.heatMap("writtenBytes", nowMs, halves);
  assert.equal(
    columns.map(({ values }) => values),
    [
      [50, 50],
      [50, 50],
    ],
  );
  for (const half of halves) history.observe(half, SECONDS, nowMs);
  assert.equal(history.heatMap("writtenBytes", nowMs, halves).columns.at(-1)?.values, [0, 0]);
});

test("after a merge the older columns are added up, and what is gone no longer counts", () => {
  const [left, right] = [
    regionOf(2, EMPTY_BYTES, utf8("m"), { written: 600 }),
    regionOf(3, utf8("m"), EMPTY_BYTES, { written: 1200 }),
  ];
  const history = new FlowHistory();
  const nowMs = run(history, [left, right], 0, 2);
  const whole = regionOf(3, EMPTY_BYTES, EMPTY_BYTES, { written: 1800 });
  const endMs = run(history, [whole], nowMs, 2);
  const { columns } = history.heatMap("writtenBytes", endMs, [whole]);
  assert.equal(new Set(columns.map(({ values }) => values.map(Math.round).join())), new Set(["30"]));
});

test("a region that no longer reports counts as quiet; a clock that goes back is no harm", () => {
  const regions = regionsOf(1, () => ({ read: 600 }));
  const history = new FlowHistory();
  const nowMs = run(history, regions, 1e6, 2);
  const quiet = history.heatMap("readBytes", nowMs + 10 * COLUMN_MS, regions);
  assert.equal(quiet.columns.at(-1)?.values, [0]);
  history.tick(5, () => regions);
  history.tick(5 + COLUMN_MS, () => regions);
  for (const { endMs, startMs } of history.heatMap("readBytes", 5, regions).columns) assert.ok(endMs >= startMs);
});

test.run();
