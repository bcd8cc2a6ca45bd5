/**
 * raft_entry: log entries with 256 bytes of data, 1, 16 and 64 per call. `items`: protobufjs'
 * static code.
 */
import {
  ENTRY_BYTES,
  ENTRY_DATA_PTR,
  type Kernels,
  raftEntryDecode,
  raftEntryEncode,
  SLICE_BYTES,
} from "../../src/base/kernel/index.js";
import { eraftpb } from "../../src/format/pb/index.js";
import { entryBytes, entryField, type PlainEntry, placeEntries, placeSlices } from "../../test/support/raft/tables.js";
import { type BenchContext, type Report, randomBytes, seededU32 } from "../harness.js";
import { benchKernel, type KernelWork } from "./support.js";

const SIZES = [1, 16, 64];
const DATA_BYTES = 256;

function entriesOf(items: number): PlainEntry[] {
  const next = seededU32();
  return Array.from({ length: items }, (_, i) => ({
    entryType: 0,
    term: 7n,
    index: 1_000_000n + BigInt(i),
    data: randomBytes(next, DATA_BYTES),
    syncLog: false,
    context: new Uint8Array(0),
  }));
}

function outputOf({ arena }: Kernels): Uint8Array {
  return arena.u8.subarray(arena.output.start, arena.outEnd);
}

function encodeWork(items: number): KernelWork {
  const entries = entriesOf(items);
  const prepare = (kernels: Kernels): (() => void) => {
    const { arena } = kernels;
    const rows = placeEntries(arena, entries);
    const table = arena.scratch.reserve(items * SLICE_BYTES);
    const { start, end } = arena.output;
    return () => void raftEntryEncode(kernels, rows, items, table, start, end);
  };
  return {
    place(kernels) {
      const { arena } = kernels;
      const inputAt = arena.input.next;
      const call = prepare(kernels);
      const input = arena.u8.slice(inputAt, arena.input.next);
      return { inputAt, input, call, output: () => outputOf(kernels) };
    },
    copied(kernels) {
      prepare(kernels)();
      return [outputOf(kernels).slice()];
    },
    plain: () => entries.map(entryField),
  };
}

function decodeWork(items: number): KernelWork {
  const encoded = entriesOf(items).map(entryBytes);
  const prepare = (kernels: Kernels): { rows: number; call(): void } => {
    const { arena } = kernels;
    const table = placeSlices(arena, encoded);
    const rows = arena.output.reserve(items * ENTRY_BYTES);
    return { rows, call: () => void raftEntryDecode(kernels, table, items, rows) };
  };
  return {
    place(kernels) {
      const { arena } = kernels;
      const inputAt = arena.input.next;
      const { rows, call } = prepare(kernels);
      const output = () => arena.u8.subarray(rows, rows + items * ENTRY_BYTES);
      return { inputAt, input: arena.u8.slice(inputAt, arena.input.next), call, output };
    },
    copied(kernels) {
      const { u8, u32 } = kernels.arena;
      const { rows, call } = prepare(kernels);
      call();
      return Array.from({ length: items }, (_, i) => {
        const data = (rows + i * ENTRY_BYTES + ENTRY_DATA_PTR) >> 2;
        const ptr = u32[data] as number;
        return u8.slice(ptr, ptr + (u32[data + 1] as number));
      });
    },
    plain: () => encoded.map((bytes) => eraftpb.Entry.decode(bytes).data),
  };
}

/** Bench entry. */
export function run(context: BenchContext): Report[] {
  return [
    ...benchKernel(context, "raft entry encode", encodeWork, SIZES),
    ...benchKernel(context, "raft entry decode", decodeWork, SIZES),
  ];
}
