/** Connects a client: finds the cluster, or reports early why it cannot be reached. */

import type { ErrorCode } from "../../base/index.js";
import { nodeProblem } from "../../base/os/internal.js";
import type { Client } from "../client.js";
import { type Connection, type Linked, newBackoffer, openConnection } from "../connect.js";
import { ClientError, invalidArgument } from "../errors.js";
import type { ClientOptions } from "../options/client.js";
import {
  type ClientConfig,
  CONNECT_TIMEOUT_MS,
  type ConnectOptions,
  type ConnectTarget,
  connectOptions,
} from "../options/connect.js";
import { checkEndpoints } from "../options/kinds.js";
import { checkNoColumnFamily } from "../options/rules.js";
import { TXN_CLIENT_DEFAULTS, type TxnClientOptions } from "../options/txn.js";
import { REAL_TIME } from "../real_time.js";
import { buildClient, type ClientSetup, checkHasTransactions, completeOptions } from "./build.js";
import { Contact } from "./contact.js";

/**
 * Connects to a cluster and returns a client, which keeps the process alive until close(). The target is
 * "rutile://host:2379", "host:2379", a list of such addresses, or an options object. The default target is PD on this
 * machine. On failure, throws PdUnavailable with the address and the reason. The call fails quickly if no host
 * responds; otherwise it fails when an operation would give up, or after connectTimeoutMs.
 */
export async function connect(target?: ConnectTarget | ConnectOptions, options: ConnectOptions = {}): Promise<Client> {
  checkNodeVersion();
  return connectClient(connectOptions(target, options), { kind: "raw" });
}

/** Throws NodeTooOld. npm only warns about `engines`, and an old Node would fail later with a bare TypeError. */
export function checkNodeVersion(): void {
  const problem = nodeProblem(process.versions);
  if (problem !== undefined) throw new ClientError("RUTILE:Client:NodeTooOld", problem, { remedy: "" });
}

export interface ConnectSetup extends ClientSetup, Linked {
  /**
   * Whether connecting waits for an unreachable PD as long as any operation does, instead of failing quickly. Tools
   * set this, because they connect in the middle of work that must survive a restart of PD.
   */
  readonly waitsForPd?: boolean;
}

/** Connects to a cluster, or over `setup.link`, and returns a client. Every program, tool and test connects here. */
export async function connectClient(config: ClientConfig, setup: ConnectSetup): Promise<Client> {
  const { kind, link, stampsWrites = false, waitsForPd = false } = setup;
  const { connectTimeoutMs, signal } = config;
  const options = completeOptions(config);
  checkEndpoints(config.pdEndpoints);
  if (kind === "txn") checkNoColumnFamily(config.cf);
  let connection: Connection;
  if (link !== undefined) {
    // The user's limits are meant for single calls, and the store may still be starting.
    connection = await openConnection({ ...options.txn, link, stampsWrites }, { ...TXN_CLIENT_DEFAULTS, signal });
  } else if (waitsForPd && connectTimeoutMs === undefined) {
    connection = await openConnection(options[kind], { ...options[kind], signal });
  } else {
    connection = await connectOrDiagnose(options[kind], connectTimeoutMs, signal);
  }
  return buildClient(connection, options, setup);
}

/**
 * What tools set in their clients. Their ranges include the keys of queues and locks. They write those keys by the
 * rules of queues and locks, which need only snapshot isolation, and must not conflict with every add or waiter.
 */
export const TOOL_OPTIONS = { internalKeys: true, isolation: "snapshot" } as const;

/** Returns a client for a tool, by default that of connect(). */
export function connectTool(config: ClientConfig, kind: ClientSetup["kind"] = "raw"): Promise<Client> {
  return connectClient({ ...TOOL_OPTIONS, ...config }, { kind, waitsForPd: true });
}

/** Checks the options for a directory before its store starts. Throws InvalidArgument, or Aborted. */
export function checkedOptions(options: ConnectOptions): TxnClientOptions {
  const { txn } = completeOptions({ ...options, pdEndpoints: [] });
  checkNoColumnFamily(options.cf);
  if (options.pdEndpoints !== undefined) {
    throw invalidArgument("pdEndpoints: the target is a directory; pass the addresses as the target");
  }
  checkHasTransactions(txn.apiVersion);
  newBackoffer(txn, REAL_TIME, options.signal ? { signal: options.signal } : {}).check();
  return txn;
}

/** The codes of an operation that has used up its retries. */
const OUT_OF_RETRIES: readonly ErrorCode[] = ["RUTILE:Client:PdUnavailable", "RUTILE:Client:StoreUnavailable"];

/** Opens a connection. If that fails, the error says what was found at each address. */
async function connectOrDiagnose(
  options: ClientOptions,
  connectTimeoutMs: number | undefined,
  signal: AbortSignal | undefined,
): Promise<Connection> {
  // Short limits are meant for single calls, and connecting takes several calls.
  const limits =
    connectTimeoutMs === undefined
      ? {
          timeoutMs: Math.max(options.timeoutMs, CONNECT_TIMEOUT_MS),
          retryBudgetMs: Math.max(options.retryBudgetMs, CONNECT_TIMEOUT_MS),
        }
      : { timeoutMs: connectTimeoutMs, retryBudgetMs: Number.POSITIVE_INFINITY };
  const patienceMs = connectTimeoutMs === undefined ? CONNECT_TIMEOUT_MS : undefined;
  const contact = new Contact(options.pdEndpoints, patienceMs);
  const beganMs = REAL_TIME.nowMs();
  try {
    return await openConnection(options, { ...limits, signal }, contact);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.code === "RUTILE:Client:Timeout") throw contact.failure(limits.timeoutMs, error);
    const isSpent = OUT_OF_RETRIES.includes(error.code) && error.attempts.length > 0;
    throw isSpent ? contact.failure(Math.floor(REAL_TIME.nowMs() - beganMs), error) : error;
  } finally {
    contact.close();
  }
}
