/**
 * Checks whether secondaries of an async commit are prewritten: if all are, the transaction is
 * committed. A key that is not is rolled back here, so that it never will be.
 * Source: tikv src/storage/txn/commands/check_secondary_locks.rs.
 */
import { keyToRaw, LOCK_TYPE, type Lock } from "../../../format/codec/index.js";
import {
  belowSafePoint,
  collapsePrevRollback,
  type MvccReader,
  MvccTxn,
  makeRollback,
  markRollbackOnMismatchingLock,
  type ReleasedLock,
} from "../../mvcc/index.js";
import { type DeterminedStatus, determinedStatus } from "../actions/missing_lock.js";
import type { TxnCommand } from "../command.js";
import type { LockInfo } from "../errors.js";
import type { SecondaryLocksStatus } from "../requests.js";
import { written } from "./outcome.js";
import { withReader } from "./with_reader.js";

export const checkSecondaryLocksCommand: TxnCommand<"checkSecondaryLocks"> = {
  kind: "checkSecondaryLocks",
  tag: "check_secondary_locks",
  latchKeys: ({ request }) => request.keys,
  processWrite({ request: { keys, startTs } }, context) {
    // 1PC and async commit must not choose the commit_ts where a protected rollback stands.
    context.concurrencyManager.updateMaxTs(startTs);
    return withReader(context, (reader) => {
      const txn = new MvccTxn(startTs);
      const released: ReleasedLock[] = [];
      const locks: LockInfo[] = [];
      for (const key of keys) {
        const lock = reader.loadLock(key);
        if (lock !== undefined && isPrewritten(lock, startTs)) {
          locks.push({ key: keyToRaw(key), lock });
          continue;
        }
        const status = decide(txn, reader, key, lock, released);
        const known = status.type === "committed" ? [{ startTs, commitTs: status.commitTs }] : [];
        return written<SecondaryLocksStatus>(txn, status, released, known);
      }
      return written<SecondaryLocksStatus>(txn, { type: "locked", locks });
    });
  },
};

function isPrewritten({ type, startTs }: Lock, txnStartTs: bigint): boolean {
  const isOther = type === LOCK_TYPE.pessimistic || type === LOCK_TYPE.shared;
  return startTs === txnStartTs && !isOther;
}

/** `lock` is a pessimistic lock of the transaction, another transaction's, or none. */
function decide(
  txn: MvccTxn,
  reader: MvccReader,
  key: Uint8Array,
  lock: Lock | undefined,
  released: ReleasedLock[],
): Exclude<SecondaryLocksStatus, { readonly type: "locked" }> {
  const { startTs } = txn;
  const isOwn = lock?.startTs === startTs && lock.type === LOCK_TYPE.pessimistic;
  if (isOwn) released.push(txn.unlockKey(key, true, 0n));
  const status: DeterminedStatus = determinedStatus(reader, key, startTs);
  if (status.type === "committed") return status;
  if (status.type === "rolledBack") return rolledBack(reader, startTs);
  if (lock !== undefined && !isOwn && lock.type !== LOCK_TYPE.shared) {
    markRollbackOnMismatchingLock(txn, key, lock, true);
  }
  const rollback = makeRollback(startTs, true, status.overlappedWrite);
  if (rollback !== undefined) {
    txn.putWrite(key, startTs, rollback);
    collapsePrevRollback(txn, reader, key);
  }
  return rolledBack(reader, startTs);
}

/**
 * Below the safe point even a rollback record proves nothing: an earlier check may have written it after GC
 * had removed the commit. That is no error, because whoever has met a lock must still be able to resolve it.
 */
function rolledBack(
  reader: MvccReader,
  startTs: bigint,
): Extract<SecondaryLocksStatus, { readonly type: "rolledBack" }> {
  const tooEarly = belowSafePoint(reader.snapshot, startTs);
  return { type: "rolledBack", ...(tooEarly && { gcSafePoint: tooEarly.gcSafePoint }) };
}
