/** Makes the clients of connect() and open(): finds the cluster, or says soon why there is none. */
import { setMaxListeners } from "node:events";
import { type ErrorCode, errorMessage, TikvError } from "../../base/index.js";
import { LINK_ENDPOINTS, type Link } from "../../rpc/link/index.js";
import { Client } from "../client.js";
import { BYTES } from "../coding.js";
import { assembleParts, type Connection, newBackoffer, openConnection } from "../connect.js";
import { ClientError, invalidArgument } from "../errors.js";
import { type KeyMode, keyModeOf } from "../key_mode.js";
import { Locks } from "../locks/locks.js";
import type { Backups } from "../options/backup.js";
import {
  type ApiVersionName,
  type ApiVersionOption,
  RAW_CLIENT_DEFAULTS,
  type RawClientOptions,
} from "../options/client.js";
import { CONNECT_TIMEOUT_MS, type ConnectOptions, type ConnectTarget, connectOptions } from "../options/connect.js";
import { checkClientOptions, clientOptions } from "../options/kinds.js";
import { checkNoColumnFamily, isDefaultCf } from "../options/rules.js";
import { TXN_CLIENT_DEFAULTS, type TxnClientOptions } from "../options/txn.js";
import { readOnlyPairs } from "../pairs/read_only.js";
import type { ClientTime } from "../ports.js";
import { publishedPd } from "../published_pd.js";
import { Queues } from "../queue/queues.js";
import type { RawClient } from "../raw/client.js";
import { RawPairs } from "../raw/pairs.js";
import { RawRequests } from "../raw/requests.js";
import { REAL_TIME } from "../real_time.js";
import { BY_NAME, type Presence } from "../records/presence.js";
import { WatchBarrier } from "../region/watch_barrier.js";
import { retryingPd } from "../retrying_pd.js";
import { Transactions } from "../txn/transactions.js";
import { rawPairsUnwatchable, watchUnsupported } from "../watch/errors.js";
import { Watches } from "../watch/watches.js";
import { Contact } from "./contact.js";
import { KeyKinds } from "./key_kinds.js";
import { processHold } from "./process_hold.js";

/**
 * Connects to a cluster and returns a client, which keeps the process alive until close(). The target is
 * "rutile://host:2379", "host:2379", a list of such addresses, or an options object. The default target is PD on this
 * machine. On failure, throws PdUnavailable with the address and the reason. The call fails quickly if no host
 * responds; otherwise it fails when an operation would give up, or after connectTimeoutMs.
 */
export async function connect(target?: ConnectTarget | ConnectOptions, options: ConnectOptions = {}): Promise<Client> {
  const { connection, raw, txn } = await reach(connectOptions(target, options), "raw");
  return clientOn(connection, raw, txn);
}

/** As connect(), with single calls on the pairs of transactions. */
export async function connectTransactional(
  target: ConnectTarget,
  options: ConnectOptions,
  backups?: Backups,
  isReadOnly = false,
): Promise<Client> {
  const given = connectOptions(target, options);
  checkNoColumnFamily(given.cf);
  const { connection, txn } = await reach(given, "txn");
  return transactionalOn(connection, { ...txn, isReadOnly }, undefined, backups);
}

/** A store in this process, as one of its clients sees it. */
export interface OwnStore {
  readonly backups?: Backups;
  readonly presence?: Presence;
  readonly isReadOnly?: boolean;
  /** Set if the store goes by a clock of the program. */
  readonly time?: Pick<ClientTime, "onLeap" | "wallMs">;
  /** Fires with the cause when the store has failed. */
  readonly failed: AbortSignal;
  /** Called when the client is closed. */
  readonly release: () => Promise<void>;
  /**
   * Whether the store may choose the start_ts of a single write. A client that outlives its store must
   * know that timestamp, to find out what became of a write without an answer.
   */
  readonly stampsWrites: boolean;
}

/** Returns the options for connectInside() with their defaults. Throws InvalidArgument, or Aborted. */
export function checkedOptions(options: ConnectOptions): TxnClientOptions {
  const { txn } = optionsOf({ ...options, pdEndpoints: [] });
  checkNoColumnFamily(options.cf);
  if (options.pdEndpoints !== undefined) {
    throw invalidArgument("pdEndpoints: the target is a directory; pass the addresses as the target");
  }
  checkHasTransactions(txn.apiVersion);
  newBackoffer(txn, REAL_TIME, options.signal ? { signal: options.signal } : {}).check();
  return txn;
}

/** As connectTransactional(), over a link, which the client closes. */
export async function connectInside(
  link: Link,
  apiVersion: ApiVersionName,
  options: ConnectOptions,
  store: OwnStore,
): Promise<Client> {
  const { txn } = optionsOf({
    ...options,
    pdEndpoints: LINK_ENDPOINTS,
    apiVersion,
    tls: undefined,
  });
  const limits = { ...TXN_CLIENT_DEFAULTS, signal: options.signal };
  const linked = { link, stampsWrites: store.stampsWrites, ...txn };
  return transactionalOn(
    await openConnection(linked, limits),
    { ...txn, isReadOnly: store.isReadOnly === true },
    store,
  );
}

interface Reached {
  readonly connection: Connection;
  readonly raw: RawClientOptions;
  readonly txn: TxnClientOptions;
}

/** The codes with which an operation ends that has used up its retries. */
const OUT_OF_RETRIES: readonly ErrorCode[] = ["RUTILE:Client:PdUnavailable", "RUTILE:Client:StoreUnavailable"];

/** `call`: the kind of operation whose limits hold while hosts answer. */
async function reach(located: Located, call: "raw" | "txn"): Promise<Reached> {
  const { connectTimeoutMs, signal, ...given } = located;
  const options = optionsOf(given);
  // Short limits are meant for single calls, and connecting takes several.
  const limits =
    connectTimeoutMs === undefined
      ? {
          timeoutMs: Math.max(options[call].timeoutMs, CONNECT_TIMEOUT_MS),
          retryBudgetMs: Math.max(options[call].retryBudgetMs, CONNECT_TIMEOUT_MS),
        }
      : { timeoutMs: connectTimeoutMs, retryBudgetMs: Number.POSITIVE_INFINITY };
  const patienceMs = connectTimeoutMs === undefined ? CONNECT_TIMEOUT_MS : undefined;
  const contact = new Contact(options.raw.pdEndpoints, patienceMs);
  const beganMs = REAL_TIME.nowMs();
  try {
    return {
      ...options,
      connection: await openConnection(options.raw, { ...limits, signal }, contact),
    };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.code === "RUTILE:Client:Timeout") throw contact.failure(limits.timeoutMs, error);
    const isSpent = OUT_OF_RETRIES.includes(error.code) && error.attempts.length > 0;
    throw isSpent ? contact.failure(Math.floor(REAL_TIME.nowMs() - beganMs), error) : error;
  } finally {
    contact.close();
  }
}

/**
 * Returns the client of connect(), which can also stand in for a RawClient: without
 * connectTimeoutMs it waits for PD like any operation, its `pd` has bigints as ids, and raw
 * operations end as soon as close() is called. With the kind "txn", its single calls are those of open().
 */
export async function connectLikeRaw(config: Located, kind: "raw" | "txn" = "raw"): Promise<RawClient & Client> {
  const { raw, txn } = optionsOf(config);
  const { connectTimeoutMs: timeoutMs, signal } = config;
  const limits = timeoutMs === undefined ? raw : { timeoutMs, retryBudgetMs: Number.POSITIVE_INFINITY };
  const closing = new AbortController();
  if (kind === "txn") checkNoColumnFamily(config.cf);
  const connection = await openConnection(raw, { ...limits, signal });
  const client = kind === "txn" ? transactionalOn(connection, txn) : clientOn(connection, raw, txn, closing);
  const closeAll = client.close.bind(client);
  const close = (): Promise<void> => {
    closing.abort();
    return closeAll();
  };
  const members = { pd: { value: publishedPd(client.pd) }, close: { value: close } };
  return Object.defineProperties(client, members) as RawClient & Client;
}

type Located = ConnectOptions & { readonly pdEndpoints: readonly string[] };

function optionsOf(given: Located): { raw: RawClientOptions; txn: TxnClientOptions } {
  checkClientOptions(given);
  const config = { ...given, apiVersion: given.apiVersion ?? "auto" } as const;
  return {
    raw: clientOptions(RAW_CLIENT_DEFAULTS, config),
    txn: clientOptions(TXN_CLIENT_DEFAULTS, config),
  };
}

function modeOf(
  { apiVersion, keyspaceId }: Connection,
  kind: "raw" | "txn",
  arrayKeys: NonNullable<KeyMode["arrayKeys"]>,
): KeyMode {
  return { arrayKeys, ...keyModeOf(apiVersion, kind, keyspaceId) };
}

function txnModeOf(
  connection: Connection,
  arrayKeys: NonNullable<KeyMode["arrayKeys"]>,
  { internalKeys }: TxnClientOptions,
): KeyMode {
  return { hidesInternalKeys: internalKeys !== true, ...modeOf(connection, "txn", arrayKeys) };
}

/** `closing` ends the raw operations. */
function clientOn(
  connection: Connection,
  raw: RawClientOptions,
  txn: TxnClientOptions,
  closing = new AbortController(),
): Client {
  const { apiVersion, rpc, spans } = connection;
  const { endHold, hold } = processHold(connection);
  const pd = retryingPd(connection.pd, raw);
  const kinds = new KeyKinds(apiVersion);
  setMaxListeners(0, closing.signal);
  const ports = { ...connection, mode: txnModeOf(connection, "asked", txn) };
  const parts = assembleParts(ports, txn, spans);
  const rawMode = modeOf(connection, "raw", "asked");
  // With V2 both kinds lie in the same regions, and share what is known of them. Otherwise
  // boundaries have another form for each kind, and a client uses one kind only.
  const rawParts =
    apiVersion === "V2" ? { ...parts, mode: rawMode } : assembleParts({ ...connection, mode: rawMode }, raw, spans);
  const admit = (): void => kinds.admit("raw pairs");
  const transactions = new Transactions(parts, txn);
  const gate = new WatchBarrier();
  const admitWatch = (): void => {
    if (apiVersion !== "V2") throw rawPairsUnwatchable(apiVersion);
    if (!isDefaultCf(raw.cf))
      throw watchUnsupported(`the column family "${raw.cf}" has no change feed`, "Leave the option cf out.");
  };
  const queues = new Queues(transactions, BY_NAME);
  const watches = new Watches(transactions, { parts: rawParts, gate, admit: admitWatch });
  const locks = new Locks(transactions, BY_NAME);
  const close = async (): Promise<void> => {
    watches.close();
    // Without locks, transactions are refused from this very turn on.
    if (!locks.isIdle) await locks.close();
    await transactions.close();
    closing.abort();
    endHold();
    rpc.close();
    pd.close();
  };
  const pairs = new RawPairs(new RawRequests(rawParts, raw, closing.signal, admit), gate);
  const admitTransactions = (): void => {
    checkNoColumnFamily(raw.cf);
    kinds.admit("transactions");
  };
  return new Client(
    { pairs, transactions, watches, locks, queues, admitTransactions, apiVersion, pd, hold, close },
    BYTES,
  );
}

function checkHasTransactions(apiVersion: ApiVersionOption): void {
  if (apiVersion !== "V1TTL") return;
  const text = "open() needs transactions, which stores of API V1 with TTL (--ttl) do not support";
  const remedy =
    "Use connect() for their raw pairs. A new cluster needs no flag: the keys of open() can expire without --ttl.";
  throw new ClientError("KV:Storage:ApiVersionNotMatched", text, { remedy });
}

/** Closes the connection if it throws. */
function transactionalOn(
  connection: Connection,
  txn: TxnClientOptions,
  store?: OwnStore,
  backups = store?.backups,
): Client {
  const { apiVersion, rpc, spans } = connection;
  const { endHold, hold } = processHold(connection);
  const pd = retryingPd(connection.pd, txn);
  const disconnect = (): void => {
    endHold();
    rpc.close();
    pd.close();
  };
  if (apiVersion === "V1TTL") disconnect();
  checkHasTransactions(apiVersion);
  const time = { ...connection.time, ...store?.time };
  const ports = { ...connection, time, mode: txnModeOf(connection, "found", txn) };
  const transactions = new Transactions(assembleParts(ports, txn, spans), txn);
  const pairs = transactions.newPairs();
  const presence = store?.presence ?? BY_NAME;
  const queues = new Queues(transactions, presence);
  const watches = new Watches(transactions);
  const locks = new Locks(transactions, presence);
  const onFailure = (): void => {
    const failure = storeFailure(store?.failed.reason);
    watches.abort(failure);
    queues.abort(failure);
    transactions.abort(failure);
    disconnect();
  };
  store?.failed.addEventListener("abort", onFailure);
  if (store?.failed.aborted) onFailure();
  const finish = async (): Promise<void> => {
    watches.close();
    await Promise.all([pairs.close(), backups?.close()]);
    await locks.close();
    await transactions.close();
    disconnect();
    store?.failed.removeEventListener("abort", onFailure);
    await store?.release();
  };
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => (closed ??= finish());
  const admitTransactions = (): void => {};
  return new Client(
    {
      pairs: txn.isReadOnly ? readOnlyPairs(pairs) : pairs,
      transactions,
      watches,
      locks,
      queues,
      backups,
      admitTransactions,
      apiVersion,
      pd,
      hold,
      close,
    },
    BYTES,
  );
}

function storeFailure(cause: unknown): ClientError {
  const code = cause instanceof TikvError ? cause.code : "RUTILE:Client:StoreUnavailable";
  const text = `the store in this process has stopped: ${errorMessage(cause)}`;
  const remedy = "Fix the cause, close this client, and open the directory again.";
  return new ClientError(code, text, { cause, remedy });
}
