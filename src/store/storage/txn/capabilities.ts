/** Holds back transactional requests that would write what some store does not understand. */
import type { Capability } from "../../../base/index.js";
import { serverIsBusy } from "../../../format/region/index.js";
import type { RegionRouter } from "../../raftstore/index.js";
import type { TxnRequest } from "../../txn/index.js";
import { invalidRequest, type TxnFailure, txnRegionFailure } from "./errors.js";

/**
 * Returns the capability that a request needs, if any. Only a pessimistic lock makes a key shared, and
 * only a mutation makes a value expire. The locks of pipelined transactions need none, because
 * every version reads them.
 */
export function capabilityFor(request: TxnRequest): Capability | undefined {
  if (request.kind === "prewrite" || request.kind === "flush") {
    const block = request.kind === "prewrite" ? request.block : undefined;
    const expires = block?.hasExpiries ?? request.mutations.some(({ expiresTs }) => expiresTs !== undefined);
    return expires ? "txn-expiry" : undefined;
  }
  if (request.kind !== "acquirePessimisticLock") return undefined;
  return request.keys.some(({ isShared }) => isShared === true) ? "shared-lock" : undefined;
}

/** Returns the failure of a request whose capability may not be used, or undefined if it may. */
export async function acquireCapability(router: RegionRouter, capability: Capability): Promise<TxnFailure | undefined> {
  const heldBack = await router.capabilities?.acquire(capability);
  if (heldBack === undefined) return undefined;
  const { isPassing, message } = heldBack;
  return isPassing ? txnRegionFailure(serverIsBusy(message)) : invalidRequest(message);
}
