/** The placement driver of a process: its start, its port, its stop. */
import { randomBytes } from "node:crypto";
import type { RequestListener } from "node:http";
import { type Host, type PdConfig, parseAddress } from "../base/config/index.js";
import { rethrowAssertion } from "../base/index.js";
import { type Engine, ifReadersLeft, openEngine, type ReadOnlyOptions } from "../engine/index.js";
import { ClientKeyReader, pageListener, StoreHttp } from "../pd/dashboard/index.js";
import { type PdDeps, type PdView, startElectedPd, startPd } from "../pd/index.js";
import { addressOf } from "../pd_client/index.js";
import { certificateGate } from "../rpc/access/index.js";
import type { Link } from "../rpc/link/index.js";
import type { ClientTls } from "../rpc/tls/index.js";
import { keyPathInEffect } from "./continuous_backup/kept_key.js";
import type { NodeBackup } from "./continuous_backup/start.js";
import { diagnosticsHandlers } from "./diagnostics/service.js";
import { pdConfigJson } from "./effective_config.js";
import type { GcLeader, GcLeaderDeps } from "./gc_leader.js";
import { startGcLeader } from "./gc_leader_node.js";
import { bindEngineMetrics } from "./metrics/engines.js";
import { etcdOptions, pdOptions } from "./pd_options.js";
import { closeMemberOnce } from "./private_dirs.js";
import type { Environment } from "./process/environment.js";
import { fileShares } from "./process/open_files.js";
import { listenOn } from "./process/ports.js";
import { checkDataDir } from "./process/startup_checks.js";
import { gateOf, openTls } from "./tls.js";

/** Returns the dashboard's listener; `endpoint` returns where PD serves clients, once it does. */
function dashboardListener(
  config: PdConfig,
  view: PdView,
  startedMs: number,
  endpoint: () => string,
  tls: ClientTls | undefined,
  { clock, logger }: Environment,
): RequestListener {
  const http = new StoreHttp(tls);
  return pageListener({
    view,
    http,
    keys: config["dashboard.enable-key-browser"] ? new ClientKeyReader({ endpoint, tls }) : undefined,
    nowMs: () => clock.nowMs(),
    startedMs,
    logger: logger.child({ component: "page" }),
  });
}

export interface PdNode {
  /** host:port that was actually bound. */
  readonly address: string;
  /** host:port that PD tells clients. It works from inside this process too. */
  readonly advertisedAddress: string;
  /** The binding that opened. */
  readonly engine: string;
  /** What this process connects to members with. */
  readonly clientTls: ClientTls | undefined;
  /** Runs a round of its GC leader, if one is due. */
  runDueGc(): Promise<void>;
  /** Whether this PD leads a cluster that has a store. */
  leads(): boolean;
  /** Whether it is the only PD, and has only one store. */
  isAlone(): boolean;
  /** See Pd.timestampsAtOnce(). Returns undefined for another cluster's id. */
  readonly timestampsAtOnce: (count: number, clusterId: bigint) => bigint | undefined;
  /** See Pd.newestIssued(). Returns undefined for another cluster's id. */
  readonly newestIssued: (clusterId: bigint) => bigint | undefined;
}

/** How a PD without etcd starts, and how its GC leader reaches the cluster if not by its ports. */
export interface PdNodeOptions {
  readonly start?: typeof startPd;
  readonly connect?: () => Link;
  readonly backup?: NodeBackup;
  /** The keys of the configuration that the user has set. */
  readonly given?: ReadonlySet<string>;
  readonly isTool?: boolean;
  readonly isBesideStore?: (() => boolean) | undefined;
  readonly storeDueTs?: GcLeaderDeps["storeDueTs"];
  /** See PdOptions. */
  readonly onSlowSave?: (() => void) | undefined;
  readonly readOnly?: ReadOnlyOptions | undefined;
}

/**
 * Starts PD and waits until it serves requests. `dataDir` is empty in memory; `flag` names the flag
 * that sets the address, for errors.
 */
export async function startPdNode(
  config: PdConfig,
  dataDir: string,
  flag: string,
  env: Environment,
  { backup, connect, given = new Set(), isTool = false, readOnly, start = startPd, ...beside }: PdNodeOptions = {},
): Promise<PdNode> {
  const { isBesideStore, onSlowSave, storeDueTs } = beside;
  const { clock, metrics, shutdown, fatal } = env;
  const logger = env.logger.child({ component: "pd" });
  const etcd = etcdOptions(config, logger);
  try {
    if (dataDir !== "" && !readOnly) checkDataDir(dataDir);
  } catch (error) {
    rethrowAssertion(error);
    // Beside an etcd the directory holds only a note. PD serves without one, and warns.
    if (etcd === undefined) throw error;
  }
  const tls = openTls(config, logger);
  let engine: Engine | undefined;
  let endpoint = "";
  let gcLeader: GcLeader | undefined;
  let level = config["log.level"];
  const deps: PdDeps = {
    openEngine: async (options) => {
      const library = config["engine.library"];
      engine = await openEngine({
        ...options,
        library,
        readOnly,
        openTablesMax: fileShares().pdTables,
      });
      return engine;
    },
    clock,
    logger,
    tls: tls && { server: tls.probed, client: tls.client },
    gate: tls?.probed.certificates.hasCa
      ? certificateGate
      : gateOf(config, config["client-urls"][0] as string, dataDir),
    access: tls?.access,
    metrics,
    metricsText: () => metrics.scrape(),
    settings: (kept) => {
      const inEffect = {
        ...{ ...config, ...kept, "log.level": level },
        "backup.continuous": backup?.target ?? "",
        "backup.key-path": keyPathInEffect(config["backup.key-path"], dataDir),
      };
      return pdConfigJson(inEffect, engine?.binding ?? config["engine.binding"]);
    },
    setLogLevel: (wanted) => {
      level = wanted;
      env.logger.setLevel(level);
      logger.info("log level is changed", { log_level: level });
    },
    runGc: async () => {
      const round = await gcLeader?.runNow();
      if (isTool && (round === undefined || (round.kind === "off" && round.reason === "disabled")))
        return "the directory records no gc.life-time, or that GC is off; open it once with gc.enable = true";
      return round?.kind === "failed" ? round.reason : undefined;
    },
    diagnostics: diagnosticsHandlers(dataDir, env),
    page: (view, startedMs) => dashboardListener(config, view, startedMs, () => endpoint, tls?.client, env),
    backup: backup?.runner,
    onFatal: fatal,
    randomU32: () => randomBytes(4).readUInt32LE(),
  };
  const address = parseAddress(config["client-urls"][0] as string) as Host;
  const wanted = { flag, address, retry: env.options.portRetry };
  const pd = await listenOn(wanted, (at) => {
    const options = {
      ...pdOptions(config, dataDir, address, at),
      isReadOnly: readOnly !== undefined,
      tsoIsExact: connect !== undefined,
      isBesideStore,
      onSlowSave,
      isBackupOff: backup?.isTurnedOff,
      kept: { configured: config, given, isTool },
    };
    return etcd === undefined ? start(options, deps) : startElectedPd(options, etcd, deps, env.signal);
  });
  const advertised = pd.clientUrls.flatMap((url) => addressOf(url) ?? []);
  for (const each of advertised) env.addOwnAddress(each, pd.address);
  endpoint = advertised[0] ?? pd.address;
  shutdown.add("pd", () => pd.stop());
  // Not earlier: with --port-retry, earlier attempts opened engines that are closed again.
  if (engine !== undefined) bindEngineMetrics(metrics, engine, "pd");
  if (dataDir !== "" && !readOnly) {
    closeMemberOnce(dataDir, [dataDir], logger);
    await ifReadersLeft(dataDir, async () => pd.gc.holdForReaders?.());
  }
  const own = { address: endpoint, gc: pd.gc, connect, isTool, storeDueTs };
  if (!readOnly) gcLeader = startGcLeader(config, own, tls?.client, env);
  return {
    address: pd.address,
    advertisedAddress: endpoint,
    engine: pd.engine,
    clientTls: tls?.client,
    runDueGc: async () => void (await gcLeader?.runDue()),
    leads: () => pd.gc.isBootstrapped,
    isAlone: () => pd.gc.hasOneStore === true,
    timestampsAtOnce: (count, clusterId) => (clusterId === pd.clusterId ? pd.timestampsAtOnce?.(count) : undefined),
    newestIssued: (clusterId) => (clusterId === pd.clusterId ? pd.newestIssued?.() : undefined),
  };
}
