/** Connects a client and builds its parts: first PD, then the keyspace, then everything else. */

import { setMaxListeners } from "node:events";
import type { PdReply } from "../format/region/index.js";
import { OWN_CALLER } from "../format/region/index.js";
import { PdClient, type PdClientConfig } from "../pd_client/index.js";
import type { Link } from "../rpc/link/index.js";
import { PORT_FULL_TEXT } from "../rpc/tls/index.js";
import { ClientError, invalidArgument, isDenial } from "./errors.js";
import type { KeyMode } from "./key_mode.js";
import {
  type ApiVersionName,
  CLIENT_DEFAULTS,
  type ClientOptions,
  FOR_BACKUPS,
  FOR_DASHBOARD,
} from "./options/client.js";
import type { ClientTime, PdPort, StoreRpc } from "./ports.js";
import { awakeTime, REAL_TIME } from "./real_time.js";
import { Backoffer, beforeEnd } from "./region/backoff.js";
import { checkOneCluster } from "./region/cluster_check.js";
import { onPdFailure, RegionLocator } from "./region/locator.js";
import { RegionSender } from "./region/request.js";
import { ResponseSizes } from "./region/response_sizes.js";
import { StoreCache } from "./region/store_cache.js";
import { findApiVersion } from "./region/store_version.js";
import { LinkRpc } from "./rpc/link_rpc.js";
import { RpcPool } from "./rpc/pool.js";
import { Spans } from "./spans.js";
import { openTls } from "./tls.js";
import type { OperationOptions } from "./types.js";

/** The interfaces through which a client reaches the outside world, once PD has identified the cluster and keyspace. */
export interface ClientPorts {
  readonly pd: PdPort;
  readonly rpc: StoreRpc;
  readonly time: ClientTime;
  readonly mode: KeyMode;
  readonly clusterId: bigint;
}

export interface ClientParts extends ClientPorts {
  /** Set if the application collects spans. */
  readonly spans: Spans | undefined;
  readonly locator: RegionLocator;
  readonly sender: RegionSender;
  readonly sizes: ResponseSizes;
}

/** Returns the retries of one operation; `closing` fires when the client is closed. */
export function newBackoffer(
  options: Pick<ClientOptions, "timeoutMs" | "retryBudgetMs">,
  time: ClientTime,
  operation: OperationOptions = {},
  closing?: AbortSignal,
): Backoffer {
  const timeoutMs = operation.timeoutMs ?? options.timeoutMs;
  const signal = operation.signal ?? undefined;
  // One signal may end thousands of operations: Node would warn of a leak.
  if (signal instanceof EventTarget) setMaxListeners(0, signal);
  return new Backoffer({ budgetMs: options.retryBudgetMs, timeoutMs, signal, closing }, time);
}

/** Asks PD until it responds; throws what onPdFailure throws. */
export async function untilAnswered<T>(op: Backoffer, ask: () => Promise<PdReply<T>>): Promise<T> {
  for (;;) {
    const reply = await ask();
    if (reply.ok) return reply.value;
    await onPdFailure(op, reply.error);
  }
}

type PartsOptions = Pick<ClientOptions, "regionCacheMax" | "regionTtlMs" | "requestTimeoutMs"> &
  Partial<Pick<ClientOptions, "log" | "scansFillCache">>;

/** Builds the parts of a client on `ports`. */
export function assembleParts(ports: ClientPorts, options: PartsOptions, spans?: Spans): ClientParts {
  const { clusterId, mode, pd, rpc, time } = ports;
  const { log, requestTimeoutMs, scansFillCache = true } = options;
  const locator = new RegionLocator(pd, mode, options, () => time.nowMs());
  const stores = new StoreCache(pd, () => time.nowMs(), log);
  const sender = new RegionSender({
    locator,
    stores,
    rpc,
    mode,
    clusterId,
    requestTimeoutMs,
    scansFillCache,
    isForBackups: FOR_BACKUPS in options,
    isForDashboard: FOR_DASHBOARD in options,
    time,
    log,
  });
  return { ...ports, locator, sender, sizes: new ResponseSizes(), spans };
}

/** What all parts of a client share: PD, connections to stores, and their cached responses. */
export interface Connection extends Omit<ClientPorts, "mode" | "pd">, Linked {
  readonly pd: PdClient;
  readonly spans: Spans | undefined;
  readonly apiVersion: ApiVersionName;
  /** With API V2. */
  readonly keyspaceId: number;
}

export interface Linked {
  /** Reaches PD and its only store, and replaces every address. The connection closes it. */
  readonly link?: Link | undefined;
  /**
   * Whether the store may choose the start_ts of a single write. A client that outlives its store must know that
   * timestamp, to find out the outcome of a write that got no response.
   */
  readonly stampsWrites?: boolean;
}

/** Follows the steps of connecting, to report at which step the time ran out. */
interface Approach {
  /** Asks PD for the cluster's id. */
  ask(pd: PdClient): Promise<PdReply<bigint>>;
  onWait(forStores: boolean): void;
}

/**
 * Connects to PD. Throws PdUnavailable, PdRefused, Refused, ClusterMismatch, InvalidArgument; then no connection
 * stays open. `limits` are those of connecting.
 */
export async function openConnection(
  options: ClientOptions & Linked,
  limits: Pick<ClientOptions, "timeoutMs" | "retryBudgetMs"> & {
    readonly signal?: AbortSignal | undefined;
  },
  approach?: Approach,
): Promise<Connection> {
  const { keyspace, link, log, pdEndpoints } = options;
  const time = awakeTime();
  const op = newBackoffer(limits, time, limits.signal ? { signal: limits.signal } : {});
  const tls = openTls(options.tls, pdEndpoints);
  const rpc = link === undefined ? new RpcPool(options, tls) : new LinkRpc(link, options);
  // A store may be lost together with PD. Without this check, calls notice that only after they have their timestamp.
  const onQuiet = (): void => {
    if (rpc instanceof RpcPool) rpc.checkStores();
  };
  const pd = new PdClient({
    endpoints: pdEndpoints,
    callerComponent: FOR_BACKUPS in options ? OWN_CALLER : undefined,
    link,
    log,
    onQuiet,
    tls,
    ...pdLimits(options),
  });
  // The reverse check is needed because direct calls do not contact PD.
  if (rpc instanceof RpcPool) rpc.onQuiet = () => pd.checkLeader();
  const getAllStores: PdClient["getAllStores"] = async () => {
    const reply = await pd.getAllStores();
    approach?.onWait(reply.ok);
    return reply;
  };
  const open = async (): Promise<Connection> => {
    const clusterId = await untilAnswered(op, async () => {
      const reply = await (approach?.ask(pd) ?? pd.clusterId());
      // Later, a denial in discovery counts as an outage, so running workers outlive a restart with wrong rules.
      if (!reply.ok && isDenial(reply.error.message)) throw op.error("RUTILE:Client:Refused", reply.error.message);
      // The message has the reason of each address. One PD that is not full may still let the client in.
      if (reply.ok || reply.error.message.split(PORT_FULL_TEXT).length <= new Set(pdEndpoints).size) return reply;
      throw op.error("RUTILE:Client:TooManyConnections", reply.error.message.replace("no PD leader:", "PD at"));
    });
    await checkOneCluster(pd);
    const apiVersion =
      options.apiVersion === "auto" ? await findApiVersion({ getAllStores }, rpc, clusterId, op) : options.apiVersion;
    approach?.onWait(false);
    if (apiVersion !== "V2" && keyspace !== "" && keyspace !== CLIENT_DEFAULTS.keyspace) {
      const fix = "omit the option, or use API V2 for the stores and the client";
      throw invalidArgument(`keyspace: API ${apiVersion} has no keyspace "${keyspace}"; ${fix}`);
    }
    const keyspaceId = apiVersion === "V2" ? await keyspaceIdOf(options, pd, op) : 0;
    const spans = await Spans.ofApplication();
    return { link, pd, rpc, time: REAL_TIME, clusterId, spans, apiVersion, keyspaceId };
  };
  try {
    return await beforeEnd(op, time, open());
  } catch (error) {
    rpc.close();
    pd.close();
    throw error;
  }
}

function pdLimits({ pdTimeoutMs }: ClientOptions): Partial<PdClientConfig> {
  if (pdTimeoutMs === undefined) return {};
  return { requestTimeoutMs: pdTimeoutMs, memberTimeoutMs: pdTimeoutMs / 3 };
}

async function keyspaceIdOf(options: ClientOptions, pd: PdClient, op: Backoffer): Promise<number> {
  const name = options.keyspace;
  const meta = await untilAnswered(op, () => pd.loadKeyspace(name));
  if (meta.enabled || FOR_BACKUPS in options) return meta.id;
  throw new ClientError("RUTILE:Client:PdRefused", `keyspace "${name}" is not enabled`);
}
