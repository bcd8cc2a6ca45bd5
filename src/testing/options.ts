/** The options of a Cluster, and their conversion to a configuration. */
import { hasChosenSecurity, type Loaded, loadProgramKeys } from "../base/config/index.js";
import { hasTcpTable } from "../base/os/index.js";
import { type CertificatePaths, pathsIn } from "../node/index.js";
import { SERVER_NAME } from "../rpc/tls/index.js";

export interface ClusterOptions {
  /** Initial number of stores; default 3. */
  readonly stores?: number | undefined;
  /**
   * Whether PD and each store run as separate processes, or in this one. With "inProcess", they start faster, but
   * cannot be killed with SIGKILL or paused. Default "processes".
   */
  readonly mode?: "processes" | "inProcess" | undefined;
  /** Settings of the config file, such as { "storage.enable-ttl": true }. */
  readonly config?: Readonly<Record<string, ConfigValue>> | undefined;
  /**
   * Whether the Raft tick is shortened, so that a lost leader is replaced within a second or two; default true. If
   * false, or if `config` contains a Raft timing setting, the production defaults apply.
   */
  readonly shortTicks?: boolean | undefined;
  /** Labels such as "zone=z1,host=h1". Store i gets the entry at index i modulo the length of the list. */
  readonly labels?: readonly string[] | undefined;
  /** Directory for all data. The default is a new directory, which stop() removes. */
  readonly dataDir?: string | undefined;
  /** Keeps all data in memory. A store that terminates loses its data and cannot be restarted. */
  readonly memory?: boolean | undefined;
  /**
   * Encrypts all connections with certificates that the cluster generates. Cluster.tls holds the certificates for
   * clients.
   */
  readonly tls?: boolean | undefined;
  /** Ports that PD and the stores advertise; by default, any free ports. */
  readonly ports?: { readonly pd: number; store(index: number): number } | undefined;
  /** Seed for choosing which requests and messages are affected by a fault with a fraction; default 1. */
  readonly seed?: bigint | undefined;
  /**
   * The wall clock of PD and the stores, in ms since 1970; default Date.now. Timestamps, locks and expiries follow this
   * clock, so a test need not wait for them. Available only in mode "inProcess".
   */
  readonly nowMs?: (() => number) | undefined;
  /** Called with each line that PD or a store logs. */
  readonly onLog?: ((member: string, line: string) => void) | undefined;
  /** Called when PD or a store has terminated unexpectedly. Cluster.deaths also lists these members. */
  readonly onDeath?: ((member: string, why: string) => void) | undefined;
}

export type ConfigValue = string | number | boolean | readonly string[];

/** Thrown when a Cluster gets invalid arguments, or does not reach a state in time. */
export class ClusterError extends Error {}

const TICK = "raftstore.raft-base-tick-interval";
/** The keys that must agree with the tick: who sets one has a tick in mind. */
const TIMING_KEYS = [
  TICK,
  "raftstore.raft-heartbeat-ticks",
  "raftstore.raft-election-timeout-ticks",
  "raftstore.raft-store-max-leader-lease",
];

function defaultTick(options: ClusterOptions): Readonly<Record<string, string>> {
  const { config, mode, shortTicks } = options;
  if (shortTicks === false || TIMING_KEYS.some((key) => config?.[key] !== undefined)) return {};
  // Members in one process stall together. A process can stall alone, and the others then elect.
  return { [TICK]: mode === "inProcess" ? "50ms" : "100ms" };
}

/**
 * Returns the configuration of `options`, with certificates from `tlsDir` if there is one. Throws
 * ClusterError, which lists all problems.
 */
export function clusterConfig(options: ClusterOptions, tlsDir?: string): Loaded<"start"> {
  const keys = {
    ...options.config,
    ...defaultTick(options),
    ...(tlsDir !== undefined && tlsKeys(pathsIn(tlsDir, SERVER_NAME))),
  };
  const labels = (options.labels ?? []).map((value) => ({
    flag: "labels",
    key: "server.labels",
    value,
  }));
  const loaded = loadProgramKeys(keys, labels);
  if (!loaded.ok) throw new ClusterError(loaded.error);
  const { given, values } = loaded.value;
  if (hasChosenSecurity(values) || hasTcpTable()) return loaded.value;
  // Members would make a secret for themselves, which the clients under test do not have.
  return {
    ...loaded.value,
    values: { ...values, "security.insecure": true },
    given: new Set([...given, "security.insecure"]),
  };
}

function tlsKeys({ ca, cert, key }: CertificatePaths): Readonly<Record<string, string>> {
  return { "security.ca-path": ca, "security.cert-path": cert, "security.key-path": key };
}
