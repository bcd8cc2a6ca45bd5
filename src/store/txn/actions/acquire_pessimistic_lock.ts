/**
 * Locks one key for a pessimistic transaction, and reads it if the request says so. Such a
 * transaction reads the newest committed version, at for_update_ts, whatever its start_ts. A value that
 * has expired at for_update_ts is none.
 * Source: tikv src/storage/txn/actions/acquire_pessimistic_lock.rs.
 */
import { EMPTY_BYTES, err, ok, type Result } from "../../../base/index.js";
import {
  hasExpired,
  keyToRaw,
  type LastChange,
  LOCK_TYPE,
  type Lock,
  newLock,
  TS_MAX,
  WRITE_TYPE,
} from "../../../format/codec/index.js";
import { holderOf, isFenceValid, type MvccReader, type MvccTxn, putHolder, type Version } from "../../mvcc/index.js";
import type { TxnError } from "../errors.js";
import { type AcquirePessimisticLockRequest, type PessimisticLockKeyResult, RETRY_SOURCE } from "../requests.js";
import { alreadyExist, checkDataConstraint } from "./constraint.js";
import { LAST_CHANGE_NONE, nextLastChange } from "./last_change.js";

/** One key of a request. */
export interface LockedKey {
  /** Encoded. */
  readonly key: Uint8Array;
  readonly shouldNotExist: boolean;
  readonly isShared?: true;
}

/** A value that was read; `bytes` is empty if only its existence was requested. */
interface Value {
  readonly bytes: Uint8Array;
  readonly expiresTs: bigint;
}

type KeyResult = Result<PessimisticLockKeyResult, TxnError>;

/** Writes the lock of a key into `txn`, if it is free. `request` says for whom and how. */
export function acquirePessimisticLock(
  txn: MvccTxn,
  reader: MvccReader,
  request: AcquirePessimisticLockRequest,
  locked: LockedKey,
): KeyResult {
  const { key } = locked;
  const { startTs } = request;
  const lock = reader.loadLock(key);
  const isOpen = locked.isShared === true && isJoinable(lock, startTs);
  if (lock !== undefined && !isOpen) {
    const userKey = keyToRaw(key);
    const isAlone = lock.type !== LOCK_TYPE.shared && locked.isShared !== true;
    if (lock.startTs !== startTs || !isAlone) {
      return err({ kind: "keyIsLocked", lock: { key: userKey, lock } });
    }
    if (lock.type === LOCK_TYPE.pessimistic) return lockAgain(txn, reader, request, locked, lock);
    return err({ kind: "lockTypeNotMatch", startTs, key: userKey, pessimistic: false });
  }
  const own = holderOf(lock, startTs);
  if (own?.type === LOCK_TYPE.lock) {
    return err({ kind: "lockTypeNotMatch", startTs, key: keyToRaw(key), pessimistic: false });
  }
  if (own !== undefined) return lockAgain(txn, reader, request, locked, own);
  const newest = reader.seekWrite(key, TS_MAX);
  if (newest === undefined) {
    const target = { forUpdateTs: request.forUpdateTs, lastChange: LAST_CHANGE_NONE };
    return lockNew(txn, reader, request, locked, target, undefined, undefined);
  }
  const conflict = newest.commitTs > request.forUpdateTs ? newest : undefined;
  if (conflict !== undefined && !request.allowLockWithConflict) {
    return conflictError(request, key, conflict);
  }
  if (isRolledBack(reader, key, newest, startTs)) {
    return err({ kind: "pessimisticLockRolledBack", startTs, key: keyToRaw(key) });
  }
  const forUpdateTs = conflict === undefined ? request.forUpdateTs : conflict.commitTs;
  if (locked.shouldNotExist) {
    const checked = checkDataConstraint(reader, key, newest, startTs, forUpdateTs);
    // The client decided by an older version: it must read again.
    if (!checked.ok) return conflict === undefined ? checked : conflictError(request, key, conflict);
  }
  const lastChange = nextLastChange(reader, key, newest, startTs);
  const value = readNewest(reader, request, key, newest, forUpdateTs);
  return lockNew(txn, reader, request, locked, { forUpdateTs, lastChange }, conflict, value);
}

/** Whether a transaction may share the key: it does already, or newcomers are admitted. */
function isJoinable(lock: Lock | undefined, startTs: bigint): boolean {
  if (lock?.type !== LOCK_TYPE.shared) return false;
  return lock.isShrinkOnly !== true || holderOf(lock, startTs) !== undefined;
}

/** Handles a lock that this transaction already holds: only a newer for_update_ts changes it. */
function lockAgain(
  txn: MvccTxn,
  reader: MvccReader,
  request: AcquirePessimisticLockRequest,
  locked: LockedKey,
  held: Lock,
): KeyResult {
  const { key, shouldNotExist } = locked;
  const isOlder = request.allowLockWithConflict && request.forUpdateTs < held.forUpdateTs;
  const forUpdateTs = isOlder ? held.forUpdateTs : request.forUpdateTs;
  const needsValue = request.returnValues || isOlder;
  let value: Value | undefined;
  if (needsValue || request.checkExistence || shouldNotExist) {
    const found = reader.getWrite(key, forUpdateTs);
    if (found !== undefined && !hasExpired(found.write, forUpdateTs)) {
      if (shouldNotExist && found.commitTs > request.forUpdateTs) {
        return conflictError(request, key, found);
      }
      if (shouldNotExist) return alreadyExist(key, found.write);
      value = valueOfPut(reader, key, found.write, needsValue);
    }
  }
  if (request.forUpdateTs > held.forUpdateTs) {
    const { lastChange, isLockedWithConflict } = held;
    const lock = lockOf(request, { forUpdateTs, lastChange, isLockedWithConflict });
    putLock(txn, reader, request, locked, lock);
  }
  return ok(resultOf(request, isOlder ? held.forUpdateTs : undefined, value));
}

function lockNew(
  txn: MvccTxn,
  reader: MvccReader,
  request: AcquirePessimisticLockRequest,
  locked: LockedKey,
  target: { readonly forUpdateTs: bigint; readonly lastChange: LastChange },
  conflict: Version | undefined,
  value: Value | undefined,
): KeyResult {
  if (!request.lockOnlyIfExists || value !== undefined) {
    const isLockedWithConflict = conflict !== undefined;
    putLock(txn, reader, request, locked, lockOf(request, { isLockedWithConflict, ...target }));
  } else if (conflict !== undefined) {
    return conflictError(request, locked.key, conflict);
  }
  return ok(resultOf(request, conflict?.commitTs, value));
}

function putLock(
  txn: MvccTxn,
  reader: MvccReader,
  { isInOrder }: AcquirePessimisticLockRequest,
  { isShared, key }: LockedKey,
  lock: Lock,
): void {
  if (isShared !== true) txn.putLock(key, lock);
  else putHolder(txn, key, reader.loadLock(key), isInOrder ? { ...lock, txnSource: RETRY_SOURCE } : lock);
}

/**
 * Whether the transaction was rolled back on this key. Its record is at start_ts; the newest record
 * may be above, as other transactions commit while it waits.
 */
function isRolledBack(reader: MvccReader, key: Uint8Array, newest: Version, startTs: bigint): boolean {
  const found = newest.commitTs > startTs ? reader.seekWrite(key, startTs) : newest;
  if (found?.commitTs !== startTs) return false;
  return found.write.type === WRITE_TYPE.rollback || found.write.hasOverlappedRollback;
}

function valueOfPut(reader: MvccReader, key: Uint8Array, put: Version["write"], needsBytes: boolean): Value {
  return { bytes: needsBytes ? reader.loadData(key, put) : EMPTY_BYTES, expiresTs: put.expiresTs };
}

/** Returns the newest value. `readTs` is above the request's for_update_ts after a conflict. */
function readNewest(
  reader: MvccReader,
  { returnValues, checkExistence, forUpdateTs }: AcquirePessimisticLockRequest,
  key: Uint8Array,
  { commitTs, write }: Version,
  readTs: bigint,
): Value | undefined {
  const needsValue = returnValues || readTs > forUpdateTs;
  if (!needsValue && !checkExistence) return undefined;
  const isData = write.type === WRITE_TYPE.put || write.type === WRITE_TYPE.delete;
  let data: Version["write"] | undefined;
  if (!isData) data = commitTs > 0n ? reader.getWrite(key, commitTs - 1n)?.write : undefined;
  else if (write.type === WRITE_TYPE.put && isFenceValid(write, TS_MAX)) data = write;
  if (data === undefined || hasExpired(data, readTs)) return undefined;
  return valueOfPut(reader, key, data, needsValue);
}

function lockOf(
  { primary, startTs, lockTtlMs, minCommitTs }: AcquirePessimisticLockRequest,
  fields: Pick<Lock, "forUpdateTs" | "lastChange" | "isLockedWithConflict">,
): Lock {
  const type = LOCK_TYPE.pessimistic;
  return newLock({ type, primary, startTs, ttl: lockTtlMs, minCommitTs, ...fields });
}

function resultOf(
  { returnValues, checkExistence }: AcquirePessimisticLockRequest,
  conflictTs: bigint | undefined,
  found: Value | undefined,
): PessimisticLockKeyResult {
  const value = found?.bytes;
  const expiry = found?.expiresTs ? { expiresTs: found.expiresTs } : undefined;
  if (conflictTs !== undefined) return { type: "lockedWithConflict", value, conflictTs, ...expiry };
  if (returnValues) return { type: "value", value, ...expiry };
  if (checkExistence) return { type: "existence", exists: value !== undefined };
  return { type: "empty" };
}

function conflictError(
  { startTs, primary }: AcquirePessimisticLockRequest,
  key: Uint8Array,
  { commitTs, write }: Version,
): { readonly ok: false; readonly error: TxnError } {
  return err({
    kind: "writeConflict",
    startTs,
    conflictStartTs: write.startTs,
    conflictCommitTs: commitTs,
    key: keyToRaw(key),
    primary,
    reason: "pessimisticRetry",
  });
}
