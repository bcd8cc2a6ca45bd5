/** Converts a kvrpcpb.KeyError to the error that a transaction throws, or to a lock. */

import { kvrpcpb, toBigInt } from "../../format/pb/index.js";
import { ClientError, isDenial, refusal } from "../errors.js";
import type { KeyMode } from "../key_mode.js";
import {
  AssertionFailedError,
  DeadlockError,
  GcTooEarlyError,
  KeyExistsError,
  TxnAbortedError,
  TxnNotFoundError,
  WriteConflictError,
} from "./errors.js";
import { type LockView, lockView } from "./lock/view.js";

const CONFLICTS: Readonly<Record<number, string>> = {
  [kvrpcpb.WriteConflict.Reason.Optimistic]: "written since this transaction began",
  [kvrpcpb.WriteConflict.Reason.PessimisticRetry]: "written since the lock was requested",
  [kvrpcpb.WriteConflict.Reason.RcCheckTs]: "changed since this transaction read it",
  [kvrpcpb.WriteConflict.Reason.LazyUniquenessCheck]: "written since this transaction began",
  [kvrpcpb.WriteConflict.Reason.NotLockedKeyConflict]: "written, and not locked before",
};

/** Texts of `abort` that mean that the transaction was rolled back. Source: tikv mvcc/mod.rs. */
const ABORTED = /PessimisticLock(NotFound|RolledBack)|pessimistic lock .*not found|rolled ?back/i;

/** The text of `abort` for a timestamp below the store's GC safe point. */
const TOO_EARLY = /GC life time is shorter than transaction duration.* (\d+)$/;

/** Returns the locks of `errors`; throws the first error that is not a lock. */
export function locksOf(errors: readonly kvrpcpb.KeyError[], startTs: bigint, mode: KeyMode): LockView[] {
  const other = errors.find(({ locked }) => locked === null);
  if (other !== undefined) throw errorOf(other, startTs, mode);
  return errors.flatMap((error) => {
    const locked = error.locked as kvrpcpb.LockInfo;
    const holders = locked.sharedLockInfos as kvrpcpb.LockInfo[];
    return holders.length > 0 ? holders.map(lockView) : lockView(locked);
  });
}

/** Whether the error is a conflict on a key that nobody has written, but that is locked or kept for another client. */
export function isInUse({ conflict }: kvrpcpb.KeyError): boolean {
  // A store of 0.8.0 gives the second reason for a range that a client of 0.8.0 holds.
  const { NotLockedKeyConflict, PessimisticRetry } = kvrpcpb.WriteConflict.Reason;
  const isOfLock = conflict?.reason === PessimisticRetry || conflict?.reason === NotLockedKeyConflict;
  return isOfLock && toBigInt(conflict.conflictCommitTs) === 0n;
}

/** Returns what to throw for a key error, with user keys. */
export function errorOf(error: kvrpcpb.KeyError, startTs: bigint, mode: KeyMode): ClientError {
  const { alreadyExist, assertionFailed, conflict, deadlock } = error;
  if (conflict?.reason === kvrpcpb.WriteConflict.Reason.SelfRolledBack) {
    return new TxnAbortedError(startTs, "another client has rolled it back");
  }
  if (conflict !== null) {
    const commitTs = toBigInt(conflict.conflictCommitTs);
    const reason = isInUse(error)
      ? "in use by another transaction"
      : (CONFLICTS[conflict.reason] ?? "written by another transaction");
    return new WriteConflictError(mode.fromWire(conflict.key), toBigInt(conflict.conflictTs), commitTs, reason);
  }
  if (alreadyExist !== null) return new KeyExistsError(mode.fromWire(alreadyExist.key));
  if (deadlock !== null) {
    const chain = deadlock.waitChain.map(({ key, txn, waitForTxn }) => ({
      txn: toBigInt(txn),
      waitForTxn: toBigInt(waitForTxn),
      key: mode.fromWire(key),
    }));
    return new DeadlockError(mode.fromWire(deadlock.lockKey), toBigInt(deadlock.lockTs), chain);
  }
  if (assertionFailed !== null) {
    const { assertion, existingCommitTs, key } = assertionFailed;
    const asserted = kvrpcpb.Assertion[assertion] ?? String(assertion);
    return new AssertionFailedError(mode.fromWire(key), asserted, toBigInt(existingCommitTs));
  }
  if (error.txnNotFound !== null) return new TxnNotFoundError(startTs);
  if (error.txnLockNotFound !== null || error.retryable !== "") {
    return new TxnAbortedError(startTs, error.retryable || "its lock is gone");
  }
  if (isDenial(error.abort)) return other(error, startTs);
  const tooEarly = TOO_EARLY.exec(error.abort);
  if (tooEarly !== null) return new GcTooEarlyError(startTs, BigInt(tooEarly[1] as string));
  if (ABORTED.test(error.abort)) return new TxnAbortedError(startTs, error.abort);
  return other(error, startTs);
}

function other(error: kvrpcpb.KeyError, startTs: bigint): ClientError {
  if (error.abort !== "") return refusal(`transaction ${startTs}`, error.abort);
  const field = Object.keys(error).find((name) => error[name as keyof typeof error] !== null);
  const text = `transaction ${startTs}: ${field ?? "an empty key error"}`;
  return new ClientError("RUTILE:Client:Protocol", text);
}
