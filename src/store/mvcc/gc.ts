/**
 * Finds the records that GC may delete, one slice of a region at a time. For each key, from the
 * newest version at or below the safe point: Lock and Rollback records are deleted until a Put or
 * Delete is found. A Put stays, a Delete is deleted last, and everything older is deleted. A Put
 * that has expired at the safe point counts as a Delete. Locks at or below the safe point are resolved
 * before it is published.
 * Source: tikv src/storage/txn/actions/gc.rs.
 *
 * Unlike in TiKV, a record of a rollback at exactly the safe point stays: the oldest transaction
 * may hold the safe point at its own start_ts. A late prewrite of it is not refused there, and must
 * find the record.
 *
 * A key with many versions takes several slices. Each goes on where the one before ended, because the
 * engine would otherwise step over all deleted records again. Such a slice relies on nothing that was
 * read earlier: it treats its first Put or Delete as the newest, as GC at a lower safe point would. At
 * the end, a slice from the key's newest version deletes what they have left.
 */
import { assert } from "../../base/index.js";
import {
  hasExpired,
  isVersionOf,
  keyAppendTs,
  keyTruncateTs,
  keyTs,
  parseWrite,
  WRITE_TYPE,
  type Write,
} from "../../format/codec/index.js";
import { EntryCursor } from "./entry_cursor.js";
import type { ReadSource } from "./scanner/version_scan.js";
import type { Modify } from "./txn.js";
import { tsSuffix, versioned } from "./visible.js";

export interface GcRequest {
  /** Encoded; empty = the start of the region. */
  readonly from: Uint8Array;
  /** The `nextTs` of the slice before: read only the key `from`, from this version down. */
  readonly fromTs?: bigint | undefined;
  /** Encoded, exclusive; empty = the end of the region. */
  readonly upper: Uint8Array;
  readonly safePoint: bigint;
  /** Keys to scan, at most. */
  readonly maxKeys: number;
  /** The slice ends after the record with which the scanned bytes reach this number. */
  readonly maxBytes: number;
}

export interface GcStats {
  keys: number;
  /** Scanned records at or below the safe point, and how many of them are deleted. */
  foundVersions: number;
  deletedVersions: number;
  /** Scanned bytes of keys and values in the write CF. */
  bytes: number;
}

/** Records of one key at or below the safe point, and how many of them are deleted. */
export interface GcKey {
  readonly foundVersions: number;
  readonly deletedVersions: number;
}

export interface GcSlice {
  /** Write them together, before the next slice takes its snapshot. */
  readonly deletes: readonly Modify[];
  /**
   * Where the next slice starts, encoded; perhaps in the same key. undefined = the region is done.
   */
  readonly nextKey: Uint8Array | undefined;
  /** The version at which the slice ended, if that was inside `nextKey`. */
  readonly nextTs: bigint | undefined;
  readonly stats: Readonly<GcStats>;
  /** Counts for each key; a key in which the slice ends occurs again in the next slice. */
  readonly keys: readonly GcKey[];
}

/** Entries of a cursor's first block. */
const FIRST_BLOCK = 64;

/**
 * Returns the deletes of the next slice. The newest version that a read at the safe point sees
 * stays.
 */
export function gcSlice(source: ReadSource, request: GcRequest): GcSlice {
  const range = { lower: request.from, upper: request.upper };
  const { snapshot, statistics } = source;
  // Otherwise a reader between the two timestamps would miss what is deleted now, without being
  // refused.
  assert(request.safePoint <= snapshot.gcSafePoint, "readers are refused before versions go");
  const options = { reverse: false, firstBlock: FIRST_BLOCK };
  const cursor = new EntryCursor(snapshot.cursor("write", range), statistics.write, options);
  try {
    return new Gc(cursor, request).run();
  } finally {
    cursor.close();
  }
}

class Gc {
  private readonly deletes: Modify[] = [];
  private readonly stats: GcStats = { keys: 0, foundVersions: 0, deletedVersions: 0, bytes: 0 };
  private readonly keys: GcKey[] = [];
  private readonly suffix: Uint8Array;
  private nextTs: bigint | undefined;

  constructor(
    private readonly cursor: EntryCursor,
    private readonly request: GcRequest,
  ) {
    this.suffix = tsSuffix(request.fromTs ?? request.safePoint);
  }

  run(): GcSlice {
    const { cursor, stats } = this;
    const { from, fromTs, maxKeys, maxBytes } = this.request;
    if (fromTs !== undefined) {
      if (cursor.seek(versioned(from, this.suffix))) this.sweepCounted(from);
      return this.slice(from);
    }
    this.cursor.seekToFirst();
    while (cursor.valid) {
      const key = keyTruncateTs(cursor.key);
      const isFull = stats.keys >= maxKeys || stats.bytes >= maxBytes;
      if ((stats.keys > 0 && isFull) || !this.sweepCounted(key)) return this.slice(key);
    }
    return this.slice(undefined);
  }

  private slice(nextKey: Uint8Array | undefined): GcSlice {
    const { deletes, keys, nextTs, stats } = this;
    return { deletes, nextKey: nextKey?.slice(), nextTs, stats, keys };
  }

  private sweepCounted(key: Uint8Array): boolean {
    const { deletedVersions, foundVersions } = this.stats;
    const isDone = this.sweep(key);
    this.keys.push({
      foundVersions: this.stats.foundVersions - foundVersions,
      deletedVersions: this.stats.deletedVersions - deletedVersions,
    });
    return isDone;
  }

  /** Finds what to delete of a key. Returns false if the slice ends before its versions do. */
  private sweep(key: Uint8Array): boolean {
    const { cursor, stats } = this;
    stats.keys++;
    stats.bytes += cursor.key.length + cursor.value.length;
    let below: "idempotent" | "all" = "idempotent";
    let last: { readonly versionedKey: Uint8Array; readonly write: Write } | undefined;
    for (let on = cursor.seek(versioned(key, this.suffix)); on; on = cursor.next()) {
      const versionedKey = cursor.key;
      if (!isVersionOf(versionedKey, key)) break;
      const write = parseWrite(cursor.value);
      stats.foundVersions++;
      stats.bytes += versionedKey.length + cursor.value.length;
      const isData = write.type === WRITE_TYPE.put || write.type === WRITE_TYPE.delete;
      if (this.isRollbackAtSafePoint(versionedKey, write)) {
        if (isData) below = "all";
        continue;
      }
      if (below === "idempotent" && isData) {
        below = "all";
        const isGone = write.type === WRITE_TYPE.delete || hasExpired(write, this.request.safePoint);
        if (isGone) last = { versionedKey, write };
        continue;
      }
      this.delete(key, versionedKey, write);
      // The Delete stays as long as anything older does: without it, that would be visible.
      if (stats.bytes >= this.request.maxBytes) {
        this.nextTs = keyTs(versionedKey);
        return false;
      }
    }
    if (last !== undefined) this.delete(key, last.versionedKey, last.write);
    return true;
  }

  /** Whether a record marks the rollback of a transaction that started at the safe point. */
  private isRollbackAtSafePoint(versionedKey: Uint8Array, write: Write): boolean {
    const isRollback = write.type === WRITE_TYPE.rollback || write.hasOverlappedRollback;
    return isRollback && keyTs(versionedKey) === this.request.safePoint;
  }

  private delete(key: Uint8Array, versionedKey: Uint8Array, write: Write): void {
    assert(keyTs(versionedKey) <= this.request.safePoint, "versions above the safe point stay");
    this.deletes.push({ cf: "write", key: versionedKey, value: undefined });
    if (write.type === WRITE_TYPE.put && write.shortValue === undefined) {
      const value = keyAppendTs(key, write.startTs);
      this.deletes.push({ cf: "default", key: value, value: undefined });
    }
    this.stats.deletedVersions++;
  }
}
