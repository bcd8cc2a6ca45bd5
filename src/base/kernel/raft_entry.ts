/**
 * Façade of the raft_entry kernels, which encode and decode raft log entries. Layouts:
 * assembly/store/raft_abi.ts. Hot path. Bytes of decoded rows are views into the frame.
 */
import { checkPlaces, type Kernels } from "./kernels.js";

/**
 * Encodes `count` ENTRY rows one after the other at `out`, as the field `entries` of an
 * eraftpb.Message; `outTable` gets their slices. Returns the number of entries done, or
 * OUT_FULL if the first does not fit (`arena.needed` bytes are enough).
 */
export function raftEntryEncode(
  kernels: Kernels,
  rows: number,
  count: number,
  outTable: number,
  out: number,
  outEnd: number,
): number {
  checkPlaces(kernels, rows | outTable, out, outEnd);
  kernels.calls.raftEntryEncode++;
  return kernels.functions.raftEntryEncode(rows, count, outTable, out, outEnd);
}

/** Decodes the entries of a slice table. Returns count, or CORRUPT with `arena.errItem`. */
export function raftEntryDecode(kernels: Kernels, table: number, count: number, rows: number): number {
  checkPlaces(kernels, table | rows, 0, 0);
  kernels.calls.raftEntryDecode++;
  return kernels.functions.raftEntryDecode(table, count, rows);
}
