/**
 * Makes rows from records, with the values that they lack from a snapshot. Rows own their bytes: a
 * view would keep a whole log entry or block alive, which no quota counts.
 * Source: tikv components/cdc/src/{delegate,old_value}.rs.
 */
import { EMPTY_BYTES } from "../../base/index.js";
import {
  API_VERSION,
  decodeRawValue,
  hasExpired,
  isVersionOf,
  keyAppendTs,
  LOCK_TYPE,
  WRITE_TYPE,
  type Write,
} from "../../format/codec/index.js";
import { MvccReader, type MvccSnapshot, Statistics } from "../mvcc/index.js";
import { type ChangeLock, type FeedKey, rawExpiresTs, readTsOf, type WriteVersion } from "./records.js";
import type { FeedRow, FeedValue } from "./types.js";

/** What a row takes in memory besides its keys and values, bytes. */
const ROW_OVERHEAD_BYTES = 256;

export function rowBytes({ key, oldValue, value }: FeedRow): number {
  const valueBytes = (value?.bytes.length ?? 0) + (oldValue?.bytes.length ?? 0);
  return ROW_OVERHEAD_BYTES + key.length + valueBytes;
}

function owned(bytes: Uint8Array, expiresTs: bigint): FeedValue {
  return { bytes: new Uint8Array(bytes), expiresTs };
}

export function rollbackRow(key: Uint8Array, startTs: bigint): FeedRow {
  return {
    type: "rollback",
    key,
    startTs,
    commitTs: 0n,
    value: undefined,
    oldValue: undefined,
    txnSource: 0n,
    generation: 0n,
  };
}

/** Returns the row that decides an earlier prewrite. */
export function commitRow({ key, ts, write }: WriteVersion): FeedRow {
  const isPut = write.type === WRITE_TYPE.put;
  return {
    type: "commit",
    key: key.user,
    startTs: write.startTs,
    commitTs: ts,
    value: isPut ? owned(write.shortValue ?? EMPTY_BYTES, write.expiresTs) : undefined,
    oldValue: undefined,
    txnSource: write.txnSource,
    generation: 0n,
  };
}

function committedRow({ key, ts, write }: WriteVersion, value: FeedValue | undefined, oldValue?: FeedValue): FeedRow {
  return {
    type: "committed",
    key: key.user,
    startTs: write.startTs,
    commitTs: ts,
    value,
    oldValue,
    txnSource: write.txnSource,
    generation: 0n,
  };
}

/** Returns the row of a commit without its old value; undefined if the new value has to be read. */
export function rowAtHand(version: WriteVersion, longValue?: Uint8Array): FeedRow | undefined {
  const { expiresTs, shortValue = longValue, type } = version.write;
  if (type !== WRITE_TYPE.put) return committedRow(version, undefined);
  // Node's pool of small buffers: a buffer for each value would cost more than all else of the row.
  return shortValue && committedRow(version, { bytes: Buffer.from(shortValue), expiresTs });
}

/** Returns the value in a stored version of a raw key; undefined for a deletion. */
function rawValueOf(stored: Uint8Array): FeedValue | undefined {
  const { expireTs, isDelete, value } = decodeRawValue(API_VERSION.V2, stored);
  return isDelete ? undefined : owned(value, rawExpiresTs(expireTs));
}

/** Makes the rows that need reads. Close it before its snapshot. */
export class RowBuilder {
  private readonly reader: MvccReader;

  constructor(private readonly snapshot: MvccSnapshot) {
    this.reader = new MvccReader(snapshot, new Statistics());
  }

  /** `longValue` is the value of a Put that is not short, if the caller has it at hand. */
  prewrite({ key, lock }: ChangeLock, longValue?: Uint8Array): FeedRow {
    const readTs = readTsOf(lock);
    const isPut = lock.type === LOCK_TYPE.put;
    return {
      type: "prewrite",
      key: key.user,
      startTs: lock.startTs,
      commitTs: 0n,
      value: isPut ? this.valueOf(key, lock, longValue) : undefined,
      oldValue: this.oldValue(key, readTs, readTs),
      txnSource: lock.txnSource,
      generation: lock.generation,
    };
  }

  committed(version: WriteVersion, longValue?: Uint8Array): FeedRow {
    const { key, ts } = version;
    const oldValue = ts === 0n ? undefined : this.oldValue(key, ts - 1n, ts);
    return committedRow(version, this.newValue(version, longValue), oldValue);
  }

  /** As `committed`, without the old value. */
  logged(version: WriteVersion): FeedRow {
    return committedRow(version, this.newValue(version));
  }

  /** Returns the row of a version as a standing value; undefined if it is a deletion. */
  standing(version: WriteVersion): FeedRow | undefined {
    if (version.write.type !== WRITE_TYPE.put) return undefined;
    return { isStanding: true, ...this.logged(version) };
  }

  /** Returns whether the value that a key had at `readTs` has expired by `commitTs`. */
  expiresBetween(key: FeedKey, readTs: bigint, commitTs: bigint): boolean {
    const old = this.reader.getWrite(key.encoded, readTs)?.write;
    return old !== undefined && hasExpired(old, commitTs);
  }

  /** Returns the value that a raw key had just before its version at `ts`. */
  rawOldValue({ encoded }: FeedKey, ts: bigint): FeedValue | undefined {
    if (ts === 0n) return undefined;
    const bounds = { lower: keyAppendTs(encoded, ts - 1n), upper: keyAppendTs(encoded, 0n) };
    const cursor = this.snapshot.cursor("default", bounds);
    try {
      if (!cursor.seekToFirst() || !isVersionOf(cursor.key(), encoded)) return undefined;
      const old = rawValueOf(cursor.value());
      return old === undefined || hasExpired(old, ts) ? undefined : old;
    } finally {
      cursor.close();
    }
  }

  close(): void {
    this.reader.close();
  }

  private newValue({ key, write }: WriteVersion, longValue?: Uint8Array): FeedValue | undefined {
    return write.type === WRITE_TYPE.put ? this.valueOf(key, write, longValue) : undefined;
  }

  private valueOf(
    { encoded }: FeedKey,
    record: Pick<Write, "expiresTs" | "shortValue" | "startTs">,
    longValue?: Uint8Array,
  ): FeedValue {
    const bytes = record.shortValue ?? longValue ?? this.reader.loadData(encoded, record);
    return owned(bytes, record.expiresTs);
  }

  /** Returns the newest value at or below `readTs`, unless it has expired by `changeTs`. */
  private oldValue(key: FeedKey, readTs: bigint, changeTs: bigint): FeedValue | undefined {
    const old = this.reader.getWrite(key.encoded, readTs)?.write;
    return old === undefined || hasExpired(old, changeTs) ? undefined : this.valueOf(key, old);
  }
}

/** Returns the row of a stored version of a raw key. */
export function rawRow(key: FeedKey, ts: bigint, stored: Uint8Array, oldValue?: FeedValue): FeedRow {
  return {
    type: "committed",
    key: key.user,
    startTs: ts,
    commitTs: ts,
    value: rawValueOf(stored),
    oldValue,
    txnSource: 0n,
    generation: 0n,
  };
}
