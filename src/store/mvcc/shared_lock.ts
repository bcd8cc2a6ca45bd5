/**
 * Locks that several pessimistic transactions hold on one key together: each keeps others from writing
 * it, and writes nothing itself. Source: tikv components/txn_types/src/lock.rs SharedLocks.
 */
import { LOCK_TYPE, type Lock, newSharedLock } from "../../format/codec/index.js";
import type { MvccTxn, ReleasedLock } from "./txn.js";

/** Returns the locks of all transactions that hold a key. */
export function holdersOf(lock: Lock): readonly Lock[] {
  return lock.type === LOCK_TYPE.shared ? (lock.sharedBy ?? []) : [lock];
}

/** Returns the lock by which a transaction holds a key, alone or with others. */
export function holderOf(lock: Lock | undefined, startTs: bigint): Lock | undefined {
  return lock && holdersOf(lock).find((holder) => holder.startTs === startTs);
}

/** Writes the lock of one holder, new or changed; `shared` is the lock on the key so far. */
export function putHolder(txn: MvccTxn, key: Uint8Array, shared: Lock | undefined, holder: Lock): void {
  const others = (shared?.sharedBy ?? []).filter(({ startTs }) => startTs !== holder.startTs);
  txn.putLock(key, newSharedLock([...others, holder], shared?.isShrinkOnly === true));
}

/**
 * Removes the transaction of `txn` from a key that it holds, alone or with others. Returns the lock if
 * nobody holds the key any more.
 */
export function releaseKey(
  txn: MvccTxn,
  key: Uint8Array,
  lock: Lock,
  pessimistic: boolean,
  commitTs: bigint,
): ReleasedLock | undefined {
  const others = holdersOf(lock).filter(({ startTs }) => startTs !== txn.startTs);
  if (others.length === 0) return txn.unlockKey(key, pessimistic, commitTs);
  txn.putLock(key, newSharedLock(others, lock.isShrinkOnly === true));
  return undefined;
}
