/** Which calls make a busy store offer a split. sim/hosts/regions_test.ts has what PD then does. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { latin1, utf8 } from "../../../../../src/base/index.js";
import { keyFromRaw, keyToRaw } from "../../../../../src/format/codec/index.js";
import { LOOKUP } from "../../../../../src/store/storage/flow/load_watch.js";
import { LoadWatch, type LoadWatchOptions } from "../../../../../src/store/storage/index.js";
import { WATCH_DEFAULTS } from "../../../../sim/hosts/tables.js";
import { testRegion } from "../../../../support/raft/apply_harness.js";
import { testPrng } from "../../../../support/seeds.js";

const prng = testPrng(1);
const anyKey = (prefix = "k") => utf8(`${prefix}${`${prng.below(1000)}`.padStart(3, "0")}`);
const encoded = (prefix?: string) => keyFromRaw(anyKey(prefix));
const WHOLE = [testRegion({ startKey: new Uint8Array(), endKey: new Uint8Array() })];

/** Returns the report of a busy store after 40,000 calls in ten seconds. */
function reportAfter(call: (watch: LoadWatch) => void, options: Partial<LoadWatchOptions> = {}, led = WHOLE) {
  let nowMs = 0;
  const clock = { nowMs: () => nowMs, turnMs: () => nowMs, monotonicMs: () => nowMs };
  const watch = new LoadWatch({ ...WATCH_DEFAULTS, ...options }, { clock, prng, utilization: () => 0.9 });
  nowMs = 10_000;
  assert.is(watch.report(() => led)?.offer, undefined);
  for (; nowMs < 20_000; nowMs += 0.25) call(watch);
  return watch.report(() => led);
}

const get = (watch: LoadWatch) => watch.onRead("get", 1, 100, () => anyKey());

test("each cut is near the share of the load that it names, in the form of the keys", () => {
  for (const [call, decode] of [
    [get, keyToRaw],
    [(watch: LoadWatch) => watch.onRead("batch_get", 3, 300, () => anyKey()), keyToRaw],
    [(watch: LoadWatch) => watch.onRead("raw_get", 3, 300, () => anyKey()), (key: Uint8Array) => key],
    [(watch: LoadWatch) => watch.onRawWrites(1, 100, () => anyKey()), (key: Uint8Array) => key],
    [(watch: LoadWatch) => watch.onCommit([encoded()], 100, undefined), keyToRaw],
  ] as const) {
    const cuts = reportAfter(call)?.offer?.cuts ?? [];
    assert.ok(cuts.length > 12);
    for (const { key, share } of cuts) assert.ok(Math.abs(Number(latin1(decode(key)).slice(1)) / 1000 - share) < 0.1);
  }
});

test("heartbeats repeat an offer until the next measurement", () => {
  let busy: LoadWatch | undefined;
  const report = reportAfter((watch) => {
    busy = watch;
    get(watch);
  });
  assert.ok(report?.offer);
  assert.equal(
    busy?.report(() => WHOLE),
    report,
  );
});

test("no cut is offered that pages of an index span, or commits with their reads", () => {
  const range = { start: keyFromRaw(utf8("a")), end: keyFromRaw(utf8("b")) };
  for (const call of [
    (watch) => watch.onRead(LOOKUP, 3, 300, () => anyKey()),
    (watch) => watch.onCommit([encoded(), encoded()], 100, undefined),
    (watch) => watch.onCommit([encoded()], 100, { keys: [encoded("a")], ranges: [] }),
    (watch) => watch.onCommit([encoded()], 100, { keys: [], ranges: [range] }),
  ] satisfies ((watch: LoadWatch) => void)[])
    assert.is(reportAfter(call)?.offer, undefined, `${call}`);
});

test("among many reads, five commits a second may span a cut, and a hundred may not", () => {
  const withCommits = (every: number) => {
    let count = 0;
    return reportAfter((watch) =>
      count++ % every === 0 ? watch.onCommit([encoded("a"), encoded("z")], 100, undefined) : get(watch),
    );
  };
  assert.ok(withCommits(800)?.offer);
  assert.is(withCommits(40)?.offer, undefined);
});

test("a few large commits that span a cut are too many if they are the load", () => {
  let count = 0;
  const keys = () => Array.from({ length: 500 }, () => encoded());
  assert.is(reportAfter((watch) => count++ % 500 === 0 && watch.onCommit(keys(), 100, undefined))?.offer, undefined);
});

test("a Region needs the keys or the bytes of the settings, and most of the store's load", () => {
  assert.is(reportAfter(get, { keysPerSecond: 5000 })?.offer, undefined);
  assert.ok(reportAfter(get, { keysPerSecond: 5000, bytesPerSecond: 300_000 })?.offer);
  assert.is(reportAfter(get, { busyShare: 0.95 })?.offer, undefined);
  assert.is(reportAfter(get, { busyShare: 0 }), undefined);
  const around = (key: string) =>
    WHOLE.flatMap((it) => [
      { ...it, endKey: keyFromRaw(utf8(key)) },
      { ...it, id: 77, startKey: keyFromRaw(utf8(key)) },
    ]);
  assert.is(reportAfter(get, { keysPerSecond: 0 }, around("k500"))?.offer, undefined);
  assert.is(reportAfter(get, { keysPerSecond: 0 }, around("k200"))?.offer?.regionId, 77);
});

test.run();
