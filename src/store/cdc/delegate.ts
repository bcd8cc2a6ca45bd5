/**
 * The feed of one region: turns the applied writes into rows for its subscriptions, and follows its
 * locks. An entry joins the writes of many commands, so one key can occur in it several times; its
 * records are taken one by one, in order. Source: tikv components/cdc/src/delegate.rs.
 */
import { assert, equalBytes, latin1, SpanIndex, textSpanOf } from "../../base/index.js";
import { type BatchRecords, CF_PREFIX } from "../../engine/index.js";
import { API_VERSION, keyModeOf, keySplitTs, keyToRaw, LOAD_BEGIN_KEY, WRITE_TYPE } from "../../format/codec/index.js";
import { gapOf } from "../mvcc/index.js";
import type { FeedQuota } from "./channel.js";
import { EntryRows, type RowsRead } from "./entry_rows.js";
import { FeedLockTable, type TrackedLock, trackedLock } from "./lock_table.js";
import {
  type ChangeLock,
  changeLockOf,
  type FeedKey,
  feedKeyOf,
  isChange,
  rawChangeOf,
  txnChangeOf,
  type WriteVersion,
  writeVersionOf,
} from "./records.js";
import { commitRow, rawRow, rollbackRow, rowAtHand } from "./rows.js";
import type { Subscription } from "./subscription.js";
import { KeySummary } from "./summary.js";
import type { FeedRow } from "./types.js";

/** In a write batch, the byte of the column family and the data prefix precede each key. */
const KEY_PREFIX_BYTES = 2;
const DATA_PREFIX = 0x7a;

export class FeedDelegate {
  readonly locks: FeedLockTable;
  readonly summaries: Readonly<Record<"txn" | "raw", KeySummary>>;
  private readonly txnSubscriptions = new SpanIndex<Subscription>();
  private readonly rawSubscriptions = new SpanIndex<Subscription>();
  private rawCount = 0;

  /**
   * `index` is the applied index of the snapshot from which the locks are loaded. The delegate must
   * get every write above it.
   */
  constructor(
    private index: number,
    quota: FeedQuota,
    summaryQuota: FeedQuota,
  ) {
    this.locks = new FeedLockTable(quota);
    this.summaries = { txn: new KeySummary(summaryQuota), raw: new KeySummary(summaryQuota) };
  }

  /** Returns whether it is known to have taken all writes up to an index. */
  hasTaken(index: number): boolean {
    return index <= this.index;
  }

  /** Gives its memory back. */
  close(): void {
    this.locks.close();
    this.summaries.txn.clear();
    this.summaries.raw.clear();
  }

  /** Lets a subscription begin with a snapshot that holds the entries up to `appliedIndex`. */
  attach(subscription: Subscription, appliedIndex: number): void {
    assert(this.locks.isLoaded, "a subscription begins when all locks are known");
    assert(appliedIndex >= this.index, "no entry lies between a snapshot and the live rows");
    subscription.begin(appliedIndex);
    if (subscription.request.isRaw) {
      this.rawSubscriptions.add(subscription);
      this.rawCount++;
      return;
    }
    this.txnSubscriptions.add(subscription);
    for (const [, { startTs }] of this.locks.within(subscription.span)) {
      subscription.resolution.countLocks(startTs, 1);
    }
  }

  detach(subscription: Subscription): void {
    if (subscription.request.isRaw) {
      this.rawSubscriptions.delete(subscription);
      this.rawCount--;
    } else this.txnSubscriptions.delete(subscription);
  }

  /** Takes the write batch of an entry that is in the engine. The result has views of `batch`. */
  onWrite(index: number, batch: BatchRecords): EntryRows {
    const entry = new EntryRows(index);
    if (index <= this.index) return entry;
    this.index = index;
    let isInLoad = false;
    const { bytes } = batch;
    const keyOf = (at: number, end: number): Uint8Array => bytes.subarray(at + KEY_PREFIX_BYTES, end);
    batch.visit({
      put: (at, end, valueAt, valueEnd) => {
        const cf = bytes[at] as number;
        const key = keyOf(at, end);
        const value = bytes.subarray(valueAt, valueEnd);
        const gap = cf === CF_PREFIX.raft ? gapOf(bytes.subarray(at + 1, end)) : undefined;
        if (gap?.isOpen === true) entry.openGaps.push(gap);
        if (cf === CF_PREFIX.default) this.summarizeRaw(key, value);
        if (!isInLoad) this.onPut(entry, cf, key, value);
        // A load makes no live rows, but later scans must find its versions.
        else if (cf === CF_PREFIX.write && this.summaries.txn.needsWrites)
          this.summarizeTxn(writeVersionOf(key, value));
      },
      delete: (at, end) => {
        // A bulk load writes versions of any past timestamp, which may be resolved already.
        if (bytes[at] === CF_PREFIX.raft) isInLoad = equalBytes(bytes.subarray(at + 1, end), LOAD_BEGIN_KEY);
        else if (!isInLoad && bytes[at] === CF_PREFIX.lock) this.dropLock(entry, keyOf(at, end));
      },
      deleteRange: (at, end, endAt, endEnd) => {
        if (isInLoad || bytes[at] !== CF_PREFIX.lock) return;
        this.onLocksDeleted(entry, bytes.subarray(at, end), bytes.subarray(endAt, endEnd));
      },
    });
    for (const { key, value } of entry.rawVersions.values()) this.onRawVersion(entry, key, value);
    return entry;
  }

  private summarizeTxn(version: WriteVersion | undefined): void {
    const { txn } = this.summaries;
    const change = txn.needsWrites ? txnChangeOf(version) : undefined;
    if (change !== undefined) txn.onWrite(change);
  }

  private summarizeRaw(key: Uint8Array, value: Uint8Array): void {
    const { raw } = this.summaries;
    if (raw.needsWrites && keyModeOf(API_VERSION.V2, key) === "raw") raw.onWrite(rawChangeOf(key, value));
  }

  private onPut(entry: EntryRows, cf: number, key: Uint8Array, value: Uint8Array): void {
    if (cf === CF_PREFIX.lock) {
      const lock = changeLockOf(key, value);
      if (lock === undefined) this.dropLock(entry, key);
      else this.onLock(entry, lock);
    } else if (cf === CF_PREFIX.write) {
      const version = writeVersionOf(key, value);
      this.summarizeTxn(version);
      if (version !== undefined) this.onVersion(entry, version);
    } else if (cf === CF_PREFIX.default) {
      const isRaw = this.rawCount > 0 && keyModeOf(API_VERSION.V2, key) === "raw";
      if (isRaw) entry.rawVersions.set(latin1(key), { key, value });
      else entry.longValues.set(latin1(key), value);
    }
  }

  private onLock(entry: EntryRows, changeLock: ChangeLock): void {
    const { key, lock } = changeLock;
    const text = latin1(key.encoded);
    const held = this.locks.get(text);
    const isOwn = held?.startTs === lock.startTs;
    // A heartbeat or a reader has rewritten the lock. Its row has been sent, live or by the scan.
    if (isOwn && held.generation === lock.generation && held.expiresTs === lock.expiresTs) return;
    if (!isOwn) this.dropLock(entry, key.encoded);
    this.locks.set(text, trackedLock(lock, isOwn));
    let read: RowsRead | undefined;
    for (const subscription of this.txnSubscriptions.holding(text)) {
      if (!isOwn) subscription.resolution.countLocks(lock.startTs, 1);
      if (!getsSteps(subscription, entry) || !subscription.wantsSource(lock.txnSource)) continue;
      if (read === undefined) {
        const longValue = entry.longValue(key, lock.startTs);
        read = (reader) => [reader.prewrite(changeLock, longValue)];
      }
      entry.add(subscription, read);
    }
  }

  private onVersion(entry: EntryRows, version: WriteVersion): void {
    const { key, ts, write } = version;
    // A record with a fence is an old commit, written again to mark the rollback of the transaction
    // that began at its commit_ts.
    if (write.gcFence !== undefined) this.onRollback(entry, key, ts);
    else if (write.type === WRITE_TYPE.rollback) this.onRollback(entry, key, write.startTs);
    // Only a bulk load commits at its start_ts, and the loads of older versions have no marks.
    else if (isChange(write) && write.startTs !== ts) this.onCommit(entry, version);
  }

  private onCommit(entry: EntryRows, version: WriteVersion): void {
    const { key, ts, write } = version;
    const { startTs, txnSource } = write;
    const text = latin1(key.encoded);
    const subscriptions = this.txnSubscriptions.holding(text);
    const lock = this.release(entry, text, startTs, subscriptions);
    if (subscriptions.length === 0) return;
    const longValue = entry.longValue(key, startTs);
    const whole: RowsRead = (reader) => [reader.committed(version, longValue)];
    let decision: RowsRead | undefined;
    for (const subscription of subscriptions) {
      if (entry.index <= subscription.scannedIndex || !subscription.wantsSource(txnSource)) continue;
      const isWanted = subscription.wantsCommit(ts, txnSource);
      if (subscription.request.isForLog === true) {
        const logged: RowsRead = (reader) => [reader.logged(version)];
        if (isWanted) entry.add(subscription, rowAtHand(version, longValue) ?? logged, ts);
      } else if (lock === undefined || !getsSteps(subscription, entry)) {
        if (isWanted) entry.add(subscription, whole, ts);
      } else if (isWanted) {
        // A rollback lets a client forget a prewrite that it must not use.
        decision ??= (reader) =>
          lock.isRevised || reader.expiresBetween(key, lock.readTs, ts)
            ? [rollbackRow(key.user, startTs), ...whole(reader)]
            : [commitRow(version)];
        entry.add(subscription, decision, ts);
      } else entry.add(subscription, rollbackRow(key.user, startTs));
    }
  }

  private onRollback(entry: EntryRows, key: FeedKey, startTs: bigint): void {
    const text = latin1(key.encoded);
    const subscriptions = this.txnSubscriptions.holding(text);
    this.release(entry, text, startTs, subscriptions);
    const row = rollbackRow(key.user, startTs);
    for (const subscription of subscriptions) {
      if (getsSteps(subscription, entry)) entry.add(subscription, row);
    }
  }

  /** A lock that goes without a record of its transaction's end will never be committed. */
  private dropLock(entry: EntryRows, encoded: Uint8Array): void {
    const text = latin1(encoded);
    const lock = this.locks.get(text);
    if (lock === undefined) this.locks.set(text, undefined);
    else this.onRollback(entry, { encoded, user: keyToRaw(encoded) }, lock.startTs);
  }

  private onLocksDeleted(entry: EntryRows, start: Uint8Array, end: Uint8Array): void {
    const hasEnd = end[0] === CF_PREFIX.lock && end[1] === DATA_PREFIX;
    const span = textSpanOf({
      start: start.subarray(KEY_PREFIX_BYTES),
      end: end.subarray(hasEnd ? KEY_PREFIX_BYTES : end.length),
    });
    this.locks.onSpanDeleted(span);
    for (const [text] of this.locks.within(span)) this.dropLock(entry, Buffer.from(text, "latin1"));
  }

  /** Removes and returns the lock of a key, if it is that of the transaction `startTs`. */
  private release(
    entry: EntryRows,
    text: string,
    startTs: bigint,
    subscriptions: readonly Subscription[],
  ): TrackedLock | undefined {
    const lock = this.locks.get(text);
    if (lock?.startTs !== startTs) return undefined;
    this.locks.set(text, undefined);
    for (const subscription of subscriptions) {
      subscription.resolution.countLocks(startTs, -1);
      entry.touch(subscription);
    }
    return lock;
  }

  private onRawVersion(entry: EntryRows, versioned: Uint8Array, stored: Uint8Array): void {
    const { key: encoded, ts } = keySplitTs(versioned);
    let plain: FeedRow | undefined;
    let withOldValue: RowsRead | undefined;
    for (const subscription of this.rawSubscriptions.holding(latin1(encoded))) {
      if (entry.index <= subscription.scannedIndex || !subscription.wantsCommit(ts, 0n)) continue;
      const key = feedKeyOf(encoded);
      if (subscription.request.isWatch && subscription.request.isForLog !== true) {
        withOldValue ??= (reader) => [rawRow(key, ts, stored, reader.rawOldValue(key, ts))];
        entry.add(subscription, withOldValue, ts);
      } else {
        plain ??= rawRow(key, ts, stored);
        entry.add(subscription, plain, ts);
      }
    }
  }
}

/** Returns whether a subscription gets the prewrites, commits and rollbacks of an entry. */
function getsSteps({ request, scannedIndex }: Subscription, { index }: EntryRows): boolean {
  return !request.isWatch && index > scannedIndex;
}
