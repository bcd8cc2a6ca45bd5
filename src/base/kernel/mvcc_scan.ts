/**
 * Façade of the MVCC kernels: which version of each key a reader sees, over blocks of raw engine
 * entries in linear memory. Layouts and parameters: assembly/store/mvcc_abi.ts. Hot path. Not here:
 * filling blocks and turning rows into answers (src/store/mvcc).
 */
import { assert } from "../index.js";
import {
  MVCC_DEFAULTS,
  MVCC_ITEMS,
  MVCC_ITEMS_COUNT,
  MVCC_LOCKS,
  MVCC_OUT,
  MVCC_OUT_END,
  MVCC_ROWS,
  MVCC_ROWS_CAPACITY,
  MVCC_WRITES,
} from "./abi.js";
import type { Kernels } from "./kernels.js";

/** Asserts what the kernels trust. */
function check(kernels: Kernels, params: number): void {
  const { u32, scratch } = kernels.arena;
  const at = params >> 2;
  const tables =
    (u32[at + MVCC_WRITES / 4] as number) |
    (u32[at + MVCC_LOCKS / 4] as number) |
    (u32[at + MVCC_ROWS / 4] as number) |
    (u32[at + MVCC_DEFAULTS / 4] as number) |
    (u32[at + MVCC_ITEMS / 4] as number);
  assert(((params | tables) & 3) === 0, "parameters and tables are aligned");
  const outEnd = u32[at + MVCC_OUT_END / 4] as number;
  assert((u32[at + MVCC_OUT / 4] as number) <= outEnd, "the output area is not negative");
  assert(outEnd <= scratch.end, "the output is inside the arena");
}

/**
 * Reads the keys of a range from a block of the write CF and one of the lock CF, including locks on
 * keys without versions. Writes a row for each key with a visible outcome. Returns the number of
 * rows; the parameters say why the call ended (MVCC_STOP) and where the next one continues.
 * OUT_FULL when the first default key does not fit (`arena.needed`). CORRUPT for a record that does
 * not parse: entry `arena.errItem` of the block that MVCC_ERR_CF names; the rows before it are done
 * (MVCC_ROWS_DONE). Pointers in rows are valid as long as the blocks are.
 */
export function mvccScan(kernels: Kernels, params: number): number {
  check(kernels, params);
  kernels.calls.mvccScan++;
  return kernels.functions.mvccScan(params);
}

/**
 * Reads each item from its entries in the write block and its row in the lock table; writes a row
 * for each item. Returns items done; fewer, or OUT_FULL for none, when default keys do not fit.
 * CORRUPT: `arena.errItem` is the write entry, or the item whose lock is damaged.
 */
export function mvccPoint(kernels: Kernels, params: number): number {
  check(kernels, params);
  const { u32 } = kernels.arena;
  const items = u32[(params + MVCC_ITEMS_COUNT) >> 2] as number;
  assert(items <= (u32[(params + MVCC_ROWS_CAPACITY) >> 2] as number), "each item has a row");
  kernels.calls.mvccPoint++;
  return kernels.functions.mvccPoint(params);
}
