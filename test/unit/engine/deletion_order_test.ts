/** No step of a large range delete uncovers an old version, or leaves a write record without its value. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes, EMPTY_BYTES, nextKey, toHex, utf8 } from "../../../src/base/index.js";
import { type CfName, cfKey, WriteBatchBuilder } from "../../../src/engine/index.js";
import { Applier } from "../../../src/engine/rocksdb/apply.js";
import type { NativeDb } from "../../../src/engine/rocksdb/native.js";
import { dataEndKey, dataKey, keyAppendTs, keyFromRaw } from "../../../src/format/codec/index.js";
import { DELETION_ORDER, DeletionSlices } from "../../../src/store/jobs/index.js";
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

const CHUNK_KEYS = 4;

/** Deletes everything from `cfs` in one batch of the bundled engine, and calls `check` after each native write. */
async function deleteInChunks(
  cfs: readonly CfName[],
  all: readonly Uint8Array[],
  check: (has: (cf: CfName, key: Uint8Array) => boolean, deleted: number) => void,
): Promise<void> {
  const stored = new Set(all.map(toHex));
  const db = {
    batch: () => {
      const deleted: Uint8Array[] = [];
      return { deleted, records: 0, put: () => {}, delete: (key: Uint8Array) => deleted.push(key) };
    },
    iterator: () => {
      let found: Uint8Array[] = [];
      return {
        seek: (start: Uint8Array) => {
          found = all.filter((key) => compareBytes(key, start) >= 0).sort(compareBytes);
        },
        next: async () => ({ finished: true, reversedPairs: found.flatMap((key) => [key, EMPTY_BYTES]).reverse() }),
        end: async () => {},
      };
    },
    write: async ({ deleted }: { deleted: Uint8Array[] }) => {
      for (const key of deleted) stored.delete(toHex(key));
      check((cf, key) => stored.has(toHex(cfKey(cf, key))), deleted.length);
    },
  };
  const batch = new WriteBatchBuilder();
  for (const cf of cfs) batch.deleteRange(cf, dataKey(EMPTY_BYTES), dataEndKey(EMPTY_BYTES));
  await new Applier(db as unknown as NativeDb, 0, CHUNK_KEYS).apply(batch.bytes(), batch.index(), false);
  assert.is(stored.size, 0);
}

test("the chunks of the bundled engine uncover no old version", async () => {
  const histories = historiesOf([3, 3, 1, 4, 5, 23, 17, 2, 8, 9]);
  const all = histories.flat().map((key) => cfKey("default", key));
  await deleteInChunks(["default"], all, (has, deleted) => {
    assert.ok(deleted <= 2 * CHUNK_KEYS, "a chunk is bounded");
    checkNewest(histories, (key) => has("default", key));
  });
});

test("the chunks of the bundled engine leave no write record without its value", async () => {
  for (const count of [CHUNK_KEYS, CHUNK_KEYS + 1, 3 * CHUNK_KEYS]) {
    const keys = historiesOf(Array.from({ length: count }, () => 1)).flat();
    // Values without a record, as prewrites leave them, shift the chunks of one CF against those of the other.
    const recorded = keys.slice(0, -1);
    const all = [...recorded.map((key) => cfKey("write", key)), ...keys.map((key) => cfKey("default", key))];
    await deleteInChunks(DELETION_ORDER, all, (has) => {
      assert.ok(recorded.every((key) => has("default", key) || !has("write", key)));
    });
  }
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
