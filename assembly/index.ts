/**
 * Exports of every build. The list equals KERNEL_NAMES in src/kernel/functions.ts plus `init` and
 * `memory`; test/unit/kernel/loader_test.ts checks that.
 */
import { initHeader } from "./arena";
import { initCrc64 } from "./crc";

export {
  batchCommandsCollect,
  batchCommandsDecode,
  batchCommandsEncode,
  batchCommandsPlan,
} from "./batch_commands";
export { columnsDecode } from "./columns";
export { crc64Pairs } from "./crc";
export { keyAppendTs } from "./key";
export { memcomparableEncode } from "./memcomparable";
export { mvccPoint, mvccScan } from "./mvcc_scan";
export { pairsEncode } from "./pairs";
export {
  raftEntryDecode,
  raftEntryEncode,
} from "./raft_entry";
export { readyBatch, readyGroup } from "./ready";
export { txnCommit, txnKeys, txnMatch, txnPack, txnPrewrite } from "./txn";
export { writeBatchBuild } from "./write_batch";

/** Fills the header and the static tables; called once per instance. */
export function init(): void {
  initHeader();
  initCrc64();
}
