/** No step of a large range delete uncovers an old version, or leaves a write record without its value. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, nextKey, toHex, utf8 } from "../../../src/base/index.js";
import { cfKey, WriteBatchBuilder } from "../../../src/engine/index.js";
import { Applier } from "../../../src/engine/rocksdb/apply.js";
import type { NativeDb } from "../../../src/engine/rocksdb/native.js";
import { dataKey, keyAppendTs, keyFromRaw } from "../../../src/format/codec/index.js";
import { DeletionSlices } from "../../../src/store/jobs/index.js";
import { deleteSpan } from "../../../src/store/raftstore/index.js";
import { memoryEngine } from "../../support/store/fixture.js";
import { testScheduler } from "../../support/time/scheduler.js";

/** Returns the versions of a key for each count, newest first. */
function historiesOf(counts: readonly number[]): Uint8Array[][] {
  return counts.map((count, i) => {
    const key = keyFromRaw(utf8(`k${1000 + i}`));
    return Array.from({ length: count }, (_, age) => dataKey(keyAppendTs(key, BigInt(count - age))));
  });
}

/** Asserts that each key still has its newest version, or none. */
function checkNewest(histories: readonly Uint8Array[][], has: (key: Uint8Array) => boolean): void {
  for (const [i, versions] of histories.entries())
    assert.ok(versions.findIndex(has) <= 0, `key ${i} shows an old value`);
}

test("the slices of raw keys that only look like versions do not overlap", () => {
  const [keys = []] = historiesOf([6]);
  const slices = new DeletionSlices("default", { start: EMPTY_BYTES, end: EMPTY_BYTES }, false);
  const cuts = [0, 2].map((at) => slices.cut(keys[at] as Uint8Array, keys[at + 1] as Uint8Array));
  assert.equal([cuts[1]?.start, slices.rest.start], [cuts[0]?.end, cuts[1]?.end]);
  assert.equal(slices.rest.start, nextKey(keys[3] as Uint8Array));
});

test("the chunks of the npm binding", async () => {
  const chunkKeys = 4;
  const histories = historiesOf([3, 3, 1, 4, 5, 23, 17, 2, 8, 9]);
  const all = histories.flat().map((key) => cfKey("default", key));
  const stored = new Set(all.map(toHex));
  const db = {
    batch: () => {
      const deleted: Uint8Array[] = [];
      return { deleted, records: 0, put: () => {}, delete: (key: Uint8Array) => deleted.push(key) };
    },
    iterator: () => ({
      seek: () => {},
      next: async () => ({ finished: true, reversedPairs: all.flatMap((key) => [key, EMPTY_BYTES]).reverse() }),
      end: async () => {},
    }),
    write: async ({ deleted }: { deleted: Uint8Array[] }) => {
      assert.ok(deleted.length <= 2 * chunkKeys, "a chunk is bounded");
      for (const key of deleted) stored.delete(toHex(key));
      checkNewest(histories, (key) => stored.has(toHex(cfKey("default", key))));
    },
  };
  const batch = new WriteBatchBuilder();
  batch.deleteRange("default", EMPTY_BYTES, EMPTY_BYTES);
  await new Applier(db as unknown as NativeDb, 0, chunkKeys).apply(batch.bytes(), batch.index(), false);
  assert.is(stored.size, 0);
});

test("the slices of a destroyed range", async () => {
  const engine = await memoryEngine();
  const histories = historiesOf([...Array.from({ length: 300 }, () => 7), 5000, 4500, 3]);
  const outside = dataKey(keyAppendTs(keyFromRaw(utf8("l")), 1n));
  const fill = engine.newWriteBatch();
  for (const key of [...histories.flat(), outside]) {
    for (const cf of ["default", "write"] as const) fill.put(cf, key, EMPTY_BYTES);
  }
  await engine.write(fill, { sync: false });
  const hasValue = (key: Uint8Array): boolean => engine.get("default", key) !== undefined;
  const hasRecord = (key: Uint8Array): boolean => engine.get("write", key) !== undefined;
  let writes = 0;
  await new Promise<void>((resolve, reject) => {
    const write = (bytes: Uint8Array, sync: boolean, done: () => void): void => {
      const check = (): void => {
        writes++;
        for (const has of [hasValue, hasRecord]) checkNewest(histories, has);
        assert.ok(histories.every(([newest = EMPTY_BYTES]) => hasValue(newest) || !hasRecord(newest)));
      };
      engine.writeBytes(bytes, { sync }).then(check).then(done, reject);
    };
    const deps = { port: { engine, write }, scheduler: testScheduler(), signal: new AbortController().signal };
    deleteSpan(deps, { startKey: keyFromRaw(utf8("k")), endKey: keyFromRaw(utf8("l")) }, resolve);
  });
  assert.ok(writes >= 10, "a long history takes several slices");
  assert.not.ok(histories.flat().some((key) => hasValue(key) || hasRecord(key)));
  assert.ok(hasValue(outside) && hasRecord(outside));
  await engine.close();
});

test.run();
