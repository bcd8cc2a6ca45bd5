export type {
  AssertionLevelName,
  BeginOptions,
  CommitOptions,
  IsolationName,
  LockKeysOptions,
  LockOptions,
  TransactionOptions,
  TxnPutOptions,
} from "../options/txn.js";
export {
  AssertionFailedError,
  CommitUndeterminedError,
  type DeadlockEdge,
  DeadlockError,
  GcTooEarlyError,
  isRetryable,
  KeyExistsError,
  LockTimeoutError,
  TxnAbortedError,
  TxnNotFoundError,
  TxnTooLargeError,
  WriteConflictError,
} from "./errors.js";
export type { TxnState } from "./open_transaction.js";
export type { Snapshot } from "./snapshot.js";
export type { Transaction } from "./transaction.js";
