/** key: encoding of MVCC keys, "z" · memcomparable(24 bytes) · ts. */
import {
  type Kernels,
  keyAppendTs,
  memcomparableEncodeInto,
  memcomparableLength,
  SLICE_BYTES,
  TS_BYTES,
  writeSlices,
} from "../../src/base/kernel/index.js";
import { readSlices } from "../../test/support/kernel_tables.js";
import { type BenchContext, type Report, randomBytes, seededU32 } from "../harness.js";
import { benchKernel, type KernelWork } from "./support.js";

const KEY_BYTES = 24;
const PREFIX = Uint8Array.of(0x77, 0x7a);

interface Versioned {
  readonly keys: readonly Uint8Array[];
  /** Little-endian u64 values. */
  readonly ts: Uint8Array;
}

function versionsOf(items: number): Versioned {
  const next = seededU32();
  return {
    keys: Array.from({ length: items }, () => randomBytes(next, KEY_BYTES)),
    ts: randomBytes(next, items * TS_BYTES),
  };
}

/** Encodes one key without linear memory and without BigInt. */
function appendPlain(key: Uint8Array, ts: Uint8Array, tsAt: number): Uint8Array {
  const encoded = PREFIX.length + memcomparableLength(key.length);
  const out = new Uint8Array(encoded + TS_BYTES);
  out.set(PREFIX);
  memcomparableEncodeInto(out, PREFIX.length, key, 0, key.length, 0);
  for (let i = 0; i < TS_BYTES; i++) {
    out[encoded + i] = (ts[tsAt + TS_BYTES - 1 - i] as number) ^ 0xff;
  }
  return out;
}

function appendWork({ keys, ts }: Versioned): KernelWork {
  const count = keys.length;
  const fill = (kernels: Kernels): { run(): void; inputAt: number; outTable: number } => {
    const { arena } = kernels;
    const prefix = { ptr: arena.scratch.reserve(PREFIX.length), length: PREFIX.length };
    arena.u8.set(PREFIX, prefix.ptr);
    const outTable = arena.scratch.reserve(count * SLICE_BYTES);
    const tsTable = arena.input.reserve(ts.length);
    arena.u8.set(ts, tsTable);
    const table = writeSlices(arena, arena.input, keys);
    const { start, end } = arena.output;
    return {
      run: () => {
        keyAppendTs(kernels, table, tsTable, count, prefix, outTable, start, end, true);
      },
      inputAt: tsTable,
      outTable,
    };
  };
  return {
    place(kernels) {
      const { arena } = kernels;
      const { run, inputAt } = fill(kernels);
      return {
        inputAt,
        input: arena.u8.slice(inputAt, arena.input.next),
        call: run,
        output: () => arena.u8.subarray(arena.output.start, arena.outEnd),
      };
    },
    copied(kernels) {
      const { run, outTable } = fill(kernels);
      run();
      return readSlices(kernels.arena, outTable, count);
    },
    plain: () => keys.map((key, i) => appendPlain(key, ts, i * TS_BYTES)),
  };
}

/** Bench entry. */
export function run(context: BenchContext): Report[] {
  return benchKernel(context, "key append ts", (items) => appendWork(versionsOf(items)));
}
