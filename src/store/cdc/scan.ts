/**
 * The scans of a snapshot, in bounded steps: the locks of a region for its table, a block for its summary, and the
 * incremental scan, which finds what a subscription has missed since its checkpoint. That goes by key; for one key
 * the lock comes first, then the versions from the newest on.
 * Source: tikv components/cdc/src/initializer.rs, storage/mvcc/reader/scanner/forward.rs.
 */
import {
  compareBytes,
  EMPTY_BYTES,
  type KeyRange,
  keyRangeOf,
  latin1,
  nextKey,
  type TextSpan,
} from "../../base/index.js";
import {
  isVersionOf,
  keyAppendTs,
  keySplitTs,
  keyTruncateTs,
  keyTs,
  TS_SUFFIX_BYTES,
} from "../../format/codec/index.js";
import { EntryCursor, type MvccCf, type MvccSnapshot, Statistics } from "../mvcc/index.js";
import { type FeedLockTable, type TrackedLock, trackedLock } from "./lock_table.js";
import {
  changeLockOf,
  feedKeyOf,
  isChange,
  type KeyChange,
  rawChangeOf,
  txnChangeOf,
  writeVersionOf,
} from "./records.js";
import { RowBuilder, rawRow, rowBytes } from "./rows.js";
import type { Subscription } from "./subscription.js";
import { BLOCK_KEYS, type ScanPart, type SingleKey } from "./summary.js";
import type { FeedRow } from "./types.js";

const FIRST_BLOCK = 16;
/** Opening the cursor for a part of a scan counts as reading so many entries. */
const ENTRIES_PER_PART = 8;
/** In API V2, raw keys are those that begin with "r". */
const RAW_KEYS: KeyRange = { start: Uint8Array.of(0x72), end: Uint8Array.of(0x73) };

export interface ScanStep {
  /** Bytes of the entries that it has looked at, and of the rows that it has found. */
  readonly readBytes: number;
  readonly sentBytes: number;
  readonly isComplete: boolean;
  /** Passes on what was read, and moves the scan behind it. */
  apply(): void;
}

export interface FeedScan {
  /** Reads so many entries, or up to the one that reaches `maxBytes`. It changes nothing, so it can be repeated. */
  read(maxEntries: number, maxBytes: number): ScanStep;
}

/** With `deadBy`, it may leave out the keys that have no value at that timestamp and no record above it. */
function openCursor(snapshot: MvccSnapshot, cf: MvccCf, { start, end }: KeyRange, deadBy?: bigint): EntryCursor {
  const skipping = deadBy !== undefined && { live: { reverse: false, time: deadBy } };
  const inner = snapshot.cursor(cf, { lower: start, upper: end, ...skipping });
  return new EntryCursor(inner, new Statistics().of(cf), {
    reverse: false,
    firstBlock: FIRST_BLOCK,
  });
}

/** Returns the part of its range that a cursor has not passed; undefined at its end. */
function restOf(cursor: EntryCursor | undefined, range: KeyRange | undefined): KeyRange | undefined {
  return cursor?.valid === true && range !== undefined
    ? { start: new Uint8Array(cursor.key), end: range.end }
    : undefined;
}

function entryBytes({ key, value }: EntryCursor): number {
  return key.length + value.length;
}

/** Moves a cursor from a version past all older ones of its key. */
function skipOlderVersions(cursor: EntryCursor): void {
  const key = keyTruncateTs(cursor.key);
  if (cursor.next() && isVersionOf(cursor.key, key)) cursor.seek(versionsOf(key).end);
}

function versionsOf(key: Uint8Array): KeyRange {
  return { start: key, end: nextKey(keyAppendTs(key, 0n)) };
}

/** Loads the locks of a region into its table. */
export class LockLoad implements FeedScan {
  private rest: KeyRange = { start: EMPTY_BYTES, end: EMPTY_BYTES };

  constructor(
    private readonly snapshot: MvccSnapshot,
    private readonly table: FeedLockTable,
  ) {}

  read(maxEntries: number, maxBytes: number): ScanStep {
    const cursor = openCursor(this.snapshot, "lock", this.rest);
    try {
      cursor.seekToFirst();
      const locks = new Map<string, TrackedLock>();
      let readBytes = 0;
      for (let left = maxEntries; cursor.valid && left > 0 && readBytes < maxBytes; left--) {
        readBytes += entryBytes(cursor);
        const found = changeLockOf(cursor.key, cursor.value);
        if (found !== undefined) locks.set(latin1(cursor.key), trackedLock(found.lock));
        cursor.next();
      }
      const rest = restOf(cursor, this.rest);
      const apply = (): void => {
        for (const [key, lock] of locks) this.table.load(key, lock);
        if (rest === undefined) this.table.finishLoading();
        else this.rest = rest;
      };
      return { readBytes, sentBytes: 0, isComplete: rest === undefined, apply };
    } finally {
      cursor.close();
    }
  }
}

interface SurveyTask {
  readonly gap: TextSpan;
  readonly isRaw: boolean;
  /** Keys that have had no value since then may be left out. */
  readonly sinceTs: bigint;
}

/** Finds the newest change of each key for the first block of a gap in a summary. */
export class BlockSurvey implements FeedScan {
  private readonly changes: KeyChange[] = [];
  private rest: KeyRange;

  constructor(
    private readonly snapshot: MvccSnapshot,
    private readonly task: SurveyTask,
    private readonly onBlock: (end: string, changes: readonly KeyChange[]) => void,
  ) {
    const keys = keyRangeOf(task.gap);
    this.rest = task.isRaw ? rawPartOf(keys) : keys;
  }

  read(maxEntries: number, maxBytes: number): ScanStep {
    const { gap, isRaw, sinceTs } = this.task;
    const cursor = isRaw
      ? openCursor(this.snapshot, "default", this.rest)
      : openCursor(this.snapshot, "write", this.rest, sinceTs);
    try {
      cursor.seekToFirst();
      const found: KeyChange[] = [];
      let readBytes = 0;
      let end: string | undefined;
      for (let left = maxEntries; cursor.valid && left > 0 && readBytes < maxBytes; left--) {
        readBytes += entryBytes(cursor);
        const { key, value } = cursor;
        const change = isRaw ? rawChangeOf(key, value) : txnChangeOf(writeVersionOf(key, value));
        if (change === undefined) cursor.next();
        else if (this.changes.length + found.length === BLOCK_KEYS) {
          end = change.key;
          break;
        } else {
          found.push(change);
          skipOlderVersions(cursor);
        }
      }
      const rest = end === undefined ? restOf(cursor, this.rest) : undefined;
      const apply = (): void => {
        this.changes.push(...found);
        if (rest === undefined) this.onBlock(end ?? gap.end, this.changes);
        else this.rest = rest;
      };
      return { readBytes, sentBytes: 0, isComplete: rest === undefined, apply };
    } finally {
      cursor.close();
    }
  }
}

/** What a scan has yet to read of one part; undefined: nothing. */
interface Unread {
  readonly versions: KeyRange | undefined;
  /** Only for a subscription that gets prewrites. */
  readonly locks: KeyRange | undefined;
  /** See openCursor. */
  readonly deadBy: bigint | undefined;
}

interface FoundRows extends Pick<ScanStep, "readBytes" | "sentBytes"> {
  readonly rows: readonly FeedRow[];
  /** Undefined at the end of the part. */
  readonly unread: Unread | undefined;
  readonly entriesLeft: number;
}

/** Sends a subscription the rows of a snapshot, and then says that it is initialized. */
export class IncrementalScan implements FeedScan {
  private parts: readonly ScanPart[];
  private partsDone = 0;
  /** The rest of the next part, once that is begun. */
  private unread: Unread | undefined;

  constructor(
    private readonly snapshot: MvccSnapshot,
    private readonly subscription: Subscription,
  ) {
    this.parts = [subscription.span];
  }

  /** Makes it read only these parts of its range. Call it before the first step. */
  limitTo(parts: readonly ScanPart[]): void {
    this.parts = parts;
  }

  read(maxEntries: number, maxBytes: number): ScanStep {
    const { parts, subscription } = this;
    let { partsDone, unread } = this;
    const rows: FeedRow[] = [];
    let [left, readBytes, sentBytes] = [maxEntries, 0, 0];
    const walks = new RowWalks(this.snapshot, subscription);
    try {
      for (let part = parts[partsDone]; part !== undefined; part = parts[partsDone]) {
        const bytesLeft = maxBytes - Math.max(readBytes, sentBytes);
        const found = walks.take(part, unread, left, bytesLeft);
        rows.push(...found.rows);
        readBytes += found.readBytes;
        sentBytes += found.sentBytes;
        left = found.entriesLeft;
        unread = found.unread;
        if (unread !== undefined) break;
        partsDone++;
        if (left <= 0 || Math.max(readBytes, sentBytes) >= maxBytes) break;
      }
    } finally {
      walks.close();
    }
    const isComplete = partsDone === parts.length;
    const apply = (): void => {
      this.partsDone = partsDone;
      this.unread = unread;
      subscription.send(rows);
      if (isComplete) subscription.initialize();
    };
    return { apply, readBytes, sentBytes, isComplete };
  }
}

/** Reads the parts of one step of an incremental scan. */
class RowWalks {
  private readonly reader: RowBuilder;

  constructor(
    private readonly snapshot: MvccSnapshot,
    private readonly subscription: Subscription,
  ) {
    this.reader = new RowBuilder(snapshot);
  }

  /** Reads a part, or the rest of it if it is begun. */
  take(part: ScanPart, unread: Unread | undefined, maxEntries: number, maxBytes: number): FoundRows {
    const unchanged = unread === undefined && "key" in part && this.takeUnchanged(part, maxEntries);
    if (unchanged) return unchanged;
    const walk = new RowWalk(this.snapshot, this.reader, this.subscription, unread ?? this.allOf(part));
    try {
      return walk.take(maxEntries, maxBytes);
    } finally {
      walk.close();
    }
  }

  close(): void {
    this.reader.close();
  }

  /**
   * Takes a key by a get of its newest change, which costs a fraction of a seek. Returns undefined if the key may have
   * changed since the checkpoint, or if the snapshot has no change at that timestamp.
   */
  private takeUnchanged({ commitTs, key: name }: SingleKey, maxEntries: number): FoundRows | undefined {
    const { snapshot, subscription } = this;
    const { checkpointTs, isRaw, standing } = subscription.request;
    if (commitTs > checkpointTs || standing === undefined) return undefined;
    const key = keyAppendTs(Buffer.from(name, "latin1"), commitTs);
    const value = snapshot.get(isRaw ? "default" : "write", key);
    const entriesLeft = maxEntries - 1;
    // The step will run again, and a seek for a version that is merely on the disk would be fetched in vain.
    if (!value?.length && snapshot.cold?.isInVain === true)
      return { rows: [], unread: undefined, entriesLeft, readBytes: 0, sentBytes: 0 };
    const rows = value && standingRows(subscription, this.reader, key, value);
    if (value === undefined || rows === undefined) return undefined;
    const sentBytes = rows[0] === undefined ? 0 : rowBytes(rows[0]);
    return { rows, unread: undefined, entriesLeft, readBytes: key.length + value.length, sentBytes };
  }

  private allOf(part: ScanPart): Unread {
    const { request } = this.subscription;
    const isKey = "key" in part;
    const keys = isKey ? versionsOf(Buffer.from(part.key, "latin1")) : keyRangeOf(part);
    return {
      versions: request.isRaw ? rawPartOf(keys) : keys,
      locks: !request.isRaw && !request.isWatch ? keys : undefined,
      // A single key may be read for the newest version of the range, even if that is a deletion.
      deadBy: request.isWatch && !request.isRaw && !isKey ? request.checkpointTs : undefined,
    };
  }
}

/**
 * Takes a record at or below the checkpoint as the state of its key there. Returns its row if that is wanted, and
 * undefined if the record is no change.
 */
function standingRows(
  subscription: Subscription,
  reader: RowBuilder,
  key: Uint8Array,
  value: Uint8Array,
): FeedRow[] | undefined {
  if (subscription.request.isRaw) {
    const { key: encoded, ts } = keySplitTs(key);
    const row = rawRow(feedKeyOf(encoded), ts, value);
    subscription.noteStanding(key, ts);
    const isWanted = row.value !== undefined && subscription.wantsStanding(row.value.expiresTs);
    return isWanted ? [{ isStanding: true, ...row }] : [];
  }
  const version = writeVersionOf(key, value);
  if (version === undefined || !isChange(version.write)) return undefined;
  subscription.noteStanding(key, version.ts);
  const row = subscription.wantsStanding(version.write.expiresTs) ? reader.standing(version) : undefined;
  return row === undefined ? [] : [row];
}

/** The cursors of one part in one step. */
class RowWalk {
  private readonly versions: EntryCursor | undefined;
  private readonly locks: EntryCursor | undefined;

  constructor(
    snapshot: MvccSnapshot,
    private readonly reader: RowBuilder,
    private readonly subscription: Subscription,
    private readonly from: Unread,
  ) {
    const cf = subscription.request.isRaw ? "default" : "write";
    this.versions = from.versions && openCursor(snapshot, cf, from.versions, from.deadBy);
    this.locks = from.locks && openCursor(snapshot, "lock", from.locks);
  }

  take(maxEntries: number, maxBytes: number): FoundRows {
    this.versions?.seekToFirst();
    this.locks?.seekToFirst();
    const rows: FeedRow[] = [];
    let [readBytes, sentBytes] = [0, 0];
    let cursor = this.nextCursor();
    let entriesLeft = maxEntries;
    for (; cursor !== undefined && entriesLeft > 0; entriesLeft--) {
      readBytes += entryBytes(cursor);
      const row = cursor === this.locks ? this.takeLock(cursor) : this.takeVersion(cursor);
      if (row !== undefined) {
        rows.push(row);
        sentBytes += rowBytes(row);
      }
      cursor = this.nextCursor();
      if (readBytes >= maxBytes || sentBytes >= maxBytes) break;
    }
    const unread = {
      versions: restOf(this.versions, this.from.versions),
      locks: restOf(this.locks, this.from.locks),
      deadBy: this.from.deadBy,
    };
    entriesLeft -= ENTRIES_PER_PART;
    return { rows, unread: cursor && unread, entriesLeft, readBytes, sentBytes };
  }

  close(): void {
    this.versions?.close();
    this.locks?.close();
  }

  /** Returns the cursor whose entry comes next. A key sorts before its own versions. */
  private nextCursor(): EntryCursor | undefined {
    const { locks, versions } = this;
    if (locks?.valid !== true) return versions?.valid ? versions : undefined;
    return versions?.valid && compareBytes(versions.key, locks.key) < 0 ? versions : locks;
  }

  private takeLock(cursor: EntryCursor): FeedRow | undefined {
    const found = changeLockOf(cursor.key, cursor.value);
    cursor.next();
    if (found === undefined || !this.subscription.wantsSource(found.lock.txnSource)) {
      return undefined;
    }
    return this.reader.prewrite(found);
  }

  private takeVersion(cursor: EntryCursor): FeedRow | undefined {
    const { subscription } = this;
    const { key, value } = cursor;
    const { checkpointTs, isForLog, standing, untilTs } = subscription.request;
    const ts = key.length >= TS_SUFFIX_BYTES ? keyTs(key) : undefined;
    if (ts !== undefined && ts <= checkpointTs) {
      if (standing !== undefined) return this.takeStanding(cursor);
      skipOlderVersions(cursor);
      return undefined;
    }
    if (ts !== undefined && ts > (untilTs ?? ts)) {
      cursor.next();
      return undefined;
    }
    if (subscription.request.isRaw) return this.takeRawVersion(cursor);
    cursor.next();
    const version = writeVersionOf(key, value);
    if (version === undefined || !isChange(version.write)) return undefined;
    if (!subscription.wantsCommit(version.ts, version.write.txnSource)) return undefined;
    return isForLog === true ? this.reader.logged(version) : this.reader.committed(version);
  }

  /** Takes a record at or below the checkpoint. The first change among them is the key's state there. */
  private takeStanding(cursor: EntryCursor): FeedRow | undefined {
    const rows = standingRows(this.subscription, this.reader, cursor.key, cursor.value);
    if (rows === undefined) cursor.next();
    else skipOlderVersions(cursor);
    return rows?.[0];
  }

  /** A watch gets every version with its old value. TiKV's protocol has only the newest. */
  private takeRawVersion(cursor: EntryCursor): FeedRow {
    const { key: encoded, ts } = keySplitTs(cursor.key);
    const [key, stored] = [feedKeyOf(encoded), cursor.value];
    if (!this.subscription.request.isWatch) {
      skipOlderVersions(cursor);
      return rawRow(key, ts, stored);
    }
    cursor.next();
    if (this.subscription.request.isForLog === true) return rawRow(key, ts, stored);
    return rawRow(key, ts, stored, this.reader.rawOldValue(key, ts));
  }
}

/** The default CF also holds the long values of transactions, which a raw scan must not see. */
function rawPartOf({ start, end }: KeyRange): KeyRange {
  return {
    start: compareBytes(start, RAW_KEYS.start) > 0 ? start : RAW_KEYS.start,
    end: end.length > 0 && compareBytes(end, RAW_KEYS.end) < 0 ? end : RAW_KEYS.end,
  };
}
