/** Reads and fills the kernels' tables in linear memory. */
import { assert } from "../../src/base/index.js";
import {
  type LinearMemory,
  WRITE_ROW_BYTES,
  WRITE_ROW_KEY_LENGTH,
  WRITE_ROW_KEY_PTR,
  WRITE_ROW_VALUE_LENGTH,
  WRITE_ROW_VALUE_PTR,
} from "../../src/base/kernel/index.js";

/** Returns copies of the `count` slices of a table. */
export function readSlices(memory: LinearMemory, table: number, count: number): Uint8Array[] {
  assert(table % 4 === 0, "a slice table is aligned");
  const items: Uint8Array[] = [];
  for (let row = table >> 2; items.length < count; row += 2) {
    const at = memory.u32[row] as number;
    items.push(memory.u8.slice(at, at + (memory.u32[row + 1] as number)));
  }
  return items;
}

/**
 * Fills row `item` of a table of changes. `op` is a WRITE_BATCH_ tag; pointers are addresses in
 * linear memory. The suffix is empty; the caller of a put with a suffix adds it (WRITE_ROW_SUFFIX).
 */
export function setWriteRow(
  memory: LinearMemory,
  rows: number,
  item: number,
  op: number,
  key: number,
  keyLength: number,
  value: number,
  valueLength: number,
): void {
  const row = rows + item * WRITE_ROW_BYTES;
  memory.u32[row >> 2] = op;
  memory.u32[(row + WRITE_ROW_KEY_PTR) >> 2] = key;
  memory.u32[(row + WRITE_ROW_KEY_LENGTH) >> 2] = keyLength;
  memory.u32[(row + WRITE_ROW_VALUE_PTR) >> 2] = value;
  memory.u32[(row + WRITE_ROW_VALUE_LENGTH) >> 2] = valueLength;
}
