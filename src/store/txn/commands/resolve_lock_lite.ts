/**
 * Resolves the locked keys that a client names, of one transaction whose outcome is known.
 * Source: tikv src/storage/txn/commands/resolve_lock_lite.rs.
 */
import { assert, err, type Result } from "../../../base/index.js";
import { type MvccReader, MvccTxn, type ReleasedLock } from "../../mvcc/index.js";
import { cleanupKey } from "../actions/cleanup.js";
import { commitKey } from "../actions/commit.js";
import type { WriteResult } from "../command.js";
import type { TxnError } from "../errors.js";
import type { ResolveLockRequest } from "../requests.js";
import { written } from "./outcome.js";

/** Returns the error if no transaction can have this commit_ts; 0n = rolled back is valid. */
export function invalidCommitTs(startTs: bigint, commitTs: bigint): TxnError | undefined {
  if (commitTs === 0n || commitTs > startTs) return undefined;
  return { kind: "invalidTxnTso", startTs, commitTs };
}

/** Commits an encoded key of `txn`, or rolls it back if `commitTs` is 0n. */
export function resolveKey(
  txn: MvccTxn,
  reader: MvccReader,
  key: Uint8Array,
  commitTs: bigint,
): Result<ReleasedLock | undefined, TxnError> {
  if (commitTs === 0n) return cleanupKey(txn, reader, key, 0n, false);
  return commitKey(txn, reader, key, commitTs);
}

/** Commits or rolls back each key of the request. */
export function resolveKeys(
  reader: MvccReader,
  { txns, keys }: ResolveLockRequest,
): Result<WriteResult<undefined>, TxnError> {
  const [only, ...others] = txns;
  assert(only !== undefined && others.length === 0, "keys are resolved for one transaction");
  const [startTs, commitTs] = only;
  const invalid = invalidCommitTs(startTs, commitTs);
  if (invalid !== undefined) return err(invalid);
  const txn = new MvccTxn(startTs);
  const released: (ReleasedLock | undefined)[] = [];
  for (const key of keys) {
    const result = resolveKey(txn, reader, key, commitTs);
    if (!result.ok) return result;
    released.push(result.value);
  }
  return written(txn, undefined, released, commitTs === 0n ? [] : [{ startTs, commitTs }]);
}
