/**
 * The feed of one region: turns the applied writes into rows for its subscriptions, and follows its
 * locks. An entry joins the writes of many commands, so one key can occur in it several times; its
 * records are taken one by one, in order. Source: tikv components/cdc/src/delegate.rs.
 */
import { assert, equalBytes } from "../base/index.js";
import {
  API_VERSION,
  keyAppendTs,
  keyModeOf,
  keySplitTs,
  keyToRaw,
  LOAD_BEGIN_KEY,
  WRITE_TYPE,
} from "../codec/index.js";
import { CF_PREFIX, type WriteRecord, writeRecords } from "../engine/index.js";
import type { MvccSnapshot } from "../mvcc/index.js";
import type { FeedQuota } from "./channel.js";
import { keyText, textSpanOf } from "./key_span.js";
import { FeedLockTable, type TrackedLock, trackedLock } from "./lock_table.js";
import {
  type ChangeLock,
  changeLockOf,
  type FeedKey,
  feedKeyOf,
  isChange,
  type WriteVersion,
  writeVersionOf,
} from "./records.js";
import { commitRow, RowBuilder, rawRow, rollbackRow } from "./rows.js";
import { SpanIndex } from "./span_index.js";
import type { Subscription } from "./subscription.js";
import type { FeedRow } from "./types.js";

/** In a write batch, the byte of the column family and the data prefix precede each key. */
const KEY_PREFIX_BYTES = 2;
const DATA_PREFIX = 0x7a;

/** What an entry has done to the subscriptions. */
export interface EntryOutcome {
  /** Those that got rows or lost a lock. */
  readonly touched: Iterable<Subscription>;
  /** Commits that were not above a resolved timestamp: their client has broken the protocol. */
  readonly lateCommits: number;
}

/** The state while one entry is taken. */
class EntryRows {
  readonly bySubscription = new Map<Subscription, FeedRow[]>();
  /** The entry's puts into the default CF, by versioned key. */
  readonly longValues = new Map<string, Uint8Array>();
  /** Its raw versions likewise. A batch may name a key twice, and then only the last value is stored. */
  readonly rawVersions = new Map<
    string,
    { readonly key: Uint8Array; readonly value: Uint8Array }
  >();
  lateCommits = 0;
  private opened: RowBuilder | undefined;

  constructor(
    readonly index: number,
    private readonly snapshot: () => MvccSnapshot,
  ) {}

  get reader(): RowBuilder {
    this.opened ??= new RowBuilder(this.snapshot());
    return this.opened;
  }

  longValue({ encoded }: FeedKey, startTs: bigint): Uint8Array | undefined {
    if (this.longValues.size === 0) return undefined;
    return this.longValues.get(keyText(keyAppendTs(encoded, startTs)));
  }

  /** Returns the rows of a subscription so far, and notes that the entry concerns it. */
  touch(subscription: Subscription): FeedRow[] {
    const rows = this.bySubscription.get(subscription) ?? [];
    this.bySubscription.set(subscription, rows);
    return rows;
  }

  add(subscription: Subscription, row: FeedRow): void {
    if (row.commitTs !== 0n && row.commitTs <= subscription.resolvedTs) this.lateCommits++;
    this.touch(subscription).push(row);
  }

  close(): void {
    this.opened?.close();
  }
}

export class FeedDelegate {
  readonly locks: FeedLockTable;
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
  ) {
    this.locks = new FeedLockTable(quota);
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

  /**
   * Takes the write batch of an entry that is in the engine. `snapshot` returns a view that holds it,
   * and perhaps later entries; it is called only if a row needs a read.
   */
  onWrite(index: number, batch: Uint8Array, snapshot: () => MvccSnapshot): EntryOutcome {
    if (index <= this.index) return { touched: [], lateCommits: 0 };
    this.index = index;
    const entry = new EntryRows(index, snapshot);
    try {
      let isInLoad = false;
      for (const record of writeRecords(batch)) {
        // A bulk load writes versions of any past timestamp, which may be resolved already.
        if (record.kind === "delete" && record.key[0] === CF_PREFIX.raft) {
          isInLoad = equalBytes(record.key.subarray(1), LOAD_BEGIN_KEY);
        } else if (!isInLoad) this.onRecord(entry, record);
      }
      for (const { key, value } of entry.rawVersions.values()) this.onRawVersion(entry, key, value);
    } finally {
      entry.close();
    }
    for (const [subscription, rows] of entry.bySubscription) {
      subscription.send(rows, subscription.request.isRaw ? index : 0);
    }
    return { touched: entry.bySubscription.keys(), lateCommits: entry.lateCommits };
  }

  private onRecord(entry: EntryRows, record: WriteRecord): void {
    if (record.kind === "deleteRange") {
      if (record.start[0] === CF_PREFIX.lock) this.onLocksDeleted(entry, record.start, record.end);
      return;
    }
    const [cf] = record.key;
    const key = record.key.subarray(KEY_PREFIX_BYTES);
    if (cf === CF_PREFIX.lock) {
      const lock = record.kind === "put" ? changeLockOf(key, record.value) : undefined;
      if (lock === undefined) this.dropLock(entry, key);
      else this.onLock(entry, lock);
    } else if (record.kind === "put" && cf === CF_PREFIX.write) {
      const version = writeVersionOf(key, record.value);
      if (version !== undefined) this.onVersion(entry, version);
    } else if (record.kind === "put" && cf === CF_PREFIX.default) {
      const isRaw = this.rawCount > 0 && keyModeOf(API_VERSION.V2, key) === "raw";
      if (isRaw) entry.rawVersions.set(keyText(key), { key, value: record.value });
      else entry.longValues.set(keyText(key), record.value);
    }
  }

  private onLock(entry: EntryRows, changeLock: ChangeLock): void {
    const { key, lock } = changeLock;
    const text = keyText(key.encoded);
    const held = this.locks.get(text);
    const isOwn = held?.startTs === lock.startTs;
    // A heartbeat or a reader has rewritten the lock. Its row has been sent, live or by the scan.
    if (isOwn && held.generation === lock.generation) return;
    if (!isOwn) this.dropLock(entry, key.encoded);
    this.locks.set(text, trackedLock(lock, isOwn));
    let row: FeedRow | undefined;
    for (const subscription of this.txnSubscriptions.holding(text)) {
      if (!isOwn) subscription.resolution.countLocks(lock.startTs, 1);
      if (!getsSteps(subscription, entry) || !subscription.wantsSource(lock.txnSource)) continue;
      row ??= entry.reader.prewrite(changeLock, entry.longValue(key, lock.startTs));
      entry.add(subscription, row);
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
    const text = keyText(key.encoded);
    const subscriptions = this.txnSubscriptions.holding(text);
    const lock = this.release(entry, text, startTs, subscriptions);
    let whole: FeedRow | undefined;
    let isPrewriteExact: boolean | undefined;
    for (const subscription of subscriptions) {
      if (entry.index <= subscription.scannedIndex) continue;
      const isWanted = subscription.wantsCommit(ts, txnSource);
      if (lock !== undefined && getsSteps(subscription, entry)) {
        if (!subscription.wantsSource(txnSource)) continue;
        isPrewriteExact ??= !lock.isRevised && !entry.reader.expiresBetween(key, lock.readTs, ts);
        if (isWanted && isPrewriteExact) {
          entry.add(subscription, commitRow(version));
          continue;
        }
        // The client holds a prewrite that it must not use. This lets it forget that.
        entry.add(subscription, rollbackRow(key.user, startTs));
      }
      if (!isWanted) continue;
      whole ??= entry.reader.committed(version, entry.longValue(key, startTs));
      entry.add(subscription, whole);
    }
  }

  private onRollback(entry: EntryRows, key: FeedKey, startTs: bigint): void {
    const text = keyText(key.encoded);
    const subscriptions = this.txnSubscriptions.holding(text);
    this.release(entry, text, startTs, subscriptions);
    const row = rollbackRow(key.user, startTs);
    for (const subscription of subscriptions) {
      if (getsSteps(subscription, entry)) entry.add(subscription, row);
    }
  }

  /** A lock that goes without a record of its transaction's end will never be committed. */
  private dropLock(entry: EntryRows, encoded: Uint8Array): void {
    const text = keyText(encoded);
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
    let withOldValue: FeedRow | undefined;
    for (const subscription of this.rawSubscriptions.holding(keyText(encoded))) {
      if (entry.index <= subscription.scannedIndex || !subscription.wantsCommit(ts, 0n)) continue;
      const key = feedKeyOf(encoded);
      if (subscription.request.isWatch) {
        withOldValue ??= rawRow(key, ts, stored, entry.reader.rawOldValue(key, ts));
        entry.add(subscription, withOldValue);
      } else {
        plain ??= rawRow(key, ts, stored);
        entry.add(subscription, plain);
      }
    }
  }
}

/** Returns whether a subscription gets the prewrites, commits and rollbacks of an entry. */
function getsSteps({ request, scannedIndex }: Subscription, { index }: EntryRows): boolean {
  return !request.isWatch && index > scannedIndex;
}
