/**
 * A cursor over one CF, in one direction. It fetches entries in blocks, and walks to a near target
 * instead of seeking. Source: tikv components/tikv_kv/src/cursor.rs Cursor::near_seek. Hot path.
 */
import { assert, compareBytes } from "../../base/index.js";
import type { MvccCursor } from "./snapshot.js";
import type { CfStatistics } from "./statistics.js";

/** Entries that a near seek walks over before it seeks, unless its targets tend to be far. */
export const SEEK_BOUND = 8;

/**
 * After this many far targets in a row, only every WALK_RETRY-th seek fetches entries to walk over. The
 * keys of a write to an index lie far apart, and a walk in vain costs several seeks.
 */
const FAR_TARGETS_MAX = 2;
const WALK_RETRY = 16;

const BLOCK_GROWTH = 4;
const BLOCK_ENTRIES_MAX = 256;
const BLOCK_BYTES_MAX = 64 * 1024;

export interface EntryCursorOptions {
  /** Walks from greater to smaller keys; "first" and "next" below then mean that order. */
  readonly reverse: boolean;
  /** Entries of the first block after a seek; later blocks grow. */
  readonly firstBlock: number;
  /** Whether a seek takes no further entries to walk over, as long as they could be on a disk. */
  readonly avoidsDisk?: boolean;
}

/**
 * `key` and `value` belong to the caller. Invariant: no entry lies between `floor` and the current
 * entry, so a seek to a target there needs no move. The floor is the target of the last seek, or
 * the last entry that was passed; in the second case the floor itself is no such target.
 */
export class EntryCursor {
  private keys: Uint8Array[] = [];
  private values: Uint8Array[] = [];
  private at = 0;
  private blockEntries = 1;
  /**
   * The engine's cursor is at the block's only entry, not after it: reading one entry must not cost
   * a step.
   */
  private onEntry = false;
  /** undefined before the first seek. */
  private floor: Uint8Array | undefined;
  private floorPassed = false;
  /** Walks in a row that did not reach their target. */
  private farTargets = 0;
  private readonly sign: 1 | -1;

  constructor(
    private readonly cursor: MvccCursor,
    private readonly statistics: CfStatistics,
    private readonly options: EntryCursorOptions,
  ) {
    this.sign = options.reverse ? -1 : 1;
  }

  /** Whether there is an entry here. */
  get valid(): boolean {
    return this.at < this.keys.length;
  }

  get key(): Uint8Array {
    assert(this.at < this.keys.length, "key of a valid cursor");
    return this.keys[this.at] as Uint8Array;
  }

  get value(): Uint8Array {
    assert(this.at < this.keys.length, "value of a valid cursor");
    return this.values[this.at] as Uint8Array;
  }

  /**
   * Moves to the first entry in the bounds; call it before any other seek. Returns `valid`, as all
   * moves do.
   */
  seekToFirst(): boolean {
    if (this.options.reverse) {
      this.statistics.seekForPrev++;
      this.cursor.seekToLast();
    } else {
      this.statistics.seek++;
      this.cursor.seekToFirst();
    }
    return this.fetchFirst();
  }

  /**
   * Moves to the first entry at or after `target`: by walking if it is near, otherwise by one seek.
   */
  seek(target: Uint8Array): boolean {
    if (this.isAhead(target)) {
      const isNear = this.walk(target);
      this.farTargets = isNear ? 0 : this.farTargets + 1;
      if (isNear) return this.valid;
    }
    if (this.options.reverse) {
      this.statistics.seekForPrev++;
      this.cursor.seekForPrev(target);
    } else {
      this.statistics.seek++;
      this.cursor.seek(target);
    }
    this.floor = target;
    this.floorPassed = false;
    return this.fetchFirst();
  }

  next(): boolean {
    if (this.at >= this.keys.length) return false;
    this.count(1);
    this.pass(this.keys[this.at] as Uint8Array);
    this.at++;
    return this.at < this.keys.length || this.fetch();
  }

  close(): void {
    this.cursor.close();
  }

  /** Walks to `target` through this block, and the next while few entries were passed. */
  private walk(target: Uint8Array): boolean {
    // On cold data the end may be made up, and a walk would need entries that no seek has fetched.
    const { cold } = this.cursor;
    const isCold = cold !== undefined && (cold.isInVain || cold.isRerun || this.options.avoidsDisk === true);
    const mayFetch = !isCold && (this.farTargets < FAR_TARGETS_MAX || this.farTargets % WALK_RETRY === 0);
    let passed = 0;
    while (this.valid) {
      const { at, keys } = this;
      let to = at;
      while (to < keys.length && this.order(keys[to] as Uint8Array, target) < 0) to++;
      this.count(to - at);
      if (to > at) this.pass(keys[to - 1] as Uint8Array);
      this.at = to;
      if (to < keys.length) return true;
      passed += to - at;
      if (passed > SEEK_BOUND || !mayFetch) return false;
      this.fetch();
    }
    return cold?.isInVain !== true;
  }

  /** Whether the first entry at or after `target` is the current entry or a later one. */
  private isAhead(target: Uint8Array): boolean {
    if (this.floor === undefined) return false;
    const order = this.order(this.floor, target);
    return this.floorPassed ? order < 0 : order <= 0;
  }

  private pass(entry: Uint8Array): void {
    this.floor = entry;
    this.floorPassed = true;
  }

  private order(a: Uint8Array, b: Uint8Array): number {
    return this.sign * compareBytes(a, b);
  }

  private count(moves: number): void {
    if (this.options.reverse) this.statistics.prev += moves;
    else this.statistics.next += moves;
  }

  /** Loads the first block after a seek. */
  private fetchFirst(): boolean {
    const { cursor } = this;
    this.onEntry = false;
    this.blockEntries = this.options.firstBlock;
    if (this.blockEntries > 1 || !cursor.valid) return this.fetch();
    this.at = 0;
    this.onEntry = true;
    this.keys = [cursor.key()];
    this.values = [cursor.value()];
    this.blockEntries = BLOCK_GROWTH;
    return true;
  }

  private fetch(): boolean {
    const { cursor, options } = this;
    if (this.onEntry) {
      this.onEntry = false;
      if (options.reverse) cursor.prev();
      else cursor.next();
    }
    this.at = 0;
    if (!cursor.valid) {
      this.keys = [];
      this.values = [];
      return false;
    }
    const { keys, values } = cursor.take(this.blockEntries, BLOCK_BYTES_MAX, options.reverse);
    this.keys = keys;
    this.values = values;
    this.blockEntries = Math.min(this.blockEntries * BLOCK_GROWTH, BLOCK_ENTRIES_MAX);
    return this.valid;
  }
}
