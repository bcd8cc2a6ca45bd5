/**
 * The types of lock waiting: which request waits for what, and how the wait ends. Data only.
 * Source: tikv src/storage/lock_manager/mod.rs.
 */
import { err, ok, type Result } from "../../../base/index.js";
import type { LockInfo, TxnError, WaitForEntry } from "../errors.js";
import type { AcquirePessimisticLockRequest, AcquirePessimisticLockResult } from "../requests.js";

/** A request that found a lock. */
export interface LockWait {
  readonly request: AcquirePessimisticLockRequest;
  /** Encoded; the one key of the request that is locked. */
  readonly key: Uint8Array;
  readonly lock: LockInfo;
  /** The deadline from an earlier `resume` of this request: a woken request gains no time. */
  readonly deadlineMs?: number;
}

/** Identifies a wait from `LockManager.wait` until an effect has its token, or `cancel`. */
export type LockWaitToken = number;

/** What the driver must do when a wait is over. */
export type LockWaitEffect =
  /** Answers the request; `lockWaitAnswer` says in what form. */
  | { readonly type: "answer"; readonly token: LockWaitToken; readonly error: TxnError }
  /** Runs the request again under its latches; if it finds a lock, it waits again. */
  | {
      readonly type: "resume";
      readonly token: LockWaitToken;
      readonly request: AcquirePessimisticLockRequest;
      readonly deadlineMs: number;
    };

/** The deadlock that the detector found: `edge` closed a cycle. */
export interface DeadlockFound {
  readonly edge: WaitForEntry;
  /** Hash of the key that the transaction at the end of the chain holds or wants. */
  readonly deadlockKeyHash: bigint;
  /** From the transaction that `edge` waits for, back to the one that waits; `edge` is not in it. */
  readonly waitChain: readonly WaitForEntry[];
}

/** The lock manager's connection to the detector, which is here or on another store. */
export interface DeadlockDetector {
  /**
   * Adds an edge. Returns a deadlock that is known at once; others are reported later, or never.
   */
  detect(nowMs: number, edge: WaitForEntry): DeadlockFound | undefined;
  /** Removes one edge: the wait is over. */
  cleanUpWaitFor(nowMs: number, edge: WaitForEntry): void;
}

/**
 * Returns the reply to a request whose wait ended with `error`: a force-lock request has the error
 * at its key, for any other the error is the whole answer.
 */
export function lockWaitAnswer(
  request: AcquirePessimisticLockRequest,
  error: TxnError,
): Result<AcquirePessimisticLockResult, TxnError> {
  if (!request.allowLockWithConflict) return err(error);
  return ok({ results: [{ type: "failed", error }] });
}
