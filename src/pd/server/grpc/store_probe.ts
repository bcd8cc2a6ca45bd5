/**
 * Asks whether a given store of a given cluster runs at an address. It sends a read over the
 * store's own gRPC service, with that cluster and store in the context, which every store checks
 * first. Why: ../core/store_rules.ts.
 */
import { fromBigInt, kvrpcpb, methodInfo } from "../../../format/pb/index.js";
import type { ClientTls } from "../../../rpc/tls/index.js";
import type { ProbeAnswer } from "../../core/index.js";
import { callStore } from "./store_call.js";

/** Asks `address` for store `storeId` of cluster `clusterId`; always resolves, in `timeoutMs`. */
export type StoreProbe = (
  address: string,
  storeId: number,
  clusterId: bigint,
  timeoutMs: number,
) => Promise<ProbeAnswer>;

/** Returns what the response of a finished call means. */
function answerOf(message: Uint8Array): ProbeAnswer {
  let response: kvrpcpb.RawGetResponse;
  try {
    response = kvrpcpb.RawGetResponse.decode(message);
  } catch {
    return "other";
  }
  if (response.regionError?.storeNotMatch) return "other";
  // No store has region 0, and a store checks cluster and store before it looks for the region.
  if (response.regionError?.regionNotFound) return "same";
  // It refused before it checked the store id (busy, API version): that counts as no answer.
  return "silent";
}

/** Returns a probe that connects to stores with `tls`. */
export function storeProbe(tls: ClientTls | undefined): StoreProbe {
  return async (address, storeId, clusterId, timeoutMs) => {
    const { path } = methodInfo("tikvpb.Tikv", "RawGet");
    const context = { clusterId: fromBigInt(clusterId), peer: { storeId } };
    const request = kvrpcpb.RawGetRequest.encode({ context }).finish();
    const outcome = await callStore(address, path, request, { tls, timeoutMs });
    if (outcome === "unimplemented") return "other";
    return typeof outcome === "string" ? outcome : answerOf(outcome);
  };
}
