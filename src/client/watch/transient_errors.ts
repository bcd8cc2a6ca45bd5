/** The errors that a running watch retries indefinitely. */
import { errorMessage } from "../../base/index.js";
import { ClientError } from "../errors.js";
import { BACKOFFS, backoffMs } from "../region/backoff.js";
import type { TxnClientContext } from "../txn/context.js";

/** The errors of a call that has run out of time, retries or room: a later one may succeed. */
const TRANSIENT_CODES: ReadonlySet<string> = new Set([
  "RUTILE:Client:Timeout",
  "RUTILE:Client:TooManyPending",
  ...Object.values(BACKOFFS).map(({ code }) => code),
]);

/** Logs a transient error, and throws any other. */
export function tolerate(error: unknown, { options }: TxnClientContext): void {
  if (!(error instanceof ClientError && TRANSIENT_CODES.has(error.code))) throw error;
  options.log.warn("a watch is waiting for the cluster", { message: errorMessage(error) });
}

/** Waits before the next attempt, after `failures` consecutive failures. */
export function pauseAfter(
  failures: number,
  { parts: { time } }: TxnClientContext,
  signal: AbortSignal,
): Promise<void> {
  return time.sleep(backoffMs(BACKOFFS.regionMiss, failures, time.random()), [signal]);
}
