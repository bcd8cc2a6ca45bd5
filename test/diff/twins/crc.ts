/** Twin of assembly/format/crc.ts. */
import { CRC_RESULT_BYTES_OFFSET } from "../../../src/base/kernel/abi.js";
import type { LinearMemory } from "../../../src/base/kernel/arena.js";
import { type RunningCrc, updateCrc } from "../../../src/base/kernel/crc_single.js";

/** Twin of the kernel of this name. */
export function crc64Pairs(memory: LinearMemory, keys: number, values: number, count: number, result: number): number {
  const { u8, u32 } = memory;
  let high = 0;
  let low = 0;
  let bytes = 0;
  const crc: RunningCrc = { high: 0, low: 0 };
  for (let item = 0; item < count; item++) {
    const key = u32[(keys >> 2) + item * 2] as number;
    const keyEnd = key + (u32[(keys >> 2) + item * 2 + 1] as number);
    const value = u32[(values >> 2) + item * 2] as number;
    const valueEnd = value + (u32[(values >> 2) + item * 2 + 1] as number);
    crc.high = -1;
    crc.low = -1;
    updateCrc(crc, u8, key, keyEnd);
    updateCrc(crc, u8, value, valueEnd);
    high ^= ~crc.high;
    low ^= ~crc.low;
    bytes += keyEnd - key + valueEnd - value;
  }
  u32[result >> 2] = low;
  u32[(result >> 2) + 1] = high;
  const sum = (result + CRC_RESULT_BYTES_OFFSET) >> 2;
  u32[sum] = bytes;
  u32[sum + 1] = Math.floor(bytes / 2 ** 32);
  return count;
}
