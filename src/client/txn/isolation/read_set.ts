/**
 * The keys and ranges that a transaction has read from its snapshot without a lock, including keys that had no value.
 * Pure.
 */
import { nextKey } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import type { WireRange } from "../../key_mode.js";
import { namedRange, RangeMap } from "../order/range_map.js";

/** A key that was read, and the timestamp at which its value expires. */
export interface ReadExpiry {
  readonly key: Uint8Array;
  readonly expiresTs: bigint;
}

/** Called for each value that a read finds. An `expiresTs` of 0n means that it never expires. */
export type OnExpiry = (key: Uint8Array, expiresTs: bigint) => void;

/** The reads that no lock protects, and that a serializable commit must therefore check. */
export interface UnlockedReads {
  readonly keys: readonly Uint8Array[];
  readonly ranges: readonly WireRange[];
  /** False if all scans skipped the keys of queues and locks. A change of such a key is then not a conflict. */
  readonly seesJobs: boolean;
  readonly firstExpiry: ReadExpiry | undefined;
  /** The most keys that one scan or count has found. */
  readonly scannedMax: number;
}

/** Identifies one scan. */
export interface TrackedScan {
  readonly range: WireRange;
  readonly reverse: boolean;
  readonly seesJobs: boolean;
}

export class ReadSet {
  readonly #keys = new Map<string, Uint8Array>();
  readonly #ranges = new RangeMap<true>();
  /**
   * How far each scan has advanced since it was last merged into #ranges. Each scanned pair only updates this entry.
   */
  readonly #scans = new Map<TrackedScan, Uint8Array | undefined>();
  /** The locked keys whose newest value was read after their last snapshot get, each with #refreshes at that time. */
  readonly #fresh = new Map<string, number>();
  #refreshes = 0;
  #seesJobs = false;
  /** For each key, #refreshes at the time when a scan last passed it. */
  readonly #passedAt = new RangeMap<number>();
  /** The part of each scan's range that it had not passed when it was last settled. */
  readonly #ahead = new WeakMap<TrackedScan, WireRange>();
  #firstExpiry: ReadExpiry | undefined;
  #scannedMax = 0;

  add(key: Uint8Array): void {
    const name = mapKey(key);
    this.#keys.set(name, key);
    this.#fresh.delete(name);
  }

  /**
   * Records that a scan has covered its range up to and including `key`. Without a key, the whole range counts: the
   * scan has ended, or is looking for its next pair, which may be anywhere.
   */
  cover(scan: TrackedScan, key?: Uint8Array): void {
    this.#scans.set(scan, key);
  }

  /**
   * Merges a scan's progress into the sorted ranges. This also drops its key, which is a view that keeps a whole
   * response in memory.
   */
  settle(scan: TrackedScan): void {
    const key = this.#scans.get(scan);
    if (!this.#scans.delete(scan)) return;
    this.#seesJobs ||= scan.seesJobs;
    const part = key && (scan.reverse ? { start: key } : { end: nextKey(key) });
    this.#ranges.set(namedRange({ ...scan.range, ...part }), true);
    const ahead = this.#ahead.get(scan) ?? scan.range;
    this.#passedAt.set(namedRange({ ...ahead, ...part }), this.#refreshes);
    if (key === undefined) return;
    const rest = scan.reverse ? { end: new Uint8Array(key) } : { start: nextKey(key) };
    this.#ahead.set(scan, { ...ahead, ...rest });
  }

  /** Records how many keys a scan or count has found. Only the speed of the commit depends on it. */
  noteScanned(count: number): void {
    this.#scannedMax = Math.max(this.#scannedMax, count);
  }

  readonly onExpiry: OnExpiry = (key, expiresTs) => {
    const first = this.#firstExpiry;
    if (expiresTs === 0n || (first !== undefined && first.expiresTs <= expiresTs)) return;
    this.#firstExpiry = { key: new Uint8Array(key), expiresTs };
  };

  /** Records that the transaction has read the newest values of locked keys. */
  refresh(keys: readonly Uint8Array[]): void {
    this.#settleAll();
    this.#refreshes++;
    for (const key of keys) this.#fresh.set(mapKey(key), this.#refreshes);
  }

  /** Returns whether the transaction's latest read of a key was from its snapshot. */
  mayBeStale(key: Uint8Array): boolean {
    this.#settleAll();
    const name = mapKey(key);
    const [freshAt, passedAt] = [this.#fresh.get(name), this.#passedAt.get(name)];
    if (freshAt === undefined) return this.#keys.has(name) || passedAt !== undefined;
    return passedAt !== undefined && passedAt >= freshAt;
  }

  /** Returns the reads, except those of keys that are known to be unchanged and stay locked. */
  without(guarded: readonly Uint8Array[]): UnlockedReads {
    this.#settleAll();
    const keys = new Map(this.#keys);
    for (const key of guarded) keys.delete(mapKey(key));
    return {
      keys: [...keys.values()],
      ranges: this.#ranges.ranges(),
      seesJobs: this.#seesJobs,
      firstExpiry: this.#firstExpiry,
      scannedMax: this.#scannedMax,
    };
  }

  #settleAll(): void {
    for (const scan of this.#scans.keys()) this.settle(scan);
  }
}
