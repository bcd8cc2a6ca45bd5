/** Façade of the pairs kernel: rows of a version scan become the pairs of a response. Hot path. */
import { checkPlaces, type Kernels } from "./kernels.js";

/**
 * Returns the field `pairs` of a ScanResponse with `count` rows, as a view of the unused scratch
 * space. undefined: it does not fit there, or a key is damaged.
 */
export function pairsEncode(kernels: Kernels, rows: number, count: number): Uint8Array | undefined {
  const { arena } = kernels;
  const { next, end } = arena.scratch;
  checkPlaces(kernels, rows, next, end);
  kernels.calls.pairsEncode++;
  const done = kernels.functions.pairsEncode(rows, count, next, end);
  return done === count ? arena.u8.subarray(next, arena.outEnd) : undefined;
}
