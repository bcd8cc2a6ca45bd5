/** The methods that read values, and so can need much more memory than their requests, and how they are refused. */
import { type errorpb, methodInfo } from "../../../format/pb/index.js";
import { serverIsBusy } from "../../../format/region/index.js";
import { regionErrorToProto } from "../error_map.js";
import type { Rpc } from "../rpc.js";

/** KvPessimisticLock is missing: while it waits for a lock, it would keep the requests for free keys waiting too. */
const BUDGETED: ReadonlySet<Rpc["method"]> = new Set([
  "RawGet",
  "RawBatchGet",
  "RawScan",
  "RawBatchScan",
  "RawGetKeyTTL",
  "RawCompareAndSwap",
  "KvGet",
  "KvBatchGet",
  "KvBufferBatchGet",
  "KvScan",
  "KvScanLock",
  "MvccGetByKey",
  "MvccGetByStartTs",
  "Coprocessor",
] as const);

const BUSY = serverIsBusy("waiting reads ask for too many bytes", "scheduler is busy");

interface Refusable {
  encode(message: { regionError: errorpb.IError }): { finish(): Uint8Array };
}

/** Encoded once, because an overloaded store sends far more of them than of other answers. */
const RESPONSES = new Map<Rpc["method"], Uint8Array>();

export function isBudgeted({ method }: Rpc): boolean {
  return BUDGETED.has(method);
}

/** Returns the response ServerIsBusy of a budgeted method. All callers share its bytes. */
export function busyResponse({ method }: Rpc): Uint8Array {
  let bytes = RESPONSES.get(method);
  if (bytes === undefined) {
    const codec = methodInfo("tikvpb.Tikv", method).response as Refusable;
    bytes = codec.encode({ regionError: regionErrorToProto(BUSY) }).finish();
    RESPONSES.set(method, bytes);
  }
  return bytes;
}
