/** The heat map of few Regions: what stores sample, and how the page divides rows by it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng, toHex, utf8 } from "../../../../src/base/index.js";
import { WriteBatchBuilder } from "../../../../src/engine/write_batch.js";
import { dataKey, encodeArrayKey, encodeBytes } from "../../../../src/format/codec/index.js";
import { boundariesOf, dividedHeat, hottestOf, withCutsMarked } from "../../../../src/pd/dashboard/heat.js";
import type { HeatJson } from "../../../../src/pd/dashboard/web/types.js";
import { KeyLoad, SAMPLES_MAX } from "../../../../src/store/storage/flow/key_load.js";
import { FakeClock } from "../../../support/time/fake_clock.js";
import { FakeTimers } from "../../../support/time/fake_timers.js";

const MINUTE_MS = 60_000;
const hex = (text: string): string => toHex(utf8(text));
const sum = (values: readonly number[]): number => values.reduce((all, each) => all + each, 0);

function sampler() {
  const clock = new FakeClock();
  const timers = new FakeTimers(clock);
  return { timers, load: new KeyLoad({ clock, timers, prng: new Prng(1n) }) };
}

/** PD's map of one Region over some minutes. */
function oneRegion(...values: number[]): HeatJson {
  const columns = values.map((value, at) => {
    return { startMs: at * MINUTE_MS, endMs: (at + 1) * MINUTE_MS, values: [value] };
  });
  return { keys: [""], columns };
}

function loadBelow({ columns, keys }: HeatJson, column: number, prefix: string): number {
  const values = columns[column]?.values ?? [];
  return sum(values.filter((_, row) => keys[row]?.startsWith(hex(prefix))));
}

test("a million reads leave a bounded sample with the right shares, also of a periodic load", () => {
  const { load } = sampler();
  const [hot, cold] = [utf8("hot"), utf8("cold")];
  for (let i = 0; i < 62_500; i++) load.onRead("get", 16, 1600, (at) => (at % 4 === 0 ? cold : hot));
  const { samples } = load.report("read");
  assert.ok(samples.length < SAMPLES_MAX && samples.length >= SAMPLES_MAX / 2);
  const keysOf = (key: string) => sum(samples.map((each) => (each[1] === hex(key) ? each[2] : 0)));
  assert.ok(Math.abs(keysOf("hot") - 750_000) < 150_000, `${keysOf("hot")}`);
  assert.ok(Math.abs(keysOf("cold") - 250_000) < 100_000, `${keysOf("cold")}`);
  assert.ok(samples.every(([, , keys, bytes]) => bytes === 100 * keys));
});

test("a quiet minute after a busy one is sampled in full, and an hour later both are gone", () => {
  const { load, timers } = sampler();
  load.onRead("get", 1_000_000, 0, () => utf8("busy"));
  timers.advance(MINUTE_MS);
  load.onRead("get", 1, 7, () => utf8("quiet"));
  assert.equal(load.report("read").samples.at(-1), [0, hex("quiet"), 1, 7]);
  for (let i = 0; i < 62; i++) timers.advance(MINUTE_MS);
  assert.equal(load.report("read").samples, []);
});

test("written keys are named as clients know them, raw or encoded", () => {
  const { load } = sampler();
  const batch = new WriteBatchBuilder();
  batch.put("default", dataKey(utf8("a raw key of some length")), utf8("v"));
  batch.delete("write", dataKey(Uint8Array.of(...encodeBytes(utf8("txn")), ...new Uint8Array(8))));
  load.onWritten(batch.bytes(), batch.index());
  const keys = load.report("written").samples.map(([, key]) => key);
  assert.equal(keys, [hex("a raw key of some length"), hex("txn")]);
});

test("one Region shows where its load is, and how that moves", () => {
  const { load, timers } = sampler();
  const read = (count: number, prefix: string): void =>
    load.onRead("get", count, count, (at) => utf8(`${prefix}${(at * 7919) % 1000}`));
  timers.advance(1000);
  read(54_000, "user/");
  read(6000, "order/");
  timers.advance(MINUTE_MS);
  read(6000, "order/");
  timers.advance(MINUTE_MS - 1000);
  const heat = dividedHeat(oneRegion(0, 0), "readKeys", [load.report("read")]);
  assert.ok(heat.isSampled && heat.keys.length > 8 && heat.keys.length <= 34);
  assert.ok(Math.abs(loadBelow(heat, 0, "user/") - 900) < 150);
  assert.ok(Math.abs(loadBelow(heat, 0, "order/") - 100) < 50);
  assert.is(loadBelow(heat, 1, "user/"), 0);
  assert.ok(Math.abs(loadBelow(heat, 1, "order/") - 100) < 20);
});

test("where the samples went with a store, the load of the Region is spread over its rows", () => {
  const samples = Array.from({ length: 8 }, (_, at) => [0, hex(`k${at}`), 60, 0] as const);
  const heat = dividedHeat(oneRegion(500, 0), "readKeys", [{ uptime_ms: 1000, samples }]);
  assert.equal(
    heat.columns.map(({ values }) => Math.round(sum(values))),
    [500, 8],
  );
  const few = oneRegion(500);
  assert.is(dividedHeat(few, "readKeys", [undefined]), few);
});

test("a hot key has a row and a name, for five minutes in the list, and no label is a number cut short", () => {
  const { load, timers } = sampler();
  const ids = Array.from({ length: 2000 }, (_, at) => 1_700_000_000_001 + at * 0.5 - (at % 2) * 2e12);
  load.onRead("get", 2000, 0, (at) => encodeArrayKey(["user", ids[at] as number]));
  load.onRead("get", 500, 0, () => encodeArrayKey(["user", ids[777] as number, "visits"]));
  const hot = `["user",${ids[777]},"visits"]`;
  const { columns, keyNames = {}, keys } = dividedHeat(oneRegion(0), "readKeys", [load.report("read")]);
  const values = columns[0]?.values ?? [];
  assert.is(keyNames[keys[values.indexOf(Math.max(...values))] as string], hot);
  for (const name of Object.values(keyNames)) assert.ok(ids.includes(JSON.parse(name)[1]), name);
  const listed = () => hottestOf("readKeys", [load.report("read")]).hottest?.map(({ name }) => name);
  assert.equal(listed(), [hot]);
  for (const command of ["scan", "raw_scan"]) load.onRead(command, 1000, 0, () => utf8("idle"));
  assert.equal(listed(), [hot]);
  assert.equal(hottestOf("readKeys", [undefined]), {}, "without an answer, it does not say that no key is hot");
  const alone = hottestOf("readKeys", [load.report("read")]);
  assert.equal(hottestOf("readKeys", [load.report("read"), undefined]), { hottest: alone.hottest, lacksStores: true });
  assert.is(alone.lacksStores, undefined);
  timers.advance(5 * MINUTE_MS);
  assert.equal([listed(), load.report("read", MINUTE_MS).samples], [[], []]);
});

test("a sample of 64 bytes names a key only if its store sends digests", () => {
  const long = encodeArrayKey(["tenant", "x".repeat(55)]);
  assert.is(long.length, 65);
  const [cut, whole] = [toHex(long.subarray(0, 64)), toHex(encodeArrayKey(["hits"]))];
  const samples = [cut, cut, cut, whole].flatMap((key) => Array.from({ length: 4 }, () => [0, key, 1, 0] as const));
  const loadsAt = (clusterVersion: number) => [withCutsMarked({ uptime_ms: MINUTE_MS, samples }, clusterVersion)];
  assert.equal(hottestOf("readKeys", loadsAt(2)).hottest, [{ name: '["hits"]', amount: 4, share: 0.25 }]);
  assert.is(hottestOf("readKeys", loadsAt(3)).hottest?.length, 2);
  const { keyNames = {} } = dividedHeat(oneRegion(0), "readKeys", loadsAt(2));
  assert.not.match(Object.values(keyNames).join(), 'x"]');
});

test("rows are in order, bounded, and each has a sampled key", () => {
  for (let seed = 1n; seed <= 200n; seed++) {
    const prng = new Prng(seed);
    const key = () => toHex(Uint8Array.from({ length: prng.range(1, 5) }, () => prng.below(9) * 16));
    const keys = Array.from({ length: prng.range(1, 300) }, key);
    const most = prng.range(1, 32);
    const starts = boundariesOf(keys, most);
    assert.ok(starts.length <= most, `seed ${seed}`);
    const rows = keys.map((each) => starts.filter((start) => start <= each).length);
    assert.equal(starts, [...new Set(starts)].sort(), `seed ${seed}`);
    assert.equal([new Set(rows).size, rows.includes(0)], [starts.length, false], `seed ${seed}`);
  }
});

test.run();
