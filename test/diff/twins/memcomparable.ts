/** Twin of assembly/format/memcomparable.ts: the functions for single strings, applied to a table. */
import { HEADER_ERR_ITEM, HEADER_NEEDED, HEADER_OUT_END, OUT_FULL } from "../../../src/base/kernel/abi.js";
import type { LinearMemory } from "../../../src/base/kernel/arena.js";
import { memcomparableEncodeInto, memcomparableLength } from "../../../src/base/kernel/memcomparable_single.js";

/** Twin of the kernel of this name. */
export function memcomparableEncode(
  memory: LinearMemory,
  table: number,
  count: number,
  outTable: number,
  out: number,
  outEnd: number,
  desc: number,
): number {
  const { u8, u32 } = memory;
  const flip = desc === 0 ? 0 : 0xff;
  let to = out;
  for (let item = 0; item < count; item++) {
    const row = (table >> 2) + item * 2;
    const length = u32[row + 1] as number;
    const needed = memcomparableLength(length);
    if (needed > outEnd - to) {
      u32[HEADER_OUT_END >> 2] = to;
      u32[HEADER_ERR_ITEM >> 2] = item;
      u32[HEADER_NEEDED >> 2] = needed;
      return item === 0 ? OUT_FULL : item;
    }
    const outRow = (outTable >> 2) + item * 2;
    u32[outRow] = to;
    u32[outRow + 1] = needed;
    to = memcomparableEncodeInto(u8, to, u8, u32[row] as number, length, flip);
  }
  u32[HEADER_OUT_END >> 2] = to;
  return count;
}
