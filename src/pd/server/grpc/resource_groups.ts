/**
 * resource_manager.ResourceManager. As in PD, a refusal fails the call: clients wait for ever when an
 * answer carries an error. Source: pd pkg/mcs/resourcemanager/server/grpc_service.go.
 */
import { type ServerDuplexStream, status } from "@grpc/grpc-js";
import type { Result } from "../../../base/index.js";
import type { resource_manager as rm } from "../../../format/pb/index.js";
import { keyspaceIdOf, type ResourceManager } from "../resource_manager.js";
import { statusError } from "./header.js";
import { type StreamMetrics, serveStream } from "./serve_stream.js";
import type { Handlers } from "./unary.js";

const SERVICE = "resource_manager.ResourceManager";

function unwrapped<T>(result: Result<T, string>): T {
  if (result.ok) return result.value;
  throw statusError(status.UNKNOWN, result.error);
}

/** Returns the unary methods. */
export function resourceGroupHandlers(groups: ResourceManager): Handlers<typeof SERVICE> {
  const done = (result: Result<undefined, string>) => {
    unwrapped(result);
    return { body: "Success!" };
  };
  return {
    ListResourceGroups: async ({ keyspaceId, withRuStats }) => {
      const found = await groups.list(keyspaceIdOf(keyspaceId), withRuStats);
      return { groups: [...found] };
    },
    GetResourceGroup: async ({ keyspaceId, resourceGroupName, withRuStats }) => {
      const found = await groups.get(keyspaceIdOf(keyspaceId), resourceGroupName, withRuStats);
      return { group: unwrapped(found) };
    },
    AddResourceGroup: async ({ group }) => done(await groups.add(group)),
    ModifyResourceGroup: async ({ group }) => done(await groups.modify(group)),
    DeleteResourceGroup: async ({ keyspaceId, resourceGroupName }) =>
      done(await groups.delete(keyspaceIdOf(keyspaceId), resourceGroupName)),
  };
}

/** Returns the stream on which clients report what they used and ask for more. */
export function resourceGroupStreams(groups: ResourceManager, deps: StreamMetrics) {
  const name = { service: SERVICE, method: "AcquireTokenBuckets" };
  return {
    AcquireTokenBuckets: (call: ServerDuplexStream<rm.TokenBucketsRequest, rm.ITokenBucketsResponse>): void => {
      serveStream(call, name, deps, (request, out) => out.send(groups.acquire(request)));
    },
  };
}
