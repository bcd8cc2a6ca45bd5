/**
 * Checks the arguments of Cluster. Because of a typing error, a fault could affect no request, or
 * all of them, and a test could pass without testing anything. So unknown names are refused.
 */

import { TIKV_FIELDS } from "../base/config/index.js";
import {
  BOOLEAN,
  errorMessage,
  FUNCTION,
  integerFrom,
  numberFrom,
  type OptionKind,
  type OptionKinds,
  oneOf,
  optionsProblem,
  PORT_MAX,
  problemOf,
  rethrowAssertion,
  TEXT,
} from "../base/index.js";
import type { KeyLike } from "../client/index.js";
import { toKeyBytes } from "../client/internal.js";
import { ClusterError, type ClusterOptions } from "./options.js";
import { REGION_ERROR_KINDS } from "./region_errors.js";
import type { KeyOptions, LinkFilter, RequestFilter, SplitOptions } from "./types.js";

export const MS = numberFrom(0);
export const SHARE = numberFrom(0, 1);
export const PORT = integerFrom(0, PORT_MAX);
export const REGION_ERROR = oneOf(...REGION_ERROR_KINDS);
export const REGION_ID: OptionKind = {
  expected: "the id of a region, a number",
  accepts: (given) => Number.isSafeInteger(given),
};
export const LABELS: OptionKind = {
  expected: 'labels such as "zone=z1,host=h1"',
  accepts: (given) => given === "" || (typeof given === "string" && TIKV_FIELDS["server.labels"].parse(given).ok),
};

const OBJECT: OptionKind = {
  expected: "an object",
  accepts: (given) => typeof given === "object" && !Array.isArray(given),
};
const STORE: OptionKind = { ...integerFrom(0), expected: "the number of a store" };
const PARTY: OptionKind = {
  expected: 'the number of a store, "pd" or "clients"',
  accepts: (given) => given === "pd" || given === "clients" || STORE.accepts(given),
};

/** Tables must be complete: an option that is missing in one is refused. */
type KindsOf<T> = Readonly<Record<keyof T, OptionKind>>;

export const CLUSTER_OPTIONS: KindsOf<ClusterOptions> = {
  stores: integerFrom(0),
  mode: oneOf("processes", "inProcess"),
  config: OBJECT,
  shortTicks: BOOLEAN,
  labels: {
    expected: 'an array of labels such as "zone=z1,host=h1"',
    accepts: (given) => Array.isArray(given) && given.every(LABELS.accepts),
  },
  dataDir: TEXT,
  memory: BOOLEAN,
  tls: BOOLEAN,
  ports: OBJECT,
  seed: { expected: "a bigint", accepts: (given) => typeof given === "bigint" },
  nowMs: FUNCTION,
  onLog: FUNCTION,
  onDeath: FUNCTION,
};
export const REQUEST_FILTER: KindsOf<RequestFilter> = {
  store: STORE,
  method: TEXT,
  count: integerFrom(1),
};
export const LINK_FILTER: KindsOf<LinkFilter> = { from: PARTY, to: PARTY, oneWay: BOOLEAN };
export const KEY_OPTIONS: KindsOf<KeyOptions> = { kind: oneOf("raw", "txn") };
export const SPLIT_OPTIONS: KindsOf<SplitOptions> = { ...KEY_OPTIONS, limitMs: MS };

function fail(problem: string | undefined): void {
  if (problem !== undefined) throw new ClusterError(problem);
}

/** Throws ClusterError unless `kind` accepts `given`. */
export function check(what: string, given: unknown, kind: OptionKind): void {
  fail(problemOf(what, given, kind));
}

/** Throws ClusterError if an option does not exist or has the wrong type. */
export function checkAll(what: string, given: unknown, kinds: OptionKinds): void {
  fail(optionsProblem(what, given, kinds));
}

/** Returns a copy of the bytes of a key. Throws ClusterError if it is no text, bytes or array. */
export function keyBytes(key: KeyLike): Uint8Array {
  try {
    return toKeyBytes("the key", key);
  } catch (error) {
    rethrowAssertion(error);
    throw new ClusterError(errorMessage(error));
  }
}
