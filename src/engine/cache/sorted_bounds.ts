/**
 * A sorted list of keys that is quick to search. The first bytes of all keys lie in one array: a search that follows
 * a pointer to each key spends most of its time waiting for memory. Hot path.
 */
import { compareParts, copyPart } from "../../base/index.js";

/** A row has the length of the key's head, and then that head. The keys of an index share some 30 bytes. */
const ROW_BYTES = 64;
const HEAD_BYTES = ROW_BYTES - 1;

export class SortedBounds {
  private readonly keys: Uint8Array[] = [];
  private rows = new Uint8Array(0);

  /** As Array.splice. The list must stay sorted. */
  splice(index: number, removed: number, added: readonly Uint8Array[]): void {
    const usedBytes = this.keys.length * ROW_BYTES;
    this.keys.splice(index, removed, ...added);
    if (this.keys.length * ROW_BYTES > this.rows.length) {
      const grown = new Uint8Array(2 * this.keys.length * ROW_BYTES);
      grown.set(this.rows);
      this.rows = grown;
    }
    const { rows } = this;
    if (added.length !== removed)
      rows.copyWithin((index + added.length) * ROW_BYTES, (index + removed) * ROW_BYTES, usedBytes);
    added.forEach((key, i) => {
      const [row, length] = [(index + i) * ROW_BYTES, Math.min(key.length, HEAD_BYTES)];
      rows[row] = length;
      copyPart(key, 0, length, rows, row + 1);
    });
  }

  /** As compareParts, for the key at `index` and `source[at, end)`. */
  compare(index: number, source: Uint8Array, at: number, end: number, same: number): number {
    if (same < HEAD_BYTES) {
      const head = index * ROW_BYTES + 1;
      const length = this.rows[head - 1] as number;
      const order = compareParts(this.rows, head, head + length, source, at, end, same);
      if (length < HEAD_BYTES || (order !== 0 && order >= -HEAD_BYTES)) return order;
    }
    const key = this.keys[index] as Uint8Array;
    return compareParts(key, 0, key.length, source, at, end, Math.max(same, HEAD_BYTES));
  }

  /** Returns the index of the first key after `source[at, end)`. */
  firstAfter(source: Uint8Array, at: number, end: number): number {
    let low = 0;
    let high = this.keys.length;
    // As in CachePage.find.
    let sameBelow = 0;
    let sameAbove = 0;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const order = this.compare(middle, source, at, end, Math.min(sameBelow, sameAbove));
      if (order === 0) return middle + 1;
      if (order < 0) {
        low = middle + 1;
        sameBelow = -order - 1;
      } else {
        high = middle;
        sameAbove = order - 1;
      }
    }
    return low;
  }
}
