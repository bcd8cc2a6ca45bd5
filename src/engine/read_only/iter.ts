/** The changes that lie over a read-only directory, and the iterator that merges both. */
import { assert, compareBytes, EMPTY_BYTES, nextKey } from "../../base/index.js";
import { arenaSeekByMoves, arenaTakeByMoves, takeByMoves } from "../arena_take.js";
import type { ArenaSeek, ArenaTake, ArenaTakeResult, CfName, Entries, Iter } from "../types.js";

/** A change is empty for a deleted key. Otherwise it is one byte and the new value. */
export const DELETED = EMPTY_BYTES;

export function toChange(value: Uint8Array): Uint8Array {
  const change = new Uint8Array(1 + value.length);
  change.set(value, 1);
  return change;
}

export function valueAfter(change: Uint8Array): Uint8Array | undefined {
  return change.length === 0 ? undefined : change.slice(1);
}

/** See Iter in engine/types.ts. Invariant: the source that is not `current` stands beyond it, or is invalid. */
export class OverlayIter implements Iter {
  private current: Iter | undefined;
  private isReverse = false;

  constructor(
    private readonly cf: CfName,
    private readonly stored: Iter,
    private readonly changes: Iter,
    private readonly keysOnly: boolean,
  ) {}

  get valid(): boolean {
    return this.current !== undefined;
  }

  seekToFirst(): boolean {
    return this.place(false, (source) => source.seekToFirst());
  }

  seekToLast(): boolean {
    return this.place(true, (source) => source.seekToLast());
  }

  seek(target: Uint8Array): boolean {
    return this.place(false, (source) => source.seek(target));
  }

  seekForPrev(target: Uint8Array): boolean {
    return this.place(true, (source) => source.seekForPrev(target));
  }

  next(): boolean {
    if (!this.valid) return false;
    return this.isReverse ? this.seek(nextKey(this.key())) : this.step();
  }

  prev(): boolean {
    if (!this.valid) return false;
    if (!this.isReverse) this.seekForPrev(this.key());
    return this.step();
  }

  key(): Uint8Array {
    return this.source().key();
  }

  value(): Uint8Array {
    const source = this.source();
    if (this.keysOnly) return EMPTY_BYTES;
    return source === this.stored ? source.value() : source.value().slice(1);
  }

  take(maxItems: number, maxBytes: number, reverse = false): Entries {
    return takeByMoves(this, maxItems, maxBytes, reverse);
  }

  takeArena(request: ArenaTake): ArenaTakeResult {
    return arenaTakeByMoves(request, this.cf, this);
  }

  seekArena(request: ArenaSeek): ArenaTakeResult {
    return arenaSeekByMoves(request, this.cf, this);
  }

  close(): void {
    this.current = undefined;
    this.stored.close();
    this.changes.close();
  }

  private source(): Iter {
    assert(this.current !== undefined, "the iterator is valid");
    return this.current;
  }

  private place(isReverse: boolean, seek: (source: Iter) => void): boolean {
    this.isReverse = isReverse;
    seek(this.stored);
    seek(this.changes);
    return this.settle();
  }

  private step(): boolean {
    this.move(this.source());
    return this.settle();
  }

  private move(source: Iter): void {
    if (this.isReverse) source.prev();
    else source.next();
  }

  /** Chooses the source whose key comes first, past the stored keys that were replaced or deleted. */
  private settle(): boolean {
    const { changes, stored } = this;
    for (; changes.valid; this.move(changes)) {
      const sign = this.isReverse ? -1 : 1;
      const order = stored.valid ? sign * compareBytes(changes.key(), stored.key()) : -1;
      if (order > 0) break;
      if (order === 0) this.move(stored);
      if (changes.value().length === 0) continue;
      this.current = changes;
      return true;
    }
    this.current = stored.valid ? stored : undefined;
    return this.valid;
  }
}
