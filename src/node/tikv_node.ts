/**
 * A store: engine, ports, PD client, storage and gRPC, in the order in which they need each other.
 * The stop of each part is added right after its start, so that a process that is stopped halfway
 * stops what it has started.
 */

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import type { Host } from "../base/config/index.js";
import {
  blockCacheBytes,
  cpuCoresQuota,
  formatAddress,
  isUnspecified,
  keyModeName,
  parseAddress,
  type TikvConfig,
  usableMemoryBytes,
} from "../base/config/index.js";
import { assert, formatSize, Prng, reportedElsewhere } from "../base/index.js";
import { type Kernels, loadKernels } from "../base/kernel/index.js";
import { loopUtilization, realTimers } from "../base/timers/index.js";
import { type Engine, openEngine, type ReadOnlyOptions } from "../engine/index.js";
import { OWN_CALLER } from "../format/region/index.js";
import { PdClient, type PdClientConfig } from "../pd_client/index.js";
import type { ClientTls } from "../rpc/tls/index.js";
import { lowerPriorityOf } from "../store/jobs/index.js";
import {
  MemorySnapDisk,
  MemorySnapFiles,
  NodeSnapFiles,
  type SnapFiles,
  type TransportHooks,
} from "../store/raftstore/index.js";
import {
  DeadlockClient,
  type ListenDeps,
  listenTikvServer,
  type RaftSource,
  type RaftTransport,
  ReadBudget,
  StoreClock,
  startRaftTransport,
  type TikvListener,
} from "../store/server/index.js";
import { listenStatus, type OtherStores, type StatusSources } from "../store/status/index.js";
import {
  KeyLoad,
  LoadWatch,
  type OpenDeadlockTransport,
  type RunningStore,
  startStore,
} from "../store/storage/index.js";
import { diagnosticsHandlers } from "./diagnostics/service.js";
import { type StoreFacts, storeConfigJson } from "./effective_config.js";
import { inKeyModeOf } from "./key_mode.js";
import { bindEngineMetrics } from "./metrics/engines.js";
import { LiveConfig } from "./online/live_config.js";
import { closeMemberOnce } from "./private_dirs.js";
import type { Environment } from "./process/environment.js";
import { addLeaving } from "./process/leaving.js";
import { omitsRules, refuseRulesOfLeader } from "./process/missing_rules.js";
import { advertised, listenOn } from "./process/ports.js";
import { checkDataDir } from "./process/startup_checks.js";
import { startResolvedTsReports } from "./resolved_ts_reports.js";
import {
  engineOptions,
  loadWatchOptions,
  raftstoreOptions,
  raftTransportOptions,
  serverOptions,
  storageOptions,
  withoutUpkeep,
} from "./tikv_options.js";
import { gateOf, type NodeTls, openTls } from "./tls.js";

export interface TikvNodeOptions {
  readonly config: TikvConfig;
  /**
   * The keys that the operator has set; for those of the key mode that are missing, a directory keeps its
   * own values. Without this set, all values of `config` count as set.
   */
  readonly given?: ReadonlySet<string>;
  /** Empty = in memory. */
  readonly dataDir: string;
  /** Present: nothing in `dataDir` changes, and what the store writes is lost. No client may write. */
  readonly readOnly?: ReadOnlyOptions | undefined;
  /** host:port each. */
  readonly pdEndpoints: readonly string[];
  /** Opens PD's client in place of the default; it gets this store's options. */
  readonly openPd?: (config: PdClientConfig) => PdClient;
  /** Gives the timestamps of the cluster with this id, while a PD in this process leads it. */
  readonly ownTso?: {
    timestampsAtOnce?(count: number, clusterId: bigint): bigint | undefined;
    newestIssued?(clusterId: bigint): bigint | undefined;
  };
  /** Its probes and metrics include them. */
  readonly others?: OtherStores | undefined;
  /** Asked at the stop: whether the store hands its leaders over first. Default: it does. */
  readonly handsOver?: () => boolean;
  /** Serves the store in another way. Then it has no port until listen() is called. */
  readonly serve?: (store: RunningStore, budget: ReadBudget, kernels: Kernels) => void;
}

export interface TikvNode {
  readonly id: number;
  /** Address that clients connect to. */
  readonly address: string;
  /** Address on which gRPC actually listens. */
  readonly listenAddress: string;
  /** null without a status server. */
  readonly statusAddress: string | null;
  /** The binding that opened. */
  readonly engine: string;
  readonly keyMode: "V1" | "V1TTL" | "V2";
  /** Why the store refuses writes, if it does. */
  readonly warning: string | undefined;
  /** `Engine.warning`, which is in the log already. */
  readonly engineWarning: string | undefined;
  /** See Storage. */
  runDuePasses(): Promise<void>;
  /** See Storage. */
  gcDueTs(): bigint;
  /** See DiskWatchdog.suspect. */
  suspectDisk(): void;
  /** Opens the ports, unless they are open. */
  listen(): Promise<void>;
}

/** The subdirectory of the data directory that is RocksDB's, as in TiKV. */
export const ENGINE_DIR = "db";
/** RocksDB's name for them. Flushes keep their priority, because writes wait for those. */
const COMPACTION_THREADS = "rocksdb:low";

/** Starts a store and waits until it serves requests, for as long as PD is absent. */
export async function startTikvNode(options: TikvNodeOptions, env: Environment): Promise<TikvNode> {
  const { config: asked, dataDir, given, handsOver, openPd, pdEndpoints, readOnly, serve } = options;
  const { metrics, clock, signal, shutdown, fatal } = env;
  const logger = env.logger.child({ component: "tikv" });
  const engine = await openStoreEngine(asked, options, env);
  const config = given === undefined ? asked : inKeyModeOf(engine, asked, given, logger);
  // Access rules depend on the key mode.
  const tls = openTls(config, logger);
  const live = await openLiveConfig(config, options, env);
  const cores = { name: "tikv_server_cpu_cores_quota", help: "Cores that this process may use." };
  metrics.gauge(cores).set(cpuCoresQuota());
  const kernels = serve === undefined ? loadKernels() : sharedKernels();
  const running: { store?: RunningStore } = {};
  const budget = new ReadBudget(serverOptions(config), metrics);
  const bind = (): Promise<TikvListener> => bindStore(config, { budget, dataDir, kernels, tls }, env);
  const listener = serve === undefined ? await bind() : undefined;
  const bound = { host: hostOf(config).host, port: (listener ?? hostOf(config)).port };
  const address = advertised(config["server.advertise-addr"], hostOf(config), bound);
  const listenAddress = formatAddress(bound);
  env.addOwnAddress(address, listenAddress);
  const addresses = { addr: listenAddress, advertiseAddr: address };
  const facts = { ...addresses, dataDir, pdEndpoints, binding: engine.binding };
  const watchDeps = { clock, prng: randomPrng(), utilization: loopUtilization() };
  const loadWatch = new LoadWatch(live.follow(loadWatchOptions), watchDeps);
  const keyLoad = new KeyLoad({ clock, timers: realTimers, prng: randomPrng(), watch: loadWatch });
  shutdown.add("samples of keys", async () => keyLoad.stop());
  const openStatus = () => bindStatus(config, { facts, keyLoad, live, others: options.others, running, tls }, env);
  const statusAddress = serve === undefined ? await openStatus() : config["server.status-addr"];
  const pdConfig = {
    endpoints: pdEndpoints,
    log: logger,
    tls: tls?.client,
    triesLink: true,
    callerComponent: OWN_CALLER,
  };
  const pd = openPd === undefined ? new PdClient(pdConfig) : openPd(pdConfig);
  shutdown.add("pd client", async () => pd.close());
  const placement = { address, statusAddress: statusAddress ?? "", dataDir };
  const raft = raftTransport(config, { kernels, pd, tls: tls?.client }, env);
  const starting = startStore(
    {
      raftstore: live.follow((now) => raftstoreOptions(readOnly ? withoutUpkeep(now) : now, placement)),
      storage: live.follow((now) => storageOptions(readOnly ? withoutUpkeep(now) : now, usableMemoryBytes())),
    },
    {
      ...{ engine, pd, clock, logger, metrics, kernels, signal, onFatal: fatal },
      timers: realTimers,
      prng: randomPrng(),
      keyLoad,
      loadWatch,
      beforeJoining: async () => {
        // A store without a port has no clients with certificates.
        if (serve === undefined && omitsRules(config, given)) await refuseRulesOfLeader(pd, logger, signal);
      },
      ownTimestamp: () => running.store && options.ownTso?.timestampsAtOnce?.(1, running.store.storage.clusterId),
      newestIssued: () => running.store && options.ownTso?.newestIssued?.(running.store.storage.clusterId),
      snapFiles: openSnapFiles(readOnly ? "" : dataDir),
      transport: (hooks) => raft.start(hooks).transport,
      checkLeader: {
        send: (...leaders) => raft.running?.checkLeader.send(...leaders),
        sendSleepers: (...list) => raft.running?.checkLeader.sendSleepers(...list),
        viewStampOf: async (storeId) => raft.running?.checkLeader.viewStampOf(storeId),
        tellDestroyed: async (...range) => raft.running?.checkLeader.tellDestroyed(...range) ?? false,
        ask: async (...leaders) => raft.running?.checkLeader.ask(...leaders) ?? [],
      },
      deadlockTransport: raft.deadlockTransport,
    },
  );
  // A stop during the start waits until the start has ended: the engine must not close under it.
  shutdown.add("start of the store", async () => {
    if (running.store === undefined) pd.close();
    const started = await starting.catch(reportedElsewhere);
    await started?.stop();
  });
  const store = await starting;
  shutdown.add("store", () => store.stop());
  running.store = store;
  live.watch(() => store.reconfigure());
  // The status port has taken changes during the start too.
  store.reconfigure();
  // Only SQL nodes read these reports, and they need a port.
  const stopReports = listener && startResolvedTsReports(store, pd);
  shutdown.add("resolved ts reports", async () => stopReports?.());
  const { disk, recallMarks, storage } = store;
  const present = new StoreClock(pd, (count) => options.ownTso?.timestampsAtOnce?.(count, storage.clusterId));
  shutdown.add("clock of the store", async () => present.stop());
  const serveOn = (port: TikvListener): void => {
    const server = port.serve(storage, raft.running?.service, recallMarks, disk, present.take);
    const graceMs = config["server.graceful-shutdown-timeout"];
    assert(raft.running !== undefined, "a store that has started has its transport");
    const others = raft.running.checkLeader;
    addLeaving({ handsOver, others, server, store }, graceMs, { clock, logger, shutdown });
  };
  let listening = listener && Promise.resolve(serveOn(listener));
  serve?.(store, budget, kernels);
  const warning = store.warning();
  return {
    id: store.storeId,
    address,
    listenAddress,
    statusAddress,
    engine: engine.description,
    keyMode: keyModeName(config),
    warning,
    engineWarning: engine.warning,
    runDuePasses: () => storage.runDuePasses(),
    gcDueTs: () => storage.gcDueTs,
    suspectDisk: () => store.suspectDisk(),
    listen: () => (listening ??= openStatus().then(bind).then(serveOn)),
  };
}

/** Opens the configuration that POST /config changes, and lets the level of the log follow it. */
async function openLiveConfig(
  values: TikvConfig,
  { dataDir, given, readOnly }: TikvNodeOptions,
  { logger, shutdown }: Environment,
): Promise<LiveConfig> {
  const configured = { values, given: given ?? new Set(Object.keys(values)) };
  const live = await LiveConfig.open(
    configured,
    dataDir,
    logger.child({ component: "config" }),
    readOnly !== undefined,
  );
  shutdown.add("config changes", () => live.close());
  const followLevel = (before: TikvConfig): void => {
    const level = live.values["log.level"];
    if (level !== before["log.level"]) logger.setLevel(level);
  };
  followLevel(values);
  live.watch(followLevel);
  return live;
}

/** The subdirectory of the data directory that holds received snapshots, as in TiKV. */
export const SNAP_DIR = "snap";

interface RaftStarter {
  running?: RaftTransport;
  start(hooks: TransportHooks): RaftTransport;
  /** To be called after `start`, which gets this store's id. */
  readonly deadlockTransport: OpenDeadlockTransport;
}

/** How long connecting to the leader of deadlock detection may take, ms. */
const DEADLOCK_CONNECT_TIMEOUT_MS = 1500;

interface RaftStarterDeps {
  readonly kernels: Kernels;
  readonly pd: PdClient;
  readonly tls: ClientTls | undefined;
}

/** Returns a starter for the traffic with other stores; it waits until this store has its id. */
function raftTransport(config: TikvConfig, { kernels, pd, tls }: RaftStarterDeps, env: Environment): RaftStarter {
  const { metrics } = env;
  let own: RaftSource | undefined;
  const starter: RaftStarter = {
    start({ storeId, clusterId, events, snapshots }) {
      own = { storeId, clusterId };
      const logger = env.logger.child({ component: "raft client" });
      const deps = { events, snapshots, pd, kernels, timers: realTimers, logger, metrics, tls };
      const running = startRaftTransport(own, raftTransportOptions(config), deps);
      env.shutdown.add("raft transport", async () => running.close());
      starter.running = running;
      return running;
    },
    deadlockTransport(hooks) {
      assert(own !== undefined, "deadlock detection starts after the store has its id");
      const logger = env.logger.child({ component: "deadlock client" });
      const connectTimeoutMs = DEADLOCK_CONNECT_TIMEOUT_MS;
      return new DeadlockClient({ own, pd, logger, connectTimeoutMs, tls }, hooks);
    },
  };
  return starter;
}

let kernelsOfThread: Kernels | undefined;

/** For the stores of a program, which may open many: each new linear memory makes V8 collect its whole heap. */
function sharedKernels(): Kernels {
  kernelsOfThread ??= loadKernels();
  return kernelsOfThread;
}

function randomPrng(): Prng {
  return new Prng(randomBytes(8).readBigUInt64LE());
}

function openSnapFiles(dataDir: string): SnapFiles {
  if (dataDir === "") return new MemorySnapFiles(new MemorySnapDisk(), realTimers);
  return new NodeSnapFiles(join(dataDir, SNAP_DIR));
}

function hostOf(config: TikvConfig): Host {
  return parseAddress(config["server.addr"]) as Host;
}

async function openStoreEngine(
  config: TikvConfig,
  { dataDir, readOnly }: TikvNodeOptions,
  env: Environment,
): Promise<Engine> {
  if (dataDir !== "" && !readOnly) checkDataDir(dataDir);
  const path = dataDir === "" ? "" : join(dataDir, ENGINE_DIR);
  const onWarning = (text: string): void => env.logger.warn(text, { component: "engine" });
  const engine = await openEngine({
    ...engineOptions(config, path, env.fatal),
    onWarning,
    readOnly,
  });
  env.shutdown.add("engine", () => engine.close());
  if (path !== "" && !readOnly) closeMemberOnce(dataDir, [path, join(dataDir, SNAP_DIR)], env.logger);
  if (path !== "") lowerPriorityOf(COMPACTION_THREADS);
  bindEngineMetrics(env.metrics, engine, "kv");
  env.logger.info("engine is open", {
    engine: engine.description,
    path,
    usable_memory: formatSize(usableMemoryBytes()),
    block_cache: formatSize(blockCacheBytes(config)),
  });
  if (engine.warning !== undefined) env.logger.warn(engine.warning);
  return engine;
}

async function bindStore(
  config: TikvConfig,
  {
    dataDir,
    tls,
    ...shared
  }: Pick<ListenDeps, "budget" | "kernels"> & {
    readonly dataDir: string;
    readonly tls: NodeTls | undefined;
  },
  env: Environment,
): Promise<TikvListener> {
  const logger = env.logger.child({ component: "grpc" });
  const wanted = { flag: "--addr", address: hostOf(config), retry: env.options.portRetry };
  const { clock, metrics } = env;
  const diagnostics = diagnosticsHandlers(dataDir, env);
  const deps = {
    ...shared,
    clock,
    metrics,
    logger,
    diagnostics,
    tls: tls?.server,
    gate: gateOf(config, config["server.addr"], dataDir, join(dataDir, ENGINE_DIR)),
    access: tls?.access,
  };
  const options = serverOptions(config);
  const listener = await listenOn(wanted, (at) => listenTikvServer({ ...options, ...at }, deps));
  env.shutdown.add("grpc port", () => listener.close());
  return listener;
}

interface StatusParts {
  readonly facts: Omit<StoreFacts, "statusAddr" | "advertiseStatusAddr">;
  readonly keyLoad: KeyLoad;
  readonly live: LiveConfig;
  readonly others: OtherStores | undefined;
  readonly running: { readonly store?: RunningStore };
  readonly tls: NodeTls | undefined;
}

async function bindStatus(
  config: TikvConfig,
  { facts, keyLoad, live, others, running, tls }: StatusParts,
  env: Environment,
): Promise<string | null> {
  const configured = config["server.status-addr"];
  if (configured === "") return null;
  const address = parseAddress(configured) as Host;
  let shown = { statusAddr: configured, advertiseStatusAddr: "" };
  const sources: StatusSources = {
    home: () => ({
      address: facts.advertiseAddr,
      pdEndpoints: facts.pdEndpoints,
      isSecure: tls !== undefined,
    }),
    readiness: () => ({
      isStarted: running.store !== undefined,
      isConnectedToPd: running.store?.isConnectedToPd() ?? false,
      arePeersCaughtUp: running.store?.arePeersCaughtUp() ?? false,
      canPeersVote: running.store?.canPeersVote() ?? false,
      isDiskStalled: running.store?.disk.isStalled ?? false,
      isStopping: env.shutdown.isRunning,
    }),
    others,
    metrics: (names) => env.metrics.scrape(names),
    config: () => storeConfigJson(live.values, { ...facts, ...shown }),
    online: live,
    regionIds: () => running.store?.regions().map((region) => region.id) ?? [],
    leaderless: () => running.store?.leaderless(),
    disk: () => running.store?.disk,
    diskUsage: () => running.store?.diskUsage(),
    incomingBytes: () => running.store?.incomingBytes(),
    appliedBytes: () => running.store?.appliedBytes(),
    keyLoad: (direction, lastMs) => keyLoad.report(direction, lastMs),
    regionMeta: (id) => running.store?.regionMeta(id),
    txn: () => running.store?.txnStatus(),
    slow: () => running.store?.slowCommands(),
  };
  const logger = env.logger.child({ component: "status" });
  const { clock, metrics } = env;
  const gate = gateOf(config, configured, facts.dataDir, join(facts.dataDir, ENGINE_DIR));
  const deps = { sources, logger, clock, metrics, gate, tls: tls?.probed, access: tls?.access };
  const wanted = { flag: "--status-addr", address, retry: env.options.portRetry };
  const hostNames = [
    facts.advertiseAddr,
    config["server.advertise-status-addr"],
    ...config["server.status-allowed-hosts"],
  ];
  const server = await listenOn(wanted, (at) => listenStatus({ hostNames, ...at }, deps));
  env.shutdown.add("status server", () => server.close());
  const bound = { host: address.host, port: server.port };
  // Nobody can connect to 0.0.0.0, but the host under which the store is reached has this port too.
  const reached = isUnspecified(configured) ? (parseAddress(facts.advertiseAddr) as Host) : address;
  const own = { host: reached.host, port: address.port };
  const advertise = advertised(config["server.advertise-status-addr"], own, bound);
  env.addOwnAddress(advertise, formatAddress(bound));
  shown = { statusAddr: formatAddress(bound), advertiseStatusAddr: advertise };
  return advertise;
}
