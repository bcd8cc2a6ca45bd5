/** Flashbacks of a region to an older version, from protobuf to TxnStorage and back. */
import { keyFromRaw } from "../../../format/codec/index.js";
import { type kvrpcpb, toBigInt } from "../../../format/pb/index.js";
import type { FlashbackRange } from "../../txn/index.js";
import { txnContext } from "./context.js";
import { encodedBound } from "./requests.js";
import { failedText, type TxnCall } from "./rpc.js";

type Fields = Pick<kvrpcpb.FlashbackToVersionRequest, "startKey" | "endKey" | "version" | "startTs">;

function rangeOf({ startKey, endKey, version, startTs }: Fields): Omit<FlashbackRange, "commitTs"> {
  return {
    startKey: keyFromRaw(startKey),
    endKey: encodedBound(endKey),
    version: toBigInt(version),
    startTs: toBigInt(startTs),
  };
}

/** Until the flashback is finished, the region answers all other requests FlashbackInProgress. */
export async function kvPrepareFlashback(
  { storage, details }: TxnCall,
  request: kvrpcpb.PrepareFlashbackToVersionRequest,
): Promise<kvrpcpb.IPrepareFlashbackToVersionResponse> {
  const range = { ...rangeOf(request), commitTs: 0n };
  const reply = await storage.prepareFlashback(txnContext(request.context), range, details);
  return reply.ok ? {} : failedText(reply.error);
}

export async function kvFlashback(
  { storage, details }: TxnCall,
  request: kvrpcpb.FlashbackToVersionRequest,
): Promise<kvrpcpb.IFlashbackToVersionResponse> {
  const range = { ...rangeOf(request), commitTs: toBigInt(request.commitTs) };
  const reply = await storage.flashback(txnContext(request.context), range, details);
  return reply.ok ? {} : failedText(reply.error);
}
