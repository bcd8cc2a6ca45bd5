/**
 * Exports of every build. The list equals KERNEL_NAMES in src/base/kernel/functions.ts plus `init` and
 * `memory`; test/unit/base/kernel/loader_test.ts checks that.
 */
import { initHeader } from "./base/arena";
import { initCrc64 } from "./format/crc";

export {
  batchCommandsCollect,
  batchCommandsDecode,
  batchCommandsEncode,
  batchCommandsPlan,
} from "./rpc/batch_commands";
export { columnsDecode } from "./store/columns";
export { crc64Pairs } from "./format/crc";
export { exportBlock } from "./tools/export_block";
export { keyAppendTs } from "./format/key";
export { memcomparableEncode } from "./format/memcomparable";
export { mvccPoint, mvccScan } from "./store/mvcc_scan";
export { pairsEncode } from "./store/pairs";
export {
  raftEntryDecode,
  raftEntryEncode,
} from "./store/raft_entry";
export { readyBatch, readyGroup } from "./store/ready";
export { txnCommit, txnKeys, txnMatch, txnPack, txnPrewrite } from "./store/txn";
export { writeBatchBuild } from "./engine/write_batch";

/** Fills the header and the static tables; called once per instance. */
export function init(): void {
  initHeader();
  initCrc64();
}
