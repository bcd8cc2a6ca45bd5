/**
 * The store's gRPC server: services, limits, start and ordered stop. It listens through a front
 * (net/), which recognizes other protocols and closes their connections with a clear log line.
 */
import type { Socket } from "node:net";
import { type ServerOptions as GrpcOptions, Server, type UntypedServiceImplementation } from "@grpc/grpc-js";
import { assert, type Clock, type Logger, type MetricsRegistry } from "../../base/index.js";
import type { Kernels } from "../../base/kernel/index.js";
import { afterPoll } from "../../base/timers/index.js";
import { type MethodName, methodsOf, serviceDefinition } from "../../format/pb/index.js";
import { type AccessRules, accessInterceptor } from "../../rpc/access/index.js";
import { directRead } from "../../rpc/grpc/index.js";
import { LINK_SERVICE, type LinkStreams, type TimestampSource } from "../../rpc/link/index.js";
import {
  type Front,
  type GrpcInjector,
  grpcInjector,
  listenFront,
  type ServerTls,
  type UserGate,
} from "../../rpc/net/index.js";
import type { DiskHealth } from "../raftstore/index.js";
import type { Storage } from "../storage/index.js";
import { ReadBudget } from "./admission/budget.js";
import { BatchCommands } from "./batch/commands.js";
import { backupHandlers } from "./br/backup_service.js";
import { importHandlers } from "./br/import_service.js";
import { coprMetrics } from "./copr/metrics.js";
import { coprRpcs, coprStreamHandler } from "./copr/service.js";
import { DeadlockService } from "./deadlock/service.js";
import { debugHandlers } from "./debug_service.js";
import { changeDataHandlers, watchHandlers } from "./feed/service.js";
import { type GrpcStatus, internal, SERVER_DRAINING } from "./grpc_status.js";
import { largeRequests } from "./guard/large_requests.js";
import { leftOutGuard } from "./guard/left_out.js";
import { RequestGuard } from "./guard/request_guard.js";
import { HealthController } from "./health.js";
import { portLinks } from "./link/port.js";
import { marksHandlers, type RecallMarks } from "./marks_service.js";
import { type BatchCounters, newBatchCounters, registerServerMetrics } from "./metrics.js";
import type { ServerOptions } from "./options.js";
import type { RaftService } from "./raft/transport.js";
import { readersHandlers } from "./readers_service.js";
import { TIKV_RPCS, unaryHandlers } from "./tikv_service.js";
import { lockedKeys } from "./txn/locked_keys.js";
import { TXN_RPCS } from "./txn/service.js";

export interface ListenDeps {
  readonly logger: Logger;
  readonly metrics: MetricsRegistry;
  readonly clock: Clock;
  /** The kernels of this thread. */
  readonly kernels: Kernels;
  /** Without it, the port is not encrypted. */
  readonly tls?: ServerTls | undefined;
  /** Without it, the port admits every user of the machine. */
  readonly gate?: UserGate | undefined;
  /** Without them, every client may do everything. */
  readonly access?: AccessRules | undefined;
  /** Given for a store that serves links too. */
  readonly budget?: ReadBudget | undefined;
  /** The handlers of diagnosticspb.Diagnostics, which tell of this process and its host. */
  readonly diagnostics?: UntypedServiceImplementation;
}

export interface ServerDeps extends ListenDeps {
  readonly storage: Storage;
  readonly raft?: RaftService | undefined;
  readonly recallMarks?: RecallMarks | undefined;
  readonly disk?: DiskHealth | undefined;
  readonly timestamps?: TimestampSource | undefined;
}

/** A bound port that does not serve a store yet. */
export interface TikvListener {
  readonly port: number;
  /**
   * Starts serving. Call it once; until then connections are closed at once. Without `raft`,
   * streams of other stores are UNIMPLEMENTED; without `recallMarks`, PD's question for them is; and without
   * `timestamps`, the link.
   */
  serve(
    storage: Storage,
    raft?: RaftService,
    recallMarks?: RecallMarks,
    disk?: DiskHealth,
    timestamps?: TimestampSource,
  ): TikvServer;
  /** Closes a listener that never served. */
  close(): Promise<void>;
}

export interface TikvServer {
  /** "host:port" that was actually bound. */
  readonly address: string;
  readonly port: number;
  readonly counters: Readonly<BatchCounters>;
  /**
   * Answers NOT_SERVING, takes no new connections, lets requests finish for at most `drainMs`,
   * then cuts what is left. Idempotent.
   */
  stop(drainMs: number): Promise<void>;
}

/** The methods whose handlers work on bytes: all of tikvpb.Tikv. */
const RAW_METHODS = Object.keys(methodsOf("tikvpb.Tikv")) as MethodName<"tikvpb.Tikv">[];

function grpcOptions(options: ServerOptions): GrpcOptions {
  return {
    "grpc.max_concurrent_streams": options.concurrentStreams,
    "grpc.max_receive_message_length": options.receiveMessageMaxBytes,
    "grpc.max_send_message_length": -1,
    // Channelz keeps counters and a log for every connection; metrics do that job here.
    "grpc.enable_channelz": 0,
  };
}

/** The interceptor of BatchCommands takes its calls over; grpc-js only needs to know the method. */
const BATCH_HANDLER: UntypedServiceImplementation = {
  BatchCommands: (call: { emit(event: "error", status: object): void }) => {
    call.emit("error", internal("BatchCommands was not taken over"));
  },
};

/**
 * Binds the port. A store does this first: it reports the bound port to PD, and storage exists only
 * after PD has answered. Rejects with RUTILE:Net:AddressInUse or RUTILE:Net:Listen if the address
 * cannot be bound.
 */
export async function listenTikvServer(options: ServerOptions, deps: ListenDeps): Promise<TikvListener> {
  let services: Services | undefined;
  const h2 = (socket: Socket): void => {
    if (services === undefined) {
      socket.destroy();
      return;
    }
    services.guard.addConnection(socket);
    services.injector.inject(socket);
  };
  const front = await listenFront(options, { h2 }, deps);
  return {
    port: front.port,
    serve(storage, raft, recallMarks, disk, timestamps) {
      assert(services === undefined, "a listener serves one store");
      services = createServices(options, { ...deps, storage, raft, recallMarks, disk, timestamps });
      return runningServer({ ...services, front });
    },
    close: () => front.destroy(),
  };
}

interface Services {
  readonly health: HealthController;
  readonly batch: BatchCommands;
  readonly links: LinkStreams | undefined;
  readonly guard: RequestGuard;
  readonly injector: GrpcInjector;
  readonly counters: BatchCounters;
  readonly raft: RaftService | undefined;
  readonly deadlocks: DeadlockService;
  readonly storage: Storage;
}

function createServices(options: ServerOptions, deps: ServerDeps): Services {
  const { storage, logger, clock, kernels, disk, timestamps } = deps;
  const counters = newBatchCounters();
  const metrics = registerServerMetrics(deps.metrics, counters, kernels);
  const health = new HealthController(storage.storeId, clock, disk);
  const context = { storage, logger, clock, kernels, disk };
  const observe = coprMetrics(deps.metrics);
  const copr = { observe, looksUpRows: deps.access === undefined, ...context };
  const rpcs = [...TIKV_RPCS, ...TXN_RPCS, ...coprRpcs(copr), health.feedbackRpc()];
  const budget = deps.budget ?? new ReadBudget(options, deps.metrics);
  const batch = new BatchCommands(options, {
    budget,
    context,
    kernels,
    logger,
    health,
    rpcs,
    counters,
    metrics,
    defer: afterPoll,
  });
  const links =
    timestamps !== undefined && options.enableRequestBatch
      ? portLinks(options, { ...context, budget, timestamps }, metrics)
      : undefined;
  const failStreams = (status: GrpcStatus): void => {
    batch.failAll(status);
    links?.failAll(status);
  };
  const guard = new RequestGuard(options, logger);
  // PD's timestamps can be far ahead of every clock, as after admin/reset-ts, and locks age by them.
  const nowMs = (): number => Math.max(clock.nowMs(), storage.txn.maxTs.pdClockMs);
  const facts = { nowMs, lockedKeys: lockedKeys(storage) };
  const server = new Server({
    ...grpcOptions(options),
    interceptors: [
      ...(options.enableRequestBatch ? [directRead] : []),
      largeRequests(options, rpcs, storage.batch.entrySizeMaxBytes),
      guard.interceptor,
      ...(disk === undefined ? [] : [leftOutGuard(disk, failStreams)]),
      ...(deps.access === undefined ? [] : [accessInterceptor(deps.access, facts)]),
      batch.interceptor,
      ...(links === undefined ? [] : [links.interceptor]),
      ...(deps.raft === undefined ? [] : [deps.raft.interceptor]),
    ],
  });
  if (links !== undefined) server.addService(...LINK_SERVICE);
  server.addService(serviceDefinition("tikvpb.Tikv", RAW_METHODS), {
    ...unaryHandlers(rpcs, { budget, context, metrics, clock }),
    ...BATCH_HANDLER,
    ...coprStreamHandler(copr),
    ...deps.raft?.handlers(),
  });
  server.addService(serviceDefinition("grpc.health.v1.Health"), health.handlers());
  server.addService(serviceDefinition("debugpb.Debug"), debugHandlers(storage, logger));
  server.addService(serviceDefinition("import_sstpb.ImportSST"), importHandlers(storage.importer, logger));
  server.addService(serviceDefinition("backup.Backup"), backupHandlers(storage, logger));
  server.addService(serviceDefinition("cdcpb.ChangeData"), changeDataHandlers(storage));
  server.addService(serviceDefinition("rutilepb.ChangeFeed"), watchHandlers(storage));
  server.addService(serviceDefinition("rutilepb.Readers"), readersHandlers(storage));
  if (deps.recallMarks !== undefined) {
    const handlers = marksHandlers(storage, deps.recallMarks);
    server.addService(serviceDefinition("rutilepb.StoreMarks"), handlers);
  }
  if (deps.diagnostics !== undefined)
    server.addService(serviceDefinition("diagnosticspb.Diagnostics"), deps.diagnostics);
  const deadlocks = new DeadlockService(storage.txn);
  server.addService(serviceDefinition("deadlock.Deadlock"), deadlocks.handlers());
  const injector = grpcInjector(server, options);
  return { health, batch, links, guard, injector, counters, raft: deps.raft, deadlocks, storage };
}

function runningServer(running: Running): TikvServer {
  const { front, counters } = running;
  let stopping: Promise<void> | undefined;
  return {
    address: `${front.host}:${front.port}`,
    port: front.port,
    counters,
    stop(drainMs) {
      stopping ??= stop(drainMs, running);
      return stopping;
    },
  };
}

interface Running extends Services {
  readonly front: Front;
}

async function stop(drainMs: number, running: Running): Promise<void> {
  running.health.drain();
  await running.front.stopListening();
  running.batch.drain();
  running.links?.drain(SERVER_DRAINING);
  // These can run for hours, and BR asks again for what they leave.
  running.storage.backup.close();
  running.storage.importer.downloads.close();
  const shutdown = running.injector.shutdown(drainMs);
  // Running requests may need messages of other stores to complete.
  await Promise.race([running.guard.idle(), shutdown]);
  running.raft?.stop();
  running.deadlocks.stop();
  running.storage.feed.stop();
  running.guard.cutSilent();
  await shutdown;
  running.batch.stop();
  running.links?.failAll(SERVER_DRAINING);
  running.guard.stop();
  await running.front.destroy();
}
