/**
 * Rows: what a read finds for each key in the write and lock CF. The walks of this folder produce
 * them, and so does the kernel, from blocks of raw entries; the reads for clients turn rows into
 * pairs.
 */
import { EMPTY_BYTES } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import type { FetchBound } from "../../../engine/index.js";
import {
  hasExpired,
  keyAppendTs,
  keyToRaw,
  LOCK_TYPE,
  type Lock,
  TS_MAX,
  type Write,
} from "../../../format/codec/index.js";
import type { ReadError, ReadPoint } from "../lock_check.js";
import type { MvccSnapshot } from "../snapshot.js";
import type { Statistics } from "../statistics.js";
import { AFTER_VERSIONS, versioned } from "../visible.js";

/**
 * The result of a read for one key: a value or an error. `key` is encoded. Only a value that expires
 * has `expiresTs`.
 */
export type VersionRow =
  | {
      readonly type: "value";
      readonly key: Uint8Array;
      readonly commitTs: bigint;
      readonly value: Uint8Array;
      readonly expiresTs?: bigint;
    }
  /** The value is in the default CF, at `startTs`. */
  | {
      readonly type: "long";
      readonly key: Uint8Array;
      readonly commitTs: bigint;
      readonly startTs: bigint;
      readonly expiresTs?: bigint;
    }
  | { readonly type: "error"; readonly key: Uint8Array; readonly error: ReadError };

/** A key with its value or its error. `commitTs` 0n: the value of a lock. */
export type ReadPair =
  | {
      readonly key: Uint8Array;
      readonly value: Uint8Array;
      readonly commitTs: bigint;
      readonly expiresTs?: bigint;
    }
  | { readonly key: Uint8Array; readonly error: ReadError };

/** What a read works on. */
export interface ReadSource {
  readonly snapshot: MvccSnapshot;
  readonly statistics: Statistics;
  /** What is left of a page that is bounded by bytes. */
  readonly bound?: FetchBound | undefined;
}

/** `[lower, upper)` in encoded keys, empty upper = the end of the region. */
export interface ScanRange {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
  readonly reverse: boolean;
  /** Values are not wanted; a scan may leave them out of its rows. */
  readonly keyOnly?: boolean;
}

/** Returns the part of a range from an encoded key on, in the order of its scan; without a key, nothing. */
export function rangeFrom(range: ScanRange, key: Uint8Array | undefined): ScanRange {
  if (key === undefined) return { ...range, lower: NO_KEY, upper: NO_KEY };
  if (!range.reverse) return { ...range, lower: key };
  return { ...range, upper: versioned(key, AFTER_VERSIONS) };
}

/** Both bounds of an empty range. As an upper bound, the empty key would mean the end of the region. */
const NO_KEY = Uint8Array.of(0);

/** Takes the rows of a scan, in order. An array is one. */
export interface RowSink {
  /** Rows that were taken. */
  readonly length: number;
  /** See VersionScan.awaitsValues. */
  readonly canWait?: boolean;
  push(row: VersionRow): void;
  /**
   * Takes a value without objects of its own: key and value are views into `bytes`, which nobody
   * changes. Absent: values come by `push`, too.
   */
  pushValue?(
    bytes: Uint8Array,
    keyAt: number,
    keyLength: number,
    valueAt: number,
    valueLength: number,
    commitTs: bigint,
  ): void;
  /**
   * Takes all rows of a call where they lie in linear memory: `count` rows with values at `rows`
   * (assembly/store/mvcc_abi.ts). The scan then returns. False: they come one by one.
   */
  pushRows?(kernels: Kernels, rows: number, count: number): boolean;
}

/** A walk through a range that finds the row of each key, in key order or against it. */
export interface VersionScan {
  /** Whether the range is at its end. */
  readonly done: boolean;
  /**
   * Returns the rows of the next keys: at most `maxRows`, and no further key once about
   * `maxEntries` entries were scanned. It may return no rows before the scan is done.
   */
  step(maxEntries: number, maxRows: number): VersionRow[];
  /**
   * Whether, so far, the newest version of every key was the one that was read, none of them expires,
   * and there was no lock in the range: a later reader sees the same as long as nothing is written.
   * False if it is not known.
   */
  readonly sawNewest?: boolean;
  /** As `step`, for a sink that may spare objects. Absent where rows are objects anyway. */
  stepInto?(maxEntries: number, maxRows: number, sink: RowSink): void;
  /**
   * Whether the last step has missed only long values (engine/cold), and has stopped without a row. Such a
   * scan stays good: its next step goes on from there. Only a sink that `canWait` lets it stop so.
   */
  readonly awaitsValues?: boolean;
  /** Returns the part of the range whose keys are not yet decided. Not in a step, nor while it awaits values. */
  remaining(): ScanRange;
  /** Closes the cursors; before the snapshot, once. */
  close(): void;
}

/** Opens a scan of a range. */
export type OpenVersionScan = (source: ReadSource, range: ScanRange, point: ReadPoint) => VersionScan;

/**
 * Returns what a read at `ts` sees of a Put; undefined: it has expired, and so hides the older
 * versions as a Delete does. All reads for clients judge expiry here.
 */
export function rowOfVersion(
  key: Uint8Array,
  { commitTs, write }: { commitTs: bigint; write: Pick<Write, "shortValue" | "startTs" | "expiresTs"> },
  ts: bigint,
): VersionRow | undefined {
  const { expiresTs, shortValue: value, startTs } = write;
  const row =
    value === undefined
      ? { type: "long" as const, key, commitTs, startTs }
      : { type: "value" as const, key, commitTs, value };
  if (expiresTs === 0n) return row;
  if (ts === TS_MAX) return { type: "error", key, error: { kind: "needsTimestamp" } };
  return hasExpired(write, ts) ? undefined : { expiresTs, ...row };
}

/** As `rowOfVersion`, for a lock that is read as committed data, and that may delete the key. */
export function rowOfLock(key: Uint8Array, lock: Lock, ts: bigint): VersionRow | undefined {
  if (lock.type !== LOCK_TYPE.put) return undefined;
  return rowOfVersion(key, { commitTs: 0n, write: lock }, ts);
}

/**
 * Turns rows into pairs: loads the long values in one batch, or none with `keyOnly`. A write record does not tell the
 * size of its long value, so under a bound they are loaded one by one, and the rows after a full page are left out.
 */
export function pairsOf(source: ReadSource, rows: readonly VersionRow[], keyOnly: boolean): ReadPair[] {
  const { bound, statistics } = source;
  const values = keyOnly || bound !== undefined ? [] : longValues(source, rows);
  const bytesEnd = statistics.processedSize + (bound?.bytes ?? Number.POSITIVE_INFINITY);
  let next = 0;
  const pairOf = (row: VersionRow): ReadPair => {
    const { key } = row;
    if (row.type === "error") return { key, error: row.error };
    let value: Uint8Array | undefined;
    if (keyOnly) value = EMPTY_BYTES;
    else if (row.type === "value") value = row.value;
    else value = bound === undefined ? values[next++] : longValue(source, keyAppendTs(key, row.startTs));
    if (value === undefined) return { key, error: { kind: "defaultNotFound", key: keyToRaw(key) } };
    statistics.write.processedKeys++;
    statistics.processedSize += key.length + value.length;
    const { commitTs, expiresTs } = row;
    return expiresTs === undefined ? { key, value, commitTs } : { key, value, commitTs, expiresTs };
  };
  const pairs: ReadPair[] = [];
  for (const row of rows) {
    if (statistics.processedSize >= bytesEnd) break;
    pairs.push(pairOf(row));
  }
  return pairs;
}

function longValue({ snapshot, statistics }: ReadSource, key: Uint8Array): Uint8Array | undefined {
  statistics.default.get++;
  statistics.default.processedKeys++;
  return snapshot.get("default", key);
}

function longValues({ snapshot, statistics }: ReadSource, rows: readonly VersionRow[]): (Uint8Array | undefined)[] {
  const keys: Uint8Array[] = [];
  for (const row of rows) if (row.type === "long") keys.push(keyAppendTs(row.key, row.startTs));
  if (keys.length === 0) return [];
  statistics.default.get += keys.length;
  statistics.default.processedKeys += keys.length;
  return snapshot.multiGet("default", keys);
}
