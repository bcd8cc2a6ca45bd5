/** Builds a Client on an open connection. Every client is built here, including those of tools and the simulator. */
import { setMaxListeners } from "node:events";
import { errorMessage, TikvError } from "../../base/index.js";
import { Client } from "../client.js";
import { BYTES } from "../coding.js";
import { assembleParts, type ClientParts, type Connection } from "../connect.js";
import { ClientError } from "../errors.js";
import { type KeyMode, keyModeOf } from "../key_mode.js";
import { Locks } from "../locks/locks.js";
import type { Backups } from "../options/backup.js";
import { type ApiVersionOption, RAW_CLIENT_DEFAULTS, type RawClientOptions } from "../options/client.js";
import type { ClientConfig } from "../options/connect.js";
import { checkClientOptions, clientOptions } from "../options/kinds.js";
import { checkNoColumnFamily, isDefaultCf } from "../options/rules.js";
import { TXN_CLIENT_DEFAULTS, type TxnClientOptions } from "../options/txn.js";
import { readOnlyPairs } from "../pairs/read_only.js";
import type { ClientTime } from "../ports.js";
import { publishedPd } from "../published_pd.js";
import { Queues } from "../queue/queues.js";
import { RawPairs } from "../raw/pairs.js";
import { RawRequests } from "../raw/requests.js";
import { BY_NAME, type Presence } from "../records/presence.js";
import { WatchBarrier } from "../region/watch_barrier.js";
import { Transactions } from "../txn/transactions.js";
import { rawPairsUnwatchable, watchUnsupported } from "../watch/errors.js";
import { type RawWatching, Watches } from "../watch/watches.js";
import { KeyKinds } from "./key_kinds.js";
import { processHold } from "./process_hold.js";

/** What distinguishes one client from another, apart from the options of its user. */
export interface ClientSetup {
  /** The keys that single calls and watches work on: "txn" for open(), and "raw" for connect(). */
  readonly kind: "raw" | "txn";
  readonly backups?: Backups;
  readonly isReadOnly?: boolean;
  readonly store?: OwnStore;
}

/** The store of a directory, which runs in this process or in another process on this machine. */
export interface OwnStore {
  readonly presence?: Presence;
  /** Set if the store uses a clock that the program supplies. */
  readonly time?: Pick<ClientTime, "onLeap" | "wallMs">;
  /** Fires with the cause when the store has failed. */
  readonly failed: AbortSignal;
  /** Called when the client is closed. */
  readonly release: () => Promise<void>;
}

/** The complete options of a client. Raw calls and transactions have different defaults. */
export interface OptionsByKind {
  readonly raw: RawClientOptions;
  readonly txn: TxnClientOptions;
}

/** Adds the defaults to `config`. Throws InvalidArgument. */
export function completeOptions(config: ClientConfig): OptionsByKind {
  checkClientOptions(config);
  const given = { ...config, apiVersion: config.apiVersion ?? "auto" } as const;
  return { raw: clientOptions(RAW_CLIENT_DEFAULTS, given), txn: clientOptions(TXN_CLIENT_DEFAULTS, given) };
}

/** Throws ApiVersionNotMatched if the stores cannot serve the client of open(). */
export function checkHasTransactions(apiVersion: ApiVersionOption): void {
  if (apiVersion !== "V1TTL") return;
  const text = "open() needs transactions, which stores of API V1 with TTL (--ttl) do not support";
  const remedy =
    "Use connect() for their raw pairs. A new cluster needs no flag: the keys of open() can expire without --ttl.";
  throw new ClientError("KV:Storage:ApiVersionNotMatched", text, { remedy });
}

/** Returns a client that owns `connection`. If it throws, the connection is closed. */
export function buildClient(connection: Connection, options: OptionsByKind, setup: ClientSetup): Client {
  const { apiVersion, keyspaceId, spans } = connection;
  const { backups, isReadOnly = false, kind, store } = setup;
  const { endHold, hold } = processHold(connection);
  const closing = new AbortController();
  setMaxListeners(0, closing.signal);
  const disconnect = (): void => {
    closing.abort();
    endHold();
    connection.rpc.close();
    connection.pd.close();
  };
  if (kind === "txn") {
    if (apiVersion === "V1TTL") disconnect();
    checkHasTransactions(apiVersion);
  }

  const mode: KeyMode = {
    findsArrays: kind === "txn",
    hidesInternalKeys: options.txn.internalKeys !== true,
    ...keyModeOf(apiVersion, "txn", keyspaceId),
  };
  const time = { ...connection.time, ...store?.time };
  const parts = assembleParts({ ...connection, time, mode }, options.txn, spans);
  const transactions = new Transactions(parts, { ...options.txn, isReadOnly });
  const raw = kind === "raw" ? rawSide(connection, parts, options.raw, closing.signal) : undefined;
  const txnPairs = transactions.newPairs();
  const pairs = raw?.pairs ?? txnPairs;
  const presence = store?.presence ?? BY_NAME;
  const queues = new Queues(transactions, presence);
  const txnWatches = new Watches(transactions);
  const watches = raw ? new Watches(transactions, raw.watching) : txnWatches;
  const locks = new Locks(transactions, presence);

  const onStoreFailure = (): void => {
    const failure = storeFailure(store?.failed.reason);
    watches.abort(failure);
    txnWatches.abort(failure);
    queues.abort(failure);
    transactions.abort(failure);
    disconnect();
  };
  store?.failed.addEventListener("abort", onStoreFailure);
  if (store?.failed.aborted) onStoreFailure();

  const finish = async (): Promise<void> => {
    watches.close();
    txnWatches.close();
    // If nothing is awaited before transactions.close(), new transactions are refused as soon as close() returns.
    const written = Promise.all([txnPairs.close(), backups?.close()]);
    if (kind === "txn" || !txnPairs.isIdle) await written;
    const released = locks.close();
    if (!locks.isIdle) await released;
    await transactions.close();
    disconnect();
    store?.failed.removeEventListener("abort", onStoreFailure);
    await store?.release();
  };
  let closed: Promise<void> | undefined;
  const shared = {
    pairs: isReadOnly ? readOnlyPairs(pairs) : pairs,
    rawRequests: raw?.requests,
    transactions,
    watches,
    locks,
    queues,
    collections: { transactions, pairs: txnPairs.untraced(), watches: txnWatches },
    backups,
    admitTransactions: raw?.admitTransactions ?? ((): void => {}),
    apiVersion,
    pd: publishedPd(connection.pd, options[kind], closing.signal),
    hold,
    close: (): Promise<void> => (closed ??= finish()),
  };
  return new Client(shared, BYTES);
}

/** What a client of connect() has in addition to transactions. */
interface RawSide {
  readonly requests: RawRequests;
  readonly pairs: RawPairs;
  readonly watching: RawWatching;
  /** Throws if the client cannot use transactions beside its raw calls. */
  readonly admitTransactions: () => void;
}

function rawSide(
  connection: Connection,
  txnParts: ClientParts,
  options: RawClientOptions,
  closing: AbortSignal,
): RawSide {
  const { apiVersion, keyspaceId, spans } = connection;
  const { cf } = options;
  const mode = keyModeOf(apiVersion, "raw", keyspaceId);
  // In API V2, both kinds of keys lie in the same regions and share the region cache. In the other versions, region
  // boundaries are encoded differently for each kind, so each kind needs its own cache.
  const parts = apiVersion === "V2" ? { ...txnParts, mode } : assembleParts({ ...connection, mode }, options, spans);
  const kinds = new KeyKinds(apiVersion);
  const requests = new RawRequests(parts, options, closing, () => kinds.admit("raw pairs"));
  const gate = new WatchBarrier();
  const admitWatch = (): void => {
    if (apiVersion !== "V2") throw rawPairsUnwatchable(apiVersion);
    if (!isDefaultCf(cf))
      throw watchUnsupported(`the column family "${cf}" has no change feed`, "Leave the option cf out.");
  };
  const admitTransactions = (): void => {
    checkNoColumnFamily(cf);
    kinds.admit("transactions");
  };
  return {
    requests,
    pairs: new RawPairs(requests, gate),
    watching: { parts, gate, admit: admitWatch },
    admitTransactions,
  };
}

function storeFailure(cause: unknown): ClientError {
  const code = cause instanceof TikvError ? cause.code : "RUTILE:Client:StoreUnavailable";
  const text = `the store in this process has stopped: ${errorMessage(cause)}`;
  const remedy = "Fix the cause, close this client, and open the directory again.";
  return new ClientError(code, text, { cause, remedy });
}
