/** rutilepb.Readers: PD's GC leader asks at which timestamps this store is being read. Not hot. */
import type { handleUnaryCall, UntypedServiceImplementation } from "@grpc/grpc-js";
import { fromBigInt, type rutilepb } from "../../format/pb/index.js";
import type { Storage } from "../storage/index.js";

/** Returns grpc-js handlers by method name. */
export function readersHandlers(storage: Pick<Storage, "clusterId" | "storeId" | "txn">): UntypedServiceImplementation {
  const Oldest: handleUnaryCall<rutilepb.OldestReadRequest, rutilepb.IOldestReadResponse> = ({ request }, respond) => {
    const { clusterId, storeId } = storage;
    const { readers } = storage.txn;
    const ts = fromBigInt(readers.oldest(request.pauseMs) ?? 0n);
    respond(null, { clusterId: fromBigInt(clusterId), storeId, ts, watchedMs: readers.watchedMs });
  };
  return { Oldest };
}
