/** Failures of transactional requests, made of region errors and of the errors of commands. */

import { maxTimestampNotSynced, type RegionError, refusal, serverIsBusy } from "../../../format/region/index.js";
import type { TxnError } from "../../txn/index.js";
import type { Failure } from "../errors.js";
import { DEADLINE_EXCEEDED } from "../errors.js";
import type { TxnStorageError } from "../request.js";

export type TxnFailure = { readonly ok: false; readonly error: TxnStorageError };

/** Returns a failure that the client sees in the `region_error` field. */
export function txnRegionFailure(error: RegionError): TxnFailure {
  return { ok: false, error: { type: "region", error } };
}

/** Returns the failure for the error of a command on a region. */
export function txnFailure(error: TxnError, regionId: number): TxnFailure {
  if (error.kind === "maxTimestampNotSynced") {
    return txnRegionFailure(maxTimestampNotSynced(regionId, error.startTs));
  }
  return { ok: false, error: { type: "txn", error } };
}

/** Returns the failure for the error of a read. */
export const failed = (error: TxnError): TxnFailure => ({
  ok: false,
  error: { type: "txn", error },
});

/** Returns a failure of a request that no client should send. */
export function invalidRequest(message: string): TxnFailure {
  return { ok: false, error: { type: "txn", error: { kind: "invalidRequest", message } } };
}

/** Returns the same failure for a transactional request. */
export function fromFailure({ error }: Failure): TxnFailure {
  return error.type === "region" ? { ok: false, error } : invalidRequest(error.message);
}

/** The request took longer than its client waits. Clients recognise it by either text. */
export function deadlineFailure(): TxnFailure {
  return txnRegionFailure(serverIsBusy("Deadline is exceeded", DEADLINE_EXCEEDED));
}

/**
 * Refuses a timestamp that is too far ahead of PD's clock; a region error, as
 * clients then ask no other store.
 */
export function invalidMaxTsFailure(ts: bigint, limit: bigint): TxnFailure {
  return txnRegionFailure(refusal(`invalid max_ts update: ${ts} exceeds the limit ${limit}`));
}

/** Refuses a timestamp that PD has yet to reach. Clients retry this error soon, and do not take the store for slow. */
export function aheadOfPdFailure(ts: bigint): TxnFailure {
  return txnRegionFailure({
    kind: "maxTimestampNotSynced",
    regionId: 0,
    message: `the timestamp ${ts} is ahead of PD's clock; retry later`,
  });
}
