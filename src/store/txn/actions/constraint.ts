/**
 * Step B of a prewrite: checks that nothing was committed above what the transaction has read, and
 * that an insert finds no value. Source: tikv
 * src/storage/txn/actions/{prewrite,check_data_constraint}.rs.
 */
import { err, ok, type Result } from "../../../base/index.js";
import { hasExpired, keyToRaw, TS_MAX, WRITE_TYPE, type Write } from "../../../format/codec/index.js";
import { isFenceValid, type MvccReader, type Version } from "../../mvcc/index.js";
import type { TxnError, WriteConflictReason } from "../errors.js";
import { LAST_CHANGE_NONE, nextLastChange } from "./last_change.js";
import { isPessimistic, lastReadTs, lockNotFound, type PrewriteKey, shouldNotExist } from "./prewrite_state.js";

/** Whether step B may be skipped for this key. */
export function skipsConstraintCheck({ props, mutation }: PrewriteKey): boolean {
  if (!isPessimistic(props)) return props.skipConstraintCheck;
  switch (mutation.pessimisticAction) {
    case "doPessimisticCheck":
      return true;
    // A key without its own lock: a late duplicate of a committed prewrite must be noticed.
    case "skipPessimisticCheck":
      return !props.isRetryRequest;
    case "doConstraintCheck":
      return false;
  }
}

/**
 * Returns the newest record that counts, or the error that forbids the prewrite. Sets the last
 * change.
 */
export function checkNewerVersion(reader: MvccReader, key: PrewriteKey): Result<Version | undefined, TxnError> {
  const { mutation, props } = key;
  let newest = true;
  for (let seekTs = TS_MAX; ;) {
    const found = reader.seekWrite(mutation.key, seekTs);
    if (found === undefined) {
      if (newest) key.lastChange = LAST_CHANGE_NONE;
      return ok(undefined);
    }
    const { commitTs, write } = found;
    const isRollback = write.type === WRITE_TYPE.rollback;
    if (isRollbackOf(props.startTs, found)) return writeConflict(key, found, "selfRolledBack");
    if (newest) key.lastChange = nextLastChange(reader, mutation.key, found, props.startTs);
    newest = false;
    const reason = conflictReason(key);
    if (reason !== undefined && commitTs > props.startTs) {
      if (commitTs > (props.readTs ?? 0n)) return writeConflict(key, found, reason);
      // The versions that are passed over may hide the record by which the client has given the write up.
      const own = reader.seekWrite(mutation.key, props.startTs);
      if (own && isRollbackOf(props.startTs, own)) return writeConflict(key, own, "selfRolledBack");
    }
    if (isPessimistic(props) && commitTs > props.forUpdateTs) {
      if (!isRollback) return lockNotFound(key, "nonLockKeyConflict");
      // Rollbacks may be on keys whose lock the transaction holds elsewhere; they say nothing about
      // data.
      seekTs = commitTs - 1n;
      continue;
    }
    if (!shouldNotExist(mutation)) return ok(found);
    const constraint = checkDataConstraint(reader, mutation.key, found, props.startTs, lastReadTs(props));
    return constraint.ok ? ok(found) : constraint;
  }
}

export function isRollbackOf(startTs: bigint, { commitTs, write }: Version): boolean {
  return commitTs === startTs && (write.type === WRITE_TYPE.rollback || write.hasOverlappedRollback);
}

/** Returns why a newer version is a conflict; undefined: for_update_ts decides. */
function conflictReason({ props, mutation }: PrewriteKey): WriteConflictReason | undefined {
  if (!isPessimistic(props)) return "optimistic";
  return mutation.pessimisticAction === "doConstraintCheck" ? "lazyUniquenessCheck" : undefined;
}

export function writeConflict(
  { props, mutation }: PrewriteKey,
  { commitTs, write }: Version,
  reason: WriteConflictReason,
): { readonly ok: false; readonly error: TxnError } {
  return err({
    kind: "writeConflict",
    startTs: props.startTs,
    conflictStartTs: write.startTs,
    conflictCommitTs: commitTs,
    key: keyToRaw(mutation.key),
    primary: props.primary,
    reason,
  });
}

/**
 * Checks by its newest record that a key has no value. A fenced record was the newest version when
 * it was rewritten, and has been deleted since, whatever the time of the fence. A value that has
 * expired at `readTs` is none.
 */
export function checkDataConstraint(
  reader: MvccReader,
  key: Uint8Array,
  { commitTs, write }: Version,
  startTs: bigint,
  readTs: bigint,
): Result<void, TxnError> {
  if (write.type === WRITE_TYPE.delete || !isFenceValid(write, TS_MAX)) return ok(undefined);
  let put: Write | undefined = write;
  if (write.type !== WRITE_TYPE.put) {
    put = commitTs > 0n ? reader.getWrite(key, commitTs - 1n, startTs)?.write : undefined;
  }
  return put === undefined || hasExpired(put, readTs) ? ok(undefined) : alreadyExist(key, put);
}

/** Returns the failure of an insert that has found a Put on its encoded key. */
export function alreadyExist(
  key: Uint8Array,
  { expiresTs }: Pick<Write, "expiresTs">,
): { readonly ok: false; readonly error: TxnError } {
  return err({ kind: "alreadyExist", key: keyToRaw(key), ...(expiresTs !== 0n && { expiresTs }) });
}
