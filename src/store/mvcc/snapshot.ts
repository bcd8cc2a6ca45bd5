/**
 * What MVCC code reads from: a consistent view of one region. Keys are region keys: an encoded user
 * key (memcomparable), followed by a timestamp in the default and write CF. Reads are synchronous.
 * storage/ adapts engine snapshots to it; tests and the simulator bring their own.
 */

import type {
  ArenaGet,
  ArenaGetResult,
  ArenaSeek,
  ArenaTake,
  ArenaTakeResult,
  Entries,
  Ignores,
  MayBeCold,
} from "../../engine/index.js";
import type { Lock } from "../../format/codec/index.js";

export type MvccCf = "default" | "lock" | "write";

/** `[lower, upper)` in region keys; empty upper = the end of the region. */
export interface CursorRange {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
  readonly keysOnly?: boolean;
  /** These three are as in the engine's IterOptions. */
  readonly ignores?: Ignores | undefined;
  readonly visibleAt?: bigint;
  readonly isForGets?: boolean;
  /**
   * For the write CF. The cursor may leave out all versions of a key that has no value at the timestamp `time`,
   * and no record above it. `reverse` is the direction of the scan.
   */
  readonly live?: { readonly time: bigint; readonly reverse: boolean };
}

/** A cursor over one CF. It starts invalid; `key()` and `value()` are copies, valid cursors only. */
export interface MvccCursor extends MayBeCold {
  readonly valid: boolean;
  /** As in the engine's Iter. */
  readonly hasPassedVersions?: boolean;
  seekToFirst(): boolean;
  seekToLast(): boolean;
  /** Moves to the first entry with key >= target. */
  seek(target: Uint8Array): boolean;
  /** Moves to the last entry with key <= target. */
  seekForPrev(target: Uint8Array): boolean;
  next(): boolean;
  prev(): boolean;
  key(): Uint8Array;
  value(): Uint8Array;
  /** As engine Iter.take: returns entries from here on, and moves the cursor past them. */
  take(maxItems: number, maxBytes: number, reverse?: boolean): Entries;
  /**
   * As engine Iter.takeArena: the keys in linear memory are the engine's, with CF and data prefix.
   * Absent where there is no engine below.
   */
  takeBlock?(request: ArenaTake): ArenaTakeResult;
  /** As engine Iter.seekArena; the keys are the engine's. Absent as above. */
  seekBlock?(request: ArenaSeek): ArenaTakeResult;
  close(): void;
}

export interface MvccSnapshot extends MayBeCold {
  /**
   * Below this timestamp versions may be missing: it was the GC safe point when the snapshot was
   * taken. Reads at a timestamp and commands that begin transactions compare first; see
   * safe_point.ts.
   */
  readonly gcSafePoint: bigint;
  get(cf: MvccCf, key: Uint8Array): Uint8Array | undefined;
  multiGet(cf: MvccCf, keys: readonly Uint8Array[]): (Uint8Array | undefined)[];
  /** As Engine.multiGetArena; the keys are the engine's. Absent where there is no engine below. */
  multiGetBlock?(request: ArenaGet): ArenaGetResult;
  /** As engine Snapshot.provenEmpty, for `[lower, upper)`. Absent where there is no engine below. */
  provenEmpty?(cf: MvccCf, lower: Uint8Array, upper: Uint8Array): boolean;
  /** The caller closes the cursor before the snapshot. */
  cursor(cf: MvccCf, range: CursorRange): MvccCursor;
  /** Records that were read in advance for many keys; absent if none were. */
  readonly prefetched?: PrefetchedKeys;
  /** Pessimistic locks that are kept in the leader's memory; absent where there are none. */
  readonly memoryLocks?: MemoryLocks;
}

/** The records of a key that commands read first. */
export interface PrefetchedKey {
  /** The stored lock; undefined = there is none. */
  readonly lock: Uint8Array | undefined;
  /** The newest record of the write CF; undefined = there is none, "unread" = it was not read. */
  readonly newest: NewestRecord | undefined | "unread";
}

export interface NewestRecord {
  readonly commitTs: bigint;
  readonly record: Uint8Array;
}

export interface PrefetchedKeys {
  /** Returns the records of a key. It is found by the identity of the array, not by its bytes. */
  of(key: Uint8Array): PrefetchedKey | undefined;
  /** Reads the newest records of `keys` too, for a command that has found out that it needs them. */
  readNewest?(keys: readonly Uint8Array[]): void;
}

/** Locks that are not in the engine; each hides the stored lock of its key. Keys are encoded. */
export interface MemoryLocks {
  get(key: Uint8Array): Lock | undefined;
  /** Those in `[start, end)`, empty end = +inf, ascending. */
  range(start: Uint8Array, end: Uint8Array): readonly { readonly key: Uint8Array; readonly lock: Lock }[];
}
