/** Failures of raw requests, and of those to regions, as storage answers them. */
import { err } from "../../base/index.js";
import { CLOSING, type RegionError, regionNotFound, serverIsBusy } from "../../format/region/index.js";
import type { StorageError } from "./request.js";

export type Failure = { readonly ok: false; readonly error: StorageError };

/** Returns a failure that the client sees in the `error` field. */
export function keyFailure(message: string): Failure {
  return err({ type: "key", message });
}

/** Returns a failure that the client sees in the `region_error` field. */
export function regionFailure(error: RegionError): Failure {
  return err({ type: "region", error });
}

/**
 * Returns ServerIsBusy. `cause` is a constant text that names what is overloaded; `reason` is
 * TiKV's.
 */
export function busyFailure(cause: string, reason = "scheduler is busy"): Failure {
  return regionFailure(serverIsBusy(cause, reason));
}

/** The store is stopping; clients retry elsewhere or later. */
export function closingFailure(): Failure {
  return regionFailure(CLOSING);
}

/**
 * Returns the error of a message that did not reach its peer: its mailbox is full, or it is not
 * here.
 */
export function undelivered(why: "full" | "closed" | "notFound", regionId: number): RegionError {
  return why === "full" ? serverIsBusy("too many messages wait for the region") : regionNotFound(regionId);
}

/** The text by which clients and metrics recognise a request that took too long. */
export const DEADLINE_EXCEEDED = "deadline is exceeded";
