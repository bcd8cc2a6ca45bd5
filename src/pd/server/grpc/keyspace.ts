/** keyspacepb.Keyspace. Source: pd server/keyspace_service.go. */
import { type ServerWritableStream, status } from "@grpc/grpc-js";
import type { Result } from "../../../base/index.js";
import { type keyspacepb, pdpb } from "../../../format/pb/index.js";
import { KEYSPACE_EXISTS, KEYSPACE_NOT_FOUND, KEYSPACE_STATES, type Keyspace } from "../../keyspace/index.js";
import { keyspaceToPb } from "../../storage/index.js";
import type { RaftCluster } from "../cluster.js";
import type { KeyspaceManager } from "../keyspace_manager.js";
import { errorHeader, mismatch, notBootstrapped, okHeader, statusError } from "./header.js";
import type { Handlers } from "./unary.js";

/** Changes that may wait in a stream; a client that reads so slowly has to start over. */
const WAITING_MAX = 1024;

/** Throws for another cluster; returns the header of an answer before bootstrap. */
function refused(cluster: RaftCluster, given: pdpb.RequestHeader | null): pdpb.IResponseHeader | undefined {
  const wrong = mismatch(cluster.id, given);
  if (wrong !== undefined) throw wrong;
  return cluster.bootstrapped ? undefined : notBootstrapped(cluster.id);
}

function errorType(message: string): number {
  if (message === KEYSPACE_NOT_FOUND) return pdpb.ErrorType.ENTRY_NOT_FOUND;
  if (message === KEYSPACE_EXISTS) return pdpb.ErrorType.DUPLICATED_ENTRY;
  return pdpb.ErrorType.UNKNOWN;
}

/** Returns the unary methods of keyspacepb.Keyspace. */
export function keyspaceHandlers(cluster: RaftCluster, keyspaces: KeyspaceManager): Handlers<"keyspacepb.Keyspace"> {
  const header = okHeader(cluster.id);
  const answer = (result: Result<Keyspace, string>) =>
    result.ok
      ? { header, keyspace: keyspaceToPb(result.value) }
      : { header: errorHeader(cluster.id, errorType(result.error), result.error) };
  /** Runs `handler` unless the request is refused before. */
  const guarded = <Q extends { readonly header: pdpb.RequestHeader | null }, R>(
    handler: (request: Q) => Promise<R>,
  ) => {
    return async (request: Q): Promise<R> => {
      const refusal = refused(cluster, request.header);
      return refusal === undefined ? handler(request) : ({ header: refusal } as R);
    };
  };
  return {
    LoadKeyspace: guarded(async ({ name }: keyspacepb.LoadKeyspaceRequest) => answer(await keyspaces.find(name))),
    LoadKeyspaceByID: guarded(async ({ id }: keyspacepb.LoadKeyspaceByIDRequest) =>
      answer(await keyspaces.find(id ?? 0)),
    ),
    UpdateKeyspaceState: guarded(async (request: keyspacepb.UpdateKeyspaceStateRequest) => {
      const state = KEYSPACE_STATES[request.state];
      if (state === undefined) throw statusError(status.INVALID_ARGUMENT, `unknown target state: ${request.state}`);
      return answer(await keyspaces.setState(request.id ?? 0, state));
    }),
    GetAllKeyspaces: guarded(async ({ limit, startId }: keyspacepb.GetAllKeyspacesRequest) => {
      const found = await keyspaces.list(startId ?? 0, limit);
      return { header, keyspaces: found.map(keyspaceToPb) };
    }),
  };
}

type WatchCall = ServerWritableStream<keyspacepb.WatchKeyspacesRequest, keyspacepb.IWatchKeyspacesResponse>;

/** Returns the stream of keyspacepb.Keyspace: all keyspaces first, then each that changes. */
export function keyspaceStreams(cluster: RaftCluster, keyspaces: KeyspaceManager) {
  const header = okHeader(cluster.id);
  const watch = async (call: WatchCall): Promise<void> => {
    const refusal = refused(cluster, call.request.header);
    if (refusal !== undefined) {
      call.write({ header: refusal });
      call.end();
      return;
    }
    const send = (changed: readonly Keyspace[]): void => {
      if (call.writableLength < WAITING_MAX) {
        call.write({ header, keyspaces: changed.map(keyspaceToPb) });
        return;
      }
      stop();
      call.emit("error", statusError(status.RESOURCE_EXHAUSTED, "the client reads too slowly"));
    };
    const stop = keyspaces.watch((keyspace) => send([keyspace]));
    call.on("cancelled", stop);
    call.on("error", stop);
    send(await keyspaces.list());
  };
  return {
    WatchKeyspaces: (call: WatchCall): void => {
      // Assertions: the call ends with it.
      watch(call).catch((error: unknown) => call.emit("error", error));
    },
  };
}
