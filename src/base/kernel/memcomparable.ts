/** Façade of the memcomparable kernel: batches of byte strings inside linear memory. Hot path. */
import { checkPlaces, type Kernels } from "./kernels.js";

/**
 * Encodes the `count` strings of slice table `table` into `[out, outEnd)`, one after the other, and
 * lists them in `outTable` (count rows, disjoint from the output). Returns items done; fewer than
 * count, or OUT_FULL for none, means that the output is full. `arena.outEnd` is the end of the
 * output. Source: tikv codec/src/byte.rs.
 */
export function memcomparableEncode(
  kernels: Kernels,
  table: number,
  count: number,
  outTable: number,
  out: number,
  outEnd: number,
  desc: boolean,
): number {
  checkPlaces(kernels, table | outTable, out, outEnd);
  kernels.calls.memcomparableEncode++;
  return kernels.functions.memcomparableEncode(table, count, outTable, out, outEnd, desc ? 1 : 0);
}
