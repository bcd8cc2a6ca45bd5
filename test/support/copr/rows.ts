/** Writes rows of tables in the new format, from their cells. */
import { concatBytes } from "../../../src/base/index.js";

/** Cells by the id of their column; null = NULL. */
export type RowCells = readonly (readonly [id: number, cell: Uint8Array | null])[];

/** Returns the cell of an integer of 32 bits. */
export const intCell = (value: number): Uint8Array => Uint8Array.of(value, value >> 8, value >> 16, value >> 24);

/** Returns the row. `isBig`: with wide ids and offsets, as rows of many bytes have them. */
export function newRow(cells: RowCells, isBig = false): Uint8Array {
  const sorted = cells.toSorted(([a], [b]) => a - b);
  const valued = sorted.filter(([, cell]) => cell !== null);
  const nulls = sorted.filter(([, cell]) => cell === null);
  const number = (value: number, size: number): number[] =>
    Array.from({ length: size }, (_, i) => (value >>> (8 * i)) & 255);
  const head = [0x80, isBig ? 1 : 0, valued.length, 0, nulls.length, 0];
  for (const [id] of [...valued, ...nulls]) head.push(...number(id, isBig ? 4 : 1));
  let end = 0;
  for (const [, cell] of valued) {
    end += (cell as Uint8Array).length;
    head.push(...number(end, isBig ? 4 : 2));
  }
  return concatBytes(Uint8Array.from(head), ...valued.map(([, cell]) => cell as Uint8Array));
}
