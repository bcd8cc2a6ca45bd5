/**
 * Converts between user keys, keys in requests and region boundaries in PD, for each API version.
 * For raw keys in V1 and V1TTL all three are the same; for transactional keys in V1, boundaries are
 * memcomparable. In V2 requests add the keyspace's prefix, and boundaries are that in memcomparable
 * form. Source: client-go internal/apicodec.
 */
import { concatBytes, EMPTY_BYTES, type KeyRange } from "../base/index.js";
import {
  API_VERSION,
  decodeBytes,
  encodeBytes,
  KEYSPACE_ID_NULL,
  keyspacePrefix,
  prefixedRange,
  txnKeyFrom,
} from "../format/codec/index.js";
import { ClientError } from "./errors.js";
import type { ApiVersionName } from "./options/client.js";

/** A range of keys as requests carry them. In the client, `KeyRange` names the ranges that users give. */
export interface WireRange extends KeyRange {
  /** Tests for the keys that lie in the range, but do not belong to it. Stores know nothing of it. */
  readonly omits?: (key: Uint8Array) => boolean;
}

export interface KeyMode {
  /** kvrpcpb.APIVersion of requests. */
  readonly apiVersion: number;
  /** keyspace_id of requests. */
  readonly keyspaceId: number;
  /**
   * True if array keys are returned as arrays from any range that is not given in bytes. Otherwise they are returned as
   * arrays only from a range that is given by arrays.
   */
  readonly findsArrays?: boolean;
  /** True if ranges pass over the keys of queues and locks (txn/internal_keys.ts). */
  readonly hidesInternalKeys?: boolean;
  /** True if requests carry keys as the user gives them. */
  readonly isPlain?: boolean;
  toWire(key: Uint8Array): Uint8Array;
  /** Returns a copy of the user's part of a key. */
  fromWire(key: Uint8Array): Uint8Array;
  range(start: Uint8Array, end: Uint8Array): WireRange;
  /** Returns a key in the form that PD's region queries take. */
  toPd(wireKey: Uint8Array): Uint8Array;
  /**
   * Returns a region boundary as a key of requests; "" stays "". Throws Protocol if it is invalid.
   * Both boundaries of a region give the same key if they are raw keys without a transactional key between them.
   */
  fromPd(boundary: Uint8Array): Uint8Array;
}

const same = (key: Uint8Array): Uint8Array => key;

const RAW_V1: KeyMode = {
  apiVersion: API_VERSION.V1,
  keyspaceId: KEYSPACE_ID_NULL,
  isPlain: true,
  toWire: same,
  fromWire: (key) => new Uint8Array(key),
  range: (start, end) => ({ start, end }),
  toPd: same,
  fromPd: same,
};

function decodeBoundary(boundary: Uint8Array): Uint8Array {
  if (boundary.length === 0) return EMPTY_BYTES;
  try {
    return decodeBytes(boundary);
  } catch (cause) {
    const message = "a region boundary is not memcomparable: raw and transactional keys do not mix";
    throw new ClientError("RUTILE:Client:Protocol", message, { cause });
  }
}

const encodeBoundary = (key: Uint8Array): Uint8Array => (key.length === 0 ? key : encodeBytes(key));

const TXN_V1: KeyMode = {
  ...RAW_V1,
  toPd: encodeBoundary,
  fromPd: (boundary) => txnKeyFrom(boundary) ?? decodeBoundary(boundary),
};

/** Returns the key mode of an API version; `keyspaceId` is used in V2 only. */
export function keyModeOf(version: ApiVersionName, kind: "raw" | "txn", keyspaceId: number): KeyMode {
  if (version !== "V2") return kind === "raw" ? RAW_V1 : TXN_V1;
  const prefix = keyspacePrefix(kind, keyspaceId);
  return {
    apiVersion: API_VERSION.V2,
    keyspaceId,
    toWire: (key) => concatBytes(prefix, key),
    fromWire: (key) => new Uint8Array(key.subarray(prefix.length)),
    range: (start, end) => prefixedRange(prefix, start, end),
    toPd: encodeBoundary,
    fromPd: decodeBoundary,
  };
}
