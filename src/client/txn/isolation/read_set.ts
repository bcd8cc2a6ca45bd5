/** What a transaction has read from its snapshot without a lock, whether it found values there or not. Pure. */
import { nextKey } from "../../../base/index.js";
import { mapKey } from "../../arguments.js";
import type { WireRange } from "../../key_mode.js";
import { namedRange, RangeMap } from "../order/range_map.js";

/** A value that was read, and the timestamp from which it is gone. */
export interface ReadExpiry {
  readonly key: Uint8Array;
  readonly expiresTs: bigint;
}

/** Is told of each value that a read finds; `expiresTs` 0n: it never expires. */
export type OnExpiry = (key: Uint8Array, expiresTs: bigint) => void;

/** Reads that nothing keeps from changing. */
export interface OpenReads {
  readonly keys: readonly Uint8Array[];
  readonly ranges: readonly WireRange[];
  /** False if all scans have passed over the keys of queues, so that a change of those is no conflict. */
  readonly seesJobs: boolean;
  readonly firstExpiry: ReadExpiry | undefined;
}

/** Stands for one scan. */
export interface TrackedScan {
  readonly range: WireRange;
  readonly reverse: boolean;
  readonly seesJobs: boolean;
}

export class ReadSet {
  readonly #keys = new Map<string, Uint8Array>();
  readonly #ranges = new RangeMap<true>();
  /** How far scans have come since #ranges was last asked. A pair of a scan costs only this entry. */
  readonly #scans = new Map<TrackedScan, Uint8Array | undefined>();
  /** Locked keys whose newest value the transaction has seen since its last get, with #refreshes at that time. */
  readonly #fresh = new Map<string, number>();
  #refreshes = 0;
  #seesJobs = false;
  /** For each key, #refreshes at the time when a scan last passed it. */
  readonly #passedAt = new RangeMap<number>();
  /** The part of each scan's range that it had not passed when it was last settled. */
  readonly #ahead = new WeakMap<TrackedScan, WireRange>();
  #firstExpiry: ReadExpiry | undefined;

  add(key: Uint8Array): void {
    const name = mapKey(key);
    this.#keys.set(name, key);
    this.#fresh.delete(name);
  }

  /**
   * Records that a scan has covered its range up to and with `key`. Without a key it counts whole: it has
   * ended, or looks for a pair that may lie anywhere.
   */
  cover(scan: TrackedScan, key?: Uint8Array): void {
    this.#scans.set(scan, key);
  }

  /** Moves a scan to the sorted ranges, and lets go of its key, which is a view of a whole answer. */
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

  readonly onExpiry: OnExpiry = (key, expiresTs) => {
    const first = this.#firstExpiry;
    if (expiresTs === 0n || (first !== undefined && first.expiresTs <= expiresTs)) return;
    this.#firstExpiry = { key: new Uint8Array(key), expiresTs };
  };

  /** Records that the transaction has read locked keys at their newest. */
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
  without(guarded: readonly Uint8Array[]): OpenReads {
    this.#settleAll();
    const keys = new Map(this.#keys);
    for (const key of guarded) keys.delete(mapKey(key));
    return {
      keys: [...keys.values()],
      ranges: this.#ranges.ranges(),
      seesJobs: this.#seesJobs,
      firstExpiry: this.#firstExpiry,
    };
  }

  #settleAll(): void {
    for (const scan of this.#scans.keys()) this.settle(scan);
  }
}
