/**
 * The Put and Delete locks of a watched region. They hold resolved timestamps back, and they tell the
 * commit of a prewrite from a commit in one phase, whose records look the same.
 *
 * The table is loaded from a snapshot in steps, while later entries already change it. A key that
 * they have changed is newer here than in the snapshot, so the load passes it over.
 */
import { assert, spanHolds, type TextSpan } from "../../base/index.js";
import type { Lock } from "../../format/codec/index.js";
import type { FeedQuota } from "./channel.js";
import { readTsOf } from "./records.js";

export interface TrackedLock {
  readonly startTs: bigint;
  /** Where the old value of its prewrite was read. */
  readonly readTs: bigint;
  readonly generation: bigint;
  readonly expiresTs: bigint;
  /** Whether it has replaced another lock of its transaction, with other content. */
  readonly isRevised: boolean;
}

/** What a lock takes in memory besides its key, bytes. */
const LOCK_OVERHEAD_BYTES = 160;

export function trackedLock(lock: Lock, isRevised = false): TrackedLock {
  const { expiresTs, generation, startTs } = lock;
  return { startTs, readTs: readTsOf(lock), generation, expiresTs, isRevised };
}

export class FeedLockTable {
  private readonly locks = new Map<string, TrackedLock>();
  /** What has changed since the snapshot; undefined once the table is loaded. */
  private changed: { readonly keys: Set<string>; readonly spans: TextSpan[] } | undefined = {
    keys: new Set(),
    spans: [],
  };
  private _sizeBytes = 0;

  constructor(private readonly quota: FeedQuota) {}

  get isLoaded(): boolean {
    return this.changed === undefined;
  }

  get sizeBytes(): number {
    return this._sizeBytes;
  }

  /** Adds a lock of the snapshot. */
  load(key: string, lock: TrackedLock): void {
    const { changed } = this;
    assert(changed !== undefined, "the table is loaded once");
    if (changed.keys.has(key) || changed.spans.some((span) => spanHolds(span, key))) return;
    this.locks.set(key, lock);
    this.count(key, 1);
  }

  finishLoading(): void {
    for (const key of this.changed?.keys ?? []) this.count(key, -1);
    this.changed = undefined;
  }

  get(key: string): TrackedLock | undefined {
    return this.locks.get(key);
  }

  /** Sets or removes the lock of a key. */
  set(key: string, lock: TrackedLock | undefined): void {
    if (this.changed?.keys.has(key) === false) {
      this.changed.keys.add(key);
      this.count(key, 1);
    }
    if (this.locks.delete(key)) this.count(key, -1);
    if (lock === undefined) return;
    this.locks.set(key, lock);
    this.count(key, 1);
  }

  /** Notes that a span was deleted. The caller removes the locks that are here already. */
  onSpanDeleted(span: TextSpan): void {
    this.changed?.spans.push(span);
  }

  /** Returns the locks in a span, in no order. */
  within(span: TextSpan): [string, TrackedLock][] {
    const found: [string, TrackedLock][] = [];
    for (const entry of this.locks) if (spanHolds(span, entry[0])) found.push(entry);
    return found;
  }

  /** Gives its memory back. */
  close(): void {
    this.quota.add(-this._sizeBytes);
    this._sizeBytes = 0;
    this.locks.clear();
  }

  private count(key: string, sign: 1 | -1): void {
    const bytes = sign * (LOCK_OVERHEAD_BYTES + key.length);
    this._sizeBytes += bytes;
    this.quota.add(bytes);
  }
}
