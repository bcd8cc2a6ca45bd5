/** rutilepb.StoreMarks: PD, or `pd recover`, asks what this store remembers. Not hot. */
import { type handleUnaryCall, status, type UntypedServiceImplementation } from "@grpc/grpc-js";
import { errorMessage } from "../../base/index.js";
import { raiseAssertion } from "../../base/timers/index.js";
import { type rutilepb, toBigInt, toSafeNumber } from "../../format/pb/index.js";
import { type Marks, marksFromPb, type StoreMemory, storeMemoryToPb } from "../../format/region/index.js";
import type { Storage } from "../storage/index.js";

/** Keeps the marks, if any, and resolves with what the store remembered before. */
export type RecallMarks = (told: Marks | undefined) => Promise<StoreMemory>;

/** Returns grpc-js handlers by method name. */
export function marksHandlers(
  own: Pick<Storage, "clusterId" | "storeId">,
  recall: RecallMarks,
): UntypedServiceImplementation {
  const Recall: handleUnaryCall<rutilepb.RecallRequest, rutilepb.IStoreMemory> = async (
    { request: { clusterId, marks, storeId } },
    respond,
  ) => {
    // Another store, even of another cluster, may have taken over the address.
    if (toBigInt(clusterId) !== own.clusterId || toSafeNumber(storeId) !== own.storeId) {
      const details = `this is store ${own.storeId} of cluster ${own.clusterId}`;
      respond({ code: status.FAILED_PRECONDITION, details });
      return;
    }
    try {
      respond(null, storeMemoryToPb(await recall(marks === null ? undefined : marksFromPb(marks))));
    } catch (error) {
      raiseAssertion(error);
      respond({ code: status.INVALID_ARGUMENT, details: errorMessage(error) });
    }
  };
  return { Recall };
}
