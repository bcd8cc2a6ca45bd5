/** Maps the configuration to PD's options, and to how PD reaches the etcd that holds its data. */
import { readFileSync } from "node:fs";
import { type Host, isHttps, isLoopback, type PdConfig, tlsPaths, withoutScheme } from "../base/config/index.js";
import { type Logger, rethrowAssertion, TikvError } from "../base/index.js";
import { type EtcdOptions, PD_DEFAULTS, type PdOptions, type ScheduleConfig } from "../pd/index.js";
import { Certificates, type ClientTls } from "../rpc/tls/index.js";
import { advertised } from "./process/ports.js";

function scheduleOptions(config: PdConfig): ScheduleConfig {
  return {
    ...PD_DEFAULTS.schedule,
    maxReplicas: config["replication.max-replicas"],
    locationLabels: config["replication.location-labels"],
    isolationLevel: config["replication.isolation-level"],
    avoidTwoVoters: config["replication.avoid-two-voters"],
    leaderScheduleLimit: config["schedule.leader-schedule-limit"],
    regionScheduleLimit: config["schedule.region-schedule-limit"],
    replicaScheduleLimit: config["schedule.replica-schedule-limit"],
    mergeScheduleLimit: config["schedule.merge-schedule-limit"],
    maxMergeRegionSizeMiB: config["schedule.max-merge-region-size"],
    maxMergeRegionKeys: config["schedule.max-merge-region-keys"],
    splitMergeIntervalMs: config["schedule.split-merge-interval"],
    enableOneWayMerge: config["schedule.enable-one-way-merge"],
    enableCrossTableMerge: config["schedule.enable-cross-table-merge"],
    maxStoreDownTimeMs: config["schedule.max-store-down-time"],
    patrolRegionIntervalMs: config["schedule.patrol-region-interval"],
    lowSpaceRatio: config["schedule.low-space-ratio"],
    tolerantSizeRatio: config["schedule.tolerant-size-ratio"],
    enableJointConsensus: config["schedule.enable-joint-consensus"],
    maxSnapshotCount: config["schedule.max-snapshot-count"],
    maxPendingPeerCount: config["schedule.max-pending-peer-count"],
  };
}

/** Maps the configuration to PD's options. `wanted` is the configured address, `at` the bound one. */
export function pdOptions(config: PdConfig, dataDir: string, wanted: Host, at: Host): PdOptions {
  const scheme = tlsPaths(config) === undefined ? "http" : "https";
  const urls = config["advertise-client-urls"];
  return {
    ...PD_DEFAULTS,
    ...at,
    name: config.name,
    dataDir,
    binding: dataDir === "" ? "memory" : config["engine.binding"],
    advertiseClientUrls: urls.map((url) => `${scheme}://${advertised(url, wanted, at)}`),
    allowedHosts: config["dashboard.allowed-hosts"],
    schedule: scheduleOptions(config),
    tsoSaveIntervalMs: config["tso-save-interval"],
    tsoUpdateIntervalMs: config["tso-update-physical-interval"],
  };
}

const KEYS = { ca: "etcd.ca-path", cert: "etcd.cert-path", key: "etcd.key-path" } as const;

/** Without certificates of its own for etcd, PD shows those of its cluster. */
function etcdTls(config: PdConfig, logger: Logger): ClientTls {
  const [ca, cert, key] = [KEYS.ca, KEYS.cert, KEYS.key].map((name) => config[name] || undefined);
  const own = { files: { ca, cert, key }, names: KEYS };
  // A remote etcd knows nothing of a secret, and may have a public CA. On loopback, `up` has a PD in its place.
  const isLocal = config["etcd.endpoints"].map(withoutScheme).every(isLoopback);
  const shares = (ca ?? cert ?? key) === undefined && (config["security.cert-path"] !== "" || isLocal);
  const { files, names } = shares ? (tlsPaths(config) ?? own) : own;
  return { certificates: new Certificates(files, names, logger), serverName: "" };
}

function etcdUser(config: PdConfig): EtcdOptions["user"] {
  const [name, path] = [config["etcd.username"], config["etcd.password-path"]];
  if (name === "") return undefined;
  try {
    const [password = ""] = readFileSync(path, "utf8").split(/\r?\n/, 1);
    return { name, password };
  } catch (cause) {
    rethrowAssertion(cause);
    // Neither the path nor the cause is quoted, because the path may be the password.
    const what = `cannot read the file (${(cause as NodeJS.ErrnoException).code})`;
    throw new TikvError("RUTILE:Pd:Etcd", `etcd.password-path: ${what}; specify a file that PD can read`);
  }
}

/** Returns undefined for a PD that keeps its data itself. Throws RUTILE:Tls:Files or RUTILE:Pd:Etcd. */
export function etcdOptions(config: PdConfig, logger: Logger): EtcdOptions | undefined {
  const endpoints = config["etcd.endpoints"];
  if (endpoints.length === 0) return undefined;
  return {
    endpoints: endpoints.map(withoutScheme),
    prefix: config["etcd.prefix"],
    leaseMs: Math.round(config.lease * 1000),
    tls: endpoints.some(isHttps) ? etcdTls(config, logger) : undefined,
    user: etcdUser(config),
  };
}
