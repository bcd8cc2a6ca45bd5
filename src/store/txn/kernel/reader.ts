/**
 * Places a block in the arena, and beside it the locks and the newest versions of its keys. Hot path.
 *
 * Tables lie in the scratch segment and bytes in the input. A method returns undefined if they do not fit.
 */
import { nextKey } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import {
  ENTRY_ROW_BYTES,
  MVCC_PREFIX_BYTES,
  SLICE_ABSENT,
  SLICE_BYTES,
  TS_BYTES,
  txnKeys,
  txnMatch,
} from "../../../base/kernel/index.js";
import { encodeLock } from "../../../format/codec/index.js";
import { GET_SCRATCH_BYTES, type MvccCursor, type MvccSnapshot } from "../../mvcc/index.js";
import { RANGE_CHECK_MUTATIONS_MIN, versionsOf } from "../commands/prewrite.js";
import type { TxnBlock } from "./block.js";

/** In place of a table: there is nothing to check. */
export const NO_TABLE = 0;
/** Entries of the first read of a range, which shows how dense the keys lie in it, and of the largest. */
const ENTRIES_FIRST = 32;
const ENTRIES_MAX = 1024;
/** Where more entries lie between two keys, a seek of each key costs less than reading them. */
const ENTRIES_PER_KEY_MAX = 16;

export class BlockReader {
  /** The keys whose lock is in the leader's memory. */
  readonly heldInMemory: Uint8Array[] = [];
  /** The number of the other keys that have a lock. */
  storedLocks = 0;
  private readonly count: number;

  private constructor(
    private readonly kernels: Kernels,
    private readonly snapshot: MvccSnapshot,
    private readonly block: TxnBlock,
    /** The address of the block. */
    readonly at: number,
    /** The slice table of the engine's keys, and the room for their bytes. */
    private readonly keyTable: number,
    private readonly keyBytes: number,
  ) {
    this.count = block.keys.length;
  }

  /** The arena must have been entered. */
  static place(kernels: Kernels, snapshot: MvccSnapshot, block: TxnBlock): BlockReader | undefined {
    const { input, scratch, u8 } = kernels.arena;
    const count = block.keys.length;
    const at = input.reserve(block.bytes.length);
    const keyTable = scratch.reserve(count * SLICE_BYTES);
    const keyBytes = input.reserve(block.keyBytes + count * (MVCC_PREFIX_BYTES + TS_BYTES));
    if (at === 0 || keyTable === 0 || keyBytes === 0) return undefined;
    u8.set(block.bytes, at);
    return new BlockReader(kernels, snapshot, block, at, keyTable, keyBytes);
  }

  /** Whether one look at the range of the keys shows that none has a lock. */
  isUnlocked(): boolean {
    const { block, count, snapshot } = this;
    if (count < RANGE_CHECK_MUTATIONS_MIN || snapshot.memoryLocks !== undefined) return false;
    const upper = nextKey(block.keys[count - 1] as Uint8Array);
    return snapshot.provenEmpty?.("lock", block.keys[0] as Uint8Array, upper) === true;
  }

  /** Returns the slice table of the locks. */
  locks(): number | undefined {
    const { count, kernels, keyTable, snapshot } = this;
    const { arena } = kernels;
    const { input, u8: memory, u32 } = arena;
    const valueTable = arena.scratch.reserve(count * SLICE_BYTES);
    const scratch = arena.scratch.reserve(count * GET_SCRATCH_BYTES);
    if (valueTable === 0 || scratch === 0) return undefined;
    txnKeys(kernels, this.at, false, keyTable, this.keyBytes);
    const scratchEnd = arena.scratch.next;
    const got = snapshot.multiGetBlock?.({
      memory,
      count,
      keyTable,
      valueTable,
      out: input.next,
      outEnd: input.end,
      scratch,
      scratchEnd,
    });
    if (got?.done !== count) return undefined;
    input.reserve(got.outUsedEnd - input.next, 1);
    let slice = valueTable >>> 2;
    for (const key of this.block.keys) {
      const held = snapshot.memoryLocks?.get(key);
      if (held !== undefined) {
        const record = encodeLock(held);
        const at = input.reserve(record.length, 1);
        if (at === 0) return undefined;
        memory.set(record, at);
        u32[slice] = at;
        u32[slice + 1] = record.length;
        this.heldInMemory.push(key);
      } else if (u32[slice + 1] !== SLICE_ABSENT) this.storedLocks++;
      slice += 2;
    }
    return valueTable;
  }

  /**
   * Returns a table with the entry that a seek of each key finds. Where many keys lie in an empty range it
   * returns NO_TABLE, because the rules then check no versions. `seeker` opens a cursor of the write CF.
   * A key that is overwritten and `isOld` cannot conflict, and gets no entry.
   */
  newest(seeker: () => MvccCursor, isOld?: (key: Uint8Array) => boolean): number | undefined {
    const { block, count, kernels, keyTable } = this;
    const { scratch } = kernels.arena;
    const found = scratch.reserve(count * ENTRY_ROW_BYTES);
    if (found === 0) return undefined;
    txnKeys(kernels, this.at, true, keyTable, this.keyBytes);
    const doubtful: number[] = [];
    for (let i = 0; i < count; i++) {
      if (!(isOld?.(block.keys[i] as Uint8Array) && block.overwrites(i))) doubtful.push(i);
    }
    let done = 0;
    if (count >= RANGE_CHECK_MUTATIONS_MIN && doubtful.length > count / 2) {
      const cursor = this.snapshot.cursor("write", versionsOf(this.block.keys));
      try {
        if (!cursor.seekToFirst()) return NO_TABLE;
        done = this.matchRange(cursor, found);
      } finally {
        cursor.close();
      }
    }
    const rest = done === 0 ? doubtful : doubtful.filter((item) => item >= done);
    return this.seekEach(seeker, rest, found, done) ? found : undefined;
  }

  /** Fills the rows of `found` from number `from` on: those of `items` by seeks, and the others with no entry. */
  private seekEach(seeker: () => MvccCursor, items: readonly number[], found: number, from: number): boolean {
    const { keyTable } = this;
    const { input, u8: memory } = this.kernels.arena;
    const rowOf = (item: number): number => found + item * ENTRY_ROW_BYTES;
    const count = items.length;
    for (let i = 0; i < count; i++) {
      const slice = keyTable + (items[i] as number) * SLICE_BYTES;
      memory.copyWithin(keyTable + i * SLICE_BYTES, slice, slice + SLICE_BYTES);
    }
    const request = {
      memory,
      count,
      keyTable,
      table: rowOf(from),
      out: input.next,
      outEnd: input.end,
      versionsOnly: true,
    };
    if (count > 0 && seeker().seekBlock?.(request).items !== count) return false;
    // From the last on, so that no row is overwritten before it has moved.
    let end = this.count;
    for (let i = count - 1; i >= 0; i--) {
      const item = items[i] as number;
      memory.copyWithin(rowOf(item), rowOf(from + i), rowOf(from + i + 1));
      memory.fill(0, rowOf(item + 1), rowOf(end));
      end = item;
    }
    memory.fill(0, rowOf(from), rowOf(end));
    return true;
  }

  /** Fills `found` from consecutive entries for as long as that pays. Returns the number of keys that are done. */
  private matchRange(cursor: MvccCursor, found: number): number {
    const { count, kernels, keyTable } = this;
    const { input, scratch, u8: memory } = kernels.arena;
    const table = scratch.reserve(ENTRIES_MAX * ENTRY_ROW_BYTES);
    // The other half is left for the seeks.
    const outEnd = input.next + (input.free >>> 1);
    let done = 0;
    for (let read = 0; cursor.valid;) {
      if (table === 0 || done === count || read > done * ENTRIES_PER_KEY_MAX) return done;
      const itemsMax = Math.min(ENTRIES_MAX, Math.max(ENTRIES_FIRST, read));
      const taken = cursor.takeBlock?.({
        memory,
        table,
        itemsMax,
        out: input.next,
        outEnd,
        reverse: false,
      });
      if (taken === undefined || taken.items === 0) return done;
      input.reserve(taken.outUsedEnd - input.next, 1);
      read += taken.items;
      done = txnMatch(kernels, keyTable, done, count, table, taken.items, found);
    }
    memory.fill(0, found + done * ENTRY_ROW_BYTES, found + count * ENTRY_ROW_BYTES);
    return count;
  }
}
