/** The options of connect(): from the target's text, from an object, or from both. */
import { hasClusterSecret, invalidValueText, type LogFields, parseAddresses, withDefaults } from "../../base/index.js";
import { invalidArgument } from "../errors.js";
import { type GivenRawOptions, RAW_CLIENT_DEFAULTS } from "./client.js";
import { parseTarget } from "./target.js";
import { type GivenTxnOptions, TXN_CLIENT_DEFAULTS } from "./txn.js";

export interface ConnectOptions extends GivenRawOptions, GivenTxnOptions {
  /**
   * Time limit for connecting to the cluster, in ms.
   * @default 3_000; once a host answers, as long as an operation waits
   */
  readonly connectTimeoutMs?: number | undefined;
  /**
   * Whether scans, counts, checksums, watches and deleteRange include the keys in which queues and locks keep their
   * state.
   * @default false
   */
  readonly internalKeys?: boolean | undefined;
}

/** The options of a client whose cluster has been determined. */
export type ClientConfig = ConnectOptions & { readonly pdEndpoints: readonly string[] };

/** A cluster: "rutile://SECRET@host:2379/keyspace?option=value", "host:2379", or a list of addresses. */
export type ConnectTarget = string | URL | readonly string[];

export const CONNECT_TIMEOUT_MS = 3000;
const ENDPOINTS_DEFAULT = ["127.0.0.1:2379"];

/** The options that a URL may set, each with a sample value of its type. */
const URL_OPTIONS: LogFields = {
  ...RAW_CLIENT_DEFAULTS,
  ...TXN_CLIENT_DEFAULTS,
  connectTimeoutMs: CONNECT_TIMEOUT_MS,
  internalKeys: false,
  log: undefined,
};

/**
 * Returns the options of a call. `options` take precedence over the options in the target's URL. Throws
 * InvalidArgument.
 */
export function connectOptions(
  target: ConnectTarget | ConnectOptions | undefined,
  options: ConnectOptions,
): ClientConfig {
  if (typeof target === "string" || target instanceof URL) {
    const { options: texts, secret, ...named } = parseTarget(String(target));
    const read = Object.entries(texts).map(([name, text]) => [name, typedOption(name, text)]);
    const given = withDefaults({ ...named, ...Object.fromEntries(read) }, options);
    return secret === undefined ? given : { ...given, tls: withDefaults({ secret }, options.tls ?? {}) };
  }
  if (Array.isArray(target)) {
    return { ...options, pdEndpoints: target.flatMap((entry) => listed(entry)) };
  }
  if (target !== undefined && (typeof target !== "object" || target === null)) {
    const expected = '"rutile://host:2379", a list of addresses, or options';
    throw invalidArgument(invalidValueText("the target", target, expected));
  }
  const given = withDefaults({ ...target }, options);
  const { pdEndpoints = ENDPOINTS_DEFAULT } = given;
  // A value that is not an array is refused later, with the option's name.
  return {
    ...given,
    pdEndpoints: Array.isArray(pdEndpoints) ? pdEndpoints.flatMap(ofOption) : pdEndpoints,
  };
}

/** The option also accepts gRPC targets, and invalid entries alongside a valid one; see checkEndpoints. */
function ofOption(entry: string): readonly string[] {
  refuseSecret(entry);
  const read = typeof entry === "string" ? parseAddresses(entry) : undefined;
  return read?.ok === true ? read.value : [entry];
}

function refuseSecret(entry: unknown): void {
  if (typeof entry !== "string" || !hasClusterSecret(entry)) return;
  throw invalidArgument("an address in a list has a secret; pass one URL as the target, or the option tls: { secret }");
}

function listed(entry: unknown): readonly string[] {
  if (typeof entry !== "string")
    throw invalidArgument(invalidValueText("an address of the target", entry, '"host:2379"'));
  refuseSecret(entry);
  const { keyspace = RAW_CLIENT_DEFAULTS.keyspace, pdEndpoints } = parseTarget(entry);
  if (keyspace === RAW_CLIENT_DEFAULTS.keyspace) return pdEndpoints;
  throw invalidArgument(
    `an address in the target's list has the keyspace ${JSON.stringify(keyspace)}; pass it as the keyspace option`,
  );
}

/**
 * Converts an option from a URL to its type. A string that does not convert is refused later, with the option's name.
 */
function typedOption(name: string, text: string): unknown {
  const type = Object.hasOwn(URL_OPTIONS, name) ? typeof URL_OPTIONS[name] : "string";
  if (type === "number" && text.trim() !== "") return Number(text);
  if (type === "boolean" && /^(true|false)$/.test(text)) return text === "true";
  return text;
}
