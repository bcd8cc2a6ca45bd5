/** Façades of the kernels for prewrites and commits. assembly/txn_*.ts describe the arguments. Hot path. */
import { TXN_HEADER_BYTES } from "./abi.js";
import { checkPlaces, type Kernels } from "./kernels.js";

export function txnPack(
  kernels: Kernels,
  block: number,
  length: number,
  isCommit: boolean,
  userKeys: number,
  keysMax: number,
  outEnd: number,
): number {
  checkPlaces(kernels, block | userKeys, block + TXN_HEADER_BYTES + length, outEnd);
  kernels.calls.txnPack++;
  return kernels.functions.txnPack(block, length, isCommit ? 1 : 0, userKeys, keysMax, outEnd);
}

export function txnKeys(kernels: Kernels, block: number, ofVersions: boolean, table: number, out: number): void {
  checkPlaces(kernels, block | table, out, out);
  kernels.calls.txnKeys++;
  kernels.functions.txnKeys(block, ofVersions ? 1 : 0, table, out);
}

export function txnMatch(
  kernels: Kernels,
  seekKeys: number,
  from: number,
  count: number,
  entries: number,
  entryCount: number,
  found: number,
): number {
  checkPlaces(kernels, seekKeys | entries | found, found, found);
  kernels.calls.txnMatch++;
  return kernels.functions.txnMatch(seekKeys, from, count, entries, entryCount, found);
}

/** Writes to the free part of the arena's output, as `txnCommit` does. */
export function txnPrewrite(kernels: Kernels, block: number, locks: number, newest: number): number {
  const { end, next } = kernels.arena.output;
  checkPlaces(kernels, block | locks | newest, next, end);
  kernels.calls.txnPrewrite++;
  return kernels.functions.txnPrewrite(block, locks, newest, next, end);
}

export function txnCommit(kernels: Kernels, block: number, locks: number): number {
  const { end, next } = kernels.arena.output;
  checkPlaces(kernels, block | locks, next, end);
  kernels.calls.txnCommit++;
  return kernels.functions.txnCommit(block, locks, next, end);
}
