/** Façade of the versioned-key kernel; strings and timestamps lie in linear memory. Hot path. */
import { assert } from "../index.js";
import { KEY_PREFIX_MAX } from "./abi.js";
import { checkPlaces, type Kernels } from "./kernels.js";

/** Bytes to put in front of every key. */
export interface KeyPrefix {
  readonly ptr: number;
  /** At most KEY_PREFIX_MAX. */
  readonly length: number;
}

/**
 * Builds prefix · key · NOT(ts) for `count` rows of the slice table `table` and the u64 table
 * `tsTable` (both 8-byte rows, 4-byte aligned) into `[out, outEnd)`; lists them in `outTable`.
 * `encode`: the slices are user keys, to be memcomparable-encoded; else they are encoded already.
 * Returns items done; fewer than count, or OUT_FULL for none, means that the output is full.
 */
export function keyAppendTs(
  kernels: Kernels,
  table: number,
  tsTable: number,
  count: number,
  prefix: KeyPrefix,
  outTable: number,
  out: number,
  outEnd: number,
  encode: boolean,
): number {
  checkPlaces(kernels, table | tsTable | outTable, out, outEnd);
  assert(prefix.length <= KEY_PREFIX_MAX, "a key prefix is short");
  kernels.calls.keyAppendTs++;
  return kernels.functions.keyAppendTs(
    table,
    tsTable,
    count,
    prefix.ptr,
    prefix.length,
    outTable,
    out,
    outEnd,
    encode ? 1 : 0,
  );
}
