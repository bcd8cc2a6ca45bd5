/**
 * Step A of a prewrite: checks the lock that is already on the key.
 * Source: tikv src/storage/txn/actions/prewrite.rs check_lock, amend_pessimistic_lock.
 */

import { err, ok, type Result } from "../../../base/index.js";
import { hasExpired, keyToRaw, LOCK_TYPE, type Lock, TS_MAX } from "../../../format/codec/index.js";
import { holderOf, type MvccReader } from "../../mvcc/index.js";
import type { LockInfo, TxnError } from "../errors.js";
import { checkAssertion } from "./assertion.js";
import { alreadyExist } from "./constraint.js";
import { LAST_CHANGE_NONE, nextLastChange } from "./last_change.js";
import { isPessimistic, lockNotFound, type PrewriteKey, shouldNotExist } from "./prewrite_state.js";

/**
 * none: no lock; pessimistic: the transaction's own, to be overwritten; amended: its own was lost
 * and nothing has happened since; duplicate: this key was prewritten before; flushed: so it was, and
 * this flush replaces what it wrote.
 */
export type LockStatus =
  | { readonly type: "none" | "amended" }
  /** `shared`: others hold the key, too. */
  | { readonly type: "pessimistic"; readonly shared?: Lock }
  | { readonly type: "flushed"; readonly lock: Lock }
  /** 0n: not an async commit, or no longer. */
  | { readonly type: "duplicate"; readonly lock: Lock; readonly minCommitTs: bigint };

/**
 * Checks the lock on the key; raises TTL and timestamps of `key` to those of the transaction's own
 * pessimistic lock.
 */
export function checkExistingLock(reader: MvccReader, key: PrewriteKey): Result<LockStatus, TxnError> {
  const { mutation, props } = key;
  const lock = reader.loadLock(mutation.key);
  const mustHold = isPessimistic(props) && mutation.pessimisticAction === "doPessimisticCheck";
  const isShared = mutation.op === "sharedLock";
  if (isShared || lock?.type === LOCK_TYPE.shared) return checkShared(key, lock);
  if (lock === undefined) return mustHold ? amend(reader, key) : ok({ type: "none" });
  if (lock.startTs !== props.startTs) return mustHold ? lockNotFound(key, "lockTsMismatch") : keyIsLocked(key, lock);
  key.lastChange = lock.lastChange;
  return lock.type === LOCK_TYPE.pessimistic ? overwrite(key, lock) : duplicate(key, lock);
}

/**
 * Checks a key that is shared, or is to be. A shared lock that was lost is not taken again: other
 * holders cannot tell whether it was there.
 */
function checkShared(key: PrewriteKey, lock: Lock | undefined): Result<LockStatus, TxnError> {
  const { mutation, props } = key;
  const isShared = mutation.op === "sharedLock";
  if (lock !== undefined && lock.type !== LOCK_TYPE.shared) return keyIsLocked(key, lock);
  const own = holderOf(lock, props.startTs);
  if (lock === undefined || own === undefined) {
    if (isShared || lock === undefined) return lockNotFound(key, "lockMissingAmendFail");
    return keyIsLocked(key, lock);
  }
  if (!isShared) {
    const message = "use Op::SharedLock to prewrite on a shared lock";
    return err({ kind: "invalidRequest", message });
  }
  key.lastChange = own.lastChange;
  if (own.type !== LOCK_TYPE.pessimistic) return duplicate(key, own);
  const status = overwrite(key, own);
  return status.ok ? ok({ type: "pessimistic", shared: lock }) : status;
}

function keyIsLocked({ mutation, props }: PrewriteKey, lock: Lock): { readonly ok: false; readonly error: TxnError } {
  const info: LockInfo = { key: keyToRaw(mutation.key), lock };
  // Rows were locked before, so this is an index key: its lock must be resolved at once.
  const shown = isPessimistic(props) ? { ...info, ttlOverride: 0n } : info;
  return err({ kind: "keyIsLocked", lock: shown });
}

function overwrite(key: PrewriteKey, lock: Lock): Result<LockStatus, TxnError> {
  const { mutation, props } = key;
  if (!isPessimistic(props)) {
    const { startTs } = props;
    const userKey = keyToRaw(mutation.key);
    return err({ kind: "lockTypeNotMatch", startTs, key: userKey, pessimistic: true });
  }
  const expected = mutation.expectedForUpdateTs;
  if (expected !== 0n && lock.forUpdateTs !== expected) {
    return lockNotFound(key, "lockForUpdateTsMismatch");
  }
  key.lockTtlMs = larger(key.lockTtlMs, lock.ttl);
  key.minCommitTs = larger(key.minCommitTs, lock.minCommitTs);
  key.forUpdateTs = larger(key.forUpdateTs, lock.forUpdateTs);
  return ok({ type: "pessimistic" });
}

function duplicate(key: PrewriteKey, lock: Lock): Result<LockStatus, TxnError> {
  const { mutation, props } = key;
  const { generation } = props;
  if (generation > 0n && lock.generation >= generation) {
    const info: LockInfo = { key: keyToRaw(mutation.key), lock };
    return err({ kind: "generationOutOfOrder", generation, key: info.key, lock: info });
  }
  if (lock.generation > 0n && shouldNotExist(mutation) && lock.type === LOCK_TYPE.put) {
    if (!hasExpired(lock, props.startTs)) return alreadyExist(mutation.key, lock);
  }
  if (generation > 0n) {
    // The primary may be flushed again after heartbeats and readers have raised these.
    key.lockTtlMs = larger(key.lockTtlMs, lock.ttl);
    key.minCommitTs = larger(key.minCommitTs, lock.minCommitTs);
    return ok({ type: "flushed", lock });
  }
  return ok({ type: "duplicate", lock, minCommitTs: lock.useAsyncCommit ? lock.minCommitTs : 0n });
}

/**
 * A pessimistic lock can be lost: it is answered before it is durable. If nothing was written
 * since, the key is prewritten as if the lock were there. The for_update_ts of the lost lock is not
 * known. It was start_ts or above, so newer writes are compared with start_ts.
 */
function amend(reader: MvccReader, key: PrewriteKey): Result<LockStatus, TxnError> {
  const { mutation, props } = key;
  const newest = reader.seekWrite(mutation.key, TS_MAX);
  if (newest === undefined) {
    key.lastChange = LAST_CHANGE_NONE;
  } else {
    if (newest.commitTs >= props.startTs) return lockNotFound(key, "lockMissingAmendFail");
    key.lastChange = nextLastChange(reader, mutation.key, newest, props.startTs);
  }
  const assertion = checkAssertion(reader, key, newest, true);
  return assertion.ok ? ok({ type: "amended" }) : assertion;
}

function larger(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}
