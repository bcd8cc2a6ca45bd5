/**
 * The signatures that each WebAssembly export shares with its twin: integers as arguments, a return
 * code, and all data in linear memory at the given addresses. Callers use the façades instead.
 * Layouts and return codes: assembly/base/abi.ts.
 */
export interface KernelFunctions {
  batchCommandsDecode(params: number): number;
  batchCommandsPlan(params: number): number;
  batchCommandsCollect(params: number): number;
  batchCommandsEncode(params: number): number;
  memcomparableEncode(
    table: number,
    count: number,
    outTable: number,
    out: number,
    outEnd: number,
    desc: number,
  ): number;
  keyAppendTs(
    table: number,
    tsTable: number,
    count: number,
    prefix: number,
    prefixLength: number,
    outTable: number,
    out: number,
    outEnd: number,
    encode: number,
  ): number;
  writeBatchBuild(
    rows: number,
    count: number,
    prefix: number,
    prefixLength: number,
    out: number,
    outEnd: number,
  ): number;
  columnsDecode(rows: number, count: number, columns: number, columnCount: number, out: number, outEnd: number): number;
  crc64Pairs(keys: number, values: number, count: number, result: number): number;
  exportBlock(from: number, end: number, prefixLength: number, out: number, outEnd: number, result: number): number;
  mvccPoint(params: number): number;
  mvccScan(params: number): number;
  pairsEncode(rows: number, count: number, out: number, outEnd: number): number;
  raftEntryEncode(rows: number, count: number, outTable: number, out: number, outEnd: number): number;
  raftEntryDecode(table: number, count: number, rows: number): number;
  readyBatch(rows: number, count: number, entries: number, out: number, outEnd: number): number;
  readyGroup(targets: number, count: number, stores: number, offsets: number, order: number): number;
  txnPack(block: number, length: number, isCommit: number, userKeys: number, keysMax: number, outEnd: number): number;
  txnKeys(block: number, ofVersions: number, table: number, out: number): number;
  txnMatch(seekKeys: number, from: number, count: number, entries: number, entryCount: number, found: number): number;
  txnPrewrite(block: number, locks: number, newest: number, out: number, outEnd: number): number;
  txnCommit(block: number, locks: number, out: number, outEnd: number): number;
}

export type KernelName = keyof KernelFunctions;

/** The names of all kernels: the allowed exports, and the label values of kernel_calls_total. */
export const KERNEL_NAMES = [
  "batchCommandsCollect",
  "batchCommandsDecode",
  "batchCommandsEncode",
  "batchCommandsPlan",
  "columnsDecode",
  "crc64Pairs",
  "exportBlock",
  "keyAppendTs",
  "memcomparableEncode",
  "mvccPoint",
  "mvccScan",
  "pairsEncode",
  "raftEntryDecode",
  "raftEntryEncode",
  "readyBatch",
  "readyGroup",
  "txnCommit",
  "txnKeys",
  "txnMatch",
  "txnPack",
  "txnPrewrite",
  "writeBatchBuild",
] as const satisfies readonly KernelName[];

/** kernel_calls_total{kernel} as plain numbers. */
export type KernelCalls = Record<KernelName, number>;

/** Returns counters at zero. */
export function newKernelCalls(): KernelCalls {
  return Object.fromEntries(KERNEL_NAMES.map((name) => [name, 0])) as KernelCalls;
}
