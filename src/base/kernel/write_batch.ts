/**
 * Façade of the WriteBatch kernel, which turns raw puts and deletes into RocksDB's write format
 * without leaving linear memory. Row layout: assembly/base/abi.ts. Hot path.
 */
import { assert } from "../index.js";
import { KEY_PREFIX_MAX, WRITE_ROW_SUFFIX_MAX } from "./abi.js";
import type { Kernels } from "./kernels.js";
import type { KeyPrefix } from "./key.js";

/**
 * Builds one WriteBatch representation at `out` from `count` rows; every key gets `prefix`. Returns
 * the number of rows done; `[out, arena.outEnd)` is a complete batch of these. It is less than
 * `count` if the output is full. OUT_FULL: the first row does not fit (`arena.needed` bytes are
 * enough). CORRUPT: row `arena.errItem` has an unknown op, a suffix longer than
 * WRITE_ROW_SUFFIX_MAX or an empty range.
 */
export function writeBatchBuild(
  kernels: Kernels,
  rows: number,
  count: number,
  prefix: KeyPrefix,
  out: number,
  outEnd: number,
): number {
  const { arena } = kernels;
  assert((rows & 3) === 0, "the table of changes is aligned");
  assert(prefix.length <= KEY_PREFIX_MAX, "a key prefix is short");
  // The end of "all keys with this prefix" is the prefix with its last byte increased.
  assert(prefix.length === 0 || arena.u8[prefix.ptr + prefix.length - 1] !== 0xff, "a key prefix does not end in 0xff");
  assert(out <= outEnd && outEnd <= arena.scratch.end, "the output is inside the arena");
  kernels.calls.writeBatchBuild++;
  return kernels.functions.writeBatchBuild(rows, count, prefix.ptr, prefix.length, out, outEnd);
}

assert(WRITE_ROW_SUFFIX_MAX >= 9, "an expiry and the flags of API V2 fit into the suffix");
