import { test } from "uvu";
import * as assert from "uvu/assert";
import { concatBytes, EMPTY_BYTES, utf8 } from "../../../../src/base/index.js";
import { WRITE_ID_BYTES, WRITE_SERIES_BYTES } from "../../../../src/format/region/index.js";
import { CLOSED_MAX, CLOSED_MS, SERIES_MAX, WriteMemory } from "../../../../src/store/raftstore/shared/write_memory.js";

const ALL = { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES };
const LOW = { startKey: EMPTY_BYTES, endKey: utf8("m"), version: 2, confVer: 3 };
const HIGH = { startKey: utf8("m"), endKey: EMPTY_BYTES, version: 5, confVer: 1 };
const KEY = utf8("a");

function id(series: number, number = 0): Uint8Array {
  const bytes = Buffer.alloc(WRITE_ID_BYTES, 0xff);
  bytes.writeUInt32BE(series, 4);
  bytes[WRITE_SERIES_BYTES] = number;
  return bytes;
}

function started() {
  const clock = { ms: 0, monotonicMs: (): number => clock.ms };
  return { clock, memory: new WriteMemory(clock, 0) };
}

test("exactly the applied ids are remembered", () => {
  const { memory } = started();
  memory.onApplied(concatBytes(id(1, 0), id(1, 255), id(2, 9), id(1, 7)));
  const applied = (series: number): number[] =>
    [...Array(256).keys()].filter((number) => memory.fateOf(id(series, number), ALL, KEY).isApplied);
  assert.equal([1, 2, 3].map(applied), [[0, 7, 255], [9], []]);
});

test("the memory does not claim the time of what it has dropped", () => {
  const { clock, memory } = started();
  for (let series = 0; series <= 2 * SERIES_MAX; series++) {
    clock.ms = series;
    memory.onApplied(id(series));
  }
  assert.equal(memory.fateOf(id(SERIES_MAX - 1), ALL, KEY), {
    isApplied: false,
    knownMs: SERIES_MAX,
    knownAfter: undefined,
  });
  assert.ok(memory.fateOf(id(SERIES_MAX), ALL, KEY).isApplied);
});

test("a snapshot shortens the memory of its keys, and an entry without ids that of all", () => {
  const { clock, memory } = started();
  const known = (): number[] => [LOW, HIGH].map((span) => memory.fateOf(id(1), span, span.startKey).knownMs);
  memory.onSnapshot(LOW, 60);
  clock.ms = 100;
  assert.equal(known(), [40, 100]);
  for (let count = 0; count < 1000; count++) memory.onSnapshot(HIGH, 70);
  assert.equal(known(), [30, 30]);
  memory.onIdsDropped();
  assert.equal(known(), [0, 0]);
});

test("the memory reaches back to the epoch of a key's last snapshot, until something is forgotten", () => {
  const { clock, memory } = started();
  const after = () => memory.fateOf(id(1), ALL, KEY).knownAfter;
  memory.onSnapshot(HIGH, 10);
  assert.is(after(), undefined);
  memory.onSnapshot({ ...LOW, confVer: 1 }, 20);
  memory.onSnapshot(LOW, 30);
  assert.equal(after(), LOW);
  clock.ms = 30;
  memory.onIdsDropped();
  assert.is(after(), undefined);
});

test("closed attempts pass to another store, and are bounded in time and number", () => {
  const { clock, memory } = started();
  const other = new WriteMemory(clock, 0);
  other.close(concatBytes(id(1), id(2)));
  memory.close(other.closedIds());
  assert.ok(memory.isAnyClosed(concatBytes(id(3), id(2))));
  assert.not.ok(memory.isAnyClosed(concatBytes(id(3), id(2, 1))));
  clock.ms = CLOSED_MS;
  assert.not.ok(memory.isAnyClosed(id(2)));
  for (let series = 0; series <= CLOSED_MAX; series++) memory.close(id(series));
  assert.equal([memory.isAnyClosed(id(0)), memory.isAnyClosed(id(1))], [false, true]);
});

test.run();
