/**
 * The errors of transactions, beside plain ClientErrors. Each class has one code; keys are user
 * keys, timestamps come from the TSO.
 */
import { type ErrorCode, errorMessage } from "../../base/index.js";
import { tsPhysical } from "../../format/codec/index.js";
import { ClientError, KeyedError } from "../errors.js";

/** Another transaction has written the key since this transaction began. */
export class WriteConflictError extends KeyedError {
  override readonly name = "WriteConflictError";
  /** start_ts of the other transaction; 0n if it is not known. */
  readonly conflictTs: bigint;
  /** commit_ts of the other transaction; 0n if that transaction has not committed, or if its commit_ts is not known. */
  readonly conflictCommitTs: bigint;

  constructor(key: Uint8Array, conflictTs: bigint, conflictCommitTs: bigint, reason: string) {
    const text = conflictTs === 0n ? reason : `${reason}, with transaction ${conflictTs}`;
    super("KV:Storage:WriteConflict", key, text);
    this.conflictTs = conflictTs;
    this.conflictCommitTs = conflictCommitTs;
  }
}

/** The key of an insert already has a value. */
export class KeyExistsError extends KeyedError {
  override readonly name = "KeyExistsError";

  constructor(key: Uint8Array) {
    super("KV:Storage:AlreadyExist", key, "it has a value");
  }
}

/** A lock was not released in time. */
export class LockTimeoutError extends KeyedError {
  override readonly name = "LockTimeoutError";
  /** start_ts of the transaction that holds the lock. */
  readonly heldBy: bigint;

  constructor(key: Uint8Array, heldBy: bigint, waitedMs: number) {
    const waited = `waited ${Math.round(waitedMs)} ms`;
    super("RUTILE:Client:LockTimeout", key, `locked by transaction ${heldBy}, ${waited}`);
    this.heldBy = heldBy;
  }
}

/** One edge of a deadlock: `txn` waits for `waitForTxn`, which holds `key`. */
export interface DeadlockEdge {
  readonly txn: bigint;
  readonly waitForTxn: bigint;
  readonly key: Uint8Array;
}

/** Waiting for the key's lock would have caused a deadlock. */
export class DeadlockError extends KeyedError {
  override readonly name = "DeadlockError";
  /** start_ts of the transaction that holds the lock. */
  readonly heldBy: bigint;
  /** The waits that form the deadlock, as far as the detector knows them. */
  readonly chain: readonly DeadlockEdge[];

  constructor(key: Uint8Array, heldBy: bigint, chain: readonly DeadlockEdge[]) {
    const text = chain.map(({ txn, waitForTxn }) => `${txn} waits for ${waitForTxn}`).join(", ");
    super("KV:Storage:Deadlock", key, `locked by transaction ${heldBy}; ${text}`);
    this.heldBy = heldBy;
    this.chain = chain;
  }
}

/** An assertion about the key does not hold. */
export class AssertionFailedError extends KeyedError {
  override readonly name = "AssertionFailedError";
  /** commit_ts of the version that was found; 0n if there is none. */
  readonly existingCommitTs: bigint;

  constructor(key: Uint8Array, assertion: string, existingCommitTs: bigint) {
    super("KV:Storage:AssertionFailed", key, `asserted ${assertion}`);
    this.existingCommitTs = existingCommitTs;
  }
}

const TOO_LARGE_REMEDIES = {
  txnBytesMax: "Split it into several transactions, or raise txnBytesMax.",
  entryBytesMax: "Split the value into several pairs, or raise entryBytesMax.",
};

/** The transaction or one of its values is too large. */
export class TxnTooLargeError extends ClientError {
  override readonly name = "TxnTooLargeError";
  readonly sizeBytes: number;
  readonly maxBytes: number;

  /** `option`: the option that sets `maxBytes`. */
  constructor(
    what: string,
    sizeBytes: number,
    maxBytes: number,
    option: keyof typeof TOO_LARGE_REMEDIES = "txnBytesMax",
  ) {
    const message = `${what} has ${sizeBytes} bytes, but the limit is ${maxBytes}`;
    super("RUTILE:Client:TxnTooLarge", message, { remedy: TOO_LARGE_REMEDIES[option] });
    this.sizeBytes = sizeBytes;
    this.maxBytes = maxBytes;
  }
}

/** Another client has rolled the transaction back. */
export class TxnAbortedError extends ClientError {
  override readonly name = "TxnAbortedError";

  constructor(startTs: bigint, reason: string) {
    super("RUTILE:Client:TxnAborted", `transaction ${startTs}: ${reason}`);
  }
}

/** The event with which a store's history begins. */
export type HistoryStart = "gc" | "restore" | "creation";

/** Returns the text that explains why a store has no data before `ts`. */
export function historyText(start: HistoryStart, ts: bigint): string {
  if (start === "gc") return `GC has reached ${ts}`;
  const time = new Date(Number(tsPhysical(ts))).toISOString();
  return `the history of this store begins with its ${start} at ${ts} (${time})`;
}

const BEFORE_HISTORY = {
  remedy:
    "Read a later point in time, or recover this point from a backup: " +
    "rutile ctl restore --at, or rutile ctl undo --from.",
};

/**
 * The store does not have the state that a snapshot or transaction reads: GC has passed that state, or the store's
 * history begins later.
 */
export class GcTooEarlyError extends ClientError {
  override readonly name = "GcTooEarlyError";
  readonly startTs: bigint;
  /** The earliest point in time that can be read. */
  readonly gcSafePoint: bigint;
  readonly historyStart: HistoryStart;

  constructor(startTs: bigint, gcSafePoint: bigint, historyStart: HistoryStart = "gc") {
    const text = `the state at ${startTs} is gone, ${historyText(historyStart, gcSafePoint)}`;
    super("RUTILE:Client:GcTooEarly", text, historyStart === "gc" ? {} : BEFORE_HISTORY);
    this.historyStart = historyStart;
    this.startTs = startTs;
    this.gcSafePoint = gcSafePoint;
  }
}

/** The primary lock of a transaction no longer exists. */
export class TxnNotFoundError extends ClientError {
  override readonly name = "TxnNotFoundError";

  constructor(startTs: bigint) {
    super("KV:Storage:TxnNotFound", `transaction ${startTs} has no primary lock`);
  }
}

/** It is unknown whether the transaction was committed. Do not retry it without checking the outcome. */
export class CommitUndeterminedError extends ClientError {
  override readonly name = "CommitUndeterminedError";
  /**
   * 0n for a single write to a database that was opened on a directory, because only the store knows the timestamp of
   * such a write.
   */
  readonly startTs: bigint;

  constructor(startTs: bigint, cause: unknown) {
    const why = cause instanceof ClientError ? cause.withoutRemedy : errorMessage(cause);
    super("RUTILE:Client:CommitUndetermined", `transaction ${startTs}: ${why}`, { cause });
    this.startTs = startTs;
  }
}

const RETRYABLE: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "KV:Storage:WriteConflict",
  "KV:Storage:Deadlock",
  "KV:Storage:TxnNotFound",
  "RUTILE:Client:TxnAborted",
]);

/**
 * Returns whether it is safe and useful to retry the transaction from the start: the transaction was certainly not
 * committed, and another attempt may succeed.
 */
export function isRetryable(error: unknown): boolean {
  return error instanceof ClientError && RETRYABLE.has(error.code);
}
