/**
 * Copies JavaScript arrays to slice tables. Kernels pass bytes to each other without copies, so a
 * hot path calls this at most once, with whole frames.
 */
import { SLICE_BYTES } from "./abi.js";
import type { ArenaSegment, LinearMemory } from "./arena.js";

/**
 * Copies `items` one after the other into `segment`, after a slice table that lists them. Returns
 * the table's address, or 0 when they do not fit (nothing is reserved then).
 */
export function writeSlices(memory: LinearMemory, segment: ArenaSegment, items: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const item of items) bytes += item.length;
  const table = segment.reserve(items.length * SLICE_BYTES + bytes);
  if (table === 0) return 0;
  let row = table >> 2;
  let at = table + items.length * SLICE_BYTES;
  for (const item of items) {
    memory.u32[row] = at;
    memory.u32[row + 1] = item.length;
    memory.u8.set(item, at);
    at += item.length;
    row += 2;
  }
  return table;
}
