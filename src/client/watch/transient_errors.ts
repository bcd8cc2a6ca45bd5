/** What a watch that has begun waits out, for however long it lasts. */
import { errorMessage } from "../../base/index.js";
import { ClientError } from "../errors.js";
import { BACKOFFS, backoffMs } from "../region/backoff.js";
import type { TxnClientContext } from "../txn/context.js";

/** The errors of a call that has run out of time, retries or room: a later one may succeed. */
const PASSING: ReadonlySet<string> = new Set([
  "RUTILE:Client:Timeout",
  "RUTILE:Client:TooManyPending",
  ...Object.values(BACKOFFS).map(({ code }) => code),
]);

/** Logs an error that may pass, and throws any other. */
export function tolerate(error: unknown, { options }: TxnClientContext): void {
  if (!(error instanceof ClientError && PASSING.has(error.code))) throw error;
  options.log.warn("a watch is waiting for the cluster", { message: errorMessage(error) });
}

/** Waits for the next try after so many failures in a row. */
export function pauseAfter(
  failures: number,
  { parts: { time } }: TxnClientContext,
  signal: AbortSignal,
): Promise<void> {
  return time.sleep(backoffMs(BACKOFFS.regionMiss, failures, time.random()), [signal]);
}
