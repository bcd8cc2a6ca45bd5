/** Orders of entries, snapshots and records that a running store produces too rarely to rely on. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { EMPTY_BYTES, latin1, MIB, utf8, utf8Decode } from "../../../../src/base/index.js";
import { BatchRecords, WriteBatchBuilder } from "../../../../src/engine/index.js";
import {
  dataKey,
  encodeLock,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  LOAD_BEGIN_KEY,
  LOCK_TYPE,
  type Lock,
  newLock,
  newWrite,
  WRITE_TYPE,
} from "../../../../src/format/codec/index.js";
import type { Region } from "../../../../src/format/region/index.js";
import { FeedChannel, FeedDelegate, FeedQuota, Subscription } from "../../../../src/store/cdc/index.js";
import { trackedLock } from "../../../../src/store/cdc/lock_table.js";
import type { MvccCursor, MvccSnapshot } from "../../../../src/store/mvcc/index.js";

const encoded = (key: string): Uint8Array => keyFromRaw(utf8(key));
const lockOf = (startTs: bigint): Lock =>
  newLock({ type: LOCK_TYPE.put, primary: utf8("p"), startTs, ttl: 0n, shortValue: utf8("v") });

const AT_END = { valid: false, seek: () => false, close: () => {} } as unknown as MvccCursor;
/** No key has an old value. */
const NO_DATA = { cursor: () => AT_END } as unknown as MvccSnapshot;

class Entry extends WriteBatchBuilder {
  prewrite(key: string, startTs: bigint): this {
    this.put("lock", dataKey(encoded(key)), encodeLock(lockOf(startTs)));
    return this;
  }

  /** Both kinds of commit have these records: one in a single phase removes a pessimistic lock. */
  commit(key: string, startTs: bigint, commitTs: bigint): this {
    const write = newWrite({ type: WRITE_TYPE.put, startTs, shortValue: utf8("v") });
    this.put("write", dataKey(keyAppendTs(encoded(key), commitTs)), encodeWrite(write));
    this.delete("lock", dataKey(encoded(key)));
    return this;
  }
}

class Watched {
  readonly quota = new FeedQuota(MIB);
  readonly delegate = new FeedDelegate(10, this.quota, this.quota);

  apply(index: number, entry: Entry): void {
    for (const [to, rows] of this.delegate.onWrite(index, new BatchRecords(entry.bytes())).read(NO_DATA)) to.send(rows);
  }

  subscribe(appliedIndex: number): Subscription {
    const range = { start: EMPTY_BYTES, end: EMPTY_BYTES };
    const ids = { requestId: 0n, regionId: 1, version: 1, checkpointTs: 0n };
    const request = { ...ids, range, isRaw: false, isWatch: false, ignoredSources: 0n };
    const region = { startKey: EMPTY_BYTES, endKey: EMPTY_BYTES } as Region;
    const subscription = new Subscription(request, region, new FeedChannel(this.quota, () => {}));
    this.delegate.attach(subscription, appliedIndex);
    return subscription;
  }
}

function rowsOf({ channel }: Subscription): string[] {
  return channel
    .take(MIB)
    .flatMap((event) => (event.type === "rows" ? event.rows : []))
    .map(({ key, startTs, type }) => `${type} ${utf8Decode(key)} ${startTs}`);
}

test("one key may be prewritten, committed and written again in one entry", () => {
  const region = new Watched();
  region.delegate.locks.finishLoading();
  const subscription = region.subscribe(10);
  region.apply(11, new Entry().prewrite("k", 1n).commit("k", 1n, 2n).commit("k", 3n, 4n).prewrite("k", 5n));
  assert.equal(rowsOf(subscription), ["prewrite k 1", "commit k 1", "committed k 3", "prewrite k 5"]);
  assert.is(subscription.resolution.oldestLockTs, 5n);
});

test("an entry that a snapshot holds already makes no row for it, but its locks count", () => {
  const region = new Watched();
  region.delegate.locks.finishLoading();
  const [early, late] = [region.subscribe(10), region.subscribe(11)];
  region.apply(11, new Entry().prewrite("a", 1n).commit("b", 2n, 3n));
  assert.equal([rowsOf(early), rowsOf(late)], [["prewrite a 1", "committed b 2"], []]);
  assert.is(late.resolution.oldestLockTs, 1n);
  region.apply(12, new Entry().commit("a", 1n, 4n));
  assert.equal([rowsOf(late), late.resolution.oldestLockTs], [["commit a 1"], undefined]);
});

test("locks that entries change while the table is loaded keep their newer state", () => {
  const region = new Watched();
  const { locks } = region.delegate;
  const load = (key: string, startTs: bigint): void => locks.load(latin1(encoded(key)), trackedLock(lockOf(startTs)));
  region.apply(10, new Entry().prewrite("in the snapshot, and gone there", 1n));
  load("a", 2n);
  const entry = new Entry().commit("a", 2n, 9n).commit("b", 3n, 9n).commit("c", 4n, 9n).prewrite("c", 10n);
  entry.deleteRange("lock", dataKey(encoded("x")), Uint8Array.of(0x7b));
  region.apply(11, entry);
  for (const [key, startTs] of [
    ["b", 3n],
    ["c", 4n],
    ["d", 11n],
    ["y", 5n],
  ] as const)
    load(key, startTs);
  locks.finishLoading();
  const subscription = region.subscribe(11);
  assert.is(subscription.resolution.oldestLockTs, 10n);
  region.apply(12, new Entry().commit("c", 10n, 12n));
  assert.is(subscription.resolution.oldestLockTs, 11n);
  region.apply(13, new Entry().commit("d", 11n, 12n));
  assert.equal(rowsOf(subscription), ["commit c 10", "commit d 11"]);
  assert.is(region.quota.usedBytes, 0);
});

test("the versions of a bulk load reach the summary", () => {
  const region = new Watched();
  const { txn } = region.delegate.summaries;
  const span = { start: "a", end: "z" };
  txn.beginDraft(span);
  txn.finishDraft(span.end, 0n, []);
  const entry = new Entry();
  entry.delete("raft", LOAD_BEGIN_KEY);
  region.apply(11, entry.commit("k", 5n, 5n));
  assert.equal(
    txn
      .planner(span, 1n)()
      .parts.map((part) => "key" in part && part.key),
    [latin1(encoded("k"))],
  );
});

test.run();
