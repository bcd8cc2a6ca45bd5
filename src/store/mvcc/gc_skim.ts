/**
 * Passes quickly over the keys of which GC can delete nothing, and finds out from which safe point on
 * it could. It looks at blocks of entries in place, without an object for each. It errs on one side
 * only: it may stop at a key that gc.ts then leaves alone.
 */
import { compareBytes } from "../../base/index.js";
import { ENTRY_ROW_BYTES, MVCC_PREFIX_BYTES } from "../../base/kernel/index.js";
import { keyTruncateTs, parseWrite, TS_MAX, WRITE_TYPE } from "../../format/codec/index.js";
import type { GcRequest } from "./gc.js";
import { TS_BYTES } from "./kernel/point_keys.js";
import type { ReadSource } from "./scanner/version_scan.js";

/** Entries of the blocks of one call. The first is small: where there is garbage, more is near. */
const BLOCK_ENTRIES = [16, 240, 1792];
const TABLE_BYTES = BLOCK_ENTRIES.reduce((sum, entries) => sum + entries) * ENTRY_ROW_BYTES;
const BLOCK_BYTES = 256 * 1024;

export interface GcSkim {
  /** GC can delete nothing of the keys before this encoded key; undefined = the region is done. */
  readonly nextKey: Uint8Array | undefined;
  /** Whether `gcSlice` must go on at `nextKey`. */
  readonly isDue: boolean;
  /** Below this safe point it can delete nothing of them either. */
  readonly dueTs: bigint;
}

/** It has a block of memory, so it should live for one pass. */
export class GcSkimmer {
  private readonly memory = new Uint8Array(TABLE_BYTES + BLOCK_BYTES);
  private readonly view = new DataView(this.memory.buffer);

  skim(
    { snapshot, statistics }: ReadSource,
    { from, safePoint, upper }: Pick<GcRequest, "from" | "upper" | "safePoint">,
    entriesMax = Number.POSITIVE_INFINITY,
  ): GcSkim {
    const { memory } = this;
    const cursor = snapshot.cursor("write", { lower: from, upper });
    try {
      statistics.write.seek++;
      cursor.seekToFirst();
      let dueTs = TS_MAX;
      let rows = 0;
      let out = TABLE_BYTES;
      for (const entries of BLOCK_ENTRIES) {
        const itemsMax = Math.min(entries, entriesMax - rows);
        if (!cursor.valid || itemsMax <= 0) break;
        const table = rows * ENTRY_ROW_BYTES;
        const block = { memory, table, itemsMax, out, outEnd: memory.length, reverse: false };
        const { items = 0, outUsedEnd = out } = cursor.takeBlock?.(block) ?? {};
        statistics.write.next += items;
        out = outUsedEnd;
        for (const end = rows + items; rows < end; rows++) {
          const ts = this.dueTsOf(rows);
          if (ts === undefined) continue;
          if (ts <= safePoint) return { nextKey: this.userKey(rows), isDue: true, dueTs };
          if (ts < dueTs) dueTs = ts;
        }
      }
      if (!cursor.valid) return { nextKey: undefined, isDue: false, dueTs };
      // The last key may have more versions, so the next call begins with it. If it is the only key,
      // or no entry fits, that call would get no further.
      const nextKey = rows === 0 ? from : this.userKey(rows - 1);
      const isStuck = rows === 0 || compareBytes(nextKey, this.userKey(0)) === 0;
      return { nextKey, isDue: isStuck, dueTs };
    } finally {
      cursor.close();
    }
  }

  /** Returns a safe point below which the entry of a row stays; undefined if it stays for ever. */
  private dueTsOf(row: number): bigint | undefined {
    if (this.word(row, 1) < MVCC_PREFIX_BYTES + TS_BYTES) return 0n;
    const valueAt = this.word(row, 2);
    const valueEnd = valueAt + this.word(row, 3);
    // A Put that expires begins with another byte.
    if (valueEnd > valueAt && this.memory[valueAt] === WRITE_TYPE.put) {
      return this.followsVersion(row) ? this.commitTs(row - 1) : undefined;
    }
    const { expiresTs, type } = parseWrite(this.memory.subarray(valueAt, valueEnd));
    if (type !== WRITE_TYPE.put) return this.commitTs(row);
    const hiddenTs = this.followsVersion(row) ? this.commitTs(row - 1) : TS_MAX;
    return hiddenTs < expiresTs ? hiddenTs : expiresTs;
  }

  /** Returns whether the row before holds a newer version of the same key. */
  private followsVersion(row: number): boolean {
    const length = this.word(row, 1);
    if (row === 0 || this.word(row - 1, 1) !== length) return false;
    const [a, b] = [this.word(row - 1, 0), this.word(row, 0)];
    // Neighbours differ at the end.
    for (let i = length - TS_BYTES - 1; i >= MVCC_PREFIX_BYTES; i--) {
      if (this.memory[a + i] !== this.memory[b + i]) return false;
    }
    return true;
  }

  private commitTs(row: number): bigint {
    return TS_MAX - this.view.getBigUint64(this.word(row, 2) - TS_BYTES);
  }

  private userKey(row: number): Uint8Array {
    return keyTruncateTs(this.memory.slice(this.word(row, 0) + MVCC_PREFIX_BYTES, this.word(row, 2)));
  }

  /** Returns a word of a row: key address, key length, value address, value length. */
  private word(row: number, index: number): number {
    return this.view.getUint32(row * ENTRY_ROW_BYTES + 4 * index, true);
  }
}
