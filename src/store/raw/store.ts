/**
 * RawKV reads over a snapshot of one region. Pure: the driver owns the snapshot, passes the time
 * and steps long reads in slices. Not here: writes (atomic.ts), checks of requests (check.ts).
 * Source: tikv src/storage/raw/{store,encoded,raw_mvcc}.rs. Hot path of scans.
 */
import { EMPTY_BYTES } from "../../base/index.js";
import type { CfName, Entries } from "../../engine/index.js";
import { isVersionOf } from "../../format/codec/index.js";
import type { RawFormat } from "./format.js";
import { sameUserKey } from "./format.js";

/** A cursor over region keys; bounds were given when it was opened. */
export interface RawCursor {
  seekToFirst(): boolean;
  seekToLast(): boolean;
  readonly valid: boolean;
  key(): Uint8Array;
  value(): Uint8Array;
  /** As engine Iter.take; keys without the engine's prefixes. */
  take(maxItems: number, maxBytes: number, reverse?: boolean): Entries;
  close(): void;
}

/** Point reads in region keys; the caller has checked that they lie in the region. */
export interface RawPointReader {
  get(cf: CfName, key: Uint8Array): Uint8Array | undefined;
  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[];
}

/** `[lower, upper)` in region keys, empty upper = end of the region. */
export interface RawReader extends RawPointReader {
  /**
   * `fillCache`: a client's get or scan. Passes over all data must not displace what those read.
   * With `live`, the cursor may leave out all entries of a key that is dead at that time.
   */
  cursor(
    cf: CfName,
    lower: Uint8Array,
    upper: Uint8Array,
    keysOnly: boolean,
    fillCache?: boolean,
    live?: Pick<RawScanLimits, "nowSeconds" | "reverse">,
  ): RawCursor;
}

/** Returns the newest stored value of a V2 key, dead or alive. */
function newestVersion(reader: RawReader, cf: CfName, encodedKey: Uint8Array): Uint8Array | undefined {
  // No other key starts with a whole encoded key, so these bounds hold its versions only.
  const upper = new Uint8Array(encodedKey.length + 9).fill(0xff);
  upper.set(encodedKey);
  const cursor = reader.cursor(cf, encodedKey, upper, false, true);
  try {
    return cursor.seekToFirst() && isVersionOf(cursor.key(), encodedKey) ? cursor.value() : undefined;
  } finally {
    cursor.close();
  }
}

/** Returns the stored bytes of a region key, the newest version in V2, dead or alive. */
export function getStored(
  format: RawFormat,
  reader: RawReader,
  cf: CfName,
  encodedKey: Uint8Array,
): Uint8Array | undefined {
  return format.versioned ? newestVersion(reader, cf, encodedKey) : reader.get(cf, encodedKey);
}

export interface RawScanLimits {
  /** Pairs to collect at most; 0 collects none. */
  readonly limit: number;
  readonly keyOnly: boolean;
  readonly reverse: boolean;
  readonly nowSeconds: number;
  /** Whether the pairs have their values as they are stored, with the expiry after them. */
  readonly asStored?: boolean;
  /** The scan of a range ends once its keys and values, without their expiries, have so many bytes. */
  readonly bytesMax?: number | undefined;
}

export interface RawScanPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Returns the last key of a scan that `bytesMax` may have ended; undefined for any other. */
export function lastKeyOfCut(pairs: readonly RawScanPair[], bytesMax: number | undefined): Uint8Array | undefined {
  if (bytesMax === undefined) return undefined;
  let bytes = 0;
  for (const { key, value } of pairs) bytes += key.length + value.length;
  return bytes >= bytesMax ? pairs.at(-1)?.key : undefined;
}

/** How far a scan has come in its range. Another scan of the same data can go on from there. */
export interface RawScanPosition {
  /** Pairs that count against the limit. */
  readonly found: number;
  /** Their bytes, which count against `bytesMax`. */
  readonly foundBytes: number;
  /** The last entry that was read, as it is stored; undefined before the first. */
  readonly last: RawScanPair | undefined;
}

/**
 * A scan that advances in steps, so that its driver can yield between them.
 * It shows each user key once, with its newest version, and leaves out what is dead.
 */
export class RawScan {
  /** Sum of the lengths of the pairs that it has found. */
  bytes = 0;
  private started = false;
  private found: number;
  private foundBytes: number;
  private isFull = false;
  /**
   * The last entry. With V2, it is already decided in a forward scan; in reverse it is the newest
   * version of its key so far.
   */
  private pendingKey: Uint8Array | undefined;
  private pendingValue: Uint8Array;

  /** Appends what it finds to `pairs`. With `from`, the cursor must hold only the entries after it. */
  constructor(
    private readonly format: RawFormat,
    private readonly cursor: RawCursor,
    private readonly limits: RawScanLimits,
    private readonly pairs: RawScanPair[],
    from?: RawScanPosition,
  ) {
    this.found = from?.found ?? 0;
    this.foundBytes = from?.foundBytes ?? 0;
    this.pendingKey = from?.last?.key;
    this.pendingValue = from?.last?.value ?? EMPTY_BYTES;
  }

  get position(): RawScanPosition {
    const { found, foundBytes, pendingKey: key, pendingValue: value } = this;
    return { found, foundBytes, last: key && { key, value } };
  }

  /** Reads about `maxItems` stored entries or `maxBytes`. Returns whether the scan is finished. */
  step(maxItems: number, maxBytes: number): boolean {
    const { limit, reverse } = this.limits;
    if (limit === 0) return true;
    if (!this.started) {
      this.started = true;
      if (reverse) this.cursor.seekToLast();
      else this.cursor.seekToFirst();
    }
    if (!this.cursor.valid) return this.finish();
    // Dead entries do not count against the limit, so more may be wanted in the next step.
    const wanted = this.format.versioned ? maxItems : Math.min(maxItems, limit - this.found);
    const { keys, values } = this.cursor.take(wanted, maxBytes, reverse);
    for (let i = 0; i < keys.length; i++) {
      this.visit(keys[i] as Uint8Array, values[i] as Uint8Array);
      if (this.found >= limit || this.isFull) return true;
    }
    return this.cursor.valid ? false : this.finish();
  }

  private visit(key: Uint8Array, value: Uint8Array): void {
    const { versioned } = this.format;
    const last = this.pendingKey;
    const same = versioned && last !== undefined && sameUserKey(last, key);
    if (versioned && this.limits.reverse) {
      // Oldest version first: the newest is known when the user key changes.
      if (last !== undefined && !same) this.emit(last, this.pendingValue);
    } else if (!same) {
      this.emit(key, value);
    }
    this.pendingKey = key;
    this.pendingValue = value;
  }

  private finish(): true {
    if (this.format.versioned && this.limits.reverse && this.pendingKey !== undefined) {
      this.emit(this.pendingKey, this.pendingValue);
      this.pendingKey = undefined;
    }
    return true;
  }

  private emit(storedKey: Uint8Array, stored: Uint8Array): void {
    const { asStored, bytesMax = Infinity, keyOnly, nowSeconds } = this.limits;
    // A V1 scan for keys only has not loaded the values.
    const alive = this.format.liveValue(stored, nowSeconds);
    if (alive === undefined) return;
    const key = this.format.decodeKey(storedKey);
    const shown = asStored === true ? stored : alive;
    const value = keyOnly ? EMPTY_BYTES : shown;
    this.pairs.push({ key, value });
    this.found++;
    this.foundBytes += key.length + (keyOnly ? 0 : alive.length);
    // As the last key of a page, the empty key would mean the end of the range.
    this.isFull = this.foundBytes >= bytesMax && key.length > 0;
    this.bytes += key.length + value.length;
  }
}
