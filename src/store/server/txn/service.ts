/**
 * The table of the transactional methods of tikvpb.Tikv. KvGC has no entry, and so is UNIMPLEMENTED,
 * as in TiKV.
 */
import { EMPTY_BYTES } from "../../../base/index.js";
import { fromBigInt, type kvrpcpb } from "../../../format/pb/index.js";
import type { Rpc } from "../rpc.js";
import { kvFlashback, kvPrepareFlashback } from "./flashback_handlers.js";
import { getLockWaitInfo, kvPessimisticLock, kvPessimisticRollback } from "./lock_handlers.js";
import { packing } from "./packed.js";
import {
  kvBatchGet,
  kvBufferBatchGet,
  kvGet,
  kvScan,
  kvScanLock,
  mvccGetByKey,
  mvccGetByStartTs,
} from "./read_handlers.js";
import { type TxnCall, txnRpc } from "./rpc.js";
import {
  broadcastTxnStatus,
  kvBatchRollback,
  kvCheckSecondaryLocks,
  kvCheckTxnStatus,
  kvCleanup,
  kvCommit,
  kvDeleteRange,
  kvFlush,
  kvPrewrite,
  kvResolveLock,
  kvTxnHeartBeat,
} from "./write_handlers.js";

/**
 * The bounds are region keys, which are already encoded. Without a range, all regions of the store
 * count.
 */
function getStoreSafeTs(call: TxnCall, { keyRange }: kvrpcpb.StoreSafeTSRequest): kvrpcpb.IStoreSafeTSResponse {
  const { startKey = EMPTY_BYTES, endKey = EMPTY_BYTES } = keyRange ?? {};
  const safeTs = call.storage.safeTs(startKey, endKey);
  return { safeTs: fromBigInt(safeTs) };
}

export const TXN_RPCS: readonly Rpc[] = [
  txnRpc("KvGet", 1, "kv_get", kvGet),
  txnRpc("KvScan", 2, "kv_scan", kvScan),
  packing(txnRpc("KvPrewrite", 3, "kv_prewrite", kvPrewrite)),
  packing(txnRpc("KvCommit", 4, "kv_commit", kvCommit)),
  txnRpc("KvCleanup", 6, "kv_cleanup", kvCleanup),
  txnRpc("KvBatchGet", 7, "kv_batch_get", kvBatchGet),
  txnRpc("KvBatchRollback", 8, "kv_batch_rollback", kvBatchRollback),
  txnRpc("KvScanLock", 9, "kv_scan_lock", kvScanLock),
  txnRpc("KvResolveLock", 10, "kv_resolve_lock", kvResolveLock),
  txnRpc("KvDeleteRange", 12, "kv_delete_range", kvDeleteRange),
  txnRpc("KvPessimisticLock", 23, "kv_pessimistic_lock", kvPessimisticLock),
  txnRpc("KVPessimisticRollback", 24, "kv_pessimistic_rollback", kvPessimisticRollback),
  txnRpc("KvCheckTxnStatus", 25, "kv_check_txn_status", kvCheckTxnStatus),
  txnRpc("KvTxnHeartBeat", 26, "kv_txn_heart_beat", kvTxnHeartBeat),
  txnRpc("KvCheckSecondaryLocks", 33, "kv_check_secondary_locks", kvCheckSecondaryLocks),
  txnRpc("KvFlashbackToVersion", 35, "kv_flashback_to_version", kvFlashback),
  txnRpc("KvPrepareFlashbackToVersion", 36, "kv_prepare_flashback_to_version", kvPrepareFlashback),
  txnRpc("KvFlush", 37, "kv_flush", kvFlush),
  txnRpc("KvBufferBatchGet", 38, "kv_buffer_batch_get", kvBufferBatchGet),
  txnRpc("BroadcastTxnStatus", 40, "broadcast_txn_status", broadcastTxnStatus),
  txnRpc("MvccGetByKey", 0, "mvcc_get_by_key", mvccGetByKey),
  txnRpc("MvccGetByStartTs", 0, "mvcc_get_by_start_ts", mvccGetByStartTs),
  txnRpc("GetStoreSafeTS", 0, "get_store_safe_ts", getStoreSafeTs),
  txnRpc("GetLockWaitInfo", 0, "get_lock_wait_info", getLockWaitInfo),
];
