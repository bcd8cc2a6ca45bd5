/**
 * Whether a failed prewrite comes after its own commit: a client that lost an answer repeats its
 * request, and must not get a conflict then. Once GC has removed the record, this cannot be known.
 * Source: tikv src/storage/txn/actions/common.rs.
 */
import { WRITE_TYPE } from "../../../format/codec/index.js";
import type { MvccReader } from "../../mvcc/index.js";
import type { TxnError } from "../errors.js";

/** Returns the commit_ts of the transaction on an encoded key; undefined: not committed. */
export function committedTsOf(reader: MvccReader, key: Uint8Array, startTs: bigint): bigint | undefined {
  const record = reader.getTxnCommitRecord(key, startTs);
  const committed = record.type === "singleRecord" && record.write.type !== WRITE_TYPE.rollback;
  return committed ? record.commitTs : undefined;
}

/**
 * As `committedTsOf`, after a prewrite or flush failed: undefined also if `error` cannot come from
 * the transaction's own commit.
 */
export function committedBefore(
  reader: MvccReader,
  key: Uint8Array,
  startTs: bigint,
  error: TxnError,
): bigint | undefined {
  return mayBeCommitted(error) ? committedTsOf(reader, key, startTs) : undefined;
}

/** Whether a failure may come from the transaction's own commit. */
function mayBeCommitted(error: TxnError): boolean {
  switch (error.kind) {
    case "writeConflict":
      return error.conflictCommitTs > error.startTs;
    case "pessimisticLockNotFound":
    case "keyIsLocked":
    case "commitTsTooLarge":
    case "gcTooEarly":
      return true;
    default:
      return false;
  }
}
