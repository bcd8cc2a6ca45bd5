/**
 * Checks the options of clients and of their calls, for callers without types. All calls share one
 * table, because programs pass one options object to different calls. rules.ts decides which
 * of them a call refuses.
 */
import {
  BOOLEAN,
  type Exact,
  integerFrom,
  invalidValueText,
  NUMBER,
  numberFrom,
  type OptionKind,
  oneOf,
  optionsProblem,
  TEXT,
  withDefaults,
} from "../../base/index.js";
import { addressOf } from "../../pd_client/index.js";
import { invalidArgument } from "../errors.js";
import { LOGGER, loggerOver } from "../logger.js";
import type { KeyLike, PutOptions, ScanOptions } from "../types.js";
import { type ClientOptions, FOR_BACKUPS, FOR_DASHBOARD, type GivenOptions, SCAN_PAGE_MAX } from "./client.js";
import type { ConnectOptions } from "./connect.js";
import { TTL_SECONDS } from "./ttl.js";
import type { LockKeysOptions, TransactionOptions } from "./txn.js";

/** The options of all calls. */
export type CallOptions = PutOptions & ScanOptions<KeyLike> & LockKeysOptions & Omit<TransactionOptions, "lock">;

/** arguments.ts checks ranges: it knows what a missing key means. */
const ANYTHING: OptionKind = { expected: "", accepts: () => true };
const SIGNAL: OptionKind = {
  expected: "an AbortSignal",
  accepts: (given) => typeof given === "object" && given !== null && "aborted" in given && "addEventListener" in given,
};
const ISOLATION = oneOf("snapshot", "readCommitted", "serializable");
const ASSERTIONS = oneOf("off", "fast", "strict");

/** Complete, like CONFIG_KINDS: an option that is missing here is refused. */
export const CALL_KINDS: Readonly<Record<keyof CallOptions, OptionKind>> = {
  timeoutMs: NUMBER,
  signal: SIGNAL,
  ttlSeconds: TTL_SECONDS,
  prefix: ANYTHING,
  startsWith: ANYTHING,
  start: ANYTHING,
  end: ANYTHING,
  after: ANYTHING,
  limit: numberFrom(0),
  reverse: BOOLEAN,
  keyOnly: BOOLEAN,
  pageSize: integerFrom(1, SCAN_PAGE_MAX),
  pessimistic: BOOLEAN,
  lockWaitMs: numberFrom(0),
  returnValues: BOOLEAN,
  isolation: ISOLATION,
  asyncCommit: BOOLEAN,
  onePc: BOOLEAN,
  assertions: ASSERTIONS,
  retry: numberFrom(0),
};

/** Targets that gRPC resolves itself. */
const GRPC_TARGET = /^(dns|ipv4|ipv6|unix|unix-abstract):/;
const ENDPOINTS: OptionKind = {
  expected: 'an array such as ["127.0.0.1:2379"]',
  accepts: (given) => Array.isArray(given),
};
type ClientDefaults = Omit<ClientOptions, "pdEndpoints">;

const TLS: OptionKind = {
  expected: "an object such as { ca, cert, key }",
  accepts: (given) => typeof given === "object" && given !== null,
};

/** Complete: an option that is missing here is refused. */
const CONFIG_KINDS: Readonly<Record<keyof ConnectOptions, OptionKind>> = {
  pdEndpoints: ENDPOINTS,
  apiVersion: oneOf("auto", "V1", "V1TTL", "V2"),
  keyspace: TEXT,
  timeoutMs: numberFrom(0),
  retryBudgetMs: numberFrom(0),
  requestTimeoutMs: numberFrom(0),
  pdTimeoutMs: numberFrom(0),
  batchCommands: BOOLEAN,
  batchSizeMax: numberFrom(1),
  pendingMax: numberFrom(1),
  pendingBytesMax: numberFrom(1),
  requestBytesMax: numberFrom(1),
  concurrencyMax: numberFrom(1),
  scansFillCache: BOOLEAN,
  regionCacheMax: numberFrom(0),
  regionTtlMs: numberFrom(0),
  log: LOGGER,
  tls: TLS,
  signal: SIGNAL,
  connectTimeoutMs: numberFrom(1),
  internalKeys: BOOLEAN,
  cf: TEXT,
  isolation: ISOLATION,
  asyncCommit: BOOLEAN,
  onePc: BOOLEAN,
  assertions: ASSERTIONS,
  lockWaitMs: numberFrom(0),
  managedTtlMs: numberFrom(1),
  lifetimeMaxMs: numberFrom(0),
  gcHoldMaxMs: numberFrom(0),
  txnBytesMax: numberFrom(0),
  entryBytesMax: numberFrom(0),
  backgroundMax: numberFrom(0),
  backgroundTimeoutMs: numberFrom(0),
  closeTimeoutMs: numberFrom(0),
  statusCacheMax: numberFrom(0),
};

/** Throws InvalidArgument if an option of a call does not exist or has the wrong type. It suggests one of `own`. */
export function checkKinds(options: object, own: () => readonly string[]): void {
  const problem = optionsProblem("options", options, CALL_KINDS, own);
  if (problem !== undefined) throw invalidArgument(problem);
}

/** The options of connect(). */
export const CONNECT_OPTIONS: readonly string[] = Object.keys(CONFIG_KINDS);

/** Throws InvalidArgument if an option of a client does not exist or has the wrong type. It suggests one of `own`. */
export function checkClientOptions(config: object, own = CONNECT_OPTIONS): void {
  const problem = optionsProblem("the client's options", config, CONFIG_KINDS, () => own);
  if (problem !== undefined) throw invalidArgument(problem);
}

/**
 * Returns a client's options, with `defaults` for the missing ones. Throws InvalidArgument if an
 * option does not exist or has the wrong type.
 */
export function clientOptions<D extends ClientDefaults, C extends GivenOptions>(
  defaults: D,
  config: C,
): D & Exact<Omit<C, "log">> {
  checkClientOptions(config, [...new Set(["pdEndpoints", ...Object.keys(defaults), "signal"])]);
  const { log, ...others } = config;
  const purpose = [FOR_BACKUPS, FOR_DASHBOARD].find((key) => key in config);
  const base = purpose === undefined ? defaults : { [purpose]: true, ...defaults };
  return withDefaults(base, { ...others, log: log ? loggerOver(log) : undefined });
}

function isAddress(endpoint: string): boolean {
  return addressOf(endpoint) !== undefined || GRPC_TARGET.test(endpoint);
}

/**
 * Throws InvalidArgument unless at least one of `endpoints` is a valid address. Invalid ones beside
 * it are accepted: a list that ends with a comma has an empty entry, and one PD that answers is
 * enough.
 */
export function checkEndpoints(endpoints: readonly string[]): void {
  if (endpoints.length === 0) throw invalidArgument("pdEndpoints is empty");
  const other = endpoints.findIndex((endpoint) => typeof endpoint !== "string");
  if (other < 0 && endpoints.some(isAddress)) return;
  const wrong = Math.max(0, other);
  const expected = '"host:port", "http://host:port" or "https://host:port"';
  throw invalidArgument(invalidValueText(`pdEndpoints[${wrong}]`, endpoints[wrong], expected));
}
