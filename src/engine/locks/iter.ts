/**
 * An iterator over the lock CF that takes the keys from memory and reads their values from the
 * engine, a block at a time. Skips keys without a value: keys.ts may hold more keys than there are
 * locks. Hot path.
 */
import { assert, compareBytes, EMPTY_BYTES } from "../../base/index.js";
import { arenaSeekByMoves, arenaTakeByMoves } from "../arena_take.js";
import { MemoryIter } from "../memory/iter.js";
import type { TreeNode } from "../memory/tree.js";
import type { OpenHandles } from "../open_handles.js";
import type { ArenaSeek, ArenaTake, ArenaTakeResult, Entries, Iter, IterOptions, Snapshot } from "../types.js";

/** Keys of the first block after a seek, and of the largest block. */
const BLOCK_FIRST = 8;
const BLOCK_MAX = 256;
const BLOCK_GROWTH = 4;
const NO_LIMIT = Number.POSITIVE_INFINITY;

/** See Iter in engine/types.ts. */
export class LockIter implements Iter {
  private readonly source: Snapshot;
  /** Positioned after the block, in the direction of iteration. */
  private readonly candidates: MemoryIter;
  private readonly keysOnly: boolean;
  private closed = false;
  private keys: Uint8Array[] = [];
  private values: Uint8Array[] = [];
  private at = 0;
  private reverse = false;
  private blockKeys = BLOCK_FIRST;
  private passedKeys = 0;

  /** `keys` must hold at least the keys of all locks of `source` within the bounds. */
  constructor(source: Snapshot, keys: TreeNode, options: IterOptions, handles: OpenHandles, onClose: () => void) {
    this.source = source;
    this.keysOnly = options.keysOnly === true;
    this.candidates = new MemoryIter(keys, "lock", options, handles, onClose);
  }

  get valid(): boolean {
    return this.at < this.keys.length;
  }

  seekToFirst(): boolean {
    this.candidates.seekToFirst();
    return this.start(false);
  }

  seekToLast(): boolean {
    this.candidates.seekToLast();
    return this.start(true);
  }

  seek(target: Uint8Array): boolean {
    this.candidates.seek(target);
    return this.start(false);
  }

  seekForPrev(target: Uint8Array): boolean {
    this.candidates.seekForPrev(target);
    return this.start(true);
  }

  next(): boolean {
    return this.move(false);
  }

  prev(): boolean {
    return this.move(true);
  }

  key(): Uint8Array {
    assert(this.valid, "key() of a valid iterator");
    return (this.keys[this.at] as Uint8Array).slice();
  }

  value(): Uint8Array {
    assert(this.valid, "value() of a valid iterator");
    return this.keysOnly ? EMPTY_BYTES : (this.values[this.at] as Uint8Array).slice();
  }

  take(maxItems: number, maxBytes: number, reverse = false): Entries {
    this.mustBeOpen();
    const keys: Uint8Array[] = [];
    const values: Uint8Array[] = [];
    for (let bytes = 0; this.valid && keys.length < maxItems && bytes < maxBytes;) {
      const [key, value] = [this.key(), this.value()];
      keys.push(key);
      values.push(value);
      bytes += key.length + value.length;
      this.move(reverse);
    }
    return { keys, values };
  }

  takeArena(request: ArenaTake): ArenaTakeResult {
    this.mustBeOpen();
    return arenaTakeByMoves(request, "lock", this);
  }

  seekArena(request: ArenaSeek): ArenaTakeResult {
    this.mustBeOpen();
    return arenaSeekByMoves(request, "lock", this);
  }

  close(): void {
    this.closed = true;
    this.keys = [];
    this.candidates.close();
  }

  private move(reverse: boolean): boolean {
    this.mustBeOpen();
    if (!this.valid) return false;
    if (reverse === this.reverse) {
      this.at++;
      return this.valid || this.fill();
    }
    const { candidates } = this;
    const from = this.keys[this.at] as Uint8Array;
    if (reverse) candidates.seekForPrev(from);
    else candidates.seek(from);
    assert(compareBytes(candidates.key(), from) === 0, "a lock that was found has its key here");
    if (reverse) candidates.prev();
    else candidates.next();
    return this.start(reverse);
  }

  private start(reverse: boolean): boolean {
    this.reverse = reverse;
    this.blockKeys = BLOCK_FIRST;
    return this.fill();
  }

  /** Loads blocks until one has an entry. */
  private fill(): boolean {
    this.at = 0;
    this.keys = [];
    this.values = [];
    while (this.keys.length === 0 && this.candidates.valid) {
      const { keys } = this.candidates.take(this.blockKeys, NO_LIMIT, this.reverse);
      this.passedKeys += keys.length;
      this.blockKeys = Math.min(this.blockKeys * BLOCK_GROWTH, BLOCK_MAX);
      const missesBefore = this.source.cold?.missCount;
      const values = this.source.multiGet("lock", keys);
      if (this.source.cold?.missCount !== missesBefore) {
        this.askAhead();
        return false;
      }
      for (const [i, value] of values.entries()) {
        if (value === undefined) continue;
        this.keys.push(keys[i] as Uint8Array);
        this.values.push(value);
      }
    }
    return this.valid;
  }

  /** Lets the fetch of a block that has missed bring more, so that a long scan runs again only a few times. */
  private askAhead(): void {
    const count = Math.max(BLOCK_MAX, this.passedKeys);
    this.source.multiGet("lock", this.candidates.take(count, NO_LIMIT, this.reverse).keys);
  }

  private mustBeOpen(): void {
    assert(!this.closed, "the iterator is open");
  }
}
