/** Versioned keys, engine keys and timestamps beyond the published bytes. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes, fromHex, TikvError, toHex, U64_MAX, utf8 } from "../../../../src/base/index.js";
import {
  applyStateKey,
  composeTs,
  DATA_MAX_KEY,
  DATA_MIN_KEY,
  dataEndKey,
  dataKey,
  dataRange,
  GC_SAFE_POINT_KEY,
  isVersionOf,
  keyAppendTs,
  keyFromRaw,
  keyToRawVersioned,
  keyTruncateTs,
  keyTs,
  originKey,
  PREPARE_BOOTSTRAP_KEY,
  parseRaftLogKey,
  parseRegionStateKey,
  REGION_META_MAX_KEY,
  REGION_META_MIN_KEY,
  raftLogKey,
  raftLogRange,
  raftStateKey,
  regionStateKey,
  STORE_IDENT_KEY,
  snapshotRaftStateKey,
  TS_MAX,
  tsLogical,
  tsPhysical,
} from "../../../../src/format/codec/index.js";

function isKeyLength(error: unknown): boolean {
  return error instanceof TikvError && error.code === "KV:Codec:KeyLength";
}

function below(a: Uint8Array, b: Uint8Array): boolean {
  return compareBytes(a, b) < 0;
}

test("a versioned key comes apart", () => {
  const versioned = keyAppendTs(keyFromRaw(utf8("user")), 7n);
  assert.is(keyTs(versioned), 7n);
  assert.is(toHex(keyToRawVersioned(versioned)), toHex(utf8("user")));
  assert.is(toHex(keyTruncateTs(versioned)), toHex(keyFromRaw(utf8("user"))));
  assert.is(keyTs(keyAppendTs(fromHex(""), TS_MAX)), U64_MAX);
});

test("a key too short for a timestamp is refused", () => {
  assert.throws(() => keyTs(new Uint8Array(7)), isKeyLength);
  assert.throws(() => keyTruncateTs(new Uint8Array(0)), isKeyLength);
});

test("isVersionOf compares lengths before bytes", () => {
  const key = keyFromRaw(utf8("a"));
  assert.ok(isVersionOf(keyAppendTs(key, 1n), key));
  assert.not.ok(isVersionOf(key, key));
  // Eight bytes of another key in the place of the timestamp, and one more.
  assert.not.ok(isVersionOf(fromHex(`${toHex(key)}000000000000000000`), key));
  assert.not.ok(isVersionOf(keyAppendTs(keyFromRaw(utf8("b")), 1n), key));
});

test("data keys: prefix, bounds, origin", () => {
  assert.is(toHex(dataKey(utf8("a"))), "7a61");
  assert.is(toHex(dataEndKey(fromHex(""))), "7b");
  const { start, end } = dataRange(fromHex(""), fromHex(""));
  assert.is(compareBytes(start, DATA_MIN_KEY), 0);
  assert.is(compareBytes(end, DATA_MAX_KEY), 0);
  assert.is(toHex(originKey(dataKey(utf8("a")))), "61");
  assert.throws(() => originKey(raftStateKey(1)), isKeyLength);
  assert.throws(() => originKey(fromHex("")), isKeyLength);
});

test("local keys sort below all data, logs by region and index", () => {
  const sorted = [
    STORE_IDENT_KEY,
    PREPARE_BOOTSTRAP_KEY,
    raftLogKey(1, 5n),
    raftLogKey(1, 6n),
    raftLogKey(1, 256n),
    raftLogKey(1, U64_MAX),
    raftStateKey(1),
    applyStateKey(1),
    snapshotRaftStateKey(1),
    raftLogKey(2, 0n),
    raftStateKey(Number.MAX_SAFE_INTEGER),
    regionStateKey(1),
    regionStateKey(256),
    GC_SAFE_POINT_KEY,
    DATA_MIN_KEY,
    dataKey(fromHex("ff")),
    DATA_MAX_KEY,
  ];
  for (let i = 1; i < sorted.length; i++) {
    assert.ok(below(sorted[i - 1] as Uint8Array, sorted[i] as Uint8Array), `element ${i}`);
  }
});

test("ranges hold exactly what they name", () => {
  const meta = regionStateKey(Number.MAX_SAFE_INTEGER);
  assert.ok(below(REGION_META_MIN_KEY, meta) && below(meta, REGION_META_MAX_KEY));
  const log = raftLogRange(7, 5n, 8n);
  assert.is(toHex(log.start), toHex(raftLogKey(7, 5n)));
  assert.is(toHex(log.end), toHex(raftLogKey(7, 8n)));
});

test("local keys parse back; others do not", () => {
  assert.equal(parseRaftLogKey(raftLogKey(Number.MAX_SAFE_INTEGER, 9n)), {
    regionId: Number.MAX_SAFE_INTEGER,
    index: 9n,
  });
  assert.is(parseRaftLogKey(raftStateKey(1)), undefined);
  const otherSuffix = raftLogKey(1, 2n);
  otherSuffix[10] = 0x02;
  assert.is(parseRaftLogKey(otherSuffix), undefined);
  assert.is(parseRaftLogKey(fromHex("")), undefined);
  assert.is(parseRegionStateKey(regionStateKey(3)), 3);
  assert.is(parseRegionStateKey(applyStateKey(3)), undefined);
  assert.is(parseRegionStateKey(STORE_IDENT_KEY), undefined);
});

test("timestamps have 46 and 18 bits", () => {
  assert.is(composeTs(2n ** 46n - 1n, 2n ** 18n - 1n), TS_MAX);
  assert.is(tsPhysical(TS_MAX), 2n ** 46n - 1n);
  assert.is(tsLogical(TS_MAX), 2n ** 18n - 1n);
  assert.throws(() => composeTs(2n ** 46n, 0n), /46 bits/);
  assert.throws(() => composeTs(0n, 2n ** 18n), /18 bits/);
});

test.run();
