/** The errors of locks, and which failures a waiter retries. */
import type { ErrorCode } from "../../base/index.js";
import { ClientError } from "../errors.js";
import { isRetryable } from "../txn/errors.js";

/** A lock acquired with lock() is no longer held. A transaction that throws this error is not committed. */
export class LockLostError extends ClientError {
  override readonly name = "LockLostError";

  constructor(lockName: string, why: string, cause?: unknown) {
    super("RUTILE:Client:LockLost", `the lock ${lockName} ${why}`, { cause });
  }
}

const TRANSIENT_CODES: readonly ErrorCode[] = [
  "KV:Storage:KeyIsLocked",
  "RUTILE:Client:CommitUndetermined",
  "RUTILE:Client:GcTooEarly",
  "RUTILE:Client:LockTimeout",
  "RUTILE:Client:PdUnavailable",
  "RUTILE:Client:RegionUnavailable",
  "RUTILE:Client:StoreUnavailable",
  "RUTILE:Client:Timeout",
  "RUTILE:Client:TooManyPending",
  "RUTILE:Client:WatchTooOld",
];

/** Returns whether a failure is transient, that is, may end without intervention. */
export function isPassing(error: unknown): boolean {
  return isRetryable(error) || (error instanceof ClientError && TRANSIENT_CODES.includes(error.code));
}

/** Rewrites refusals that mention keys and expiries, which mean nothing to a caller of lock(). */
export function forCaller(cause: unknown, lockName: string): unknown {
  if (cause instanceof ClientError && cause.message.includes("permission denied")) {
    const remedy = 'A lock needs the "write" permission for its name, as a key with that name would.';
    return new ClientError(cause.code, `the lock ${lockName}: ${cause.withoutRemedy}`, {
      cause,
      remedy,
    });
  }
  const isRefusal = cause instanceof ClientError && cause.code === "RUTILE:Client:Refused";
  if (!isRefusal || !cause.message.includes("a value that expires")) return cause;
  const text = "lock() needs keys that expire, which TiKV does not have";
  return new ClientError(cause.code, text, { cause, remedy: "Use Rutile's stores." });
}
