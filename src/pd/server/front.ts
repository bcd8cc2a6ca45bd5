/**
 * PD's one client port: gRPC, the etcd v3 API and HTTP/1.1 behind a sniffing listener. Order of
 * stop: no new connections, idle HTTP closed, gRPC drained, the rest cut.
 */
import type { RequestListener } from "node:http";
import { Server, type ServerInterceptor, type UntypedServiceImplementation } from "@grpc/grpc-js";
import { type ServiceName, serviceDefinition } from "../../format/pb/index.js";
import { accessInterceptor, gatedListener, guardedListener } from "../../rpc/access/index.js";
import { directRead } from "../../rpc/grpc/index.js";
import { LINK_SERVICE } from "../../rpc/link/index.js";
import { type FrontDeps, grpcInjector, HTTP1_DEFAULTS, http1Injector, listenFront } from "../../rpc/net/index.js";
import type { PdDeps } from "./deps.js";
import { unaryService } from "./grpc/unary.js";
import { withLogLevel } from "./http/log_level.js";
import { pdMetrics } from "./metrics.js";
import { EndlessStreams } from "./open_calls.js";
import type { PdLimits, PdOptions } from "./options.js";

export interface ClientPort {
  readonly port: number;
  stop(): Promise<void>;
}

export interface ClientPortServices {
  readonly grpc: readonly (readonly [ServiceName, UntypedServiceImplementation])[];
  readonly http: RequestListener;
  readonly interceptors?: readonly ServerInterceptor[];
}

/** Listens on host:port and serves. Rejects with RUTILE:Net:AddressInUse or RUTILE:Net:Listen. */
export async function openClientPort(
  options: Pick<PdOptions, "advertiseClientUrls" | "allowedHosts" | "host" | "port">,
  limits: PdLimits,
  services: ClientPortServices,
  deps: FrontDeps & Pick<PdDeps, "access" | "diagnostics" | "hosts" | "setLogLevel">,
): Promise<ClientPort> {
  const { access } = deps;
  const { advertiseClientUrls, allowedHosts = [], host, port } = options;
  const endless = new EndlessStreams();
  const server = new Server({
    "grpc.max_receive_message_length": limits.messageSizeMaxBytes,
    "grpc.max_send_message_length": -1,
    "grpc.max_concurrent_streams": limits.concurrentStreams,
    "grpc.enable_channelz": 0,
    interceptors: [
      directRead,
      ...(access === undefined ? [] : [accessInterceptor(access)]),
      endless.interceptor,
      ...(services.interceptors ?? []),
    ],
  });
  for (const [name, implementation] of services.grpc) {
    server.addService(serviceDefinition(name), implementation);
  }
  server.addService(...LINK_SERVICE);
  // These concern the process, so every member serves them itself, whoever leads.
  if (deps.hosts !== undefined) {
    const unaryDeps = { ...deps, metrics: pdMetrics(deps.metrics) };
    const hosts = unaryService("rutilepb.Hosts", deps.hosts.handlers, unaryDeps);
    server.addService(serviceDefinition("rutilepb.Hosts"), hosts);
  }
  if (deps.diagnostics !== undefined)
    server.addService(serviceDefinition("diagnosticspb.Diagnostics"), deps.diagnostics);
  const listener = gatedListener(deps.gate, withLogLevel(deps, services.http));
  const grpc = grpcInjector(server);
  const http = http1Injector(access === undefined ? listener : guardedListener(access, listener), HTTP1_DEFAULTS, {
    names: [host, ...advertiseClientUrls, ...allowedHosts],
    key: "dashboard.allowed-hosts",
  });
  const front = await listenFront(
    { host, port, connectionsMax: limits.connectionsMax, sniffTimeoutMs: limits.sniffTimeoutMs },
    { h2: grpc.inject, http1: http.inject },
    deps,
  );
  return {
    port: front.port,
    stop: async () => {
      await front.stopListening();
      http.shutdown();
      const drained = grpc.shutdown(limits.shutdownGraceMs);
      endless.end();
      await drained;
      await front.destroy();
    },
  };
}
