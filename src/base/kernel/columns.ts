/**
 * Façade of the columns kernel: rows of a version scan become columns of values. Layouts:
 * assembly/store/columns_abi.ts. Hot path. Not here: what columns a plan reads (src/store/copr).
 */
import { assert } from "../index.js";
import { checkPlaces, type Kernels } from "./kernels.js";

/**
 * Fills `columnCount` columns with the values of `count` rows in `[out, outEnd)`. Returns count; OUT_FULL
 * when they do not fit (`arena.needed`); CORRUPT when row `arena.errItem` has a form that the kernel does
 * not know, or is damaged.
 */
export function columnsDecode(
  kernels: Kernels,
  rows: number,
  count: number,
  columns: number,
  columnCount: number,
  out: number,
  outEnd: number,
): number {
  checkPlaces(kernels, rows | columns, out, outEnd);
  assert(count > 0, "a column has rows");
  kernels.calls.columnsDecode++;
  return kernels.functions.columnsDecode(rows, count, columns, columnCount, out, outEnd);
}
