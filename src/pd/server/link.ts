/** What a PD serves over links: timestamps on its port, and all its calls to the store and clients of a directory. */
import { type ServerInterceptor, status } from "@grpc/grpc-js";
import { MIB } from "../../base/index.js";
import {
  type CallRoute,
  LinkStreams,
  leadingU64,
  type Routes,
  routesOf,
  TIMESTAMPS_PATH,
  type TimestampSource,
  timestampRoute,
  U64_BYTES,
} from "../../rpc/link/index.js";
import { timestampToU64 } from "../tso/index.js";
import type { ClientPortServices } from "./front.js";
import { otherCluster } from "./grpc/header.js";
import type { TsoService } from "./tso.js";

type Outcome = Awaited<ReturnType<TimestampSource>>;

export function timestampSource(tso: TsoService): TimestampSource {
  return (count) => {
    let atOnce: Outcome | undefined;
    let give = (outcome: Outcome): void => {
      atOnce = outcome;
    };
    tso.request(count, (answer) => {
      if (answer.kind === "ok") give(timestampToU64(answer.timestamp));
      else give({ code: status.UNKNOWN, details: answer.message });
    });
    return (
      atOnce ??
      new Promise((resolve) => {
        give = resolve;
      })
    );
  };
}

export function pdRoutes(grpc: ClientPortServices["grpc"], tso: TsoService): Routes {
  const routes = grpc.flatMap(([service, handlers]) => routesOf(service, handlers));
  return [...routes, [TIMESTAMPS_PATH, timestampRoute(timestampSource(tso))]];
}

/** Returns the interceptor that serves the link on the port. `pendingMax` calls of a stream may wait. */
export function linkInterceptor(tso: TsoService, clusterId: bigint, pendingMax: number): ServerInterceptor {
  const give = timestampRoute(timestampSource(tso));
  const route: CallRoute = (request, caller) => {
    if (request.length !== 2 * U64_BYTES)
      return { code: status.INVALID_ARGUMENT, details: "expected a count and the cluster's id" };
    const named = leadingU64(request.subarray(U64_BYTES));
    return otherCluster(clusterId, named) ?? give(request, caller);
  };
  // The allocator bounds what waits of all streams.
  const limits = { streamCallsMax: pendingMax, callsMax: Infinity, unsentBytesMax: MIB };
  return new LinkStreams([[TIMESTAMPS_PATH, route]], limits).interceptor;
}
