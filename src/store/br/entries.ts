/**
 * The stored entries of a range, in blocks that can move to another thread without a copy. A backup reads
 * nothing else. So it runs in its thread whether that thread can read the engine, or has to ask for blocks.
 */
import { assert, compareBytes, EMPTY_BYTES, type KeyRange, KIB, nextKey } from "../../base/index.js";
import { ENTRY_ROW_BYTES, MVCC_PREFIX_BYTES } from "../../base/kernel/index.js";
import type { MvccCf, MvccSnapshot } from "../mvcc/index.js";

/** Reading so much takes about a millisecond. */
const BLOCK = { items: 1024, bytes: 256 * KIB };
const ROW_WORDS = ENTRY_ROW_BYTES / 4;

/** Rows and bytes, as the engine's `takeArena` fills them. */
export interface StoredBlock {
  readonly memory: ArrayBuffer;
  readonly count: number;
  /** Whether the range has no further entries. */
  readonly isLast: boolean;
}

export type ReadEntries = (cf: MvccCf, range: KeyRange) => Promise<StoredBlock>;

/** Returns the first entries of a range of region keys: at least one, if it has any. */
export function readEntries(snapshot: MvccSnapshot, cf: MvccCf, range: KeyRange, most = BLOCK): StoredBlock {
  const cursor = snapshot.cursor(cf, { lower: range.start, upper: range.end });
  try {
    assert(cursor.takeBlock !== undefined, "a backup reads an engine");
    if (!cursor.seekToFirst()) return { memory: new ArrayBuffer(0), count: 0, isLast: true };
    const tableBytes = most.items * ENTRY_ROW_BYTES;
    for (let { bytes } = most; ; bytes *= 4) {
      const memory = new ArrayBuffer(tableBytes + bytes);
      const area = {
        table: 0,
        itemsMax: most.items,
        out: tableBytes,
        outEnd: memory.byteLength,
      };
      const { items } = cursor.takeBlock({
        memory: new Uint8Array(memory),
        reverse: false,
        ...area,
      });
      if (items > 0) return { memory, count: items, isLast: !cursor.valid };
    }
  } finally {
    cursor.close();
  }
}

/**
 * Walks one column family upward. Only the step into the next block has to wait:
 * `for (await entries.more(); entries.valid; entries.next() || (await entries.more()))`.
 */
export class StoredEntries {
  valid = false;
  /** Views that stay good after a move. */
  key = EMPTY_BYTES;
  value = EMPTY_BYTES;
  private block: StoredBlock | undefined;
  private rows: Uint32Array = new Uint32Array(0);
  private row = 0;

  constructor(
    private readonly read: ReadEntries,
    private readonly cf: MvccCf,
    private readonly range: KeyRange,
  ) {}

  /** Moves to the next entry of the block, and returns whether there is one. */
  next(): boolean {
    const { block, row, rows } = this;
    this.valid = block !== undefined && row < rows.length;
    if (block === undefined || !this.valid) return false;
    const keyAt = (rows[row] as number) + MVCC_PREFIX_BYTES;
    this.key = new Uint8Array(block.memory, keyAt, (rows[row + 1] as number) - MVCC_PREFIX_BYTES);
    this.value = new Uint8Array(block.memory, rows[row + 2], rows[row + 3]);
    this.row += ROW_WORDS;
    return true;
  }

  /** Moves to the first entry at or after `key` in the block, and returns whether there is one. */
  skipTo(key: Uint8Array): boolean {
    while (this.valid && compareBytes(this.key, key) < 0) this.next();
    return this.valid;
  }

  /** Moves to the first entry of the next block, which begins at `from` if that is given. */
  async more(from?: Uint8Array): Promise<boolean> {
    const { block, range } = this;
    assert(!this.valid, "a block is used up before the next is read");
    if (block?.isLast === true) return false;
    const start = from ?? (block === undefined ? range.start : nextKey(this.key));
    this.block = await this.read(this.cf, { start, end: range.end });
    this.rows = new Uint32Array(this.block.memory, 0, this.block.count * ROW_WORDS);
    this.row = 0;
    return this.next();
  }
}
