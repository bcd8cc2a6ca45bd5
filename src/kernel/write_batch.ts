/**
 * Façade of the WriteBatch kernel, which turns raw puts and deletes into RocksDB's write format
 * without leaving linear memory. Row layout: assembly/abi.ts. Hot path.
 */
import { assert } from "../base/index.js";
import {
  KEY_PREFIX_MAX,
  WRITE_ROW_BYTES,
  WRITE_ROW_KEY_LENGTH,
  WRITE_ROW_KEY_PTR,
  WRITE_ROW_SUFFIX_MAX,
  WRITE_ROW_VALUE_LENGTH,
  WRITE_ROW_VALUE_PTR,
} from "./abi.js";
import type { LinearMemory } from "./arena.js";
import type { Kernels } from "./kernels.js";
import type { KeyPrefix } from "./key.js";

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
  assert(
    prefix.length === 0 || arena.u8[prefix.ptr + prefix.length - 1] !== 0xff,
    "a key prefix does not end in 0xff",
  );
  assert(out <= outEnd && outEnd <= arena.scratch.end, "the output is inside the arena");
  kernels.calls.writeBatchBuild++;
  return kernels.functions.writeBatchBuild(rows, count, prefix.ptr, prefix.length, out, outEnd);
}

assert(WRITE_ROW_SUFFIX_MAX >= 9, "an expiry and the flags of API V2 fit into the suffix");
