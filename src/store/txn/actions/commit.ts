/**
 * Commits one key: its lock becomes a record of the write CF.
 * Source: tikv src/storage/txn/actions/commit.rs.
 */
import { err, ok, type Result } from "../../../base/index.js";
import { keyToRaw, LOCK_TYPE, newWrite } from "../../../format/codec/index.js";
import { holderOf, type MvccReader, type MvccTxn, type ReleasedLock, releaseKey } from "../../mvcc/index.js";
import type { TxnError } from "../errors.js";
import { committedTsOf } from "./committed_record.js";
import { writeTypeOf } from "./prewrite_txn.js";

/**
 * Commits an encoded key of `txn`. Returns the lock that was removed; undefined: the key was
 * committed before. A pessimistic lock is removed without a record: a lost request left it there.
 */
export function commitKey(
  txn: MvccTxn,
  reader: MvccReader,
  key: Uint8Array,
  commitTs: bigint,
): Result<ReleasedLock | undefined, TxnError> {
  const { startTs } = txn;
  const held = reader.loadLock(key);
  const lock = holderOf(held, startTs);
  if (held === undefined || lock === undefined) {
    if (committedTsOf(reader, key, startTs) !== undefined) return ok(undefined);
    return err({ kind: "txnLockNotFound", startTs, commitTs, key: keyToRaw(key) });
  }
  const { minCommitTs, shortValue, lastChange, txnSource, expiresTs } = lock;
  if (commitTs < minCommitTs) {
    return err({ kind: "commitTsExpired", startTs, commitTs, key: keyToRaw(key), minCommitTs });
  }
  const pessimistic = lock.forUpdateTs !== 0n;
  if (lock.type === LOCK_TYPE.pessimistic) {
    return ok(releaseKey(txn, key, held, pessimistic, 0n));
  }
  const hasOverlappedRollback = lock.rollbackTs.includes(commitTs);
  const type = writeTypeOf(lock);
  const fields = {
    type,
    startTs,
    shortValue,
    lastChange,
    txnSource,
    hasOverlappedRollback,
    expiresTs,
  };
  txn.putWrite(key, commitTs, newWrite(fields));
  return ok(releaseKey(txn, key, held, pessimistic, commitTs));
}
