/**
 * max_ts, and the locks that exist only in memory while async commit and 1PC prewrites are being
 * written. One per store, pure. Source: tikv components/concurrency_manager.
 *
 * Order of a read: raise max_ts, check the memory locks, take the snapshot. Order of a prewrite:
 * lock the key's handle, compute min_commit_ts from max_ts, publish the lock, write. So each reader
 * has either raised max_ts before min_commit_ts was computed, or finds the published lock.
 */
import { assert, compareBytes, EMPTY_BYTES, err, lowerBound, ok, type Result, U64_MAX } from "../../base/index.js";
import { type Lock, tsPhysical } from "../../format/codec/index.js";

/** Holds keys in the table; `release` removes their locks. Release exactly once. */
export interface KeysGuard {
  /** The first of them, encoded. */
  readonly key: Uint8Array;
  release(): void;
}

/** Holds one key. */
export interface LockGuard extends KeysGuard {
  /** Publishes a lock for readers; replaces the previous one. */
  publish(lock: Lock): void;
}

/** The locks of one guard. Most are never met by a reader, so they are made on request. */
interface Holder {
  /** Undefined while nothing is published. */
  startTs: bigint | undefined;
  lockAt(index: number): Lock | undefined;
}

interface Entry {
  readonly key: Uint8Array;
  readonly holder: Holder;
  readonly index: number;
}

/** The timestamps that a prewrite brings along. */
export interface WriterTimestamps {
  readonly startTs: bigint;
  readonly forUpdateTs: bigint;
  readonly minCommitTs: bigint;
  readonly readTs?: bigint | undefined;
}

/** Among so many entries, comparing references finds one sooner than comparing keys. */
const FEW_ENTRIES = 512;
/** So many keys are placed one by one. A merge compares with all entries between them, which other commands hold. */
const FEW_KEYS = 16;
const HELD_ONCE = "a key is held in memory by one command at a time";

/** Keeps the keys in order; they are few at any time: those of prewrites that are being written. */
export class ConcurrencyManager {
  private maxTsValue: bigint;
  /** The millisecond of the newest timestamp that this store has got from PD. */
  private issuedMs = 0n;
  /** Ascending by key. Invariant: a key occurs once; its latch ensures that. */
  private readonly entries: Entry[] = [];

  constructor(initialMaxTs: bigint) {
    this.maxTsValue = initialMaxTs;
  }

  get maxTs(): bigint {
    return this.maxTsValue;
  }

  /** Number of keys that are held. */
  get size(): number {
    return this.entries.length;
  }

  /** Raises max_ts. U64_MAX is "newest" and raises nothing. */
  updateMaxTs(ts: bigint): void {
    if (ts !== U64_MAX && ts > this.maxTsValue) this.maxTsValue = ts;
  }

  /** Notes a timestamp that this store has got from PD itself. */
  noteIssued(ts: bigint): void {
    if (tsPhysical(ts) > this.issuedMs) this.issuedMs = tsPhysical(ts);
  }

  /**
   * Whether only a reader claims that PD has reached the millisecond of `ts`, so that a commit above `ts` could
   * lie in the future. A writer's timestamps are trusted for its own commit alone. Comparing milliseconds costs a store
   * one request for each step of PD's clock at most; comparing whole timestamps would cost one for most commits.
   */
  isUnconfirmed(writer: WriterTimestamps, ts = this.maxTsValue): boolean {
    if (ts <= writer.minCommitTs) return false;
    const ms = tsPhysical(ts);
    if (ms <= this.issuedMs) return false;
    return [writer.minCommitTs, writer.startTs, writer.forUpdateTs, writer.readTs ?? 0n].every(
      (own) => tsPhysical(own) < ms,
    );
  }

  /** Takes a key; its latch must be held. */
  lockKey(key: Uint8Array): LockGuard {
    const holder: Holder = { startTs: undefined, lockAt: () => undefined };
    const publish = (lock: Lock): void => {
      assert(this.entries[this.lowerBound(key)]?.holder === holder, "a lock is published while its key is held");
      holder.startTs = lock.startTs;
      holder.lockAt = () => lock;
    };
    return { key, publish, release: this.hold([key], holder) };
  }

  /** Takes keys that ascend strictly, and publishes their locks, which commit above `startTs`. Hold their latches. */
  lockKeys(keys: readonly Uint8Array[], startTs: bigint, lockAt: (index: number) => Lock): KeysGuard {
    return { key: keys[0] as Uint8Array, release: this.hold(keys, { startTs, lockAt }) };
  }

  /** Checks the published lock of one key, if there is one. `check` returns what blocks. */
  readKeyCheck<E>(key: Uint8Array, check: (lock: Lock) => E | undefined): Result<void, E> {
    const entry = this.entries[this.lowerBound(key)];
    if (entry === undefined || compareBytes(entry.key, key) !== 0) return ok(undefined);
    const lock = entry.holder.lockAt(entry.index);
    const blocked = lock && check(lock);
    return blocked === undefined ? ok(undefined) : err(blocked);
  }

  /** As `readKeyCheck` for `[start, end)`, empty end = +inf; the first that blocks is returned. */
  readRangeCheck<E>(
    start: Uint8Array,
    end: Uint8Array,
    check: (key: Uint8Array, lock: Lock) => E | undefined,
  ): Result<void, E> {
    for (let at = this.lowerBound(start); at < this.entries.length; at++) {
      const { holder, index, key } = this.entries[at] as Entry;
      if (end.length > 0 && compareBytes(key, end) >= 0) break;
      const lock = holder.lockAt(index);
      const blocked = lock && check(key, lock);
      if (blocked !== undefined) return err(blocked);
    }
    return ok(undefined);
  }

  /** Returns the smallest start_ts of the published locks in `[start, end)`; undefined without one. */
  minLockTs(start = EMPTY_BYTES, end = EMPTY_BYTES): bigint | undefined {
    const limit = end.length === 0 ? this.entries.length : this.lowerBound(end);
    let least: bigint | undefined;
    for (let at = this.lowerBound(start); at < limit; at++) {
      const { startTs } = (this.entries[at] as Entry).holder;
      if (startTs !== undefined && (least === undefined || startTs < least)) least = startTs;
    }
    return least;
  }

  /** Enters keys into the table. Returns the function that takes them out again. */
  private hold(keys: readonly Uint8Array[], holder: Holder): () => void {
    const { entries } = this;
    if (keys.length <= FEW_KEYS) {
      const own = keys.map((key, index) => ({ key, holder, index }));
      for (const entry of own) this.insert(entry);
      return () => {
        for (const entry of own) entries.splice(this.placeOf(entry), 1);
      };
    }
    const head: Entry = { key: keys[0] as Uint8Array, holder, index: 0 };
    this.mergeRest(keys, holder, this.insert(head) + 1);
    return () => {
      let kept = this.placeOf(head);
      for (let at = kept, left = keys.length; left > 0; at++) {
        const entry = entries[at] as Entry;
        if (entry.holder === holder) left--;
        else entries[kept++] = entry;
      }
      entries.splice(kept, keys.length);
    };
  }

  /** Returns the place of the new entry. */
  private insert(entry: Entry): number {
    const { entries } = this;
    const at = this.lowerBound(entry.key);
    assert(at === entries.length || compareBytes((entries[at] as Entry).key, entry.key) > 0, HELD_ONCE);
    entries.splice(at, 0, entry);
    return at;
  }

  private placeOf(entry: Entry): number {
    const { entries } = this;
    const at = entries.length > FEW_ENTRIES ? this.lowerBound(entry.key) : entries.indexOf(entry);
    assert(entries[at] === entry, "a memory lock is released once");
    return at;
  }

  /** Merges all keys but the first with the entries from `start` on, in one pass. */
  private mergeRest(keys: readonly Uint8Array[], holder: Holder, start: number): void {
    const { entries } = this;
    const later = entries.splice(start);
    let next = 0;
    for (let index = 1; index < keys.length; index++) {
      const key = keys[index] as Uint8Array;
      for (; next < later.length; next++) {
        const order = compareBytes((later[next] as Entry).key, key);
        assert(order !== 0, HELD_ONCE);
        if (order > 0) break;
        entries.push(later[next] as Entry);
      }
      entries.push({ key, holder, index });
    }
    for (; next < later.length; next++) entries.push(later[next] as Entry);
  }

  private lowerBound(key: Uint8Array): number {
    return lowerBound(this.entries, (entry) => compareBytes(entry.key, key) < 0);
  }
}
