/** Point reads of API V2 in linear memory: the newest version of many keys by one call of the engine. Hot path. */

import { ENTRY_ROW_BYTES, SLICE_ABSENT, SLICE_BYTES } from "../../../base/kernel/index.js";
import type { ArenaGet, ArenaGetResult, Snapshot } from "../../../engine/index.js";
import { dataKey, isVersionOf, TS_SUFFIX_BYTES } from "../../../format/codec/index.js";

/** All raw keys start with "r". */
const RAW_KEYS = { lower: dataKey(Uint8Array.of(0x72)), upper: dataKey(Uint8Array.of(0x73)) };

/**
 * As `Engine.multiGetArena`, for keys that end with the greatest timestamp: each gets the stored value
 * of its newest version, dead or alive.
 */
export function newestVersions(snapshot: Snapshot, request: ArenaGet): ArenaGetResult {
  const { count, keyTable, memory, out, outEnd, scratch: table, valueTable } = request;
  const iter = snapshot.iterate("default", RAW_KEYS);
  let sought: { readonly items: number; readonly outUsedEnd: number };
  try {
    sought = iter.seekArena({ memory, count, keyTable, table, out, outEnd });
  } finally {
    iter.close();
  }
  const u32 = new Uint32Array(memory.buffer, memory.byteOffset, memory.length >>> 2);
  for (let i = 0; i < sought.items; i++) {
    const key = (keyTable + i * SLICE_BYTES) >>> 2;
    const entry = (table + i * ENTRY_ROW_BYTES) >>> 2;
    const value = (valueTable + i * SLICE_BYTES) >>> 2;
    const length = u32[key + 1] as number;
    const isVersion =
      u32[entry + 1] === length && isSame(memory, u32[key] as number, u32[entry] as number, length - TS_SUFFIX_BYTES);
    u32[value] = u32[entry + 2] as number;
    u32[value + 1] = isVersion ? (u32[entry + 3] as number) : SLICE_ABSENT;
  }
  return { done: sought.items, outUsedEnd: sought.outUsedEnd };
}

/** Like `newestVersions`, for keys outside linear memory and without their CF prefix byte. */
export function newestValues(snapshot: Snapshot, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
  const iter = snapshot.iterate("default", RAW_KEYS);
  try {
    return keys.map((key) =>
      iter.seek(key) && isVersionOf(iter.key(), key.subarray(0, -TS_SUFFIX_BYTES)) ? iter.value() : undefined,
    );
  } finally {
    iter.close();
  }
}

/** Compares from the end: neighbours differ there. */
function isSame(memory: Uint8Array, a: number, b: number, length: number): boolean {
  for (let i = length - 1; i >= 0; i--) if (memory[a + i] !== memory[b + i]) return false;
  return true;
}
