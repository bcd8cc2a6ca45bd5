/**
 * Releases pessimistic locks, up to a for_update_ts, after a statement was undone. It leaves no
 * record: the transaction goes on. Without keys: all locks of the transaction in the region.
 * Source: tikv src/storage/txn/commands/pessimistic_rollback{,_read_phase}.rs.
 */
import { ok } from "../../../base/index.js";
import { LOCK_TYPE, type Lock, newSharedLock } from "../../../format/codec/index.js";
import { holderOf, holdersOf, MvccTxn, type ReleasedLock, releaseKey } from "../../mvcc/index.js";
import type { ProcessOutcome, TxnCommand } from "../command.js";
import { type PessimisticRollbackRequest, RETRY_SOURCE } from "../requests.js";
import { written } from "./outcome.js";
import { scanLockedKeys } from "./scan_locks.js";
import { withReader } from "./with_reader.js";

export const pessimisticRollbackCommand: TxnCommand<"pessimisticRollback"> = {
  kind: "pessimisticRollback",
  tag: "pessimistic_rollback",
  latchKeys: ({ request, scannedKeys }) => scannedKeys ?? request.keys,
  scan(state, context) {
    return scanLockedKeys(state, context, (lock) => isReleased(lock, state.request));
  },
  processWrite({ request, scannedKeys, resumeKey }, context) {
    return withReader<ProcessOutcome<"pessimisticRollback">>(context, (reader) => {
      const txn = new MvccTxn(request.startTs);
      const released: ReleasedLock[] = [];
      for (const key of scannedKeys ?? request.keys) {
        const lock = reader.loadLock(key);
        if (lock === undefined) continue;
        // A writer closes a shared lock before it waits, and sends this request when it gives up. If the lock stayed
        // closed, new readers would wait for the functions of the old ones. An empty queue alone does not show that
        // the writer is gone: it leaves the queue once a second, to ask whether the holders are alive.
        if (isClosedTo(lock, request.startTs) && !context.hasWaitingWriter?.(key))
          txn.putLock(key, newSharedLock(holdersOf(lock), false));
        if (!isReleased(lock, request)) continue;
        const last = releaseKey(txn, key, lock, true, 0n);
        if (last !== undefined) released.push(last);
      }
      if (resumeKey === undefined) return written(txn, undefined, released);
      const { modifies } = txn;
      const next = { request, resumeKey };
      return ok({ type: "continue", modifies, released, knownStatus: [], next });
    });
  },
};

function isReleased(lock: Lock, { startTs, forUpdateTs }: PessimisticRollbackRequest): boolean {
  const own = holderOf(lock, startTs);
  return own?.type === LOCK_TYPE.pessimistic && own.forUpdateTs <= forUpdateTs;
}

/** Whether retries share the key and do not admit the transaction. TiDB's shared locks stay closed, as in TiKV. */
function isClosedTo(lock: Lock, startTs: bigint): boolean {
  return (
    lock.isShrinkOnly === true && holdersOf(lock).every((it) => it.txnSource === RETRY_SOURCE && it.startTs !== startTs)
  );
}
