/**
 * The options of clients and their defaults. Sources of defaults: client-go rawkv.go, client.go.
 */
import { type Defined, type Logger, MIB, NULL_LOGGER } from "../../base/index.js";
import type { AnyLogger } from "../logger.js";
import type { TlsOptions } from "../tls.js";

/** The stores' format of keys and values; "V1" also for stores with enable-ttl. */
export type ApiVersionName = "V1" | "V1TTL" | "V2";

/** "auto": the client asks the stores. */
export type ApiVersionOption = ApiVersionName | "auto";

/**
 * Options of every client, as callers give them. Members are optional here, and not by a mapped
 * type, because editors show the comments of these only.
 */
export interface GivenOptions {
  /** "host:port", "http://host:port" or "https://host:port" of placement drivers; at least one. */
  readonly pdEndpoints?: readonly string[] | undefined;
  /**
   * How the stores keep keys. "auto" asks them, and takes one more request to connect.
   * @default "V1"; "auto" with connect()
   */
  readonly apiVersion?: ApiVersionOption | undefined;
  /**
   * API V2: the keyspace's name.
   * @default "DEFAULT"
   */
  readonly keyspace?: string | undefined;
  /**
   * Longest time for one operation, retries included, ms; per page for scans.
   * @default 60_000
   */
  readonly timeoutMs?: number | undefined;
  /**
   * Longest time that an operation may spend waiting between retries, ms.
   * @default 20_000; 40_000 for transactions
   */
  readonly retryBudgetMs?: number | undefined;
  /**
   * Longest time for one request to a store, ms; longer while parts of its answer are arriving.
   * @default 30_000
   */
  readonly requestTimeoutMs?: number | undefined;
  /**
   * Longest time for one request to PD, ms. The search for PD's leader gets a third of it.
   * @default 3_000
   */
  readonly pdTimeoutMs?: number | undefined;
  /**
   * Whether requests share one stream to each store (BatchCommands); otherwise each is a unary
   * call.
   * @default true
   */
  readonly batchCommands?: boolean | undefined;
  /**
   * Most requests in one stream message.
   * @default 128
   */
  readonly batchSizeMax?: number | undefined;
  /**
   * Most requests that may wait for one store; more are refused with TooManyPending.
   * @default 262_144
   */
  readonly pendingMax?: number | undefined;
  /**
   * Most bytes of requests that may wait for one store; more are refused with TooManyPending.
   * @default 1 GiB
   */
  readonly pendingBytesMax?: number | undefined;
  /**
   * Most bytes of keys and values in one request; a larger one is refused with EntryTooLarge and not
   * sent. Stores have a limit of their own, raftstore.raft-entry-max-size.
   * @default 128 MiB
   */
  readonly requestBytesMax?: number | undefined;
  /**
   * Most concurrent requests of one batch operation.
   * @default 16
   */
  readonly concurrencyMax?: number | undefined;
  /**
   * Whether stores cache what this client scans. Turn it off for a client that reads much data once.
   * @default true
   */
  readonly scansFillCache?: boolean | undefined;
  /**
   * Most regions in the cache; the oldest are evicted.
   * @default 65_536
   */
  readonly regionCacheMax?: number | undefined;
  /**
   * How long a cached region is used before PD is asked again, ms.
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
  /** Ends the attempt to connect. */
  readonly signal?: AbortSignal | undefined;
}

export interface GivenRawOptions extends GivenOptions {
  /**
   * Column family; "" is the default one.
   * @default ""
   */
  readonly cf?: string | undefined;
  /**
   * Makes puts and deletes atomic with compare-and-swap of other clients. Slower.
   * @default false
   */
  readonly atomic?: boolean | undefined;
}

/**
 * As a key of a client's options, it admits a keyspace that is not enabled and a cluster that is half restored. Stores
 * know of neither. Not a part of the published client.
 */
export const FOR_BACKUPS = Symbol("for backups");

/** Options with defaults for those that were not given. */
export type Complete<G extends GivenOptions> = Defined<Omit<G, "log" | "signal" | "pdTimeoutMs" | "tls">> & {
  readonly tls: TlsOptions | undefined;
  readonly log: Logger;
  /** Optional, because programs that build these options themselves may not know it. */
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
  atomic: false,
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
/** Most keys of one RawBatchGet or RawBatchDelete, and most bytes of them. */
export const BATCH_KEYS_MAX = 512;
export const BATCH_KEYS_BYTES_MAX = MIB;
/** Most bytes of requests in one stream message; a single request may be larger. */
export const MESSAGE_BYTES_MAX = MIB;
/** How often a request after its deadline checks whether its answer is still arriving, ms. */
export const LATE_CHECK_MS = 500;
/** Intended size of answers to scans and batch reads, bytes; a single pair may be larger. */
export const ANSWER_BYTES = 4 * MIB;
/** Most bytes of pairs in one RawBatchPut; a single pair may be larger. */
export const BATCH_PUT_BYTES_MAX = 16 * 1024;
/** Pairs of one scan page; the server's own limit is higher. */
export const SCAN_PAGE_DEFAULT = 256;
export const SCAN_PAGE_MAX = 10_240;
