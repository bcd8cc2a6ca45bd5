/**
 * The tables of `multiGetArena`, and the simple implementation with one lookup per item.
 * The batched implementation with native pointers is librocksdb/multi_get.ts.
 */
import { assert } from "../base/index.js";
import type { ArenaGet, ArenaGetResult } from "./types.js";

/** Length in the value table that means "no such key". */
export const ARENA_NOT_FOUND = 0xffff_ffff;
/** The length, and the value, by which a read from memory alone says that only the disk can tell. */
export const ARENA_UNKNOWN = 0xffff_fffe;
export const UNKNOWN = new Uint8Array(0);
/** Bytes of one row of the key and value tables: u32 pointer, u32 length. */
export const ARENA_ROW_BYTES = 8;
/** Minimum scratch bytes per item. */
export const ARENA_SCRATCH_ITEM_BYTES = 48;

/** Asserts that the tables lie in the memory and that the scratch area has its least size. */
export function checkArenaGet(request: ArenaGet): void {
  const { memory, count, keyTable, valueTable, out, outEnd, scratch, scratchEnd } = request;
  const rows = count * ARENA_ROW_BYTES;
  assert(keyTable + rows <= memory.length, "the key table lies in memory");
  assert(valueTable + rows <= memory.length, "the value table lies in memory");
  assert(out <= outEnd && outEnd <= memory.length, "the out area lies in memory");
  assert(scratch % 8 === 0 && scratchEnd <= memory.length, "scratch is aligned and in memory");
  assert(scratchEnd - scratch >= count * ARENA_SCRATCH_ITEM_BYTES, "scratch holds all items");
}

/** The views of the memories that hold tables. Making one for each call costs as much as several keys. */
const views = new WeakMap<Uint8Array, DataView>();

export function arenaView(memory: Uint8Array): DataView {
  let view = views.get(memory);
  if (view === undefined) {
    view = new DataView(memory.buffer, memory.byteOffset, memory.byteLength);
    views.set(memory, view);
  }
  return view;
}

/** Returns a view of one key of the table. */
export function arenaKey({ keyTable, memory }: ArenaGet, item: number): Uint8Array {
  const view = arenaView(memory);
  const row = keyTable + item * ARENA_ROW_BYTES;
  const at = view.getUint32(row, true);
  return memory.subarray(at, at + view.getUint32(row + 4, true));
}

/** Returns the request for the items that `result` has left. */
export function arenaRest(request: ArenaGet, { done, outUsedEnd }: ArenaGetResult): ArenaGet {
  const rows = done * ARENA_ROW_BYTES;
  return {
    ...request,
    count: request.count - done,
    keyTable: request.keyTable + rows,
    valueTable: request.valueTable + rows,
    out: outUsedEnd,
  };
}

/** Serves `request` with one `lookup` per item; keys carry the CF prefix byte. */
export function arenaGetByLookup(
  request: ArenaGet,
  lookup: (prefixedKey: Uint8Array) => Uint8Array | undefined,
): ArenaGetResult {
  return arenaGetByPlace(request, (at, end) => lookup(request.memory.subarray(at, end)));
}

/** The same for a lookup that reads the key where it lies in the memory. */
export function arenaGetByPlace(
  request: ArenaGet,
  lookup: (keyAt: number, keyEnd: number) => Uint8Array | undefined,
): ArenaGetResult {
  checkArenaGet(request);
  const { memory, count, keyTable, valueTable, outEnd } = request;
  const view = arenaView(memory);
  let end = request.out;
  for (let item = 0; item < count; item++) {
    const row = keyTable + item * ARENA_ROW_BYTES;
    const at = view.getUint32(row, true);
    const value = lookup(at, at + view.getUint32(row + 4, true));
    const length = value === undefined ? 0 : value.length;
    if (end + length > outEnd) return { done: item, outUsedEnd: end };
    if (value !== undefined && length > 0) memory.set(value, end);
    const target = valueTable + item * ARENA_ROW_BYTES;
    view.setUint32(target, end, true);
    view.setUint32(target + 4, value === undefined ? ARENA_NOT_FOUND : length, true);
    end += length;
  }
  return { done: count, outUsedEnd: end };
}
