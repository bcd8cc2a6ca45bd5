export * from "./abi.js";
export {
  Arena,
  ArenaSegment,
  alignUp,
  type LinearMemory,
  linearMemory,
  PAGE_BYTES,
} from "./arena.js";
export {
  batchCommandsCollect,
  batchCommandsDecode,
  batchCommandsEncode,
  batchCommandsPlan,
} from "./batch_commands.js";
export { writeSlices } from "./block.js";
export { columnsDecode } from "./columns.js";
export { crc64Pairs } from "./crc.js";
export { checksumWith } from "./crc_pairs.js";
export { crc64 } from "./crc_single.js";
export { type ExportBlock, exportBlock } from "./export_block.js";
export { KERNEL_NAMES, type KernelFunctions, type KernelName } from "./functions.js";
export type { Kernels } from "./kernels.js";
export { type KeyPrefix, keyAppendTs } from "./key.js";
export {
  chooseBuild,
  DEFAULT_BACKEND,
  type KernelBackend,
  type KernelOptions,
  loadKernels,
  requireWebAssembly,
} from "./loader.js";
export { memcomparableEncode } from "./memcomparable.js";
export {
  memcomparableDecodedLength,
  memcomparableDecodeInto,
  memcomparableEncodeInto,
  memcomparableLength,
  memcomparableScan,
} from "./memcomparable_single.js";
export { mvccPoint, mvccScan } from "./mvcc_scan.js";
export { pairsEncode } from "./pairs.js";
export {
  raftEntryDecode,
  raftEntryEncode,
} from "./raft_entry.js";
export { readyBatch, readyGroup } from "./ready.js";
export { txnCommit, txnKeys, txnMatch, txnPack, txnPrewrite } from "./txn.js";
export { writeBatchBuild } from "./write_batch.js";
