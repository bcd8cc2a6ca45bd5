/**
 * The options of clients and their defaults. Sources of defaults: client-go rawkv.go, client.go.
 */
import { type Defined, type Logger, MIB, NULL_LOGGER } from "../../base/index.js";
import type { AnyLogger } from "../logger.js";
import type { TlsOptions } from "../tls.js";

/** The format in which the stores keep keys and values. "V1" also applies to stores with enable-ttl. */
export type ApiVersionName = "V1" | "V1TTL" | "V2";

/** With "auto", the client asks the stores for their API version. */
export type ApiVersionOption = ApiVersionName | "auto";

/**
 * The options of every client, as callers pass them. The members are declared optional here, rather than through a
 * mapped type, because editors show comments only for members that are declared directly.
 */
export interface GivenOptions {
  /**
   * The addresses of the placement drivers, as "host:port", "http://host:port" or "https://host:port". At least one is
   * required.
   */
  readonly pdEndpoints?: readonly string[] | undefined;
  /**
   * The format in which the stores keep keys. With "auto", the client asks the stores, which takes one more request
   * when connecting.
   * @default "auto"
   */
  readonly apiVersion?: ApiVersionOption | undefined;
  /**
   * The name of the keyspace, for API V2.
   * @default "DEFAULT"
   */
  readonly keyspace?: string | undefined;
  /**
   * Time limit for one operation, including retries, in ms. For scans, the limit applies to each page.
   * @default 60_000
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Maximum time that an operation may spend waiting between retries, in ms.
   * @default 20_000; 40_000 for transactions
   */
  readonly retryBudgetMs?: number | undefined;
  /**
   * Time limit for one request to a store, in ms. The limit is extended while parts of the response are arriving.
   * @default 30_000
   */
  readonly requestTimeoutMs?: number | undefined;
  /**
   * Time limit for one request to PD, in ms. The search for PD's leader is limited to a third of this time.
   * @default 3_000
   */
  readonly pdTimeoutMs?: number | undefined;
  /**
   * Whether requests share one stream to each store (BatchCommands). If false, each request is a unary call.
   * @default true
   */
  readonly batchCommands?: boolean | undefined;
  /**
   * Maximum number of requests in one stream message.
   * @default 128
   */
  readonly batchSizeMax?: number | undefined;
  /**
   * Maximum number of pending requests for one store. Further requests are rejected with TooManyPending.
   * @default 262_144
   */
  readonly pendingMax?: number | undefined;
  /**
   * Maximum size of the pending requests for one store, in bytes. Further requests are rejected with TooManyPending.
   * @default 1 GiB
   */
  readonly pendingBytesMax?: number | undefined;
  /**
   * Maximum size of the keys and values in one request, in bytes. A larger request is rejected with EntryTooLarge and
   * is not sent. Stores have their own limit, raftstore.raft-entry-max-size.
   * @default 128 MiB
   */
  readonly requestBytesMax?: number | undefined;
  /**
   * Maximum number of concurrent requests for one batch operation.
   * @default 16
   */
  readonly concurrencyMax?: number | undefined;
  /**
   * Whether stores cache the data that this client scans. Turn it off for a client that reads a lot of data only once.
   * @default true
   */
  readonly scansFillCache?: boolean | undefined;
  /**
   * Maximum number of regions in the cache. The oldest entries are evicted.
   * @default 65_536
   */
  readonly regionCacheMax?: number | undefined;
  /**
   * How long a cached region is used before PD is asked again, in ms.
   * @default 600_000
   */
  readonly regionTtlMs?: number | undefined;
  /**
   * `console`, a pino logger, or any object with the methods debug, info, warn and error.
   * @default none
   */
  readonly log?: AnyLogger | undefined;
  /**
   * Certificates for clusters with TLS.
   * @default none
   */
  readonly tls?: TlsOptions | undefined;
  /** Aborts the connection attempt. */
  readonly signal?: AbortSignal | undefined;
}

export interface GivenRawOptions extends GivenOptions {
  /**
   * The column family; "" selects the default column family.
   * @default ""
   */
  readonly cf?: string | undefined;
}

/**
 * A key in a client's options that lets it use a keyspace that is not enabled, and a cluster that is half restored.
 * Stores check neither. It is not part of the published client.
 */
export const FOR_BACKUPS = Symbol("for backups");

/** Likewise a key in a client's options. The dashboard polls, and its reads must not make idle keys look hot. */
export const FOR_DASHBOARD = Symbol("for the dashboard");

/** Options in which every omitted option has been set to its default. */
export type Complete<G extends GivenOptions> = Defined<Omit<G, "log" | "signal" | "pdTimeoutMs" | "tls">> & {
  readonly tls: TlsOptions | undefined;
  readonly log: Logger;
  /** This option is optional because programs that build these options themselves may not know about it. */
  readonly pdTimeoutMs?: number;
};

export type ClientOptions = Complete<GivenOptions>;
export type RawClientOptions = Complete<GivenRawOptions>;

export const CLIENT_DEFAULTS: Omit<ClientOptions, "pdEndpoints"> = {
  apiVersion: "V1",
  keyspace: "DEFAULT",
  timeoutMs: 60_000,
  retryBudgetMs: 20_000,
  requestTimeoutMs: 30_000,
  pdTimeoutMs: 3000,
  batchCommands: true,
  batchSizeMax: 128,
  pendingMax: 262_144,
  pendingBytesMax: 1024 * MIB,
  requestBytesMax: 128 * MIB,
  concurrencyMax: 16,
  scansFillCache: true,
  regionCacheMax: 65_536,
  regionTtlMs: 600_000,
  log: NULL_LOGGER,
  tls: undefined,
};

export const RAW_CLIENT_DEFAULTS: Omit<RawClientOptions, "pdEndpoints"> = {
  ...CLIENT_DEFAULTS,
  cf: "",
};

/**
 * Longest key that the client sends, bytes; stores refuse keys above their own limit, 8 KiB by
 * default.
 */
export const KEY_SIZE_MAX_BYTES = 65_536;
/**
 * A key above every key that stores accept (8 KiB by default). Stands for +inf where the protocol
 * cannot express it: as the upper end of a reverse scan, and when PD is asked for the last region.
 */
export const ABOVE_ALL_KEYS: Uint8Array = new Uint8Array(16 * 1024).fill(0xff);
/** The maximum number and total size of the keys in one RawBatchGet or RawBatchDelete. */
export const BATCH_KEYS_MAX = 512;
export const BATCH_KEYS_BYTES_MAX = MIB;
/** The maximum size of the requests in one stream message. A single request may be larger. */
export const MESSAGE_BYTES_MAX = MIB;
/** How often a request that is past its deadline checks whether its response is still arriving. */
export const LATE_CHECK_MS = 500;
/** Intended size of responses to scans and batch reads, bytes; a single pair may be larger. */
export const RESPONSE_BYTES = 4 * MIB;
/** The maximum size of the pairs in one RawBatchPut. A single pair may be larger. */
export const BATCH_PUT_BYTES_MAX = 16 * 1024;
/** Pairs of one scan page; the server's own limit is higher. */
export const SCAN_PAGE_DEFAULT = 256;
export const SCAN_PAGE_MAX = 10_240;
