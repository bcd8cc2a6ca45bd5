/**
 * Rows of tables. The new format has tables of column ids and of offsets; the old one is a list of
 * datums. Both occur in one table.
 * Source: tikv tidb_query_datatype/src/codec/row/v2, tidb pkg/util/rowcodec. Hot path.
 */
import { corrupted } from "../errors.js";
import type { StoredColumn } from "./column.js";
import { DATUM, datumEnd, readInt } from "./datum.js";

const VERSION = 0x80;
const FLAG_BIG = 1;
const HEADER_BYTES = 6;

/** Appends the columns with some ids to columns of a batch, row by row. */
export class RowReader {
  /** Where each column was in the last row: rows of a table mostly look alike. */
  private readonly places: number[];

  constructor(
    private readonly ids: readonly number[],
    private readonly columns: readonly StoredColumn[],
    /** Appends the value of a column that the row does not have. */
    private readonly onMissing: (column: number) => void,
  ) {
    this.places = ids.map(() => 0);
  }

  /** Appends one value to each column, from the row in `[start, end)` of `bytes`. */
  read(bytes: Uint8Array, start = 0, end = bytes.length): void {
    if (end > start && bytes[start] === VERSION) this.readNew(bytes, start, end);
    else this.readOld(bytes.subarray(start, end));
  }

  private readNew(bytes: Uint8Array, start: number, rowEnd: number): void {
    const idsAt = start + HEADER_BYTES;
    if (idsAt > rowEnd) throw corrupted("a row is cut");
    const isBig = ((bytes[start + 1] as number) & FLAG_BIG) !== 0;
    const valued = u16At(bytes, start + 2);
    const all = valued + u16At(bytes, start + 4);
    const offsetsAt = idsAt + all * (isBig ? 4 : 1);
    const dataAt = offsetsAt + valued * (isBig ? 4 : 2);
    if (dataAt > rowEnd) throw corrupted("a row is cut");
    const { ids, columns, places } = this;
    for (let i = 0; i < ids.length; i++) {
      const id = ids[i] as number;
      let place = places[i] as number;
      if (place >= all || idAt(bytes, idsAt, place, isBig) !== id) {
        place = find(bytes, idsAt, id, isBig, valued, all);
        if (place >= 0) places[i] = place;
      }
      const column = columns[i] as StoredColumn;
      if (place < 0) this.onMissing(i);
      else if (place >= valued) column.pushNull();
      else {
        const from = place === 0 ? 0 : offsetAt(bytes, offsetsAt, place - 1, isBig);
        const to = offsetAt(bytes, offsetsAt, place, isBig);
        if (to < from || dataAt + to > rowEnd) throw corrupted("a row is cut");
        column.pushCell(bytes, dataAt + from, dataAt + to);
      }
    }
  }

  /** An empty row, and one of a single 0, have no columns. */
  private readOld(row: Uint8Array): void {
    const found = new Map<number, number>();
    let at = row.length === 1 && row[0] === DATUM.null ? 1 : 0;
    while (at < row.length) {
      const id = Number(readInt(row, at));
      const valueAt = datumEnd(row, at);
      at = datumEnd(row, valueAt);
      if (!found.has(id)) found.set(id, valueAt);
    }
    this.ids.forEach((id, i) => {
      const valueAt = found.get(id);
      if (valueAt === undefined) this.onMissing(i);
      else if (row[valueAt] === DATUM.null) this.columns[i]?.pushNull();
      else this.columns[i]?.pushDatum(row, valueAt);
    });
  }
}

function u16At(bytes: Uint8Array, at: number): number {
  return (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
}

function u32At(bytes: Uint8Array, at: number): number {
  return (u16At(bytes, at) | (u16At(bytes, at + 2) << 16)) >>> 0;
}

function idAt(bytes: Uint8Array, idsAt: number, place: number, isBig: boolean): number {
  return isBig ? u32At(bytes, idsAt + place * 4) : (bytes[idsAt + place] as number);
}

function offsetAt(bytes: Uint8Array, offsetsAt: number, place: number, isBig: boolean): number {
  return isBig ? u32At(bytes, offsetsAt + place * 4) : u16At(bytes, offsetsAt + place * 2);
}

/** Finds a column among those with a value, then among the NULLs; both lists ascend. */
function find(bytes: Uint8Array, idsAt: number, id: number, isBig: boolean, valued: number, all: number): number {
  const among = (from: number, to: number): number => {
    let [low, high] = [from, to];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (idAt(bytes, idsAt, middle, isBig) < id) low = middle + 1;
      else high = middle;
    }
    return low < to && idAt(bytes, idsAt, low, isBig) === id ? low : -1;
  };
  const place = among(0, valued);
  return place >= 0 ? place : among(valued, all);
}
