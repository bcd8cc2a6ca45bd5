/**
 * Façade of the ready kernels, which turn the Readies of one poll round into one WriteBatch and
 * group the round's messages by target store. Layouts: assembly/store/raft_abi.ts. Hot path.
 */
import { assert } from "../index.js";
import { checkPlaces, type Kernels } from "./kernels.js";

/**
 * Builds one WriteBatch representation at `out` from `count` READY rows. Returns the number of rows
 * done; `[out, arena.outEnd)` is a complete batch of these. OUT_FULL: the first row does not fit
 * (`arena.needed` bytes are enough). CORRUPT: in row `arena.errItem`, the range of log entries to
 * delete ends before it starts.
 */
export function readyBatch(
  kernels: Kernels,
  rows: number,
  count: number,
  entries: number,
  out: number,
  outEnd: number,
): number {
  checkPlaces(kernels, rows | entries, out, outEnd);
  kernels.calls.readyBatch++;
  return kernels.functions.readyBatch(rows, count, entries, out, outEnd);
}

/**
 * Groups `count` messages by their target, a dense index below `stores` (u32 each at `targets`).
 * `order` gets the message indexes, store by store; group s is
 * order[offsets[s] .. offsets[s + 1]). Returns count; CORRUPT with `arena.errItem`.
 */
export function readyGroup(
  kernels: Kernels,
  targets: number,
  count: number,
  stores: number,
  offsets: number,
  order: number,
): number {
  assert(((targets | offsets | order) & 3) === 0, "tables are aligned");
  kernels.calls.readyGroup++;
  return kernels.functions.readyGroup(targets, count, stores, offsets, order);
}
