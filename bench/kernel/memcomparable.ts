/** memcomparable: keys of 24 bytes, as in a table's row key. */
import {
  type Kernels,
  memcomparableEncode,
  memcomparableEncodeInto,
  memcomparableLength,
  SLICE_BYTES,
  writeSlices,
} from "../../src/base/kernel/index.js";
import { readSlices } from "../../test/support/kernel_tables.js";
import { type BenchContext, type Report, randomBytes, seededU32 } from "../harness.js";
import { benchKernel, type KernelWork } from "./support.js";

const KEY_BYTES = 24;

function encodePlain(key: Uint8Array): Uint8Array {
  const out = new Uint8Array(memcomparableLength(key.length));
  memcomparableEncodeInto(out, 0, key, 0, key.length, 0);
  return out;
}

function workOf(keys: readonly Uint8Array[]): KernelWork {
  const count = keys.length;
  const call = (kernels: Kernels, table: number, outTable: number): void => {
    const { start, end } = kernels.arena.output;
    memcomparableEncode(kernels, table, count, outTable, start, end, false);
  };
  return {
    place(kernels) {
      const { arena } = kernels;
      const table = writeSlices(arena, arena.input, keys);
      const outTable = arena.scratch.reserve(count * SLICE_BYTES);
      const inputAt = table + count * SLICE_BYTES;
      return {
        inputAt,
        input: arena.u8.slice(inputAt, arena.input.next),
        call: () => call(kernels, table, outTable),
        output: () => arena.u8.subarray(arena.output.start, arena.outEnd),
      };
    },
    copied(kernels) {
      const { arena } = kernels;
      const table = writeSlices(arena, arena.input, keys);
      const outTable = arena.scratch.reserve(count * SLICE_BYTES);
      call(kernels, table, outTable);
      return readSlices(arena, outTable, count);
    },
    plain: () => keys.map(encodePlain),
  };
}

function keysOf(items: number): Uint8Array[] {
  const next = seededU32();
  return Array.from({ length: items }, () => randomBytes(next, KEY_BYTES));
}

/** Bench entry. */
export function run(context: BenchContext): Report[] {
  return benchKernel(context, "memcomparable encode", (items) => workOf(keysOf(items)));
}
