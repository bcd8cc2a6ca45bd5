/**
 * All traffic between this store and the others: outgoing messages and snapshots, and the services
 * that receive theirs. One per store.
 */
import { performance } from "node:perf_hooks";
import type { ServerInterceptor, UntypedServiceImplementation } from "@grpc/grpc-js";
import type { Logger, MetricsRegistry, Timers } from "../../../base/index.js";
import type { Kernels } from "../../../base/kernel/index.js";
import { afterPoll, loopUtilization } from "../../../base/timers/index.js";
import { directRequests } from "../../../rpc/grpc/index.js";
import type { ClientTls } from "../../../rpc/tls/index.js";
import {
  MessageCodec,
  type RaftEvents,
  type SchedulePort,
  type SnapshotManager,
  type Transport,
} from "../../raftstore/index.js";
import { CheckLeaderClient } from "../check_leader.js";
import { grpcChannels, type OpenRaftChannel, type RaftSource } from "./channel.js";
import { RaftClient } from "./client.js";
import { newRaftCounters, type RaftCounters, registerRaftMetrics } from "./metrics.js";
import type { RaftTransportOptions } from "./options.js";
import { type RaftHandlers, RaftServer } from "./server.js";
import { SnapReceiver } from "./snap_receiver.js";

/** The methods of tikvpb.Tikv that other stores call, as handlers of raw bytes. */
export interface RaftService {
  handlers(): UntypedServiceImplementation;
  /** Takes the streams of Raft's messages over from grpc-js. Must come after all that guard calls. */
  readonly interceptor: ServerInterceptor;
  /** Ends all incoming streams and refuses new ones. */
  stop(): void;
}

export interface RaftTransportDeps {
  readonly events: RaftEvents;
  readonly snapshots: Pick<SnapshotManager, "open" | "receive">;
  readonly pd: Pick<SchedulePort, "getStoreAddress">;
  readonly kernels: Kernels;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: MetricsRegistry;
  /**
   * Share of recent time in which the event loop was busy, 0 to 1. Default: measures this thread.
   */
  readonly utilization?: () => number;
  /** Default: grpc-js. */
  readonly connect?: OpenRaftChannel;
  /** For connections to other stores; undefined = without TLS. */
  readonly tls?: ClientTls | undefined;
}

export interface RaftTransport {
  readonly transport: Transport;
  readonly service: RaftService;
  /** Tells other stores up to which timestamp they may answer stale reads. */
  readonly checkLeader: CheckLeaderClient;
  readonly counters: Readonly<RaftCounters>;
  /** Ends all streams at once, in both directions. Idempotent. */
  close(): void;
}

/** A call of grpc-js has all that RaftCall names. */
function forGrpc(handlers: RaftHandlers): UntypedServiceImplementation {
  return handlers as unknown as UntypedServiceImplementation;
}

/** Shortest window over which utilization is measured, ms. */
const UTILIZATION_WINDOW_MS = 100;

/** Returns a function that returns how busy this thread's event loop was, 0 to 1. */
function eventLoopUtilization(): () => number {
  const measure = loopUtilization();
  let sinceMs = performance.now();
  let last = 0;
  return () => {
    const now = performance.now();
    if (now - sinceMs < UTILIZATION_WINDOW_MS) return last;
    last = measure();
    sinceMs = now;
    return last;
  };
}

/** Starts the traffic of store `own`. Connections are opened when the first message needs them. */
export function startRaftTransport(
  own: RaftSource,
  options: RaftTransportOptions,
  deps: RaftTransportDeps,
): RaftTransport {
  const counters = newRaftCounters();
  const observer = registerRaftMetrics(deps.metrics, counters);
  const codec = new MessageCodec(deps.kernels);
  const { events, snapshots, pd, timers, logger, tls } = deps;
  const shared = { codec, events, snapshots, pd, timers, logger, counters, observer };
  const client = new RaftClient(options, {
    ...shared,
    connect: deps.connect ?? grpcChannels(own, options, tls),
    utilization: deps.utilization ?? eventLoopUtilization(),
  });
  const server = new RaftServer(own, { ...shared, defer: afterPoll });
  const receiver = new SnapReceiver(own, options, shared);
  // With the addresses that Raft knows, a handover needs no PD.
  const checkLeader = new CheckLeaderClient({ resolver: client.resolver, logger, tls });
  const stop = (): void => {
    server.stop();
    receiver.stop();
  };
  return {
    transport: client,
    service: {
      handlers: () =>
        forGrpc({
          ...server.handlers(),
          Snapshot: (call, respond) => receiver.open(call, respond),
        }),
      interceptor: directRequests("/tikvpb.Tikv/", server.handlers()),
      stop,
    },
    checkLeader,
    counters,
    close() {
      stop();
      client.close();
      checkLeader.close();
    },
  };
}
