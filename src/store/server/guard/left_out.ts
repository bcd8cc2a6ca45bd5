/**
 * Sends clients away from a store that the others have left out because its disk hangs. Calls under way
 * may wait for that disk anywhere, and their writes may have reached other replicas. So they end as with a
 * broken connection, which every client knows to be no proof of failure.
 *
 * New requests get NotLeader instead (rpc.ts), which says that they had no effect. Nor are new streams of
 * BatchCommands refused: client-go would open the next one without a pause.
 */
import type { ServerInterceptingCallInterface, ServerInterceptor } from "@grpc/grpc-js";
import { forwardCall, http2Stream } from "../../../rpc/grpc/index.js";
import type { DiskHealth } from "../../raftstore/index.js";
import { DISK_STALLED, type GrpcStatus } from "../grpc_status.js";

/** Calls that may wait for the disk, and are not served by rpc.ts. */
const REFUSED = /^\/(cdcpb\.|import_sstpb\.|rutilepb\.ChangeFeed\/|tikvpb\.Tikv\/CoprocessorStream)/;

/** Returns the interceptor that follows all calls but those of BatchCommands and the link, which `failStreams` ends. */
export function leftOutGuard(disk: DiskHealth, failStreams: (status: GrpcStatus) => void): ServerInterceptor {
  const open = new Set<ServerInterceptingCallInterface>();
  let isLeftOut = false;
  disk.watch(() => {
    if (isLeftOut === disk.isLeftOut) return;
    isLeftOut = disk.isLeftOut;
    if (!isLeftOut) return;
    failStreams(DISK_STALLED);
    for (const call of open) call.sendStatus(DISK_STALLED);
  });
  return ({ path, requestStream, responseStream }, call) => {
    const isRpc = !requestStream && !responseStream && path.startsWith("/tikvpb.Tikv/");
    if (!isRpc && !REFUSED.test(path)) return call as never;
    if (!isRpc && disk.isLeftOut) return forwardCall(call, () => call.sendStatus(DISK_STALLED)) as never;
    const stream = http2Stream(call);
    if (stream?.destroyed === false) {
      open.add(call);
      stream.on("close", () => open.delete(call));
    }
    return call as never;
  };
}
